/** Finds the backups of `belt volume backup` that belong to a backup of `belt swarm backup`. */
import path from 'node:path';

import { type DataVersion, dataVersions } from '../../planning/backups/manifest.ts';
import { newestBackup, stampOf } from '../../planning/volumes/backups.ts';
import { isPinned, isVolumeName } from '../../planning/volumes/locate.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { sourceOf } from './data-source.ts';
import { knownDestinations, type StoredBackup } from '../backup-store/volume-storage.ts';
import { archiveSource, type DataSource } from './restore-copy.ts';
import type { OpenOptions } from '../backup-store/backup-files.ts';
import type { OpenCatalog as CatalogBackup } from '../backup-store/formats/full-backups.ts';
import { listArchives } from '../backup-store/formats/volume-archives.ts';
import type { VolumeSource } from './restore-volumes.ts';
import { currentLine, type DataHistory } from '../../planning/backups/history.ts';
import { copiesIn, isBindPath } from '../../planning/volumes/copies.ts';

export interface VolumeSourceOptions extends OpenOptions {
  /** The cluster backup as the operator named it, and the one that was found. */
  readonly file: string;
  readonly found: string;
  /** Backups of `belt backup`, which may have newer data than the archives. */
  readonly saved?: CatalogBackup | undefined;
}

const ANONYMOUS = /^[0-9a-f]{64}$/;

/**
 * The newest backup of each volume, or the one taken with the cluster backup if the operator named a file. Volumes
 * without a backup are left out, unless they are pinned: their services must not start empty.
 */
export async function findVolumeSources(
  ws: WorkspaceView,
  backup: FullBackup,
  options: VolumeSourceOptions,
): Promise<VolumeSource[]> {
  const { volumes: included, agents } = backup;
  const listed = [
    ...(included?.volumes ?? []),
    ...(backup.excluded?.volumes ?? []).flatMap(({ name: volume, node }) =>
      isVolumeName(volume) && !ANONYMOUS.test(volume) ? { volume, node } : [],
    ),
  ];
  if (!agents.nodes.some(({ engine }) => engine === 'docker') && listed.length === 0) return [];
  const destinations = destinationsFor(ws, backup, options.found);
  // The backup's own list has a size limit, so the destinations and the data record count too.
  const names = new Set([
    ...listed.map(({ volume }) => volume),
    ...(backup.data ?? []).flatMap(({ name }) => (isVolumeName(name) && backup.excluded?.omitted ? name : [])),
  ]);
  const { archives, isComplete } = await listArchives(ws, destinations, { history: options.saved?.catalog.history });
  for (const { volume } of archives) names.add(volume);
  const sources: VolumeSource[] = [];
  for (const volume of names) {
    const found = archives.filter((one) => one.volume === volume);
    const pinned = agents.nodes.filter((one) => isPinned(one, volume));
    const known = listed.filter((copy) => copy.volume === volume);
    const lastRun = found
      .map(({ stamp }) => stamp)
      .sort()
      .at(-1);
    const holders =
      pinned.length > 0
        ? pinned
        : agents.nodes.filter(({ name }) => found.some(({ node, stamp }) => node === name && stamp === lastRun));
    const own = known.length > 0 ? known : holders.map(({ name: node }) => ({ volume, node }));
    for (const copy of own) {
      const stamp = included?.volumes.includes(copy) === true ? included.stamp : null;
      const exact = options.file.endsWith('.age') ? found.filter((one) => one.stamp === stamp) : [];
      const isAbandoned = found.some((one) => one.stamp === stamp && !one.isCurrent);
      const newest = newestOrOwn(
        exact.length > 0 ? exact : found.filter((one) => one.isCurrent && (isAbandoned || one.stamp >= (stamp ?? ''))),
        copy.node,
        own.length === 1,
      );
      if (newest !== undefined && stamp !== null && exact.length === 0 && options.file.endsWith('.age'))
        ws.tell(
          'volume_backup',
          `The backup of volume ${volume} that belongs to this file was deleted. Using ${newest.file} instead.`,
        );
      const archive = newest === undefined ? null : () => archiveSource(ws, newest, options);
      const open =
        (exact.length > 0
          ? null
          : newerSavedData(options.saved, { ...copy, isOnly: own.length === 1 }, newest?.stamp)) ?? archive;
      // A backup that should exist, or may exist, is not mistaken for one that was never taken.
      if (open !== null || pinned.length > 0 || stamp !== null || !isComplete)
        sources.push({ ...copy, open, isRequired: stamp !== null || (open !== null && known.length > 0) });
    }
  }
  return [...sources, ...savedBindMounts(backup, options.saved)];
}

/** Only `belt backup` saves bind mounts, so they come from its catalog even if the file has the newer state. */
function savedBindMounts({ data }: FullBackup, saved: CatalogBackup | undefined): VolumeSource[] {
  return (data ?? [])
    .filter(({ name }) => isBindPath(name))
    .flatMap((entry) =>
      copiesIn(entry, 'current').flatMap(({ node }) => {
        const copy = { volume: entry.name, node };
        const open = newerSavedData(saved, { ...copy, isOnly: !entry.perNode });
        return open === null ? [] : { ...copy, open, isRequired: true };
      }),
    );
}

/** Opens the copy's data from `saved`, if that is newer than `stamp`. The only copy may have moved since. */
function newerSavedData(
  saved: CatalogBackup | undefined,
  { volume, node, isOnly }: { readonly volume: string; readonly node: string; readonly isOnly: boolean },
  stamp = '',
): VolumeSource['open'] {
  if (saved === undefined) return null;
  const { entries, history } = saved.catalog;
  const versions = currentLine(
    dataVersions(entries).filter(({ name }) => name === volume),
    history,
  );
  const wasOnly = (one: DataVersion): boolean => versions.every((other) => other === one || other.id !== one.id);
  const version = versions.find((one) => one.isIntact && (one.node === node || (isOnly && wasOnly(one))));
  if (version === undefined || stampOf(version.savedAt) <= stamp) return null;
  return async () => sourceOf(saved.destination, version);
}

/** The newest archive of the same copy that was written after `version`, which is stored in the destination `to`. */
export async function newerArchive(
  ws: WorkspaceView,
  { backup, to, history }: { readonly backup: FullBackup; readonly to: string; readonly history: DataHistory },
  { name, node, savedAt }: DataVersion,
  options: OpenOptions,
): Promise<DataSource | undefined> {
  if (!isVolumeName(name)) return undefined;
  const destinations = [null, to, ...(backup.folder?.volumeDestinations ?? []), ...knownDestinations(ws)];
  const { archives: found } = await listArchives(ws, destinations, { volumes: [name], history });
  const newest = newestBackup(
    found.filter(({ stamp, isCurrent }) => isCurrent && stamp > stampOf(savedAt)),
    node,
    false,
  );
  return newest && archiveSource(ws, newest, options);
}

/** Where volume backups may be: where the cluster and this folder have written any, and next to the cluster backup. */
function destinationsFor(ws: WorkspaceView, { volumes, agents, folder }: FullBackup, found: string): (string | null)[] {
  const beside = found.startsWith('s3://')
    ? path.posix.dirname(found).replace(`/${agents.clusterId}`, '')
    : path.dirname(path.resolve(ws.ports.cwd, found));
  return [
    ...new Set([null, volumes?.to ?? null, beside, ...(folder?.volumeDestinations ?? []), ...knownDestinations(ws)]),
  ];
}

/** A volume that was on one node may have been backed up before it moved there. */
function newestOrOwn<T extends StoredBackup>(backups: T[], node: string, isOnly: boolean): T | undefined {
  try {
    return newestBackup(backups, node, isOnly);
  } catch {
    return newestBackup(backups, node, false);
  }
}
