/** A zone that the controller cannot update, and names that have someone else's records. */
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { cmd } from '../../errors.ts';
import { dnsStateRecord } from '../../swarm/domains/records.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';

export const dnsConflict = (name: string): Problem =>
  warning(
    `dns/${name}`,
    `${name} has DNS records that this cluster did not create, so belt does not update them`,
    cmd`belt dns take ${name}`,
    {
      kind: 'domain',
      name,
    },
  );

export const DNS_CHECKS: readonly ProblemCheck[] = [
  {
    scopes: ['dns'],
    async run({ swarm }) {
      const { error, conflicts } = await dnsStateRecord.value(swarm);
      const problems = conflicts.map(dnsConflict);
      if (error !== null) problems.push(warning('dns/zone', error, cmd`belt dns enable`));
      return { problems, unknown: error === null ? [] : ['dns'] };
    },
  },
];
