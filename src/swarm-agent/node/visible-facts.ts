/** Applies the record `facts` to callers who are not operators. */
import * as v from 'valibot';

import { FACTS_RECORD, FactsRecord, isProtected, guardsIn } from '../protocol/facts.ts';
import { readRecord, revisionOf, parseRecord } from '../store/operator-records.ts';
import type { ReplicatedState } from '../store/state.ts';

const AnyVersion = v.object({ version: v.number(), facts: v.record(v.string(), v.unknown()) });

/** The record's text with only the guards. An invalid record stays invalid, so that no guard looks disabled. */
export function visibleFacts(text: string | null): string | null {
  if (text === null) return null;
  const record = parseRecord(text, AnyVersion);
  return JSON.stringify(record && { version: record.version, facts: guardsIn(record.facts) });
}

/** Whether the cluster is protected. True if this agent cannot find out. */
export function mayBeProtected(state: ReplicatedState | undefined): boolean {
  if (state === undefined) return true;
  if (revisionOf(state, FACTS_RECORD) === 0) return false;

  const record = readRecord(state, FACTS_RECORD, FactsRecord);
  return record === null || isProtected(record.facts);
}
