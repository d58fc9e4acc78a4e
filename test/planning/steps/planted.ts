/** Possible planner bugs, each as a mutation of a valid plan. The checker or the model must catch them all. */
import type { Act, Step } from '../../../src/planning/steps/step.ts';
import type { Bug } from './swarm-cases.ts';
import type { Model } from './swarm-model.ts';

const isManager = (model: Model, name: string | undefined): boolean => model.nodes.get(name ?? '')?.role === 'manager';
const without =
  (...actions: Act[]): Bug =>
  (steps) =>
    steps.filter((step) => !actions.includes(step.do));

/** Swaps each `early` step with a directly following `late` step. */
const swapped =
  (early: Act, late: Act): Bug =>
  (steps) => {
    const list = [...steps];
    for (let at = 0; at + 1 < list.length; at += 1) {
      const [one, next] = [list[at], list[at + 1]];
      if (one?.do === early && next?.do === late) [list[at], list[at + 1]] = [next, one];
    }
    return list;
  };

/** Merges all steps of this kind into the first one. */
const merged =
  (action: Act): Bug =>
  (steps) => {
    const on = [...new Set(steps.filter((step) => step.do === action).flatMap((step) => step.on))];
    const first = steps.find((step) => step.do === action);
    return steps.flatMap((step) => (step === first ? [{ ...step, on }] : step.do === action ? [] : [step]));
  };

const changed =
  (action: Act, change: (step: Step, model: Model) => Partial<Step>): Bug =>
  (steps, model) =>
    steps.map((step) => (step.do === action ? { ...step, ...change(step, model) } : step));

const last = (steps: readonly Step[], action: Act): Step | undefined => steps.findLast((step) => step.do === action);

export const PLANTED: Readonly<Record<string, Bug>> = {
  'the leader is removed without a leadership transfer': without('lead'),
  'managers are upgraded together': merged('upgrade'),
  'nodes are upgraded without a drain': without('drain'),
  'upgraded nodes are never reactivated': without('activate'),
  'nodes are reactivated before the upgrade': swapped('upgrade', 'activate'),
  'the dead manager is never removed': without('forget'),
  'a successor is promoted before the dead manager is removed': swapped('forget', 'promote'),
  'a healthy manager leaves before its successor is promoted': swapped('promote', 'leave'),
  'no successor is promoted': without('promote'),
  'temporary managers are never demoted': without('demote'),
  'temporary managers are demoted too early': (steps) => [
    ...steps.filter((step) => step.do === 'promote'),
    ...steps.filter((step) => step.do === 'demote'),
    ...steps.filter((step) => step.do !== 'promote' && step.do !== 'demote'),
  ],
  'managers leave together': merged('leave'),
  'all successors are promoted first': (steps) => [
    ...steps.filter((step) => step.do === 'promote'),
    ...steps.filter((step) => step.do !== 'promote'),
  ],
  'a healthy manager is force-removed': changed('leave', (step, model) =>
    step.on.some((name) => isManager(model, name)) ? { do: 'forget' } : {},
  ),
  'leadership is transferred to a worker': changed('lead', (_step, { nodes }) => ({
    on: [...nodes.values()]
      .filter(({ role }) => role === 'worker')
      .map(({ name }) => name)
      .slice(0, 1),
  })),
  'a dead worker is promoted': changed('promote', (step, { nodes }) => {
    const dead = [...nodes.values()].find(({ role, up }) => role === 'worker' && !up);
    return dead === undefined ? {} : { on: [dead.name], why: step.why };
  }),
  'a bare machine is promoted': without('join'),
  'a machine joins as a manager at once': changed('join', () => ({ as: 'manager' })),
  'an older engine starts with newer manager state': without('demote'),
  'a machine is destroyed before its node has left': swapped('leave', 'destroy'),
  'a machine is never recreated': without('create'),
  'a new machine never becomes a node': without('join'),
  'old machines are not destroyed': without('destroy'),
  'the last step is missing': (steps) => steps.slice(0, -1),
  'the first step is missing': (steps) => steps.slice(1),
  'a successor too many': (steps, { nodes }) => {
    const taken = new Set(steps.flatMap(({ on }) => on));
    const spare = [...nodes.values()].find(({ name, role, up }) => role === 'worker' && up && !taken.has(name));
    const promote = last(steps, 'promote');
    return spare === undefined || promote === undefined ? steps : [...steps, { ...promote, on: [spare.name] }];
  },
  'all steps backwards': (steps) => steps.toReversed(),
  'a manager too many is demoted': (steps, { nodes }) => {
    const other = [...nodes.values()].find(
      ({ name, role }) => role === 'manager' && !steps.some(({ on }) => on.includes(name)),
    );
    const [first] = steps;
    return other === undefined || first === undefined
      ? steps
      : [...steps, { ...first, do: 'demote', on: [other.name] }];
  },
  'a manager rejoins without its role': (steps) => {
    const promote = last(steps, 'promote');
    return steps.some((step) => step.do === 'bootstrap') ? steps.filter((step) => step !== promote) : steps;
  },
};

const REMOVES_MANAGER: readonly Act[] = ['demote', 'leave', 'forget'];

/** Recomputes the steps' quorum counts, so that wrong counts alone do not expose a bug. */
export function recounted(steps: readonly Step[], { nodes }: Model): Step[] {
  const voters = new Set([...nodes.values()].filter(({ role }) => role === 'manager').map(({ name }) => name));
  const up = new Set([...nodes.values()].filter((node) => node.up).map(({ name }) => name));
  return steps.map((step) => {
    const managers = voters.size;
    const reachable = [...voters].filter((name) => up.has(name)).length;
    const before = managers === 0 ? null : { managers, reachable, needed: Math.floor(managers / 2) + 1 };
    if (step.do === 'promote' || (step.do === 'join' && step.as === 'manager'))
      for (const name of step.on) {
        voters.add(name);
        up.add(name);
      }
    if (REMOVES_MANAGER.includes(step.do)) for (const name of step.on) voters.delete(name);
    return { ...step, before };
  });
}
