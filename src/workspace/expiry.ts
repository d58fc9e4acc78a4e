/** When the operator's own certificates run out, said in time. */
import { existsSync, readFileSync } from 'node:fs';

import { readPem } from '../certs/authority.ts';
import type { ClusterFiles } from '../state/cluster.ts';
import { cmd } from '../hint.ts';
import { type Problem, warning } from '../planning/problems/problem.ts';

const DAY_MS = 86_400_000;
/** An operator who comes by once a fortnight shall hear of it. */
const WARN_DAYS = 14;

/** The operator's certificate and the CA, if less than two weeks are left. */
export function expiryProblems(files: ClusterFiles, nowMs: number): Problem[] {
  const certificates = [
    ['operator', files.operatorCertificate, 'Your operator certificate', cmd`belt certs operator`],
    ['ca', files.caCertificate, 'The CA certificate', cmd`belt certs rotate`],
  ] as const;

  return certificates.flatMap(([name, file, what, command]) => {
    if (!existsSync(file)) return [];
    // Each command renews a member's certificate.
    if (name === 'operator' && existsSync(files.storeCache)) return [];
    const leftDays = (readPem(readFileSync(file, 'utf8')).validToDate.getTime() - nowMs) / DAY_MS;
    if (leftDays >= WARN_DAYS) return [];

    const message = `${what} ${leftDays < 0 ? 'has expired' : `expires in ${Math.ceil(leftDays)} days`}`;
    return warning(`certificate/${name}`, message, command, { kind: 'certificate', name });
  });
}
