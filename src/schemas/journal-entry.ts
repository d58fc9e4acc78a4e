/** One operation in the cluster's journal. */
import * as v from 'valibot';

import { ShortText, Time } from './shapes.ts';

/** A message, or caller-defined JSON that an operation stores for the run that resumes it. */
export const JournalText = v.pipe(v.string(), v.maxLength(4096));

export const JournalEntry = v.object({
  id: ShortText,
  action: ShortText,
  /** A node's name, or another subject that the action defines. */
  subject: v.pipe(v.string(), v.maxLength(1024)),
  state: v.picklist(['intended', 'done', 'failed']),
  /** Who started the operation according to the certificate, such as `operator alice`. Null if not recorded. */
  by: v.optional(v.nullable(ShortText), null),
  why: v.optional(JournalText, ''),
  /** The operation's result. */
  says: v.optional(JournalText, ''),
  keeps: v.optional(JournalText, ''),
  intendedAt: Time,
  endedAt: v.nullable(Time),
});
export type JournalEntry = v.InferOutput<typeof JournalEntry>;
