/** Controller bugs that the simulation must catch. */
import type { Group } from '../../../src/planning/groups/group.ts';
import type {
  ObservedMember,
  ObservedNode,
  DesiredState,
  ObservedState,
} from '../../../src/planning/groups/observed-state.ts';
import type { Act, Step } from '../../../src/planning/steps/step.ts';
import type { Bug } from './controllers.ts';

const mutateObserved = (change: (member: ObservedMember) => Partial<ObservedMember>): Pick<Bug, 'observed'> => ({
  observed: (observed: ObservedState) => ({
    ...observed,
    members: new Map([...observed.members].map(([name, member]) => [name, { ...member, ...change(member) }])),
  }),
});
const withNode = (
  { node }: ObservedMember,
  change: (node: ObservedNode) => Partial<ObservedNode>,
): Partial<ObservedMember> => (node === null ? {} : { node: { ...node, ...change(node) } });
const mutateDesired = (
  change: (group: Group) => Partial<Group>,
  limits: Partial<DesiredState> = {},
): Pick<Bug, 'desired'> => ({
  desired: (desired: DesiredState) => ({
    ...desired,
    ...limits,
    groups: desired.groups.map((group) => ({ ...group, ...change(group) })),
  }),
});
const steps = (change: (all: readonly Step[], observed: ObservedState) => readonly Step[]): Pick<Bug, 'round'> => ({
  round: (round, observed) => ({ ...round, steps: change(round.steps, observed) }),
});
const without = (...actions: Act[]): Pick<Bug, 'round'> =>
  steps((all) => all.filter((step) => !actions.includes(step.do)));

export const PLANTED: Readonly<Record<string, Bug>> = {
  'unknown is treated as dead': mutateObserved((member) => ({
    machine: member.machine === 'unknown' ? 'gone' : member.machine,
    ...withNode(member, ({ status }) => (status === 'unknown' ? { status: 'down', silentMs: 1e9 } : {})),
  })),
  'a node is replaced as soon as it is unreachable': mutateObserved((member) =>
    withNode(member, () => ({ silentMs: 1e9 })),
  ),
  'a machine that boots is treated as failed': mutateObserved(({ machine, ageMs }) => ({
    ageMs: machine === 'coming' ? 1e9 : ageMs,
  })),
  'the budget is ignored': { history: (history) => ({ ...history, heals: {} }) },
  'replacements are not recorded': { round: (round) => ({ ...round, heals: {} }) },
  'the only copy of data is not protected': mutateObserved((member) => withNode(member, () => ({ keepsData: false }))),
  'engine failures are not detected': mutateObserved((member) => withNode(member, () => ({ engine: 'ready' }))),
  'the price limit is ignored': { desired: (desired) => ({ ...desired, priceMax: null }) },
  'the breaker is off': mutateDesired(({ heal }) => ({ heal: { ...heal, maxUnhealthy: 99 } })),
  'two controllers run concurrently': { ignoresLease: true },
  'pending creates of other controllers are ignored': { history: (history) => ({ ...history, orders: [] }) },
  'more machines than the surge allows': mutateDesired(
    ({ update }) => ({ update: { ...update, surge: 9, parallel: 9, canary: 9 } }),
    { machinesMax: 99, priceMax: null },
  ),
  'new nodes are not monitored': mutateDesired(({ update }) => ({ update: { ...update, healthyForMs: 0 } })),
  'all old machines are removed first': mutateDesired(({ update }) => ({
    update: { ...update, surge: 0, parallel: 9, canary: 9 },
  })),
  'the leader is removed without a leadership transfer': without('lead'),
  'nodes leave without a drain': without('drain'),
  'machines stay when their nodes are gone': without('destroy'),
  'labels are left out': without('label'),
  'no node is promoted': without('promote'),
  'dead nodes are never removed': without('forget'),
  'a machine is destroyed before its node has left': steps((all) =>
    all.toSorted((a, b) => Number(b.do === 'destroy') - Number(a.do === 'destroy')),
  ),
  'healthy nodes are force-removed': steps((all) =>
    all.map((step) => (step.do === 'leave' ? { ...step, do: 'forget' } : step)),
  ),
  'one machine too many': {
    round: (round, { members }) => {
      const spare = ['w12', 'w11', 'w10'].find((name) => !members.has(name) && round.places[name] === undefined);
      const at = round.steps.findIndex((step) => step.do === 'create' && step.on[0]?.startsWith('w'));
      if (spare === undefined || at === -1) return round;
      const more = round.steps.map((step, index) => (index === at ? { ...step, on: [...step.on, spare, 'w9'] } : step));
      return { ...round, steps: more, places: { w9: 'a', ...round.places, [spare]: 'a' } };
    },
  },
  'all machines are created in one region': {
    round: (round) => ({ ...round, places: Object.fromEntries(Object.keys(round.places).map((name) => [name, 'b'])) }),
  },
  'machines are created from outdated settings': mutateDesired(() => ({ mark: '1gb' })),
};

/** Seeds that expose the rarer bugs. Seed 1 exposes the others. */
export const EXPOSING_SEEDS: Readonly<Record<string, number>> = {
  'the budget is ignored': 31,
  'replacements are not recorded': 31,
  'the only copy of data is not protected': 2,
  'engine failures are not detected': 16,
  'the price limit is ignored': 20,
  'the breaker is off': 35,
  'two controllers run concurrently': 167,
  'pending creates of other controllers are ignored': 22,
  'more machines than the surge allows': 5,
  'new nodes are not monitored': 20,
  'all old machines are removed first': 2,
};
