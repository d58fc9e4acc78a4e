/** The certificates that expire soon. */
import { clusterTime } from '../../swarm/client/clocks.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { expiryProblems } from '../../workspace/expiry.ts';

const expiryCheck: ProblemCheck = {
  scopes: ['certificate'],
  async run({ ws, swarm, files }) {
    if (expiryProblems(files, ws.ports.now()).length === 0) return { problems: [] };
    return { problems: expiryProblems(files, await clusterTime(swarm, ws.ports.now)) };
  },
};

export const CERTIFICATE_CHECKS: readonly ProblemCheck[] = [expiryCheck];
