/** The certificates that a store has handed out. A removal revokes them, even if no manager has recorded them. */
import { readPem } from '../../certs/authority.ts';
import { factsOf, signedByOne, splitPem } from '../../certs/identity.ts';
import type { IssuedCertificate, UnlistedReader } from '../../schemas/key-store.ts';
import type { Bundle } from '../keys/bundle.ts';

export function describeIssued(certificate: string): IssuedCertificate {
  const { serial, name, role, notBefore, notAfter } = factsOf(readPem(certificate));
  return { serial, name, role: role === 'reader' ? 'reader' : 'operator', notBefore, notAfter, certificate };
}

export const rootsIn = (keys: Bundle): string[] => splitPem(keys.get('ca.crt') ?? '').map((root) => root.trim());

/** Those that have not expired, and whose CA is still trusted. */
export function stillValid(issued: readonly IssuedCertificate[], keys: Bundle, nowMs: number): IssuedCertificate[] {
  const roots = rootsIn(keys);
  const bySerial = new Map(issued.map((one) => [one.serial, one]));
  return [...bySerial.values()].filter((one) => one.notAfter > nowMs && signedByOne(readPem(one.certificate), roots));
}

/** One entry for each name. `leaving` has the names of the certificates that a removal ends. */
export function withLeavers(unlisted: readonly UnlistedReader[], leaving: readonly string[] = []): UnlistedReader[] {
  return [...Map.groupBy(unlisted, ({ name }) => name)].map(([name, entries]) => ({
    name,
    hasLeft: leaving.includes(name) || entries.some(({ hasLeft }) => hasLeft),
  }));
}
