/**
 * Nodes that an unfinished command has already restarted. A node shows no trace of that, and the journal drops the
 * first waves of a long command, so they have a record of their own.
 */
import { hash } from 'node:crypto';
import * as v from 'valibot';

import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import { ClusterRecord, type RecordClient } from './cluster-record.ts';
import { RESUME_MS } from './journal.ts';

/** One entry per set of target nodes. `at` is the last restart, in ms since 1970 on the leader's clock. */
const Restarts = v.record(v.string(), v.object({ at: v.number(), names: v.string() }));
const record = new ClusterRecord('restarts', Restarts, { empty: {} });

const keyOf = (targets: readonly string[]): string => hash('sha256', targets.toSorted().join()).slice(0, 16);

/** Returns the `targets` that earlier runs restarted, if the last was within a day. */
export async function readRestarts(swarm: RecordClient, targets: readonly string[]): Promise<string[]> {
  const stored = await record.read(swarm);
  const entry = stored.value[keyOf(targets)];
  return entry === undefined || (stored.now ?? 0) - entry.at > RESUME_MS ? [] : expandRanges([entry.names]);
}

/** Adds `names` to the restarted `targets`. Null marks the command as finished, so the next run starts over. */
export async function recordRestarts(
  swarm: RecordClient,
  targets: readonly string[],
  names: readonly string[] | null,
): Promise<void> {
  const key = keyOf(targets);
  await record.update(swarm, (all, now) => {
    const { [key]: own, ...others } = Object.fromEntries(
      Object.entries(all).filter(([, { at }]) => now - at <= RESUME_MS),
    );
    if (names === null) return others;
    return { ...others, [key]: { at: now, names: compressNames([...expandRanges(own ? [own.names] : []), ...names]) } };
  });
}
