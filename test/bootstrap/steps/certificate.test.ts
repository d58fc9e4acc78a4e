/** When a machine's certificate is replaced. */
import { describe, expect, test } from 'vitest';

import type { Facts } from '../../../src/bootstrap/facts.ts';
import { judgeCertificate } from '../../../src/bootstrap/steps/certificate.ts';
import { createAuthority } from '../../../src/certs/authority.ts';
import { ca, certificate, ID, NOW, ready, wanted } from '../ready-machine.ts';

const forger = createAuthority(ID, NOW);

describe('the certificate', () => {
  test.each<[string, Partial<Facts>, string]>([
    ['present and recent', {}, 'keep'],
    ['of a node, however old', { certificate: certificate('worker', 29) }, 'keep'],
    ['of a node, expired', { certificate: certificate('worker', 31) }, 'resign'],
    ['of a machine, past 75% of its lifetime', { certificate: certificate('machine', 23) }, 'resign'],
    ['of a machine, from 0.1, without a datacenter', { certificate: certificate('machine', 1, ca, false) }, 'resign'],
    ['missing', { certificate: null }, 'enrol'],
    ['without its key', { hasKey: false }, 'enrol'],
    ['without roots', { roots: null }, 'enrol'],
    ['of a machine, from an unknown CA', { certificate: certificate('machine', 1, forger) }, 'enrol'],
    [
      'of a manager, from an unknown CA',
      { certificate: certificate('manager', 1, forger) },
      "certificate: node1 has a manager certificate that is not signed by this cluster's CA",
    ],
  ])('%s', (_name, facts, verdict) => {
    const evaluate = (): string => {
      try {
        return judgeCertificate({ ...ready, ...facts }, wanted).do;
      } catch (error) {
        return `${(error as { code: string }).code}: ${(error as Error).message}`;
      }
    };
    expect(evaluate()).toBe(verdict);
  });

  test('gets a new key after a manager rejects it, unless the machine is a node', () => {
    const evaluate = (role: 'machine' | 'worker'): string =>
      judgeCertificate({ ...ready, certificate: certificate(role, 1) }, { ...wanted, renew: 'key' }).do;
    expect([evaluate('machine'), evaluate('worker')]).toEqual(['enrol', 'resign']);
  });
});
