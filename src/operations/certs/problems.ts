/** The certificates that expire soon, and a rotation that has not finished. */
import { existsSync } from 'node:fs';

import { clusterTime } from '../../swarm/client/clocks.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { expiryProblems } from '../../workspace/expiry.ts';
import { cmd } from '../../hint.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { nextFiles } from '../../workspace/next-authority.ts';

/** The managers finish a rotation by themselves, but only its command makes this folder distrust the old CA. */
export function rotationProblems(files: ClusterFiles): Problem[] {
  if (!nextFiles(files).every(existsSync)) return [];

  const message = 'A CA rotation has not finished in this folder, which still trusts the old CA';
  return [warning('rotation', message, cmd`belt certs rotate`, { kind: 'certificate', name: 'ca' })];
}

const rotationCheck: ProblemCheck = {
  scopes: ['rotation'],
  // The controller follows a rotation by itself.
  run: ({ ws, files }) => ({ problems: ws.ports.env['BELT_CONTROLLER'] ? [] : rotationProblems(files) }),
};

const expiryCheck: ProblemCheck = {
  scopes: ['certificate'],
  async run({ ws, swarm, files }) {
    if (expiryProblems(files, ws.ports.now()).length === 0) return { problems: [] };
    return { problems: expiryProblems(files, await clusterTime(swarm, ws.ports.now)) };
  },
};

export const CERTIFICATE_CHECKS: readonly ProblemCheck[] = [expiryCheck, rotationCheck];
