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

const mutateObserved = (change: (seen: ObservedMember) => Partial<ObservedMember>): Pick<Bug, 'sight'> => ({
  sight: (observed: ObservedState) => ({
    ...observed,
    members: new Map([...observed.members].map(([name, seen]) => [name, { ...seen, ...change(seen) }])),
  }),
});
const withNode = (
  { node }: ObservedMember,
  change: (node: ObservedNode) => Partial<ObservedNode>,
): Partial<ObservedMember> => (node === null ? {} : { node: { ...node, ...change(node) } });
const mutateDesired = (
  change: (group: Group) => Partial<Group>,
  limits: Partial<DesiredState> = {},
): Pick<Bug, 'wish'> => ({
  wish: (desired: DesiredState) => ({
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
  'unknown is taken for dead': mutateObserved((seen) => ({
    machine: seen.machine === 'unknown' ? 'gone' : seen.machine,
    ...withNode(seen, ({ status }) => (status === 'unknown' ? { status: 'down', silentMs: 1e9 } : {})),
  })),
  'a node is replaced as soon as it is silent': mutateObserved((seen) => withNode(seen, () => ({ silentMs: 1e9 }))),
  'a machine that boots is taken for failed': mutateObserved(({ machine, ageMs }) => ({
    ageMs: machine === 'coming' ? 1e9 : ageMs,
  })),
  'the budget is forgotten': { history: (history) => ({ ...history, heals: {} }) },
  'what is replaced is not written down': { round: (round) => ({ ...round, heals: {} }) },
  'data that is nowhere else is no reason to stay': mutateObserved((seen) =>
    withNode(seen, () => ({ keepsData: false })),
  ),
  'engines that fail are not seen': mutateObserved((seen) => withNode(seen, () => ({ engine: 'ready' }))),
  'the price is no limit': { wish: (desired) => ({ ...desired, priceMax: null }) },
  'the breaker is off': mutateDesired(({ heal }) => ({ heal: { ...heal, illMax: 99 } })),
  'two keepers at once': { lawless: true },
  'orders of others are forgotten': { history: (history) => ({ ...history, orders: [] }) },
  'more machines than the surge allows': mutateDesired(
    ({ update }) => ({ update: { ...update, surge: 9, parallel: 9, canary: 9 } }),
    { machinesMax: 99, priceMax: null },
  ),
  'new nodes are not watched': mutateDesired(({ update }) => ({ update: { ...update, healthyForMs: 0 } })),
  'old ones go first, all at once': mutateDesired(({ update }) => ({
    update: { ...update, surge: 0, parallel: 9, canary: 9 },
  })),
  'the leader goes without handing over': without('lead'),
  'nodes leave with work on them': without('drain'),
  'machines stay when their nodes are gone': without('destroy'),
  'labels are left out': without('label'),
  'nobody is promoted': without('promote'),
  'the dead are never taken out': without('forget'),
  'a machine is destroyed before its node has left': steps((all) =>
    all.toSorted((a, b) => Number(b.do === 'destroy') - Number(a.do === 'destroy')),
  ),
  'the living are forgotten': steps((all) =>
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
  'all machines come to one region': {
    round: (round) => ({ ...round, places: Object.fromEntries(Object.keys(round.places).map((name) => [name, 'b'])) }),
  },
  'machines are made of what the file said before': mutateDesired(() => ({ mark: '1gb' })),
};

/** Seeds that expose the rarer bugs. Seed 1 exposes the others. */
export const SHOWN_BY: Readonly<Record<string, number>> = {
  'the budget is forgotten': 31,
  'what is replaced is not written down': 31,
  'data that is nowhere else is no reason to stay': 2,
  'engines that fail are not seen': 11,
  'the price is no limit': 20,
  'the breaker is off': 35,
  'two keepers at once': 167,
  'orders of others are forgotten': 9,
  'more machines than the surge allows': 5,
  'new nodes are not watched': 20,
  'old ones go first, all at once': 2,
};
