/** Decides which machines a round powers off before it creates their successors. Pure. */
import { showsLife } from '../nodes/liveness.ts';
import { namesInSteps } from '../steps/irreversible.ts';
import type { ObservedState } from './observed-state.ts';
import type { Round } from './round-planner.ts';

/**
 * The unreachable machines that are retained from this round on. A node that stays in the swarm and has data stays on:
 * its replacement does not get that data, so it may be the only one that serves clients.
 */
export function machinesToFence(round: Round, { members }: ObservedState, retainedBefore: readonly string[]): string[] {
  const leaving = namesInSteps(round.steps, 'forget');
  const isOnlyWriter = (name: string): boolean => round.withData?.includes(name) === true && !leaving.includes(name);

  return (round.retained ?? []).filter((name) => {
    const member = members.get(name);
    return member !== undefined && !retainedBefore.includes(name) && !showsLife(member.node) && !isOnlyWriter(name);
  });
}
