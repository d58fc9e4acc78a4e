/**
 * Simulates a swarm that was off for 100 days: the operator's, the agents' and Docker's certificates have all expired.
 * Docker's CA is rotated to a known key, which reissues its certificates backdated by half a year.
 */
import { createPublicKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { loadAuthority } from '../../src/certs/authority.ts';
import { newKey } from '../../src/certs/csr.ts';
import { keyId, signCertificate } from '../../src/certs/x509.ts';
import { clusterFiles } from '../../src/state/cluster.ts';
import { issueOperator } from '../../src/workspace/new-cluster.ts';
import { until } from './stage.ts';
import type { WorkingSwarm } from './working-swarm.ts';

const MINUTES = 60_000;
const DAYS = 86_400_000;
/** Agents renew their own certificates, so the machines must be off well before half of this lifetime. */
const AGENTS_SECONDS = 240;
const ROOT = { organization: 'swarm', unit: 'ca', commonName: 'swarm-ca' };
export const CERTIFICATE = '/var/lib/docker/swarm/certificates/swarm-node.crt';

const spki = (key: KeyObject): Buffer =>
  (key.type === 'public' ? key : createPublicKey(key)).export({ type: 'spki', format: 'der' });

/** Reissues the certificate backdated by half a year, so that it has expired. */
export function backdate(pem: string, root: KeyObject): string {
  const { subject, publicKey } = new X509Certificate(pem);
  const [, organization = '', unit = '', commonName = ''] = /O=(.*)\nOU=(.*)\nCN=(.*)/.exec(subject) ?? [];
  const hosts = [unit, commonName, ...(unit === 'swarm-manager' ? ['swarm-ca'] : [])];
  const times = { notBefore: Date.now() - 190 * DAYS, notAfter: Date.now() - 100 * DAYS };
  const names = { subject: { organization, unit, commonName }, issuer: ROOT, issuerKeyId: keyId(spki(root)) };
  const rest = { caPathLength: null, usages: ['serverAuth', 'clientAuth'] as const, uris: [], hosts };
  return signCertificate({ ...names, ...times, ...rest, publicKey: spki(publicKey) }, root).pem;
}

/** Rotates Docker's root CA, waits for the nodes' new certificates, and returns the CA key. */
async function rotateRootCa(swarm: WorkingSwarm, names: readonly string[]): Promise<KeyObject> {
  const { key, pem } = newKey();
  const times = { notBefore: Date.now() - 300 * DAYS, notAfter: Date.now() + 3000 * DAYS };
  const own = { subject: ROOT, issuer: ROOT, publicKey: spki(key), issuerKeyId: null, caPathLength: 1 };
  const root = signCertificate({ ...own, ...times, usages: [], uris: [], hosts: [] }, key).pem;
  writeFileSync(path.join(swarm.folder, 'ca.crt'), root);
  writeFileSync(path.join(swarm.folder, 'ca.key'), pem);
  await swarm.docker('mg0', 'swarm ca --rotate --detach --ca-cert ca.crt --ca-key ca.key');
  const isNew = async (name: string): Promise<boolean> =>
    new X509Certificate(await swarm.on(name, `cat ${CERTIFICATE}`)).verify(createPublicKey(key));
  await until('the new CA has signed Docker’s certificates', 3 * MINUTES, async () =>
    (await Promise.all(names.map(isNew))).every(Boolean),
  );
  return key;
}

/** Resolves when all machines in `range` are off and all certificates have expired. */
export async function expireCertificates(swarm: WorkingSwarm, range: string, names: readonly string[]): Promise<void> {
  const root = await rotateRootCa(swarm, names);
  for (const name of names) {
    writeFileSync(path.join(swarm.folder, name), backdate(await swarm.on(name, `cat ${CERTIFICATE}`), root));
    await swarm.belt(`cp ${name} ${name}:/root/late.crt`);
  }
  swarm.env['BELT_TEST_CERTIFICATE_SECONDS'] = String(AGENTS_SECONDS);
  await swarm.belt(`certs renew ${range}`);
  delete swarm.env['BELT_TEST_CERTIFICATE_SECONDS'];
  await swarm.belt(`exec ${range} -- 'systemctl stop docker.socket docker; cp /root/late.crt ${CERTIFICATE}'`);
  await swarm.belt(`stop --yes --force ${range}`);
  const stopped = Date.now();
  const files = clusterFiles({ folder: path.join(swarm.folder, '.belt'), projectFile: null }, swarm.cluster);
  const authority = loadAuthority(readFileSync(files.caCertificate, 'utf8'), readFileSync(files.caKey, 'utf8'));
  issueOperator(files, authority, 'ann', Date.now() - 100 * DAYS);
  await until('the agents’ certificates have expired', AGENTS_SECONDS * 1000 + MINUTES, async () =>
    Promise.resolve(Date.now() - stopped > AGENTS_SECONDS * 1000),
  );
}
