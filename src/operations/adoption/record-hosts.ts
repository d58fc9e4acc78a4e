/** Turns discovered hosts into machines of the `generic` driver, and writes the cluster file. */
import path from 'node:path';
import { hash } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import type { BeltError } from '../../errors.ts';
import { readUserText, writeUserText } from '../../files/user-text.ts';
import { isIpv4 } from '../../net/addresses.ts';
import { DATA_PATH_PORT } from '../../net/ports.ts';
import { firstSight } from '../../ssh/host-key.ts';
import { updateAdoption, readAdoption } from '../../state/adoption.ts';
import { clusterExists, clusterPublicKey } from '../../state/cluster.ts';
import { clusterFileIn, CLUSTER_FILE } from '../../state/find-home.ts';
import { authorizeKey } from '../../swarm/adoption/inspect-host.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { createCluster } from '../declaration/configure-cluster.ts';
import { describeCluster } from '../cluster-file/describe-cluster.ts';
import type { FoundHost, Discovery } from './discover.ts';
import { type OwnLogin, onHosts } from '../hosts/host-shells.ts';
import { hostEntry, type NamedHost, withHosts } from '../../planning/adoption/host-entry.ts';
import { configure, listedHosts } from '../hosts/host-list.ts';
import { entryFor } from '../hosts/routes.ts';
import { claimHosts } from '../machines/claim-hosts.ts';

type LockedHost = FoundHost & { readonly login: OwnLogin };

/** A workspace that reads the configuration again. */
export const reloaded = (ws: Workspace, driver = ws.choice.driver): Workspace => ws.with({ driver });

/** An entry of `generic.hosts`. A host that only another one reaches is dialed at the address that it has in the swarm. */
async function entryOf({ name, facts, login }: LockedHost, isBehindOther: boolean): Promise<NamedHost> {
  const entry = await entryFor(login, facts);
  const advertised = facts.swarm?.NodeAddr ?? '';
  if (!isIpv4(advertised)) return hostEntry({ ...entry, name });
  return hostEntry({
    ...entry,
    name,
    address: isBehindOther ? advertised : entry.address,
    private_address: advertised,
  });
}

/** Creates the cluster if it is missing, with the network settings that the swarm already has. */
export async function prepareCluster(ws: Workspace, { entry, workload, dropsProxy }: Discovery): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName)) await createCluster(ws, ws.clusterName, ['driver=generic']);
  if (dropsProxy) await configure(ws, { ssh_proxy: undefined });
  const { files, state } = ws.cluster();
  if (Object.keys(state.machines).length === 0) await configure(ws, { driver: 'generic' });
  if (
    workload === null ||
    (entry.facts.isBeltNode && entry.facts.cluster === state.cluster.id) ||
    agentCache(files).managers.length > 0
  )
    return;
  updateAdoption(files, { isForeign: true });
  const port = entry.facts.swarm?.Cluster?.DataPathPort || DATA_PATH_PORT;
  if (port !== DATA_PATH_PORT) await configure(ws, { data_path_port: port });
}

/** Authorizes the cluster's key and creates the machines. Returns the hosts for which that failed. */
export async function recordHosts(
  ws: Workspace,
  { hosts, entry, proxy }: Discovery,
): Promise<{ name: string; error: BeltError }[]> {
  const key = clusterPublicKey(ws.cluster().files);
  const locked = hosts.flatMap((host) => (host.login === undefined ? [] : { ...host, login: host.login }));
  const outcomes = await onHosts(
    ws,
    locked,
    ({ shell }) => authorizeKey(shell, key, 'add'),
    proxy === null ? undefined : 8,
  );
  const failures: { name: string; error: BeltError }[] = outcomes.filter((one) => !one.ok);
  const fresh = locked.filter(({ machine }, at) => machine === undefined && outcomes[at]?.ok);
  if (fresh.length === 0) return failures;
  const unverified = fresh.filter(({ login }) => login.host.hostKeys.length === 0);
  for (const { name, login } of unverified) {
    const seen = login.hostKey();
    if (seen !== undefined) ws.tell('first_host_key', firstSight(name, seen));
  }

  const settings = await ws.settings();
  const configured = settings.top.ssh_proxy?.value;
  const via = configured ?? proxy;
  const farEnd = proxy !== null && via === proxy ? entry.name : via;
  const entries: NamedHost[] = [];
  for (const host of fresh) entries.push(await entryOf(host, via !== null && host.name !== farEnd));
  await configure(ws, { 'generic.hosts': withHosts(await listedHosts(ws), entries) });

  const create = async (ranges: string[]): Promise<void> => {
    failures.push(...(await claimHosts(ws, ranges)));
  };
  // A machine can only be the bastion of the others once it is recorded.
  const names = fresh.map(({ name }) => name);
  await create(names.filter((name) => name === via));
  if (configured === undefined && proxy !== null && !failures.some(({ name }) => name === proxy))
    await configure(ws, { ssh_proxy: proxy });
  await create(names.filter((name) => name !== via));
  return failures;
}

const digest = (text: string): string => hash('sha256', text);

/** Removes the cluster file if it is as adoption wrote it. */
export function removeAdoptedFile(ws: Workspace): void {
  const file = clusterFileIn(ws.ports.cwd);
  if (file !== null && readAdoption(ws.cluster().files).files.includes(digest(readUserText(file)))) rmSync(file);
}

/** Writes the cluster file, and returns its path. Returns null if there is one that the user wrote or edited. */
export async function writeAdoptedFile(ws: Workspace): Promise<string | null> {
  const { files } = ws.cluster();
  const file = clusterFileIn(ws.ports.cwd) ?? path.join(ws.ports.cwd, CLUSTER_FILE);

  const present = existsSync(file) ? [digest(readUserText(file))] : [];
  if (!present.every((one) => readAdoption(files).files.includes(one))) return null;
  const content = await describeCluster(ws, { nodesOnly: true });
  updateAdoption(files, { files: [...present, digest(content)] });
  writeUserText(file, content);
  return file;
}
