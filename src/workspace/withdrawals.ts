/** Reads and records which keys are retired, and which withdrawals of access are unfinished. */
import { type Facts, newestFacts, withValues } from '../planning/facts/fact.ts';
import {
  type AccessChange,
  factsOfChange,
  RECORD_WORK,
  retiredIn,
  type Unfinished,
  unfinishedIn,
} from '../planning/facts/withdrawals.ts';
import type { FactsRecord } from '../swarm-agent/protocol/facts.ts';
import { readFactsCache } from './facts/cache.ts';
import { cacheFacts, factsRecord, operatorName } from './facts/learn.ts';
import { noteFacts } from './facts/publish.ts';
import { hasSwarm, withSwarm } from './swarm-session.ts';
import type { WorkspaceView } from './workspace.ts';

/** Every command learns the facts with the machines, so these two cost no request. */
export const retiredIds = (ws: WorkspaceView, withdrawal: string): string[] =>
  retiredIn(readFactsCache(ws).facts, withdrawal);

export const unfinishedWork = (ws: WorkspaceView): Unfinished => unfinishedIn(readFactsCache(ws).facts);

/** Stores the change on the managers, or in the folder before there is a swarm. It requires no lease. */
export async function recordAccess(ws: WorkspaceView, change: AccessChange): Promise<void> {
  if (change.due?.includes(RECORD_WORK)) ws.unsaved.hasAccessChange = true;
  if (!(await hasSwarm(ws))) return noteFacts(ws, factsOfChange(readFactsCache(ws).facts, change, ws.ports.now()));

  const changed = (stored: Facts, at: number): Facts => {
    const known = newestFacts(stored, readFactsCache(ws).facts);
    const values = factsOfChange(known, change, at);
    const all = withValues(known, values, { by: operatorName(ws), at });
    return { ...stored, ...Object.fromEntries(Object.entries(all).filter(([key]) => key in values)) };
  };
  const facts = await withSwarm(ws, ws.cluster(), async (swarm) => {
    let before: Facts = {};
    const update = (record: FactsRecord, at: number): FactsRecord => {
      before = record.facts;
      return { ...record, facts: changed(before, at) };
    };
    const after = await factsRecord.merge(swarm, update, ws.signal);
    await (await import('./facts/journal-facts.ts')).journalFacts(ws, swarm, before, after.facts);
    return after.facts;
  });
  await cacheFacts(ws, facts);
}

/** Runs one piece of work, and records that it is done if it was due. */
export async function doWork<T>(ws: WorkspaceView, names: readonly string[], act: () => Promise<T>): Promise<T> {
  const done = Object.entries(unfinishedWork(ws)).filter(([name]) => names.includes(name));
  const result = await act();
  if (done.length > 0) await recordAccess(ws, { done: Object.fromEntries(done) });
  return result;
}
