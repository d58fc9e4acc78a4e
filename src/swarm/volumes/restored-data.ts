/** Tells a restored cluster which copies of its data count. */
import type { BackupRef, DataCopy, DataEntry } from '../../planning/volumes/copies.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import type { Swarm } from '../client/swarm.ts';
import { recordBackups } from './backup-record.ts';
import { editDataRecord } from './data-record.ts';
import { copyHostOf } from './read-view.ts';
import { sinceOn } from '../../planning/volumes/copies.ts';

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
    for (const entry of entries)
      if (!record.has(entry.name))
        record.set(entry.name, { ...entry, copies: entry.copies.map((copy) => moved(entry.name, copy)) });
  });
}

/** Records the backup that a copy was restored from, so that the next backup continues its history. */
export async function noteRestored(
  swarm: Swarm,
  { volume, node }: VolumeCopy,
  {
    takenAt: at,
    to,
    bytes,
    node: origin,
  }: Pick<BackupRef, 'node' | 'to'> & { readonly takenAt: number; readonly bytes?: number },
): Promise<void> {
  if (bytes !== undefined) await recordBackups(swarm, [{ volume, node, at, bytes, to }]);
  await editDataRecord(swarm, (record) => {
    const copy = record.get(volume)?.copies.find((one) => one.node === node && one.state === 'current');
    if (copy !== undefined) copy.backup = { at, node: origin, to };
  });
}
