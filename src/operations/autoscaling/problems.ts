/** The groups and services that the controller cannot scale. */
import { cmd } from '../../hint.ts';
import { warning } from '../../planning/problems/problem.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { readScaling } from '../../swarm/autoscaling/record.ts';

export const AUTOSCALING_CHECKS: readonly ProblemCheck[] = [
  {
    scopes: ['autoscale'],
    async run({ swarm }) {
      const problems = Object.entries((await readScaling(swarm)).problems).map(([key, message]) => {
        const [kind = '', name = ''] = key.split('/');
        const command = kind === 'group' ? cmd`belt group show ${name}` : cmd`belt service ls`;
        return warning(`autoscale/${key}`, message, command, { kind, name });
      });
      return { problems };
    },
  },
];
