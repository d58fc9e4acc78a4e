/** The CAs of the operating system, which Node.js does not trust by default. */
import { readFileSync } from 'node:fs';

/** The bundles of Debian, RHEL, SUSE, and Alpine or macOS. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];

/** PEM certificates. Node.js caches its own copy and lacks it before 22.15, so the bundle is read as well. */
export function systemCas(): string {
  const tls = process.getBuiltinModule('node:tls');
  const known = (tls as Partial<typeof tls>).getCACertificates?.('system') ?? [];
  return [...known, firstBundle()].join('\n');
}

function firstBundle(): string {
  for (const file of BUNDLES) {
    try {
      return readFileSync(file, 'utf8');
    } catch {
      // The file belongs to another system.
    }
  }
  return '';
}
