/** The cluster's journal. Steps are recorded before and after they run, so that other operators can see them. */
import { randomBytes } from 'node:crypto';

import { asBeltError, isBeltError } from '../../errors.ts';
import type { Act, Action, Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import type { Swarm } from '../client/swarm.ts';
import { nameProblem } from '../../range/names.ts';
import { redact } from '../../input/secrets.ts';

/** The maximum lengths of a subject and of a text. */
const LENGTH = { subject: 1024, text: 4096 } as const;

/** Steps that the managers journal themselves, because their leader completes them. */
const BY_MANAGERS = ['promote', 'demote'];

/** What the journal stores for a step. */
export interface StepRecord {
  readonly action: string;
  readonly keeps: string;
}

/** Where and how the steps of a plan are journaled. */
export interface StepJournal {
  readonly swarm: Pick<Swarm, 'cluster'>;
  /** Steps that are not journaled, because they journal themselves or run before there is a journal. */
  readonly except?: readonly Act[];
  /** Overrides what is stored for a step. */
  readonly recordOf?: (step: Step) => StepRecord | null;
}

/** Wraps an action in a journal entry. */
export function journaled({ swarm, except = [], recordOf = () => null }: StepJournal, act: Action): Action {
  return async (step, reportFailure) => {
    const record = recordOf(step);
    if (except.includes(step.do) || (record === null && BY_MANAGERS.includes(step.do))) return act(step, reportFailure);
    const resumeDataOf = (on: readonly string[]): string => recordOf({ ...step, on })?.keeps ?? '';
    const entry = { action: record?.action ?? step.do, on: step.on, why: step.why };
    await runInEntry(swarm, entry, (reportInEntry) => act(step, reportInEntry), resumeDataOf);
  };
}

/** Returns the resume data of an entry about these nodes. */
type ResumeDataOf = (names: readonly string[]) => string;

/** Splits the names over as many entries as it takes to avoid truncation, because later runs read them. */
function partsOf(
  names: readonly string[],
  resumeDataOf: ResumeDataOf = () => '',
): Pick<JournalEntry, 'subject' | 'keeps'>[] {
  const [subject, keeps] = [compressNames(names), resumeDataOf(names)];
  if (names.length < 2 || (subject.length < LENGTH.subject && keeps.length <= LENGTH.text))
    return [{ subject: subject.slice(0, LENGTH.subject), keeps }];
  const half = names.length >> 1;
  return [...partsOf(names.slice(0, half), resumeDataOf), ...partsOf(names.slice(half), resumeDataOf)];
}

/** The nodes of an entry, or none if its subject was truncated or names something else, such as a volume. */
export function namesOfEntry({ subject }: Pick<JournalEntry, 'subject'>): string[] {
  try {
    return subject === '' || subject.length >= LENGTH.subject ? [] : expandRanges([subject]);
  } catch (error) {
    if (isBeltError(error)) return [];
    throw error;
  }
}

interface Entry {
  readonly action: string;
  readonly on: readonly string[];
  readonly why: string;
}

export const newEntryId = (): string => randomBytes(16).toString('hex');

/** What the managers store when an entry begins. Many names take several entries. */
export function beginningsOf(
  { action, on: subjects, why: reason }: Entry,
  resumeDataOf?: ResumeDataOf,
): Pick<JournalEntry, 'id' | 'action' | 'subject' | 'why' | 'keeps'>[] {
  // A subject is read as a range, so other names go into the reason.
  const on = subjects.filter((name) => nameProblem(name) === null);
  const others = subjects.filter((name) => nameProblem(name) !== null);
  const why = redact(others.length === 0 ? reason : `${others.join(', ')}: ${reason}`).slice(0, LENGTH.text);
  return partsOf(on, resumeDataOf).map((part) => ({ id: newEntryId(), action, why, ...part }));
}

/** What the managers store when an entry ends. The message becomes one line. */
export const resultOf = (failure: string | null): { readonly state: 'done' | 'failed'; readonly says: string } => ({
  state: failure === null ? 'done' : 'failed',
  says: redact(failure ?? '')
    .replaceAll(/(?<=[^\s.:;])\s*\n\s*/g, '; ')
    .replaceAll(/\s*\n\s*/g, ' ')
    .slice(0, LENGTH.text),
});

/** Runs `act` inside a journal entry, which ends as failed if `act` throws or reports a partial failure to `reportFailure`. */
async function runInEntry<T>(
  swarm: Pick<Swarm, 'cluster'>,
  entry: Entry,
  act: (reportFailure: (message: string) => void) => Promise<T>,
  resumeDataOf?: ResumeDataOf,
): Promise<T> {
  const beginnings = beginningsOf(entry, resumeDataOf);
  for (const beginning of beginnings) await swarm.cluster('journal.begin', beginning);

  let failure: string | null = null;
  try {
    return await act((message) => {
      failure = message || null;
    });
  } catch (error) {
    failure = asBeltError(error).message;
    throw error;
  } finally {
    const end = resultOf(failure);
    // If this fails, the entry shows as begun. That must not change the result of the step.
    for (const { id } of beginnings) await swarm.cluster('journal.end', { id, ...end }).catch(() => undefined);
  }
}

/** Journals a decision that has no further steps. */
export const journalDecision = (
  swarm: Pick<Swarm, 'cluster'>,
  decision: Entry,
  failure: string | null = null,
): Promise<void> => runInEntry(swarm, decision, (reportFailure) => Promise.resolve(reportFailure(failure ?? '')));

/** An operation as the journal stores it. Its action and subject identify a rerun. */
export interface JournaledOperation {
  readonly action: string;
  readonly subject: readonly string[];
  /** What a rerun needs in order to resume: the state before the first step. */
  readonly keeps: Readonly<Record<string, unknown>>;
  /** What changes. For a resumable operation, the command as it was typed, so that others can rerun it. */
  readonly why?: string;
}

/** How long an interrupted operation can be resumed, ms. After that, the same command starts a new one. */
export const RESUME_MS = 86_400_000;

type OperationKey = Pick<JournaledOperation, 'action' | 'subject'>;

/** The most entries that are read. */
export const JOURNAL_MAX = 1_000;

/** Reads the journal, newest first. */
export async function journalOf(swarm: Pick<Swarm, 'cluster'>): Promise<JournalEntry[]> {
  return (await swarm.cluster('cluster.journal', { limit: JOURNAL_MAX })).entries;
}

/** Matches the entries of this operation. */
function isRunOf({ action, subject }: OperationKey): (entry: JournalEntry) => boolean {
  const name = partsOf(subject)[0]?.subject;
  return (entry) => entry.action === action && entry.subject === name;
}

/** The last run of this operation, if it is recent enough to resume. */
async function lastRun(swarm: Pick<Swarm, 'cluster'>, key: OperationKey, now: number) {
  const last = (await journalOf(swarm)).find(isRunOf(key));
  return last === undefined || now - Date.parse(last.intendedAt) > RESUME_MS ? null : last;
}

/** Whether the last run of this operation finished. If so, a name that it removed is not an error in a rerun. */
export async function isDone(swarm: Pick<Swarm, 'cluster'>, key: OperationKey, now: number): Promise<boolean> {
  return (await lastRun(swarm, key, now))?.state === 'done';
}

/** The resume data of the last run of this operation, or null if it finished or stored none. */
export async function interruptedRun(
  swarm: Pick<Swarm, 'cluster'>,
  key: OperationKey,
  now: number,
): Promise<JournaledOperation['keeps'] | null> {
  const last = await lastRun(swarm, key, now);
  if (last === null || last.state === 'done') return null;
  try {
    const resumeData: unknown = JSON.parse(last.keeps);
    return typeof resumeData === 'object' && resumeData !== null ? (resumeData as JournaledOperation['keeps']) : null;
  } catch {
    return null;
  }
}

/** Runs `act` inside a journal entry for the whole operation. */
export function withJournalEntry<T>(
  swarm: Pick<Swarm, 'cluster'>,
  { action, subject, keeps, why = '' }: JournaledOperation,
  act: () => Promise<T>,
): Promise<T> {
  return runInEntry(swarm, { action, on: subject, why }, act, () => JSON.stringify(keeps));
}
