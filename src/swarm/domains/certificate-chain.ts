/** Checks a site's certificate chain for what Traefik and browsers require. */
import { type KeyObject, X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { CLOCK_SKEW_MS } from '../../planning/domains/renewal.ts';

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const ANY_USAGE = '2.5.29.37.0';
const BROWSER_CURVES = ['prime256v1', 'secp384r1'];

/** Drops any text between the certificates. Throws if one is invalid or cut off. */
export function parseChain(text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [text];
  const markers = text.match(/-(BEGIN|END) CERT/g) ?? [];
  if (markers.length > 2 * blocks.length) throw new Error('a certificate in the chain is incomplete');
  return blocks.map((pem) => new X509Certificate(pem));
}

function whyKeyUnusable({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): string | null {
  const { modulusLength = 0, namedCurve = '' } = details ?? {};
  const advice = 'Use RSA with at least 2048 bits, P-256 or P-384';

  if (type === 'rsa') return modulusLength >= 2048 ? null : `its key has only ${modulusLength} bits. ${advice}`;
  if (type === 'ed25519' || [...BROWSER_CURVES, 'secp521r1'].includes(namedCurve)) return null;
  return `the proxy cannot use its ${namedCurve || type} key. ${advice}`;
}

/** Why no client would accept the chain, or null. */
export function whyUnusable([leaf]: readonly X509Certificate[], now: number): string | null {
  if (leaf === undefined) return 'it is empty';
  if (Date.parse(leaf.validTo) < now) return `it expired on ${leaf.validTo}`;
  if (Date.parse(leaf.validFrom) > now + CLOCK_SKEW_MS) return `it is not valid before ${leaf.validFrom}`;
  if (!leaf.subjectAltName?.includes('DNS:')) return 'it has no subject alternative name, which browsers require';
  if (leaf.keyUsage?.some((usage) => usage === SERVER_AUTH || usage === ANY_USAGE) === false)
    return 'its extended key usage lacks serverAuth';
  if (leaf.serialNumber.startsWith('-')) return 'the proxy rejects its negative serial number';
  return whyKeyUnusable(leaf.publicKey);
}

const isIssuer = (issuer: X509Certificate, of: X509Certificate): boolean =>
  of.checkIssued(issuer) && of.verify(issuer.publicKey);

/** Why only some clients accept the chain. Such a chain is legitimate with a private CA, or behind a CDN. */
export function chainWarnings(chain: readonly X509Certificate[], now: number): string[] {
  const [leaf, ...others] = chain;
  if (leaf === undefined) return [];

  const warnings: string[] = [];
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = leaf.publicKey;
  if (type !== 'rsa' && !BROWSER_CURVES.includes(details?.namedCurve ?? ''))
    warnings.push(`some browsers do not support its ${details?.namedCurve ?? type} key`);

  const current = others.filter(({ validFrom, validTo }) => Date.parse(validFrom) <= now && now <= Date.parse(validTo));
  if (current.length < others.length) warnings.push('a certificate in its chain has expired, or is not valid yet');

  // Iterating a set also visits what is added meanwhile.
  const path = new Set([leaf]);
  for (const link of path) for (const issuer of current) if (isIssuer(issuer, link)) path.add(issuer);

  const roots = rootCertificates.map((pem) => new X509Certificate(pem));
  if (![...path].some((link) => roots.some((root) => isIssuer(root, link))))
    warnings.push(
      "it does not lead to a known root. Unless its CA is private, add the intermediates (certbot's fullchain.pem)",
    );
  return warnings;
}
