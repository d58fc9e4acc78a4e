/**
 * Pending reverts: temporary changes to a node's availability or role. Each is journaled before it is made, so a later
 * run can undo what an interrupted run left behind, and can tell that apart from an operator's own changes.
 */
import * as v from 'valibot';

import type { Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import { namesOfEntry, RESUME_MS, type StepRecord } from './journal.ts';
import type { Availability, NodeRow } from '../client/nodes.ts';

/** A temporary drain or pause. */
interface AvailabilityRevert {
  /** The node's previous availability. */
  readonly was: Availability;
  /** Whether the plan would have reactivated the node. If not, the node was being removed. */
  readonly returns: boolean;
}

/** The pending reverts, by node name. */
export interface PendingReverts {
  readonly availability: ReadonlyMap<string, AvailabilityRevert>;
  /** Workers that were temporarily promoted. */
  readonly standIns: readonly string[];
  /** Managers that were temporarily demoted. */
  readonly temporarilyDemoted: readonly string[];
}

type Row = Pick<NodeRow, 'name' | 'availability'>;
type Joined = Pick<NodeRow, 'name' | 'joinedAt'>;

/** The resume data of a `drain` or `pause` step: the ranges of nodes that were already drained or paused. */
const DrainResumeData = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ drain: v.string(), pause: v.string(), returns: v.boolean() }),
);

/** The journal actions that enclose a temporary `promote` or `demote`. */
const ENCLOSING_ACTIONS = { promote: 'stand in', demote: 'step down' } as const;
/** Actions that cancel a node's pending reverts when they complete. */
const REMOVAL_ACTIONS = ['swarm remove', 'swarm replace'];

/** Returns the reverts that are pending at `now`, in ms since 1970. Pure. */
export function pendingRevertsIn(
  journal: readonly JournalEntry[],
  rows: readonly Joined[],
  now: number,
): PendingReverts {
  const reverts = new Map<string, AvailabilityRevert>();
  const roles = new Map<string, JournalEntry>();
  const recent = journal
    .filter(({ intendedAt }) => now - Date.parse(intendedAt) <= RESUME_MS)
    .toSorted((a, b) => Date.parse(a.intendedAt) - Date.parse(b.intendedAt));
  const isFormerNode = formerNodes(recent, rows);
  for (const entry of recent) {
    trackAvailability(reverts, entry, isFormerNode);
    if (!isFormerNode(entry, entry.subject)) trackRoles(roles, entry);
  }
  const namesFor = (action: string): string[] =>
    [...roles].flatMap(([name, one]) => (one.action === action ? [name] : []));
  return {
    availability: reverts,
    standIns: namesFor(ENCLOSING_ACTIONS.promote),
    temporarilyDemoted: namesFor(ENCLOSING_ACTIONS.demote),
  };
}

type IsFormerNode = (entry: JournalEntry, name: string) => boolean;

/**
 * Returns a test for entries about an earlier node of the same name, needed because `swarm leave` and `rm` write no
 * entry. A node that left as part of a plan is being recreated and keeps its reverts. `journal` is oldest first.
 */
function formerNodes(journal: readonly JournalEntry[], rows: readonly Joined[]): IsFormerNode {
  const joined = new Map(rows.map(({ name, joinedAt }) => [name, joinedAt]));
  const leaves = journal.filter(({ action }) => action === 'leave');
  const left = new Map(leaves.flatMap((entry) => namesOfEntry(entry).map((name) => [name, entry.intendedAt] as const)));
  return ({ intendedAt }, name) => intendedAt < (joined.get(name) ?? '') && intendedAt > (left.get(name) ?? '');
}

/** Applies an entry to the availability reverts. The last entry wins, and a drain without resume data is manual. */
function trackAvailability(
  reverts: Map<string, AvailabilityRevert>,
  entry: JournalEntry,
  isFormerNode: IsFormerNode,
): void {
  const { action, state, keeps } = entry;
  // Pausing a group has no resume data and does not affect the tasks on its nodes.
  const makesUnavailable = action === 'drain' || (action === 'pause' && keeps !== '');
  if (!makesUnavailable && !(state === 'done' && ['activate', ...REMOVAL_ACTIONS].includes(action))) return;
  const resumeData = v.safeParse(DrainResumeData, keeps);
  if (!resumeData.success) {
    for (const name of namesOfEntry(entry)) reverts.delete(name);
    return;
  }
  const { drain, pause, returns } = resumeData.output;
  const [drained, paused] = [drain, pause].map((range) => new Set(range === '' ? [] : expandRanges([range])));
  for (const name of namesOfEntry(entry).filter((one) => !isFormerNode(entry, one)))
    reverts.set(name, { was: drained?.has(name) ? 'drain' : paused?.has(name) ? 'pause' : 'active', returns });
}

/**
 * Applies an entry to the role reverts. Managers journal every role change, and any other change cancels the revert.
 */
function trackRoles(roles: Map<string, JournalEntry>, entry: JournalEntry): void {
  const { action, state, subject, intendedAt } = entry;
  if (action === ENCLOSING_ACTIONS.promote || action === ENCLOSING_ACTIONS.demote) roles.set(subject, entry);
  else if (action === 'promote' || action === 'demote') {
    const revert = roles.get(subject);
    const isOwn = revert?.action === ENCLOSING_ACTIONS[action] && intendedAt <= (revert.endedAt ?? intendedAt);
    if (!isOwn) roles.delete(subject);
  } else if (state === 'done' && REMOVAL_ACTIONS.includes(action))
    for (const name of namesOfEntry(entry)) roles.delete(name);
}

/** The resume data of `swarm remove` and `swarm replace`: the previous manager count and the successor, if any. */
const RemovalResumeData = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ managers: v.number(), next: v.optional(v.string()) }),
);

/**
 * Returns the managers that an unfinished removal or replacement left running next to their successor, so that there is
 * one manager too many. `journal` is newest first, and `now` is in ms since 1970. Pure.
 */
export function supersededManagers(
  journal: readonly JournalEntry[],
  managers: readonly { readonly name: string }[],
  now: number,
): string[] {
  const open = new Set(managers.map(({ name }) => name));
  for (const entry of journal) {
    if (!REMOVAL_ACTIONS.includes(entry.action) || now - Date.parse(entry.intendedAt) > RESUME_MS) continue;
    const names = namesOfEntry(entry);
    if (entry.state === 'done') for (const name of names) open.delete(name);
    const before = v.safeParse(RemovalResumeData, entry.keeps);
    if (!before.success || managers.length !== before.output.managers + 1) continue;
    const left = names.filter((name) => open.has(name) && name !== before.output.next);
    if (left.length > 0) return left;
  }
  return [];
}

/** Returns each node's availability without temporary changes, including nodes that are being recreated. Pure. */
export function ownAvailability(
  { availability: reverts }: PendingReverts,
  rows: readonly Row[],
): ReadonlyMap<string, Availability> {
  return new Map([
    ...rows.map(({ name, availability }) => [name, availability] as const),
    ...[...reverts].map(([name, { was }]) => [name, was] as const),
  ]);
}

/** Returns the nodes that are drained or paused only because of a pending revert. Pure. */
export function leftDrained({ availability: reverts }: PendingReverts, rows: readonly Row[]): string[] {
  return rows
    .filter(
      ({ name, availability }) =>
        availability !== 'active' && availability !== (reverts.get(name)?.was ?? availability),
    )
    .map(({ name }) => name);
}

/** Returns the journal record for each step that makes a temporary change. `own` is {@link ownAvailability}. Pure. */
export function revertRecords(
  steps: readonly Step[],
  own: ReadonlyMap<string, Availability>,
): (step: Step) => StepRecord | null {
  const returning = new Set(steps.flatMap((step) => (step.do === 'activate' ? step.on : [])));
  return (step) => {
    const { do: kind, on } = step;
    if (kind === 'promote' || kind === 'demote')
      return step.forAWhile ? { action: ENCLOSING_ACTIONS[kind], keeps: '' } : null;
    if (kind !== 'drain' && kind !== 'pause') return null;
    const rangeOf = (was: Availability): string => compressNames(on.filter((name) => own.get(name) === was));
    const returns = on.every((name) => returning.has(name));
    return { action: kind, keeps: JSON.stringify({ drain: rangeOf('drain'), pause: rangeOf('pause'), returns }) };
  };
}
