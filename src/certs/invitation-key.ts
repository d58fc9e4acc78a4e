/**
 * The TLS key that invited machines pin. It is derived from the CA's key, so that every manager's controller has it. A
 * script that trusted the CA's signature instead would accept any worker.
 */
import { createECDH, createPrivateKey, createPublicKey, hash, hkdfSync } from 'node:crypto';

import type { Authority } from './authority.ts';
import { AUTHORITY_LIFETIME_MS } from './profiles.ts';
import { signCertificate } from './x509.ts';

export interface InvitationKey {
  /** PEM. The certificate is self-signed, so no agent accepts it. */
  readonly key: string;
  readonly cert: string;
  /** SHA-256 of the public key in base64, as `curl --pinnedpubkey` takes it. */
  readonly pin: string;
}

export function invitationKey(authority: Authority, nowMs: number): InvitationKey {
  const secret = Buffer.from(authority.key.export({ format: 'jwk' }).d as string, 'base64url');
  const scalar = Buffer.from(hkdfSync('sha256', secret, authority.cluster, 'belt-invitations', 32));
  const curve = createECDH('prime256v1');
  curve.setPrivateKey(scalar);
  const point = curve.getPublicKey();
  const numbers = {
    d: scalar.toString('base64url'),
    x: point.toString('base64url', 1, 33),
    y: point.toString('base64url', 33),
  };
  const key = createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', ...numbers } });

  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' });
  const subject = { organization: 'belt', unit: 'controller', commonName: 'invitations' };
  const { pem: cert } = signCertificate(
    {
      subject,
      issuer: subject,
      publicKey,
      issuerKeyId: null,
      notBefore: nowMs,
      notAfter: nowMs + AUTHORITY_LIFETIME_MS,
      caPathLength: null,
      usages: ['serverAuth'],
      uris: [],
      hosts: [],
    },
    key,
  );
  return {
    key: key.export({ type: 'pkcs8', format: 'pem' }) as string,
    cert,
    pin: hash('sha256', publicKey, 'base64'),
  };
}
