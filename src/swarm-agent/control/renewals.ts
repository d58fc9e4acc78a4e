/** Limits renewals to one signature a minute per node by resending the last certificate, bounding the valid ones. */
import type { IssuedCertificate } from '../../certs/authority.ts';
import { BeltError } from '../../errors.ts';
import type { NodeRecord } from '../store/records.ts';
import { remember } from '../store/remember.ts';
import type { Tables } from '../store/tables.ts';

const RENEWALS = {
  /** The minimum interval between signatures for one node, in ms. Capped at a tenth of the certificate lifetime. */
  pauseMs: 60_000,
  /** The fraction of its lifetime after which a certificate may be renewed. Agents renew at half. */
  due: 0.4,
  /** The maximum number of valid certificates per node, unless a renewal is due. */
  maxValid: 8,
  /** How many of those this manager may have signed without recording them in the state yet. */
  unrecorded: 4,
} as const;

/** A certificate that this manager has signed. */
export interface Signed extends Pick<IssuedCertificate, 'certificate' | 'serial' | 'notAfter'> {
  /** SubjectPublicKeyInfo, DER. */
  readonly key: Buffer;
  readonly role: NodeRecord['role'];
  /** The root that signed it, PEM. */
  readonly root: string;
  /** ms since 1970. */
  readonly at: number;
}

export class Renewals {
  /** Unexpired certificates by node, oldest first. */
  readonly #signed = new Map<string, readonly Signed[]>();

  /** The certificate to resend, or null to sign one. Throws a retryable `refused` at the limit. `root` is PEM. */
  check(node: NodeRecord, key: Buffer, tables: Tables, root: string, now: number): string | null {
    // A demotion revokes a manager's certificates, so they must not be resent after a later promotion.
    const signed = this.#validCertificates(node.id, now).filter(({ serial }) => !tables.revocations.has(serial));
    const last = signed.at(-1);
    // An operator causes a change of role or CA, so that renewal is not rate-limited.
    if (last !== undefined && (last.role !== node.role || last.root !== root)) return null;
    if (last !== undefined) {
      const lifeMs = last.notAfter - last.at;
      if (last.key.equals(key) && now < last.at + RENEWALS.due * lifeMs) return last.certificate;
      const waitMs = last.at + Math.min(RENEWALS.pauseMs, lifeMs / 10) - now;
      if (waitMs > 0) throw rateLimitError(node, waitMs);
    }
    const unrecorded = signed.filter(({ serial }) => !tables.certificates.has(serial)).length;
    if (unrecorded >= RENEWALS.unrecorded) throw rateLimitError(node, RENEWALS.pauseMs);
    if (!isDue(node, tables, now) && unrecorded + countRecorded(node, tables, now) >= RENEWALS.maxValid)
      throw rateLimitError(node, RENEWALS.pauseMs);
    return null;
  }

  /** Remembers a certificate that was signed for a node. */
  add(node: string, certificate: Signed, { nodes }: Tables): void {
    remember(this.#signed, node, [...this.#validCertificates(node, certificate.at), certificate], nodes);
  }

  #validCertificates(node: string, now: number): readonly Signed[] {
    return (this.#signed.get(node) ?? []).filter(({ notAfter }) => notAfter > now);
  }
}

/** Whether the node's last recorded certificate has another role, is from an older CA, or is old enough to renew. */
function isDue({ role, certificate }: NodeRecord, { certificates, authority }: Tables, now: number): boolean {
  const record = certificates.get(certificate?.serial ?? '');
  if (record === undefined || record.issuedAt === null || record.role !== role) return true;
  if (record.issuedAt <= (authority?.changedAt ?? 0)) return true;
  return now >= record.issuedAt + RENEWALS.due * (record.notAfter - record.issuedAt);
}

function countRecorded({ id }: NodeRecord, tables: Tables, now: number): number {
  return tables.certificatesOf(id).filter(({ notAfter, revokedAt }) => notAfter > now && revokedAt === null).length;
}

const rateLimitError = ({ name }: NodeRecord, retryAfterMs: number): BeltError =>
  new BeltError('refused', `Too many certificate renewals for ${name}`, {
    machine: name,
    retryable: true,
    retryAfterMs: Math.ceil(retryAfterMs),
  });
