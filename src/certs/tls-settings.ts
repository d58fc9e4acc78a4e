import { createSecureContext } from 'node:tls';

/** The post-quantum key exchange, followed by fallbacks of which every peer supports at least one. */
const GROUPS = 'X25519MLKEM768:X25519:P-256';

export interface TlsSettings {
  readonly minVersion: 'TLSv1.3';
  readonly ecdhCurve?: string;
}

let cached: TlsSettings | null = null;

/**
 * The settings of all TLS connections. OpenSSL 3.5 picks the same key exchange by default, but prepares every group it
 * knows, which more than doubles the handshake time. Older versions lack the first group and keep their defaults.
 */
export function tlsSettings(): TlsSettings {
  if (cached !== null) return cached;
  const preferred = { minVersion: 'TLSv1.3', ecdhCurve: GROUPS } as const;
  try {
    // Without an explicit CA list, Node.js would load its 150 bundled root certificates.
    createSecureContext({ ...preferred, ca: [] });
    cached = preferred;
  } catch {
    cached = { minVersion: 'TLSv1.3' };
  }
  return cached;
}
