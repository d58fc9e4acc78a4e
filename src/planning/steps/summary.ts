/** Summarizes a plan for display. Pure. */
import type { Act, Quorum, Step } from './step.ts';

/** The result of each kind of step. Intermediate steps are not listed. */
const DONE: Readonly<Partial<Record<Act, string>>> = {
  drain: 'drained',
  activate: 'activated',
  promote: 'promoted to manager',
  demote: 'demoted to worker',
  lead: 'is now the leader',
  join: 'joined the swarm',
  leave: 'left the swarm',
  forget: 'removed from the swarm',
  upgrade: 'upgraded',
  reboot: 'restarted',
  resize: 'resized',
  create: 'recreated',
  move: 'moved to the new network',
  rotate: 'key rotated',
  destroy: 'destroyed',
};

/** A recreated machine is reported only as recreated, and a trial machine not at all. */
function isIntermediate({ do: action, on }: Step, later: readonly Step[], all: readonly Step[]): boolean {
  const has = (steps: readonly Step[], kind: Act): boolean =>
    steps.some((step) => step.do === kind && on.every((name) => step.on.includes(name)));
  return action === 'create' ? has(later, 'destroy') : has(all, 'create');
}

/** The results of the steps, in order. */
export function stepResults(steps: readonly Step[]): { readonly on: readonly string[]; readonly result: string }[] {
  return steps
    .filter((step, at) => !isIntermediate(step, steps.slice(at + 1), steps))
    .flatMap(({ do: action, on }) => (DONE[action] === undefined ? [] : [{ on, result: DONE[action] }]));
}

/** `3 of 5 reachable, 3 needed`. */
export function quorumText(before: Quorum | null): string {
  return before === null ? '-' : `${before.reachable} of ${before.managers} reachable, ${before.needed} needed`;
}
