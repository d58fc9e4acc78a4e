/** Reads and writes the operation journal. The state stores each entry's details as JSON defined here. Pure. */
import * as v from 'valibot';

import { type Backup, JOURNAL_KEPT } from '../../schemas/backup-state.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import type { Change } from '../store/commands.ts';
import type { ReplicatedState } from '../store/state.ts';

const text = v.optional(v.string(), '');
const Detail = v.object({
  actor: v.optional(v.nullable(v.string()), null),
  why: text,
  says: text,
  keeps: text,
  /** The node's name if the subject is a node ID, because the node may have left since. */
  name: text,
  /** The original start and end of a restored or late entry, in ms since 1970. The log only has the time of its write. */
  times: v.optional(v.tuple([v.number(), v.nullable(v.number())])),
});
type Detail = v.InferOutput<typeof Detail>;

export function detailText(detail: Partial<Detail>): string {
  return JSON.stringify(detail);
}

/** Parses stored details. Invalid details are treated as empty. */
export function readDetail(stored: string): Detail {
  try {
    const read = v.safeParse(Detail, JSON.parse(stored));
    if (read.success) return read.output;
  } catch {
    // Falls through to the empty details.
  }
  return { actor: null, why: '', says: '', keeps: '', name: '' };
}

/** Returns the changes that close the entries which an interrupted run left open for this action and subject. */
export function closeInterruptedEntries({ tables }: ReplicatedState, action: string, subject: string): Change[] {
  const open = [...tables.operations.values()].filter(
    (one) => one.state === 'intended' && one.kind === action && one.subject === subject,
  );
  return open.map(({ id, detail }) => ({
    type: 'operation.end',
    operation: id,
    state: 'failed',
    detail: detailText({ ...readDetail(detail), says: 'interrupted, then started again' }),
  }));
}

/** Lists operations, newest first, including those in progress. */
export function journalEntries({ tables }: ReplicatedState, limit: number): JournalEntry[] {
  const all = [...tables.operations.values()].map((stored) => {
    const detail = readDetail(stored.detail);
    const [intendedAt, endedAt] = detail.times ?? [stored.intendedAt, null];
    return { operation: { ...stored, intendedAt, endedAt: endedAt ?? stored.endedAt }, detail };
  });
  const newest = all.toSorted((a, b) => b.operation.intendedAt - a.operation.intendedAt).slice(0, limit);
  return newest.map(({ operation, detail: { actor, why, says, keeps, name } }) => {
    return {
      id: operation.id,
      action: operation.kind,
      subject: tables.nodes.get(operation.subject)?.name ?? (name || operation.subject),
      state: operation.state,
      by: actor,
      why,
      says,
      keeps,
      intendedAt: new Date(operation.intendedAt).toISOString(),
      endedAt: operation.endedAt === null ? null : new Date(operation.endedAt).toISOString(),
    };
  });
}

/** `backup` with the newest entries of the journal. */
export function withJournal(backup: Backup, state: ReplicatedState): Backup {
  return { ...backup, journal: journalEntries(state, JOURNAL_KEPT) };
}

/** Entries that stay open after a restore: they record a change to a service, which Docker's state still has. */
const STILL_OPEN = ['surge', 'hold'];

/** The writes that put a backup's journal back, oldest entry first. Other open entries end as failed. */
export function journalChanges({ journal = [] }: Backup): Change[] {
  return journal
    .toReversed()
    .flatMap(({ id, action, subject, state, by, why, says, keeps, intendedAt, endedAt }): Change[] => {
      const began = Date.parse(intendedAt);
      if (Number.isNaN(began)) return [];
      const times: Detail['times'] = [began, Date.parse(endedAt ?? '') || null];
      const detail = detailText({ actor: by, why, says, keeps, times });
      const begin: Change = { type: 'operation.intend', operation: id, kind: action, subject, detail };
      if (state === 'intended' && STILL_OPEN.includes(action)) return [begin];
      return [begin, { type: 'operation.end', operation: id, state: state === 'done' ? 'done' : 'failed', detail }];
    });
}
