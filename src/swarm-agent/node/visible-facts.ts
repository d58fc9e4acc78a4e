/** Filters the record `facts` for callers who are not operators. */
import * as v from 'valibot';

import { guardsIn } from '../protocol/facts.ts';
import { parseRecord } from '../store/operator-records.ts';

const AnyVersion = v.object({ version: v.number(), facts: v.record(v.string(), v.unknown()) });

/** The record's text with only the guards. An invalid record stays invalid, so that no guard looks disabled. */
export function visibleFacts(text: string | null): string | null {
  if (text === null) return null;
  const record = parseRecord(text, AnyVersion);
  return JSON.stringify(record && { version: record.version, facts: guardsIn(record.facts) });
}
