import { quoteWord } from '../../quote.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import type { Swarm } from '../client/swarm.ts';
import { journalDecision, journalOf, namesOfEntry, RESUME_MS } from './journal.ts';

export interface UnfinishedOperation {
  /** Such as `swarm upgrade`. */
  readonly action: string;
  /** The range of nodes. */
  readonly subject: string;
  /** ISO 8601. */
  readonly startedAt: string;
  /** The command that completes it. */
  readonly next: string;
}

/** The operations that consist of several steps, each with the command to suggest if the journal has none. */
const OPERATIONS: Readonly<Record<string, (range: string) => string>> = {
  'swarm reboot': (range) => `belt swarm upgrade --reboot ${range}`,
  'swarm upgrade': () => 'belt swarm journal',
  'swarm remove': (range) => `belt swarm remove ${range}`,
  'swarm replace': () => 'belt swarm journal',
  recover: () => 'belt recover',
  'network migrate mesh': () => 'belt network migrate mesh',
  'network migrate private': () => 'belt network migrate private',
  'network rotate': (range) => `belt network rotate ${range}`,
};

/** A recorded command is suggested only if it is a single belt command. */
const PLAIN_COMMAND = /^belt( ([\w@%+=:,./-]+|'[\w@%+=:,./[\] -]*'))+$/;

/** `journal`: newest first. `now`: ms since 1970. Pure. */
export function unfinishedIn(journal: readonly JournalEntry[], now: number): UnfinishedOperation[] {
  const unfinished: UnfinishedOperation[] = [];
  /** For each action, the nodes that a later run has covered. */
  const covered = new Map<string, Set<string>>();
  for (const entry of journal) {
    const { action, subject, state, intendedAt, why } = entry;
    if (!Object.hasOwn(OPERATIONS, action) || now - Date.parse(intendedAt) > RESUME_MS) continue;
    const later = covered.get(action) ?? new Set<string>();
    const names = namesOfEntry(entry);
    if (state !== 'done' && names.some((name) => !later.has(name))) {
      const next = PLAIN_COMMAND.test(why) ? why : (OPERATIONS[action]?.(quoteWord(subject)) ?? '');
      unfinished.push({ action, subject, startedAt: intendedAt, next });
    }
    covered.set(action, new Set([...later, ...names]));
  }
  return unfinished;
}

export function describeUnfinished({ action, subject, startedAt }: UnfinishedOperation): string {
  return `${action} of ${subject}, started ${startedAt.slice(0, 16).replace('T', ' ')} UTC, did not finish`;
}

/**
 * Ends the unfinished operations in a backup's journal that have no node among `survivors`. Nobody can resume them, and
 * their commands would name the addresses of lost machines.
 */
export async function endLostOperations(
  swarm: Pick<Swarm, 'cluster'>,
  saved: readonly JournalEntry[],
  { survivors, now }: { readonly survivors: readonly string[]; readonly now: number },
): Promise<void> {
  const lost = unfinishedIn(saved, now).filter((one) => !namesOfEntry(one).some((name) => survivors.includes(name)));
  if (lost.length === 0) return;

  // In a rerun, the restored cluster may have ended them, or begun operations of its own.
  for (const current of unfinishedIn(await journalOf(swarm), now))
    if (lost.some(({ action, startedAt }) => action === current.action && startedAt === current.startedAt))
      await journalDecision(swarm, { action: current.action, on: namesOfEntry(current), why: 'ended by a restore' });
}
