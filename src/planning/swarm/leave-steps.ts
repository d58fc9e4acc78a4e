/** The steps that take nodes out of a swarm and remove machines. Pure. */
import type { Step } from '../steps/step.ts';
import { lossOrder } from '../topology/quorum.ts';
import { type Seen, namesOf, begin } from './steps.ts';

/** The extra steps before and after nodes or machines are removed. */
export interface Around {
  /** The nodes to drain first. */
  readonly drained: readonly string[];
  /** Hosts that belt did not create, from which the agent is uninstalled. */
  readonly cleared: readonly string[];
}

const AS_IT_IS: Around = { drained: [], cleared: [] };
const MOVES = 'move tasks to other nodes';
const CLEARED = "uninstall belt's agent from existing hosts";

/** `belt swarm leave`: workers first, because they need the managers, then one manager at a time, the leader last. */
export function leaveSteps(names: readonly string[], seen: Seen, { drained, cleared }: Around = AS_IT_IS): Step[] {
  const { reachable, leader } = seen;
  const voters = namesOf(seen.voters);
  const ordered = leaveOrder(names, seen);
  const list = begin(seen)
    .add('drain', drained, MOVES)
    .add(
      'leave',
      ordered.filter((name) => !voters.includes(name)),
      'the machine keeps running',
    );
  for (const name of ordered.filter((one) => voters.includes(one))) {
    const why = reachable.includes(name) ? 'the machine keeps running' : 'unreachable, so removed by force';
    list.add('leave', [name], name === leader ? `${why}; the leader leaves last` : why, { loses: [name] });
  }
  return list.add('clear', cleared, CLEARED).steps;
}

/** Order: workers, unreachable managers, other managers, then the leader. */
function leaveOrder(names: readonly string[], { voters, reachable, leader }: Seen): string[] {
  const ordered = lossOrder({ voters: namesOf(voters), reachable, losing: names });
  return [...ordered.filter((name) => name !== leader), ...ordered.filter((name) => name === leader)];
}

/** The names that `belt rm` removes. */
export interface Removed {
  /** Machines that are destroyed. */
  readonly destroyed: readonly string[];
  /** Hosts that belt did not create. */
  readonly kept: readonly string[];
  /** The swarm nodes among both lists. */
  readonly nodes: readonly string[];
}

/** `belt rm`: destroys machines, or only forgets those that belt did not create. Then removes their nodes. */
export function removeSteps({ destroyed, kept, nodes }: Removed, seen: Seen, { drained, cleared }: Around): Step[] {
  const gone = nodes.filter((name) => destroyed.includes(name));
  return begin(seen)
    .add('drain', drained, MOVES)
    .add('clear', cleared, CLEARED)
    .add('destroy', destroyed, 'deletes all data on the machine', { makesUnreachable: destroyed })
    .add('forget', kept, 'not created by belt, so the host keeps running', { loses: kept })
    .add('forget', gone, 'remove the node from the swarm', { loses: gone }).steps;
}
