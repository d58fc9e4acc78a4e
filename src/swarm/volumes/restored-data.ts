/** Tells a restored cluster which copies of its data count. */
import {
  type BackupRef,
  type DataCopy,
  type DataEntry,
  newCopy,
  sinceOn,
  withHome,
  withoutIdentity,
} from '../../planning/volumes/copies.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import type { Swarm } from '../client/swarm.ts';
import { recordBackups } from './backup-record.ts';
import { readDataRecord, editDataRecord } from './data-record.ts';
import { copyHostOf } from './read-view.ts';
import { pinVolumes } from './volume-services.ts';
import { markRestore } from '../records/restores.ts';
import { protectedBackups } from '../../planning/volumes/rules.ts';
import { withoutReplacements } from '../../planning/volumes/replacements.ts';

/**
 * Adds the entries of a backup's data record that the cluster lacks. A current copy now belongs to the node with its
 * name. Unless it is among `expected`, it was empty, and is not lost.
 */
export async function restoreDataRecord(
  swarm: Swarm,
  entries: readonly DataEntry[],
  expected: readonly VolumeCopy[],
): Promise<void> {
  if (entries.length === 0) return;
  const hosts = new Map(
    (await swarm.cluster('cluster.nodes', {})).nodes.map((row) => [row.name, copyHostOf(swarm, row)]),
  );
  const names = new Set(expected.map(({ volume, node }) => `${node} ${volume}`));
  const moved = (name: string, copy: DataCopy): DataCopy => {
    const host = hosts.get(copy.node);
    const isExpected = names.has(`${copy.node} ${name}`);
    if (host === undefined || host.nodeId === copy.nodeId || copy.state !== 'current') return copy;
    return {
      ...copy,
      nodeId: host.nodeId,
      machine: host.machine,
      since: sinceOn(host, copy.since),
      created: copy.created && isExpected,
    };
  };
  await editDataRecord(swarm, (record) => {
    for (const entry of entries) {
      const own = record.get(entry.name);
      if (own === undefined)
        record.set(entry.name, {
          ...entry,
          copies: entry.copies.map((copy) => moved(entry.name, withoutIdentity(copy))),
        });
      // A command has created this entry while the restore was interrupted.
      else if (protectedBackups(own).length === 0) own.retained = protectedBackups(entry);
    }
  });
}

/**
 * Brings an entry of a backup's record up to date with a switch to `node` that the history already has. Otherwise the
 * record and the pin label would name the replaced copy until the restore has reached that node.
 */
export async function restoreLaterHome(swarm: Swarm, saved: DataEntry, node: string): Promise<void> {
  const row = (await swarm.cluster('cluster.nodes', {})).nodes.find(({ name }) => name === node);
  if (row === undefined) return;

  await pinVolumes(swarm, [saved.name], node);
  await editDataRecord(swarm, (record) => {
    record.set(saved.name, withHome(record.get(saved.name) ?? saved, copyHostOf(swarm, row), Date.now(), true));
  });
}

/** Records the copies on `nodes` that the backup's record lacks. Without a service, they would look like rivals. */
export async function noteSuperseded(swarm: Swarm, volume: string, nodes: readonly string[]): Promise<void> {
  if (nodes.length === 0) return;

  const rows = (await swarm.cluster('cluster.nodes', {})).nodes.filter(({ name }) => nodes.includes(name));
  await editDataRecord(swarm, (record) => {
    const entry = record.get(volume);
    if (entry === undefined || entry.perNode) return;

    const added = rows
      .filter(({ id }) => !entry.copies.some(({ nodeId }) => nodeId === id))
      .map((row): DataCopy => ({ ...newCopy(copyHostOf(swarm, row), Date.now()), state: 'superseded', created: true }));
    record.set(volume, { ...entry, copies: [...entry.copies, ...added] });
  });
}

/** Closes the problems of data that was replaced on `node`, or on any node (planning/volumes/replacements.ts). */
export async function settleReplacements(swarm: Swarm, names: readonly string[], node?: string): Promise<void> {
  if (names.length === 0) return;

  await editDataRecord(swarm, (record) => {
    for (const entry of names.flatMap((name) => record.get(name) ?? []))
      record.set(entry.name, withoutReplacements(entry, node));
  });
}

export interface RestoredFrom extends Pick<BackupRef, 'node' | 'to'> {
  /** When the backup began, and the moment of its data, ms since 1970. */
  readonly takenAt: number;
  readonly savedAt: number;
  /** The moment of the newest backup in the same destination, if that is known. */
  readonly newestAt?: number | undefined;
  /** For a backup of `belt backup`: its ID, and the stamp of the data. */
  readonly id?: string;
  readonly stamp?: string | undefined;
  /** For a volume archive: its size. */
  readonly bytes?: number;
  /** Set if this is a backup of another volume or cluster, so that the data continues no history. */
  readonly isForeign?: boolean;
}

/** Records the backup that a copy was restored from. Data without a stamp gets a mark that starts a new line there. */
export async function noteRestored(
  swarm: Swarm,
  { volume, node, isHome }: VolumeCopy & { readonly isHome: boolean },
  { id, takenAt: at, savedAt, newestAt = savedAt, to, bytes, node: origin, isForeign = false }: RestoredFrom,
  { hasStamp }: { readonly hasStamp: boolean },
): Promise<void> {
  if (!hasStamp) {
    const known = protectedBackups((await readDataRecord(swarm)).get(volume)).map((backup) => backup.at);
    const mark = { name: volume, node: isHome ? null : node, from: isForeign ? 0 : savedAt };
    await markRestore(swarm, mark, Math.max(newestAt, ...known));
  }

  if (bytes !== undefined && !isForeign) await recordBackups(swarm, [{ volume, node, at, bytes, to }]);
  await editDataRecord(swarm, (record) => {
    const entry = record.get(volume);
    const copy = entry?.copies.find((one) => one.node === node && one.state === 'current');
    if (entry === undefined || copy === undefined) return;
    // The abandoned line's last backup has writes that the restored data lacks.
    if (copy.backup !== null && (isForeign || copy.backup.at > savedAt)) entry.retained.unshift(copy.backup);
    copy.backup = isForeign ? null : { at, node: origin, to, id };
    delete copy.bornAt;
  });
}
