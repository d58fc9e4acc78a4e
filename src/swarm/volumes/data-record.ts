/** Stores the data record (planning/volumes/copies.ts) in the cluster. */
import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';

import { whileFailing } from '../../concurrency/poll.ts';
import { type BeltError, failureIn, isBeltError } from '../../errors.ts';
import { DataEntry, type DataRecord } from '../../planning/volumes/copies.ts';
import type { Swarm } from '../client/swarm.ts';
import { CONFLICTS, type RecordClient } from '../records/cluster-record.ts';
import { PagedRecord } from '../records/paged-record.ts';

/** A global service has a copy on every node, so a large entry is stored in parts. */
const COPIES_PER_PART = 100;
const Part = v.object({ ...DataEntry.entries, part: v.number() });
type Part = v.InferOutput<typeof Part>;

const RECORD = new PagedRecord<Part>('data', Part, ({ name, part }) => `${part} ${name}`);

function joined(parts: readonly Part[]): Map<string, DataEntry> {
  const record = new Map<string, DataEntry>();
  for (const { part: _part, ...entry } of parts.toSorted((a, b) => a.part - b.part)) {
    const first = record.get(entry.name);
    record.set(entry.name, first === undefined ? entry : { ...first, copies: [...first.copies, ...entry.copies] });
  }
  return record;
}

const split = (entry: DataEntry): Part[] =>
  Array.from({ length: Math.ceil(entry.copies.length / COPIES_PER_PART) || 1 }, (_, part) => ({
    ...entry,
    copies: entry.copies.slice(part * COPIES_PER_PART, (part + 1) * COPIES_PER_PART),
    retained: part === 0 ? entry.retained : [],
    part,
  }));

export const readDataRecord = async (swarm: RecordClient): Promise<DataRecord> => joined(await RECORD.read(swarm));

/**
 * Reads records from one manager's own state, which works without quorum and with a read-only certificate. They are
 * empty if no manager is reachable, or access is denied. A read rejects if it fails on every reachable manager.
 */
export function lastKnownRecords(swarm: Pick<Swarm, 'node' | 'survey'>): RecordClient {
  const read = async (_call: string, params: { readonly name: string }): Promise<unknown> => {
    const { leader, reachable } = await swarm.survey();
    const failures: BeltError[] = [];
    for (const manager of new Set(leader === null ? reachable : [leader, ...reachable])) {
      const result = await swarm.node(manager, 'node.data-record', params).catch(failureIn);
      if (!isBeltError(result)) return result;
      failures.push(result);
    }
    const failure = failures.find(({ code }) => code !== 'forbidden');
    if (failure !== undefined) throw failure;
    return { text: null, revision: 0 };
  };
  return { cluster: read as RecordClient['cluster'] };
}

/** Lets `edit` change the stored entries. Backups write without the lease, so a conflict is retried. */
export function editDataRecord(swarm: RecordClient, edit: (record: Map<string, DataEntry>) => void): Promise<void> {
  const change = (parts: readonly Part[]): Part[] => {
    const record = joined(parts);
    edit(record);
    return [...record.values()].flatMap(split);
  };
  return whileFailing('refused', () => RECORD.update(swarm, change), CONFLICTS, new AbortController().signal);
}

/** The names whose entries differ. */
export const changedNames = (before: DataRecord, after: DataRecord): string[] =>
  [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => !isDeepStrictEqual(before.get(name), after.get(name)),
  );

/** Stores what an observation has found. An entry that another command has changed since `stored` is left alone. */
export async function saveDataRecord(
  swarm: RecordClient,
  { stored, record: observed }: { readonly stored: DataRecord; readonly record: DataRecord },
): Promise<void> {
  const names = changedNames(stored, observed);
  if (names.length === 0) return;
  await editDataRecord(swarm, (record) => {
    for (const name of names.filter((one) => isDeepStrictEqual(record.get(one), stored.get(one)))) {
      const entry = observed.get(name);
      if (entry === undefined) record.delete(name);
      else record.set(name, entry);
    }
  });
}
