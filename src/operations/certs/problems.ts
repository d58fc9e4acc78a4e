/** The certificates that expire soon. */
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { expiryProblems } from '../../workspace/expiry.ts';

export const CERTIFICATE_CHECKS: readonly ProblemCheck[] = [
  { scopes: ['certificate'], run: ({ ws, files }) => ({ problems: expiryProblems(files, ws.ports.now()) }) },
];
