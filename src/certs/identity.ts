/**
 * Reads who a certificate speaks for, and judges whether to believe it: TLS alone knows neither roles, nor names, nor
 * revocation.
 */
import { hash, X509Certificate } from 'node:crypto';
import { BeltError, cmd, type HintInput } from '../errors.ts';
import { fingerprintOf, type IssuedCertificate } from './authority.ts';
import { parseIdentityUri, type Identity, type Role } from './profiles.ts';

/** What a certificate says, and how it is named in lists. */
export type CertificateFacts = Identity & Omit<IssuedCertificate, 'certificate'>;

/** The facts of a certificate. Throws `certificate` where it names no member, or several, of a belt cluster. */
export function factsOf(certificate: X509Certificate): CertificateFacts {
  const uris = (certificate.subjectAltName ?? '').split(', ').filter((part) => part.startsWith('URI:'));
  if (uris.length !== 1) throw new BeltError('certificate', 'The certificate does not name a cluster and a role');
  return {
    ...parseIdentityUri((uris[0] as string).slice('URI:'.length)),
    serial: certificate.serialNumber.toLowerCase(),
    fingerprint: fingerprintOf(certificate),
    notBefore: certificate.validFromDate.getTime(),
    notAfter: certificate.validToDate.getTime(),
  };
}

export interface Expectation {
  readonly nowMs: number;
  /** CA certificates, PEM. */
  readonly roots: readonly string[];
  readonly cluster: string;
  /** Serials, lower-case hex. */
  readonly revoked?: ReadonlySet<string>;
  readonly roles?: readonly Role[];
  readonly name?: string;
  /**
   * The operator's side only: a *server* certificate that has run out is believed when its key has this SHA-256 (hex),
   * as it was pinned before.
   */
  readonly pinnedKey?: string;
}

/**
 * The facts of a certificate that meets the expectation. Throws `certificate` with the reason otherwise: another
 * cluster's, not signed by a root, expired, not yet valid, revoked, another role, another name. Order matters: the
 * reason given is the one that helps most.
 */
export function verifyCertificate(certificate: X509Certificate, expected: Expectation): CertificateFacts {
  const facts = factsOf(certificate);
  const whose = `The certificate of ${facts.role} ${facts.name}`;
  if (facts.cluster !== expected.cluster)
    throw refuse(
      `${whose} belongs to another cluster (${facts.cluster.slice(0, 8)}..., not ${expected.cluster.slice(0, 8)}...)`,
    );
  if (!signedByOne(certificate, expected.roots)) throw refuse(`${whose} is not signed by the cluster's CA`);
  if (expected.revoked?.has(facts.serial) === true)
    throw refuse(
      `${whose} is revoked`,
      'Get a new certificate with belt certs renew (machines) or belt certs operator.',
    );
  const pinned = expected.pinnedKey !== undefined && keyDigest(certificate) === expected.pinnedKey;
  if (expected.nowMs >= facts.notAfter && !pinned)
    throw refuse(`${whose} has expired (${isoMinute(facts.notAfter)})`, cmd`belt certs renew <range>`);
  if (expected.nowMs < facts.notBefore)
    throw refuse(`${whose} is not valid before ${isoMinute(facts.notBefore)}`, 'Check the clocks of both machines.');
  if (expected.roles !== undefined && !expected.roles.includes(facts.role))
    throw refuse(`${whose} does not have the role ${expected.roles.join(' or ')}`);
  if (expected.name !== undefined && facts.name !== expected.name)
    throw refuse(`${whose} was not issued to ${expected.name}`);
  return facts;
}

/** Whether one of the roots (PEM) signed the certificate. */
export function signedByOne(certificate: X509Certificate, roots: readonly (string | X509Certificate)[]): boolean {
  return roots.some((one) => {
    const root = typeof one === 'string' ? new X509Certificate(one) : one;
    return root.ca && certificate.checkIssued(root) && certificate.verify(root.publicKey);
  });
}

/** SHA-256 of a certificate's public key, lower-case hex: what is pinned. */
export const keyDigest = ({ publicKey }: X509Certificate): string =>
  digestOfKey(publicKey.export({ type: 'spki', format: 'der' }));

/** The same of the key itself: SubjectPublicKeyInfo, DER. */
export const digestOfKey = (spki: Buffer): string => hash('sha256', spki);

/** The CA certificates of a PEM bundle, in order. */
export function splitPem(bundle: string): string[] {
  return (bundle.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).map((pem) => `${pem}\n`);
}

/** Why a certificate does not count at `nowMs`, where its dates are in the way: a clock may be wrong. Null else. */
export function outOfTime({ validFromDate, validToDate }: X509Certificate, nowMs: number): string | null {
  const [from, to] = [validFromDate.getTime(), validToDate.getTime()];
  if (nowMs >= from && nowMs < to) return null;
  const why = nowMs < from ? `is not valid before ${isoMinute(from)}` : `expired on ${isoMinute(to)}`;
  return `${why} (the time on this computer is ${isoMinute(nowMs)})`;
}

const isoMinute = (ms: number): string => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

function refuse(why: string, hint?: HintInput): BeltError {
  return new BeltError('certificate', why, { hint });
}

/** When the first certificate in a PEM text became valid, ms since 1970. 0 if there is none. */
export function issuedAt(pem: string): number {
  try {
    return Date.parse(new X509Certificate(pem).validFrom);
  } catch {
    return 0;
  }
}

/** Each rotation increases it by one. */
export function generationOf(root: string): number {
  return Number(/CN=belt CA (\d+)/.exec(new X509Certificate(root).subject)?.[1] ?? 1);
}
