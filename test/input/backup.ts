/** A small signed backup of the cluster in a folder. */
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { packArchive } from '../../src/swarm/recovery/backup-archive.ts';
import { ownIdentities, recipientsOf, encrypt } from '../../src/swarm/recovery/backup-keys.ts';

export async function backupOf(folder, nowMs) {
  const read = (name) => readFileSync(path.join(folder, name), 'utf8');
  const { id: clusterId, name: clusterName } = JSON.parse(read('state.json')).body.cluster;
  const facts = { epoch: 1, index: 9, generation: 1, certificates: [], nodes: [], mesh: null };
  const agents = { clusterId, clusterName, takenAt: new Date(nowMs).toISOString(), root: read('ca.crt'), ...facts };
  const own = { caCertificate: read('ca.crt'), caKey: read('ca.key'), config: '', hostKeys: {} };
  const signer = { key: read('operator.key'), cert: read('operator.crt') };
  const archive = await packArchive({ agents, docker: null, machines: [], folder: own }, signer);
  const identities = await ownIdentities(path.join(folder, 'backup.key'));
  const recipients = await recipientsOf(identities);
  return { archive, identities, recipients, sealed: await encrypt(archive, recipients) };
}
