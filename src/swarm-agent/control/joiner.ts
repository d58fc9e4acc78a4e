/** Verifies that a joining machine is one that an operator enrolled, and records its identity. */
import { X509Certificate } from 'node:crypto';

import { keyOfCsr } from '../../certs/csr.ts';
import { digestOfKey, factsOf, keyDigest, verifyCertificate } from '../../certs/identity.ts';
import { locationIn, type CertifiedLocation } from '../../certs/location-extension.ts';
import { BeltError, cmd } from '../../errors.ts';
import { requireHostPort } from '../../net/addresses.ts';
import type { JoinRequest } from '../../schemas/shapes.ts';
import type { Change } from '../store/commands.ts';
import { joinedWith, wasRemoved } from '../store/machine-keys.ts';
import type { Tables } from '../store/tables.ts';

export interface Joiner {
  /** SubjectPublicKeyInfo, DER. */
  readonly key: Buffer;
  /** The key's digest, which identifies the machine in the state. */
  readonly digest: string;
  /** The machine certificate that the operator issued. */
  readonly machine: X509Certificate;
  /** The machine's location according to that certificate. */
  readonly place: CertifiedLocation;
}

export interface JoinView {
  readonly cluster: string;
  readonly roots: readonly string[];
  readonly tables: Tables;
  readonly nowMs: number;
}

/**
 * Verifies that the joiner's name and address are those that bootstrap gave its key, because a token identifies no
 * machine. Throws `certificate`, also if the machine certificate is revoked or the key's node was removed.
 */
export function verifiedJoiner({ csr, machine, name, address }: JoinRequest, view: JoinView): Joiner {
  const { cluster, roots, tables, nowMs } = view;
  const key = keyOfCsr(csr);
  const x509 = readCertificate(machine);
  const { serial } = factsOf(x509);
  const revoked = new Set(tables.certificates.get(serial)?.revokedAt == null ? [] : [serial]);
  verifyCertificate(x509, { cluster, roots, roles: ['machine'], name, nowMs, revoked });
  const refuse = (why: string): BeltError =>
    new BeltError('certificate', `${name} ${why}`, { machine: name, hint: cmd`belt certs renew ${name}` });
  if (!key.equals(x509.publicKey.export({ type: 'spki', format: 'der' })))
    throw refuse('tried to join with a key that does not match its certificate');
  const { host } = requireHostPort(address);
  if (x509.checkIP(host) === undefined && x509.checkHost(host, { subject: 'never' }) === undefined)
    throw refuse(`tried to join from ${host}, which is not in its bootstrap certificate`);
  const digest = digestOfKey(key);
  if (wasRemoved(tables, digest)) throw refuse('was removed from the cluster, and its old key is no longer accepted');
  return { key, digest, machine: x509, place: locationIn(x509) };
}

/** Returns the changes that record a node's machine certificate, for listing and revocation, and the key's owner. */
export function machineCertificateChanges(
  machine: X509Certificate,
  node: string,
  digest = keyDigest(machine),
): Change[] {
  const { serial, name, fingerprint, notAfter, notBefore: issuedAt } = factsOf(machine);
  return [
    { type: 'certificate.issued', certificate: { serial, name, role: 'machine', fingerprint, issuedAt, notAfter } },
    ...joinedWith(node, { key: digest, serial }),
  ];
}

function readCertificate(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new BeltError('bad_request', 'The joining node sent an invalid certificate', { cause: error });
  }
}
