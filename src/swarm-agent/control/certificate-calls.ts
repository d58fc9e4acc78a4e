/** Tokens, certificates and the CA, as the leader answers for them. */
import { X509Certificate } from 'node:crypto';

import { factsOf, keyDigest, signedByOne } from '../../certs/identity.ts';
import { LIFETIME_MS, isCallersOwn } from '../../certs/profiles.ts';
import { BeltError } from '../../errors.ts';
import type { Clock } from '../../concurrency/clock.ts';
import type { Change } from '../store/commands.ts';
import { admitKey } from '../store/machine-keys.ts';
import type { CertificateRecord } from '../store/records.ts';
import type { Sealer } from '../store/sealer.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import type { Write } from './cluster-calls.ts';
import { type Enrolment, newToken } from './enrolment.ts';
import type { RaftGroup } from '../member/group.ts';
import { findCertificates, isUnknownSerial } from './select-certificates.ts';

export interface CertificateCallsOptions {
  readonly clock: Clock;
  readonly group: RaftGroup;
  readonly sealer: Sealer;
  readonly enrolment: Enrolment;
}

export class CertificateCalls {
  readonly #options: CertificateCallsOptions;

  constructor(options: CertificateCallsOptions) {
    this.#options = options;
  }

  async showToken({ role }: CheckedParams<'token.show'>): Promise<{ token: string }> {
    await this.#options.group.read();
    return { token: this.#options.enrolment.token(role) };
  }

  /** A repeat of the same request finds its first secret in the state and answers with that. */
  async rotateToken({ role }: CheckedParams<'token.rotate'>, { request, first }: Write): Promise<{ token: string }> {
    const { group, sealer, enrolment } = this.#options;
    await group.write(request, newToken(sealer, role), first);
    return { token: enrolment.token(role) };
  }

  /** `revoked`: those alone that are revoked and would hold otherwise. */
  async list({ revoked }: CheckedParams<'certs.list'>): Promise<CallResult<'certs.list'>> {
    const { group, clock, enrolment } = this.#options;
    await group.read();
    const all = [...group.state.tables.certificates.values()];
    const asked = revoked ? all.filter((one) => one.revokedAt !== null && one.notAfter > clock.now()) : all;
    return { certificates: asked.map((record) => this.#row(record)), signed: revoked ? enrolment.revokedWord() : null };
  }

  async record(
    { certificate: pem }: CheckedParams<'certs.record'>,
    { request, first }: Write,
  ): Promise<{ changed: boolean }> {
    const { group, clock } = this.#options;
    await group.read();
    const x509 = parse(pem);
    const { roots = [], changedAt = 0 } = group.state.tables.authority ?? {};
    if (!signedByOne(x509, roots))
      throw new BeltError('certificate', "The certificate is not signed by this cluster's CA");
    const { serial, role, name, fingerprint, notAfter } = factsOf(x509);
    if (group.state.tables.certificates.has(serial)) return { changed: false };
    // Of the CA on its way out it is, however late it is written down.
    const issuedAt = signedByOne(x509, roots.slice(0, 1)) ? clock.now() : changedAt;
    const certificate: Change = {
      type: 'certificate.issued',
      // Readers and tokens are told apart by name: older managers keep this list too, and know neither role.
      certificate: { serial, role: isCallersOwn(role) ? 'operator' : role, name, fingerprint, issuedAt, notAfter },
    };
    // A new certificate for a machine whose node was removed is the operator's word that it may join again.
    const admitted = role === 'machine' ? [admitKey(keyDigest(x509))] : [];
    await group.write(request, { type: 'all', changes: [certificate, ...admitted] }, first);
    return { changed: true };
  }

  async revoke({ which }: CheckedParams<'certs.revoke'>, { request, first }: Write): Promise<{ serials: string[] }> {
    const { group, clock } = this.#options;
    await group.read();
    const now = clock.now();
    if (isUnknownSerial(group.state, which)) {
      const change: Change = { type: 'certificate.revoke', serial: which, notAfter: now + LIFETIME_MS.operator };
      await group.write(request, change, first);
      return { serials: [which] };
    }
    const found = findCertificates(group.state, which).filter(
      (one) => one.notAfter > now && one.revokedAt === null && !group.state.caDropped(one),
    );
    const serials = found.map(({ serial }) => serial);
    if (serials.length > 0)
      await group.write(
        request,
        {
          type: 'all',
          changes: found.map(({ serial, notAfter }): Change => ({ type: 'certificate.revoke', serial, notAfter })),
        },
        first,
      );
    return { serials };
  }

  #row(record: CertificateRecord): CallResult<'certs.list'>['certificates'][number] {
    const { serial, role, name, issuedAt, notAfter, revokedAt } = record;
    const node = this.#options.group.state.tables.nodes.get(name ?? '');
    return {
      serial,
      role,
      name: node?.name ?? name,
      nodeId: node?.id ?? null,
      issuedAt: issuedAt === null ? undefined : new Date(issuedAt).toISOString(),
      notAfter: new Date(notAfter).toISOString(),
      revokedAt: revokedAt === null ? null : new Date(revokedAt).toISOString(),
      caDropped: this.#options.group.state.caDropped(record),
    };
  }
}

function parse(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new BeltError('bad_request', 'Invalid certificate', { cause: error });
  }
}
