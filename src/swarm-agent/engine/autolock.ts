/** What belt says of Docker's autolock. Its key is the user's: belt keeps it only where that is said. Pure. */
import type { EngineReport } from '../protocol/engine-report.ts';
import type { ReplicatedState } from '../store/state.ts';
import { storesUnlockKeys } from './unlock.ts';
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';

const AUTOLOCK =
  'Docker autolock is enabled: a restarted manager stays locked until you run docker swarm unlock, and the swarm cannot be rebuilt if it loses quorum. To unlock managers automatically, run: belt swarm unlock-key --keep';

/**
 * Docker Engine forces no new cluster out of a sealed one: it ends as an engine in no swarm, its directory still sealed
 * (moby/moby#36852).
 */
export const SEALED =
  'The swarm has lost quorum, and Docker cannot rebuild it while autolock is enabled. Start the lost managers and unlock each one (belt --host NAME docker swarm unlock), or discard all services (belt swarm leave --force on all nodes, then belt swarm form).';

/**
 * Names each manager's engine that waits for the key, and tells that autolock is on where no manager keeps the key. A
 * worker's engine has no key, and what its agent says must not make an operator type it. `own`: the leader's id.
 */
export function lockWarnings(
  reports: ReadonlyMap<string, EngineReport>,
  tables: Pick<ReplicatedState['tables'], 'settings'> & {
    readonly nodes: ReadonlyMap<string, { readonly name: string; readonly role: string }>;
  },
  own: string,
): AgentProblem[] {
  const locked = [...reports].flatMap(([id, { swarm }]) => {
    const { name, role } = tables.nodes.get(id) ?? { role: null };
    return swarm !== 'locked' || role !== 'manager'
      ? []
      : [
          agentProblem(
            'locked',
            `Docker on ${name} is locked (autolock). To unlock it, run: belt --host ${name} docker swarm unlock`,
            name,
          ),
        ];
  });
  return reports.get(own)?.tokens?.autolock === true && !storesUnlockKeys(tables)
    ? [...locked, agentProblem('autolock', AUTOLOCK)]
    : locked;
}
