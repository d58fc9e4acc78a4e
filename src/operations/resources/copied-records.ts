/** Copies the declarations of a cluster into a backup, and back. Other records describe machines or operations. */
import { KINDS } from './kinds.ts';
import type { ClusterSetup } from '../backup-store/cluster-setup.ts';
import type { NamedRecord, RecordClient } from '../../swarm/records/cluster-record.ts';
import { scalingRecord } from '../../swarm/autoscaling/record.ts';
import { eachOf, gather } from '../../concurrency/fan-out.ts';
import { stopsRecord } from '../../swarm/records/stops.ts';

type SavedRecords = ClusterSetup['records'];

const CONCURRENCY = 16;

const COPIED: readonly NamedRecord[] = [
  scalingRecord,
  // A stopped machine can outlive the managers.
  stopsRecord,
  ...KINDS.flatMap(({ records, backup }) => records.filter((record) => backup?.omits.includes(record) === false)),
];

/** Reads the records of a backup as if managers stored them. */
export function savedRecords(records: SavedRecords): RecordClient {
  const read = (_call: string, { name }: { readonly name: string }): Promise<unknown> =>
    Promise.resolve({ text: records[name] ?? null, revision: 0 });
  return { cluster: read as RecordClient['cluster'] };
}

function copiedNames(source: RecordClient): Promise<string[]> {
  return gather(COPIED, CONCURRENCY, (record) => record.storedNames(source));
}

export async function captureRecords(swarm: RecordClient): Promise<SavedRecords> {
  const records: SavedRecords = {};
  await eachOf(['groups', ...(await copiedNames(swarm))], async (name) => {
    records[name] = (await swarm.cluster('notes.read', { name })).text;
  });
  return records;
}

/** Writes the records that the cluster lacks, except the groups. */
export async function restoreRecords(swarm: RecordClient, records: SavedRecords): Promise<void> {
  for (const name of await copiedNames(savedRecords(records))) {
    const text = records[name];
    if (text == null) continue;

    const current = await swarm.cluster('notes.read', { name });
    if (current.text === null) await swarm.cluster('notes.write', { name, text, revision: current.revision });
  }
}
