/** The first and the last phase of `belt backup restore --onto`. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { usesOwnServers } from '../../../../machines/driver-traits.ts';
import { configData } from '../../../../config/config-file.ts';
import { clusterNamedIn } from '../../../../config/cluster-file.ts';
import { readUserText, writeUserText } from '../../../../files/user-text.ts';
import { editYaml, valueAt } from '../../../../input/yaml-edit.ts';
import { throwFailure } from '../../../../machines/outcome-error.ts';
import { eraseState } from '../../../../planning/steps/grants.ts';
import { destroyMachines } from '../../../../provision/bulk.ts';
import { CLUSTER_FILE } from '../../../../state/find-home.ts';
import { forget } from '../../../../state/machine-records.ts';
import { cacheFacts } from '../../../../workspace/facts/learn.ts';
import { requestKeys } from '../../../../workspace/facts/publish.ts';
import { noteRestoredServers } from '../../../../workspace/facts/recoveries.ts';
import { withoutGeneration } from '../../../../workspace/generation/own-generation.ts';
import { agentCache } from '../../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../../workspace/workspace.ts';
import { writeSecretFiles } from '../../../keys/secret-files.ts';
import { describeCluster } from '../../../cluster-file/describe-cluster.ts';
import { noteDescribedFile } from '../../../declaration/declared-facts.ts';
import { findUpward } from '../../../declaration/declared.ts';
import { configure } from '../../../hosts/host-list.ts';
import { authorizeHosts } from '../../../hosts/new-hosts.ts';
import { claimHosts } from '../../../machines/claim-hosts.ts';
import type { Restore } from '../context.ts';
import { type OntoPlan, savedNetworkSetting } from '../plan-onto.ts';

/** Later commands would take a recreated folder's `network: private` for the operator's choice of unencrypted traffic. */
async function resetNetworkSetting(ws: Workspace, { inputs: { backup } }: OntoPlan): Promise<void> {
  const hadMesh = backup.agents.mesh !== null && backup.entersMesh !== true;
  if (!hadMesh && savedNetworkSetting(backup) === 'auto') await configure(ws, { network: undefined });
}

/** Records the servers in place of the former machines, which are not contacted. Safe to rerun. */
export async function recordServers({ ws, onto: plan }: Restore): Promise<void> {
  if (plan === null) return;

  const { hosts, entries, former, inputs } = plan;
  await authorizeHosts(ws, hosts);

  // Services may be constrained to the former host names.
  const settings = {
    driver: 'generic',
    rename_hosts: true,
    'generic.hosts': entries,
    ssh_proxy: plan.proxy,
  };
  await cacheFacts(ws, withoutGeneration(inputs.backup.folder?.facts ?? {}));
  noteRestoredServers(
    ws,
    entries.map(({ address }) => address),
  );
  await resetNetworkSetting(ws, plan);
  await configure(ws, settings);
  await requestKeys(ws, Object.keys(settings));

  await ws.change(async ({ store, files }) => {
    const names = former.map(({ name }) => name);
    agentCache(files).forgetDestroyed(names);
    agentCache(files).dropManagers(names);
    throwFailure(
      await destroyMachines(
        store,
        former.filter(({ driver }) => usesOwnServers(driver)),
        ws,
      ),
    );
    await store.change((state) => {
      for (const name of names) forget(state, name);
    });
  });

  const [failure] = await claimHosts(
    ws,
    entries.flatMap(({ name }) => (name in ws.cluster().state.machines ? [] : name)),
  );
  if (failure !== undefined) throw failure.error;

  // The prompt has named these servers, which had no IDs yet.
  const { machines } = ws.cluster().state;
  ws.grants.add(entries.flatMap(({ name }) => machines[name] ?? []).map(eraseState), 'confirmed');
}

/** Otherwise the next `belt apply` would look for the former servers. The user's other keys and comments stay. */
export async function recordServersInFile(restore: Restore): Promise<void> {
  const ws = restore.ws.with({});
  const file = findUpward(ws.ports.cwd) ?? path.join(path.dirname(ws.home.folder), CLUSTER_FILE);
  const content = await describeCluster(ws);
  if (!existsSync(file)) {
    writeUserText(file, content);
    noteDescribedFile(ws);
    return ws.tell('cluster_from_backup', `Wrote ${CLUSTER_FILE} for the new servers`);
  }

  const before = readUserText(file);
  if ((clusterNamedIn(before) ?? ws.clusterName) !== ws.clusterName) return;
  const described = configData({ name: CLUSTER_FILE, content });
  const keys = [
    ['driver'],
    ['ssh_proxy'],
    ['generic', 'hosts'],
    ...(restore.onto?.keepsGroups ? [] : [['groups'], ['load_balancers']]),
  ];
  const after = keys.reduce((text, key) => editYaml(text, key, valueAt(described, key)), before);
  if (after === before) return;

  writeSecretFiles(ws, { [`${file}.before-restore`]: before });
  writeUserText(file, after);
  ws.tell(
    'cluster_from_backup',
    `Updated ${file} for the new servers, and kept a copy as ${path.basename(file)}.before-restore`,
  );
}
