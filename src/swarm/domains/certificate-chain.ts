/** Checks a site's certificate chain for what Traefik and browsers require. */
import { type KeyObject, X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { CLOCK_SKEW_MS } from '../../planning/domains/renewal.ts';

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const ANY_USAGE = '2.5.29.37.0';
const BROWSER_CURVES = ['prime256v1', 'secp384r1'];
/** The DER-encoded OIDs of RSA with MD5, RSA with SHA-1, and ECDSA with SHA-1. */
const WEAK_SIGNATURES = ['06092a864886f70d010104', '06092a864886f70d010105', '06072a8648ce3d0401'];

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

const isIssuer = (issuer: X509Certificate, of: X509Certificate): boolean =>
  of.checkIssued(issuer) && of.verify(issuer.publicKey);

const isCurrent = ({ validFrom, validTo }: X509Certificate, now: number): boolean =>
  Date.parse(validFrom) <= now + CLOCK_SKEW_MS && now <= Date.parse(validTo);

/** The site's certificate, and the current certificates of the chain that it descends from. */
function pathOf([leaf, ...others]: readonly X509Certificate[], now: number): X509Certificate[] {
  const current = others.filter((one) => isCurrent(one, now));
  const path = new Set(leaf === undefined ? [] : [leaf]);
  // Iterating a set also visits what is added meanwhile.
  for (const link of path) for (const issuer of current) if (isIssuer(issuer, link)) path.add(issuer);
  return [...path];
}

function hasKnownRoot(path: readonly X509Certificate[]): boolean {
  const roots = rootCertificates.map((pem) => new X509Certificate(pem));
  return path.some((link) => roots.some((root) => isIssuer(root, link)));
}

/** Clients check neither the signature nor the dates of a root in the chain, because they use their own copy. */
function whyIssuerUnusable(leaf: X509Certificate, others: readonly X509Certificate[], now: number): string | null {
  if (isIssuer(leaf, leaf)) return null;
  if (WEAK_SIGNATURES.some((oid) => leaf.raw.includes(oid, 0, 'hex'))) return 'it is signed with SHA-1 or MD5';

  const issuers = others.filter((one) => isIssuer(one, leaf));
  const [issuer] = issuers;
  if (issuer === undefined || issuers.some((one) => isCurrent(one, now) || isIssuer(one, one))) return null;
  return hasKnownRoot([leaf]) ? null : `its intermediate is only valid from ${issuer.validFrom} to ${issuer.validTo}`;
}

/** Why no client would accept the chain, or null. */
export function whyUnusable([leaf, ...others]: readonly X509Certificate[], now: number): string | null {
  if (leaf === undefined) return 'it is empty';
  if (Date.parse(leaf.validTo) < now) return `it expired on ${leaf.validTo}`;
  if (Date.parse(leaf.validFrom) > now + CLOCK_SKEW_MS) return `it is not valid before ${leaf.validFrom}`;
  if (!leaf.subjectAltName?.includes('DNS:')) return 'it has no subject alternative name, which browsers require';
  if (leaf.keyUsage?.some((usage) => usage === SERVER_AUTH || usage === ANY_USAGE) === false)
    return 'its extended key usage lacks serverAuth';
  if (leaf.serialNumber.startsWith('-')) return 'the proxy rejects its negative serial number';
  return whyKeyUnusable(leaf.publicKey) ?? whyIssuerUnusable(leaf, others, now);
}

/** Why only some clients accept the chain. Such a chain is legitimate with a private CA, or behind a CDN. */
export function chainWarnings(chain: readonly X509Certificate[], now: number): string[] {
  const [leaf, ...others] = chain;
  if (leaf === undefined) return [];

  const warnings: string[] = [];
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = leaf.publicKey;
  if (type !== 'rsa' && !BROWSER_CURVES.includes(details?.namedCurve ?? ''))
    warnings.push(`some browsers do not support its ${details?.namedCurve ?? type} key`);

  if (!others.every((one) => isCurrent(one, now)))
    warnings.push('a certificate in its chain has expired, or is not valid yet');
  if (others.length > 0 && !others.some((one) => isIssuer(one, leaf)))
    warnings.push('no other certificate in the file has issued it');

  if (!hasKnownRoot(pathOf(chain, now)))
    warnings.push(
      "it does not lead to a known root. Unless its CA is private, add the intermediates (certbot's fullchain.pem)",
    );
  return warnings;
}
