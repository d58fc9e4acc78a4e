/** Finds the private CAs of a store, which a schedule takes to the managers. */
import path from 'node:path';

import { BeltError } from '../../errors.ts';
import { readHead } from '../../files/user-text.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { AwsProfile } from './aws-profile.ts';

const FILE_BYTES_MAX = 2 << 20;
/** The result must fit into one environment variable of the controller. */
const PRIVATE_BYTES_MAX = 100_000;

/** PEM certificates, or undefined if none is set. Throws `config` if the store's own setting is unusable. */
export function storeCa(ws: WorkspaceView, profile: AwsProfile | undefined): string | undefined {
  const { env } = ws.ports;
  for (const name of ['BELT_BACKUP_CA_BUNDLE', 'AWS_CA_BUNDLE'])
    if (env[name]) return readBundle(ws, name, env[name]) || undefined;
  if (profile?.caBundle)
    return readBundle(ws, `ca_bundle of AWS profile ${profile.name}`, profile.caBundle) || undefined;

  const general = ['SSL_CERT_FILE', 'NODE_EXTRA_CA_CERTS'].map((name) => {
    try {
      return env[name] ? readBundle(ws, name, env[name]) : '';
    } catch {
      // These may be set for other programs, and must not block a store with a public certificate.
      return '';
    }
  });
  return [...new Set(general)].join('') || undefined;
}

/** `value` is a path or PEM text. Leaves out the public CAs, and any private key in the file. */
function readBundle({ ports: { cwd, env } }: WorkspaceView, setting: string, value: string): string {
  const invalid = (why: string): BeltError =>
    new BeltError('config', `Invalid ${setting}: ${why}`, {
      hint: "Specify a PEM file with the certificate of the store's CA.",
    });

  let text = value;
  if (!value.includes('-----BEGIN')) {
    const file = path.resolve(cwd, value.trim().replace(/^~(?=\/)/, env['HOME'] ?? ''));
    try {
      text = readHead(file, FILE_BYTES_MAX).toString();
    } catch (error) {
      throw invalid(`failed to read ${file} (${(error as NodeJS.ErrnoException).code})`);
    }
  }

  const certificates = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (certificates === null) throw invalid('no PEM certificate found');

  const compact = (pem: string): string => pem.replaceAll(/\s/g, '');
  const bundled = new Set(process.getBuiltinModule('node:tls').rootCertificates.map(compact));
  const own = certificates.flatMap((pem) => (bundled.has(compact(pem)) ? [] : `${pem}\n`)).join('');
  if (own.length > PRIVATE_BYTES_MAX) throw invalid('its private certificates exceed 100 KB');
  return own;
}
