/** The stamps on copies, which survive the loss of the cluster and of its destination (templates/volumes/stamp.sh). */
import * as v from 'valibot';
import { chunk } from 'es-toolkit/array';

import { renderShell } from '../../files/template.ts';
import { DataSwitch } from '../../planning/backups/history.ts';
import type { DiskReading } from '../../planning/recovery/surviving-disks.ts';
import type { NodeVolumes } from './node-volumes.ts';
import type { DiskEntry } from '../../planning/disks/record.ts';

/** A server or a disk can have a stamp of the cluster that it belonged to before. */
const StoredStamp = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ version: v.literal(1), cluster: v.string(), ...DataSwitch.entries }),
);

/** What a new disk has in place of a stamp, until a switch makes it current. */
const UNUSED = 'belt: unused';
const NAMES_PER_CALL = 100;

const run = (node: NodeVolumes, action: string, words: readonly string[]): Promise<string> =>
  node.run(action, words, {
    script: renderShell('volumes/disk.sh') + renderShell('volumes/stamp.sh'),
    timeoutMs: 60_000,
  });

function parseStamp(text: string, clusterId: string): DataSwitch[] {
  const parsed = v.safeParse(StoredStamp, text);
  if (!parsed.success || parsed.output.cluster !== clusterId) return [];

  const { name, node, at, from, stamp } = parsed.output;
  return [{ name, node, at, from, stamp }];
}

export async function writeStamp(node: NodeVolumes, clusterId: string, one: DataSwitch): Promise<void> {
  const { name, stamp } = one;
  const { disk } = stamp.place;
  // A disk has little room, and its key identifies it.
  const place = disk === null ? stamp.place : { ...stamp.place, nodeId: '', machine: null };
  const text = JSON.stringify({ version: 1, cluster: clusterId, ...one, stamp: { ...stamp, place } });
  await run(
    node,
    `stamp ${name}`,
    disk === null ? ['write_stamp', name, text] : ['write_disk_stamp', disk, name, text],
  );
}

export async function markUnused(node: NodeVolumes, { key, volume }: Pick<DiskEntry, 'key' | 'volume'>): Promise<void> {
  await run(node, 'mark the new disk', ['write_disk_stamp', key, volume, UNUSED]);
}

/** The stamps of the node's own copies of `names`. A node can only testify about itself. */
export async function readStamps(
  node: NodeVolumes,
  clusterId: string,
  names: readonly string[],
): Promise<DataSwitch[]> {
  const lines: string[] = [];
  for (const batch of chunk(names, NAMES_PER_CALL)) {
    const output = await run(node, 'read the stamps', ['read_stamps', ...batch]);
    lines.push(...output.split('\n').slice(0, NAMES_PER_CALL));
  }

  const wanted = new Set(names);
  return lines
    .flatMap((line) => parseStamp(line, clusterId))
    .filter(({ name, stamp: { place } }) => wanted.has(name) && place.disk === null && place.node === node.name);
}

/** The disk must be attached to the node. */
export async function readDiskStamp(node: NodeVolumes, clusterId: string, disk: string): Promise<DiskReading> {
  const [mounted = '', text = ''] = (await run(node, 'read the stamp of a disk', ['read_disk_stamp', disk])).split(
    '\n',
  );
  return {
    switch: parseStamp(text, clusterId).find(({ stamp }) => stamp.place.disk === disk),
    isUnused: text.trim() === UNUSED,
    mountedAt: (Number.parseInt(mounted, 10) || 0) * 1000,
  };
}
