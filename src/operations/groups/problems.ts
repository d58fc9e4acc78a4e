/** The groups that require an operator. */
import { type Command, cmd, RECOVER } from '../../hint.ts';
import { RESTORED_PAUSE } from '../../planning/backups/specification.ts';
import type { Problem } from '../../planning/problems/problem.ts';
import type { History } from '../../planning/groups/observed-state.ts';
import { readNodeRows } from '../engines/node-readings.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { GroupState } from '../declaration/group-state.ts';
import { quoteText } from '../../swarm/client/agent-errors.ts';
import { isBreakerPause } from '../../planning/groups/workers.ts';

/** `belt recover` repairs the machines that have tripped the breaker, and then resumes the group. */
function firstCommandFor(name: string, why: string): Command {
  if (isBreakerPause(why)) return RECOVER;
  return why === RESTORED_PAUSE ? cmd`belt apply` : cmd`belt group show ${name}`;
}

const pausedGroup = (name: string, why: string): Problem => ({
  id: `group/${name}`,
  severity: 'warning',
  subject: { kind: 'group', name },
  message: `Healing and updates of group ${name} are paused: ${quoteText(why)}`,
  commands: [firstCommandFor(name, why), cmd`belt group resume ${name}`],
});

const failedJoin = (name: string, why: string): Problem => ({
  id: `join/${name}`,
  severity: 'warning',
  subject: { kind: 'node', name },
  message: `${name} failed to join the swarm: ${quoteText(why)}`,
  commands: [cmd`belt apply`],
});

/** The history keeps a failure until the next round, although the machine may have joined or been removed since. */
async function failedJoins({ swarm, read }: CheckContext, { troubles }: History): Promise<Problem[]> {
  const failures = Object.entries(troubles).filter(([name]) => swarm.machine(name));
  if (failures.length === 0) return [];

  const nodes = new Set((await read(readNodeRows)).map(({ name }) => name));
  return failures.flatMap(([name, { why }]) => (nodes.has(name) ? [] : failedJoin(name, why)));
}

export const GROUP_CHECKS: readonly ProblemCheck[] = [
  {
    scopes: ['group', 'join'],
    async run(context) {
      const { history } = (await GroupState.read(context.swarm)).current;
      const paused = Object.entries(history.paused).map(([name, { why }]) => pausedGroup(name, why));
      return { problems: [...paused, ...(await failedJoins(context, history))] };
    },
  },
];
