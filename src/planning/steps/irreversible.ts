/** The irreversible acts of a plan's steps. Pure. */
import type { Machine } from '../../machines/machine.ts';
import { destroyMachine, eraseState, type IrreversibleAct } from './grants.ts';
import type { Act, Step } from './step.ts';

export const namesInSteps = (steps: readonly Step[], ...kinds: readonly Act[]): string[] => [
  ...new Set(steps.flatMap((step) => (kinds.includes(step.do) ? step.on : []))),
];

/**
 * The acts on the machines that exist now. A machine that the plan creates is the command's own, and needs no grant. A
 * node that is forgotten erases its Swarm state when it returns.
 */
export function actsOfSteps(steps: readonly Step[], machines: readonly Machine[]): IrreversibleAct[] {
  const destroyed = new Set(namesInSteps(steps, 'destroy'));
  const erased = new Set(namesInSteps(steps, 'leave', 'forget', 'clear'));

  return machines.flatMap((machine) => {
    if (destroyed.has(machine.name)) return destroyMachine(machine);
    return erased.has(machine.name) ? eraseState(machine) : [];
  });
}

/** What a plan does to each machine, in a form that does not depend on the order of its steps or on their leader. */
export function termsOfSteps(steps: readonly Step[]): string {
  const changes = steps.flatMap((step) => (step.do === 'lead' ? [] : step.on.map((name) => `${step.do} ${name}`)));
  return [...new Set(changes)].sort().join();
}

/**
 * The parts of `steps` that `planned` lacks. A plan that creates or destroys a machine covers every step on its name,
 * because a new machine may fail and be created again. The leader may always move.
 */
export function unplannedSteps(steps: readonly Step[], planned: readonly Step[]): Step[] {
  const covered = new Set(namesInSteps(planned, 'create', 'destroy'));
  return steps.flatMap((step) => {
    const same = new Set(namesInSteps(planned, step.do));
    const on = step.on.filter((name) => !covered.has(name) && !same.has(name));
    return step.do === 'lead' || on.length === 0 ? [] : { ...step, on };
  });
}
