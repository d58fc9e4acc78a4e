/** The groups that require an operator. */
import { type Command, cmd, RECOVER } from '../../hint.ts';
import { RESTORED_PAUSE } from '../../planning/backups/specification.ts';
import type { Problem } from '../../planning/problems/problem.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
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

export const GROUP_CHECKS: readonly ProblemCheck[] = [
  {
    scopes: ['group'],
    async run({ swarm }) {
      const { paused } = (await GroupState.read(swarm)).current.history;
      return { problems: Object.entries(paused).map(([name, { why }]) => pausedGroup(name, why)) };
    },
  },
];
