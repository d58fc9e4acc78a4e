/** The certificates that expire soon. */
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { expiryProblems } from '../../workspace/expiry.ts';

export const CERTIFICATE_CHECKS: readonly ProblemCheck[] = [
  { scopes: ['certificate'], run: ({ ws }) => ({ problems: expiryProblems(ws.cluster().files, ws.ports.now()) }) },
];
