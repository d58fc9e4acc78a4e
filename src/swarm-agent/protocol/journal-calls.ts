/**
 * The cluster plane's calls for the operation journal and the CLI's stored records. Part of the table in `calls.ts`.
 */
import * as v from 'valibot';

import { changedReply, type CallSpec } from './call-spec.ts';
import { Count, Id, ShortText } from '../../schemas/shapes.ts';
import { JournalEntry, JournalText } from '../../schemas/journal-entry.ts';

/** The name of a note: a setting that the CLI stores for later runs by any operator. */
const NoteName = v.pipe(v.string(), v.regex(/^[a-z][a-z0-9-]{0,40}$/, 'must be a lower-case name'));
/** The maximum length of a note, in characters. */
export const NOTE_MAX = 60_000;
const NoteText = v.pipe(v.string(), v.maxLength(NOTE_MAX));

/** The time of an event that could not be journaled at once, in ms since 1970. By default, the leader's time. */
const LateTime = v.optional(v.pipe(Count, v.maxValue(8.64e15)));

export const JOURNAL_CALLS = {
  'cluster.journal': {
    plane: 'cluster',
    roles: ['operator', 'reader'],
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
      why: v.optional(JournalText, ''),
      keeps: v.optional(JournalText, ''),
      again: v.optional(v.boolean(), true),
      at: LateTime,
    }),
    result: changedReply,
    does: 'record the start of an operation',
  },
  /** Closes an entry after its operation. An entry that is already closed stays unchanged. */
  'journal.end': {
    plane: 'cluster',
    roles: ['operator', 'deployer'],
    write: true,
    params: v.object({
      id: Id,
      state: v.picklist(['done', 'failed']),
      says: v.optional(JournalText, ''),
      at: LateTime,
    }),
    result: changedReply,
    does: 'record the result of an operation',
  },
  /** `text` is null for a missing note. `now` is the leader's time in ms since 1970, for timestamps in notes. */
  'notes.read': {
    plane: 'cluster',
    roles: ['operator', 'reader', 'deployer'],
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
