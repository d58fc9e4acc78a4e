/** Looks for a backup that the cluster has recorded. The record alone proves nothing, because files can be deleted. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { memoize } from 'es-toolkit';

import { untilAborted, within } from '../../concurrency/clock.ts';
import { BeltError, failureIn } from '../../errors.ts';
import type { Presence } from '../../planning/volumes/backup-presence.ts';
import { timeOfStamp } from '../../planning/volumes/backups.ts';
import { readStoreFile } from '../../state/store-file.ts';
import { manifestFile } from '../../swarm/backups/catalog.ts';
import { clusterFolderName } from '../../swarm/backups/ownership.ts';
import { SILENT } from '../../workspace/listener.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { identitiesFor } from './backup-files.ts';
import { sharedDestination } from './backup-facts.ts';
import { type DestinationChoice, isInBeltFolder, openDestination, ownDirectory } from './destination.ts';
import { type FullEntry, listFullBackups } from './formats/full-backups.ts';
import { filesAt, isStoreUrl } from './store-access.ts';
import { listBackups } from './volume-storage.ts';

/** How long a bucket may take to answer, ms. */
export const LOOK_MS = { quick: 2_000, thorough: 15_000 } as const;

/** The codes of a destination whose credentials or key this user lacks, as opposed to one that fails. */
const NO_ACCESS: readonly string[] = ['config', 'protected', 'forbidden', 'usage'];

/** A full backup has an ID. An archive of belt 0.8 or earlier is known by its volume and its time. */
export interface RecordedBackup {
  /** Null is the `backups` directory of whoever wrote it. */
  readonly to: string | null;
  readonly id?: string | undefined;
  readonly volume?: string;
  readonly at?: number;
}

const FOUND: Presence = { state: 'found' };
const MISSING: Presence = { state: 'missing' };

/** A cluster folder may have been moved since the backup, together with its directory of backups. */
function placesOf(ws: WorkspaceView, to: string | null): string[] {
  if (to === null) return [ownDirectory(ws)];
  if (isStoreUrl(to) || !isInBeltFolder(ws, to)) return [to];
  return [...new Set([to, path.join(ownDirectory(ws), /key-[0-9a-f]{16}$/.exec(to)?.[0] ?? '')])];
}

/** A directory that this computer lacks may be a colleague's, or on a disk that is not mounted. */
function absenceIn(ws: WorkspaceView, to: string | null): Presence {
  const { files, tag } = ws.cluster();
  if (to === null || isStoreUrl(to) || existsSync(path.join(to, clusterFolderName(tag.clusterId)))) return MISSING;

  // With a store, every cluster folder is a cache.
  const isCache = isInBeltFolder(ws, to) && readStoreFile(files) !== null;
  if (isCache || to.startsWith(ownDirectory(ws))) return MISSING;
  return { state: 'unknown', why: `${to} is on another computer, is not mounted, or was deleted`, lacksAccess: true };
}

/** Throws for a backup of a newer belt, which may well be intact. */
function presenceOf(entry: FullEntry | undefined): Presence {
  if (entry === undefined) return MISSING;
  if (entry.error?.code === 'state_newer') throw entry.error;
  if (entry.condition !== 'damaged') return FOUND;

  // The parts that a partial backup lacks come first.
  return { state: 'damaged', why: entry.problems.at(-1) ?? '' };
}

/**
 * Returns a function that judges a backup as `belt backup ls` does, and lists each destination once. It never prompts,
 * and all its requests end within `limitMs`. Without the backup key, a backup is missing or unknown.
 */
export function backupFinder(origin: WorkspaceView, limitMs: number): (backup: RecordedBackup) => Promise<Presence> {
  const signal = within(limitMs, origin.signal);
  const ws = origin.with({}, { signal, listener: { ...SILENT, ask: () => Promise.resolve(false) } });

  const choiceOf = (to: string): DestinationChoice => {
    const shared = sharedDestination(ws);
    return { location: to, shared: shared && to.startsWith(shared.to) ? shared : undefined };
  };
  const catalogIn = memoize(async (to: string) => {
    const opened = await openDestination(ws, choiceOf(to));
    // Without this folder's key, the location leads to the folder of another one.
    if (opened.to !== to) throw new BeltError('config', `This folder lacks the backup key of ${to}`);
    return listFullBackups(opened);
  });
  const manifestsIn = memoize(async (to: string): Promise<string[]> => {
    const root = await filesAt(ws, to, choiceOf(to));
    const listed = await root.within(clusterFolderName(ws.cluster().tag.clusterId)).list('catalog');
    return listed.map(({ name }) => `catalog/${name}`);
  });
  const isIn = async (to: string, { id, volume = '', at = 0 }: RecordedBackup): Promise<boolean> => {
    if (id !== undefined) return (await manifestsIn(to)).includes(manifestFile(id));
    return (await listBackups(ws, to, volume)).backups.some(({ stamp }) => timeOfStamp(stamp) >= at);
  };
  const judge = async (to: string, { id }: RecordedBackup): Promise<Presence> => {
    if (id !== undefined) return presenceOf((await catalogIn(to)).entries.find((one) => one.id === id));

    // An archive has no manifest to check it against, but it is useless without the key too.
    identitiesFor(ws, undefined);
    return FOUND;
  };
  const look = async (backup: RecordedBackup): Promise<Presence> => {
    for (const to of placesOf(ws, backup.to)) if (await isIn(to, backup)) return judge(to, backup);
    return absenceIn(ws, backup.to);
  };

  return (backup) =>
    untilAborted(look(backup), signal).catch((error: unknown): Presence => {
      origin.signal.throwIfAborted();
      const timeout = new BeltError('timeout', `${backup.to} did not respond within ${limitMs / 1000}s`);
      const { code, message } = signal.aborted ? timeout : failureIn(error);
      return { state: 'unknown', why: message, lacksAccess: NO_ACCESS.includes(code) };
    });
}
