/** Forecasts all rounds up to the desired state, assuming that each succeeds. Pure. */
import type { Step } from '../steps/step.ts';
import { quorumOf } from '../topology/quorum.ts';
import { ownersOf } from './group.ts';
import { nextRound } from './reconcile.ts';
import type { Round } from './round-planner.ts';
import type {
  History,
  RoundPolicy,
  ObservedMember,
  ObservedNode,
  Wait,
  DesiredState,
  ObservedState,
} from './observed-state.ts';

export interface Forecast {
  readonly steps: readonly Step[];
  /** What remains unfinished after the last step. */
  readonly waits: readonly Wait[];
  /** The state after the last step. */
  readonly observed: ObservedState;
}

interface ForecastOptions {
  /** Continue with the steps that follow a wait, as `belt apply` does. Their waits stay in the result. */
  readonly throughWaits?: boolean;
}

/** More rounds than any finite plan has. */
const ROUNDS_MAX = 20_000;

export function forecast(
  desired: DesiredState,
  observed: ObservedState,
  before: History,
  rules: RoundPolicy,
  { throughWaits = false }: ForecastOptions = {},
): Forecast {
  let history = before;
  const steps: Step[] = [];
  const passed: Wait[] = [];
  let state = observed;
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    let next = nextRound(desired, state, history, rules);
    if (next.steps.length === 0) {
      const timed = throughWaits ? next.waits.filter(endsByItself) : [];
      const later = timed.length === 0 ? null : afterWaits(desired, state, timed);
      const resumed = later && nextRound(desired, later, history, rules);
      if (later === null || !resumed?.steps.length)
        return { steps, waits: [...passed, ...next.waits], observed: state };

      passed.push(...timed);
      state = later;
      next = resumed;
    }
    steps.push(...next.steps);
    state = applyRound(desired, state, next);
    // Pending removals are complete by now, so a machine with the same name is a new one.
    history = { ...history, removals: [], retained: next.retained ?? history.retained };
  }
  throw new Error(`assertion failed: a plan ends in ${ROUNDS_MAX} rounds`);
}

const endsByItself = ({ forMs, isOutage }: Wait): boolean => Number.isFinite(forMs) && isOutage !== true;

/** The state after the waits, if new machines start and prove healthy, and no unhealthy node recovers. */
function afterWaits(desired: DesiredState, observed: ObservedState, waits: readonly Wait[]): ObservedState {
  const elapsedMs = Math.max(...waits.map(({ forMs }) => forMs ?? 0));
  const groupOf = ownersOf(desired.groups);
  const later = (member: ObservedMember): ObservedMember => {
    const { name, machine, mark, node, outage } = member;
    if (outage !== undefined) return member;
    if (machine === 'ordered')
      return { ...member, machine: 'there', ageMs: 0, mark: mark ?? groupOf.get(name)?.mark ?? null };
    if (node === null) return machine === 'coming' ? { ...member, machine: 'there' } : member;

    const silentMs = node.silentMs === null ? null : node.silentMs + elapsedMs;
    const engineDownMs = node.engine === 'down' ? node.engineDownMs + elapsedMs : 0;
    return { ...member, node: { ...node, silentMs, engineDownMs, memberMs: NEW_NODE.memberMs } };
  };
  return { ...observed, members: new Map([...observed.members].map(([name, member]) => [name, later(member)])) };
}

/** Returns the state after a successful round. */
export function applyRound(
  desired: DesiredState,
  observed: ObservedState,
  { steps, places }: Pick<Round, 'steps' | 'places'>,
): ObservedState {
  const members = new Map(observed.members);
  const voters = new Set(observed.voters);
  const reachable = new Set(observed.reachable);
  let { leader } = observed;
  const groupOf = ownersOf(desired.groups);
  const change = (name: string, as: (member: ObservedMember) => Partial<ObservedMember>): void => {
    const member = members.get(name);
    if (member !== undefined) members.set(name, { ...member, ...as(member) });
  };
  for (const { do: action, on, as } of steps)
    for (const name of on) {
      const group = groupOf.get(name);
      if (action === 'create')
        members.set(name, {
          name,
          place: places[name] ?? '',
          machine: 'there',
          ageMs: 0,
          mark: group?.mark ?? null,
          node: null,
        });
      if (action === 'init' || action === 'join') change(name, () => ({ node: NEW_NODE }));
      if (action === 'setup') change(name, () => ({ setup: group?.mark }));
      if (action === 'label')
        change(name, ({ node }) => ({ node: node && { ...node, labels: labelsOf(node, group) } }));
      if (action === 'upgrade') change(name, ({ node }) => ({ node: node && { ...node, targetEngine: undefined } }));
      if (action === 'activate') change(name, ({ node }) => ({ node: node && { ...node, drained: false } }));
      if (action === 'init' || action === 'lead') leader = name;
      if (action === 'init' || action === 'promote' || (action === 'join' && as === 'manager')) {
        voters.add(name);
        reachable.add(name);
      }
      if (['leave', 'forget', 'demote'].includes(action)) {
        voters.delete(name);
        reachable.delete(name);
      }
      if (action === 'leave' || action === 'forget') change(name, () => ({ node: null }));
      if (action === 'destroy') members.delete(name);
    }
  if (leader !== null && !voters.has(leader) && reachable.size >= quorumOf(voters.size))
    leader = [...reachable][0] ?? null;
  return {
    voters: [...voters],
    reachable: [...reachable],
    leader,
    members,
    roll: observed.roll,
    outages: observed.outages,
  };
}

const NEW_NODE: ObservedNode = {
  status: 'ready',
  silentMs: 0,
  memberMs: Number.POSITIVE_INFINITY,
  engine: 'none',
  engineDownMs: 0,
  labels: {},
  drained: false,
  keepsData: false,
};

function labelsOf(
  { labels }: ObservedNode,
  group: { readonly labels: Readonly<Record<string, string>>; readonly unlabels: readonly string[] } | undefined,
): Record<string, string> {
  const all = { ...labels, ...group?.labels };
  return Object.fromEntries(Object.entries(all).filter(([key]) => group?.unlabels.includes(key) !== true));
}
