/** The journal of operations and notes for those to come, in the cluster plane: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { changedReply, type CallSpec } from './call-spec.ts';
import { Count, Id, ShortText, Time } from './shapes.ts';

/** A sentence, or what an operation keeps for the run that goes on with it (JSON of the caller's own). */
const Told = v.pipe(v.string(), v.maxLength(4096));

/** What an operator's belt keeps for the next run, of any operator: a setting under a name of its own. */
const NoteName = v.pipe(v.string(), v.regex(/^[a-z][a-z0-9-]{0,40}$/, 'must be a lower-case name'));
/** Characters of a note. */
export const NOTE_MAX = 60_000;
const NoteText = v.pipe(v.string(), v.maxLength(NOTE_MAX));

export const JournalEntry = v.object({
  id: ShortText,
  action: ShortText,
  /** A node's name, or what the action says. */
  subject: v.pipe(v.string(), v.maxLength(1024)),
  state: v.picklist(['intended', 'done', 'failed']),
  /** Who began it, as the certificate says: `operator alice`; null where that was not written down. */
  by: v.optional(v.nullable(ShortText), null),
  why: v.optional(Told, ''),
  /** What came of it. */
  says: v.optional(Told, ''),
  keeps: v.optional(Told, ''),
  intendedAt: Time,
  endedAt: v.nullable(Time),
});
export type JournalEntry = v.InferOutput<typeof JournalEntry>;

export const JOURNAL_CALLS = {
  'cluster.journal': {
    plane: 'cluster',
    roles: ['operator'],
    write: false,
    params: v.object({ limit: v.optional(v.pipe(Count, v.maxValue(1000)), 100) }),
    result: v.object({ entries: v.array(JournalEntry) }),
    does: 'list recent operations',
  },
  /** Opens an entry, idempotently by `id`. `again` also closes interrupted entries of the same action and subject. */
  'journal.begin': {
    plane: 'cluster',
    roles: ['operator', 'deployer'],
    write: true,
    params: v.object({
      id: Id,
      action: ShortText,
      subject: v.pipe(v.string(), v.maxLength(1024)),
      why: v.optional(Told, ''),
      keeps: v.optional(Told, ''),
      again: v.optional(v.boolean(), true),
    }),
    result: changedReply,
    does: 'record the start of an operation',
  },
  /** After the act. One that has ended is left as it is. */
  'journal.end': {
    plane: 'cluster',
    roles: ['operator', 'deployer'],
    write: true,
    params: v.object({ id: Id, state: v.picklist(['done', 'failed']), says: v.optional(Told, '') }),
    result: changedReply,
    does: 'record the result of an operation',
  },
  /** `text`: null where there is none. `now`: the leader's time, ms since 1970, for the times that a note holds. */
  'notes.read': {
    plane: 'cluster',
    roles: ['operator', 'deployer'],
    write: false,
    params: v.object({ name: NoteName }),
    result: v.object({ text: v.nullable(v.string()), revision: Count, now: v.optional(Count) }),
    does: 'read a record stored by the CLI',
  },
  /** Compare-and-swap on `revision` (0 for a new note). Rejects with `refused` on conflict. Revisions only grow. */
  'notes.write': {
    plane: 'cluster',
    roles: ['operator', 'deployer'],
    write: true,
    params: v.object({ name: NoteName, text: NoteText, revision: Count }),
    result: v.object({ revision: Count }),
    does: 'store a record for the CLI',
  },
} as const satisfies Record<string, CallSpec>;
