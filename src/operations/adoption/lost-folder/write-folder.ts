/** Writes a cluster's folder from what a manager has, as if that were an export with keys. */
import { existsSync } from 'node:fs';
import { stringify } from 'yaml';

import { exportKey, signKey } from '../../../certs/authority.ts';
import { newKey } from '../../../certs/csr.ts';
import { issuedAt } from '../../../certs/identity.ts';
import { clusterClaim } from '../../../config/consent.ts';
import { generateSshKeyPair } from '../../../ssh/key-pair.ts';
import { readAdoption, updateAdoption } from '../../../state/adoption.ts';
import { clusterExists, type ClusterFiles, clusterFiles, clusterPublicKey } from '../../../state/cluster.ts';
import { readCurrent, writeCurrent } from '../../../state/home.ts';
import { type ClusterState, emptyState } from '../../../state/state.ts';
import { encodeState } from '../../../state/state-file.ts';
import { ownCertificate } from '../../../workspace/cluster-credentials.ts';
import { cacheFacts } from '../../../workspace/facts/learn.ts';
import { CA_PASSPHRASE, operatorName } from '../../../workspace/new-cluster.ts';
import { agentCache } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { createFolder } from '../../keys/bundle.ts';
import { updateImported } from '../../cluster/update-imported.ts';
import { configure } from '../../hosts/host-list.ts';
import { type FolderRecovery, hasCurrentKeys } from './plan-recovery.ts';

function stateOf({ manager: { config, authority }, records: { machines } }: FolderRecovery): ClusterState {
  return {
    ...emptyState(config.clusterName, config.clusterId, new Date(issuedAt(authority.certificate)).toISOString()),
    machines: Object.fromEntries(machines.map(({ machine }) => [machine.name, machine])),
    hostKeys: Object.fromEntries(
      machines.flatMap(({ machine, hostKey }) => (hostKey ? [[machine.name, hostKey]] : [])),
    ),
  };
}

/** An existing folder gets these in order. The CA comes last, so that a rerun notices an interrupted update. */
function membersOf({ ports }: Workspace, files: ClusterFiles, recovery: FolderRecovery): Map<string, string> {
  const { config, authority, next, roots } = recovery.manager;
  const passphrase = ports.env[CA_PASSPHRASE] || undefined;
  const former = existsSync(files.operatorCertificate) ? ownCertificate(files) : null;
  const name = former?.role === 'operator' ? former.name : operatorName(ports.env);
  const { pem, publicKey } = newKey();
  const identity = { cluster: config.clusterId, role: 'operator', name } as const;
  const ssh = generateSshKeyPair(`belt-${config.clusterName}`);

  return new Map(
    Object.entries({
      'adoption.json': JSON.stringify({ ...readAdoption(files), isRecovering: true }),
      'state.json': encodeState(stateOf(recovery)),
      'config.yml': stringify({ driver: recovery.records.facts['driver']?.value ?? recovery.machine.driver }),
      'operator.key': pem,
      'operator.crt': signKey(authority, publicKey, identity, { nowMs: ports.now() }).certificate,
      'ssh_key.pub': `${ssh.publicKey}\n`,
      ssh_key: ssh.privateKey,
      ...(next && { 'ca.key.next': exportKey(next, passphrase), 'ca.crt.next': next.certificate }),
      'ca.key': exportKey(authority, passphrase),
      'ca.crt': roots.map((root) => `${root.trim()}\n`).join(''),
    }),
  );
}

/** Selects the cluster too. A rerun keeps the keys that it has written. */
export async function writeFolder(ws: Workspace, recovery: FolderRecovery): Promise<void> {
  const { clusterName: name, home } = ws;
  const { facts, records, proxy } = recovery;
  const files = clusterFiles(home, name);
  if (!clusterExists(home, name)) createFolder(ws, name, membersOf(ws, files, recovery));
  else if (hasCurrentKeys(files, facts)) updateAdoption(files, { isRecovering: true });
  else await updateImported(ws, stateOf(recovery), membersOf(ws, files, recovery));
  writeCurrent(home, { ...readCurrent(home), cluster: name });
  ws.consents.add([clusterClaim(name, clusterPublicKey(files))]);

  const managers = records.nodes.filter(({ role }) => role === 'manager');
  agentCache(files).learnManagers(managers, null, { mesh: facts.usesMesh });
  if (proxy !== null) await configure(ws, { ssh_proxy: proxy });
  await cacheFacts(ws, records.facts);
}
