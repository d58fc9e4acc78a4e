/** Plans `belt backup restore --onto`: checks the servers, and rewrites the backup as if it had been taken on them. */
import { lookup } from 'node:dns/promises';

import { usesOwnServers } from '../../../machines/driver-traits.ts';
import { BeltError, cmd } from '../../../errors.ts';
import type { Machine } from '../../../machines/machine.ts';
import { isIpv4, joinHostPort } from '../../../net/addresses.ts';
import { hostEntry, type NamedHost } from '../../../planning/adoption/host-entry.ts';
import type { WantedData } from '../../../planning/backups/coverage.ts';
import { orderManagers, formerManagers } from '../../../planning/recovery/recreate-plan.ts';
import {
  intoMesh,
  isDockerInMesh,
  type Relocation,
  relocate,
  relocateNetwork,
} from '../../../planning/recovery/relocate.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import { compressNames } from '../../../range/compress.ts';
import type { FullBackup } from '../../../swarm/recovery/backup-archive.ts';
import { refreshInventory } from '../../../workspace/inventory/refresh.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { ClusterSetup } from '../../backup-store/cluster-setup.ts';
import { proxyFor, requireConnected, withSharedAddresses } from '../../hosts/fresh-swarm.ts';
import { describeTunnel } from '../../hosts/routes.ts';
import { inspectTargets, type NewHost, refuseTaken } from '../../hosts/new-hosts.ts';
import { askWitnesses } from '../ask-witnesses.ts';
import { ANSWER_MS } from '../../../workspace/silence-watch.ts';
import type { RestoreRequest } from './request.ts';
import type { RestoreInputs } from './restore-inputs.ts';
import { parseSetup } from '../../controller/setup.ts';
import { SSH_PORT } from '../../../net/ports.ts';
import { loadBalancers } from '../../load-balancers/kind.ts';
import type { Succession } from '../../../planning/lifecycle/succession.ts';
import { planSuccession } from '../../lifecycle/succession.ts';
import { configData } from '../../../config/config-file.ts';
import { valueAt } from '../../../input/yaml-edit.ts';
import type { SwarmNetwork } from '../../../planning/network/kind.ts';
import { networkDecision } from '../../../workspace/network/network-decision.ts';
import { machinesFor } from '../../hosts/check-ports.ts';

export interface OntoPlan {
  readonly inputs: RestoreInputs;
  readonly hosts: readonly NewHost[];
  /** One for each of `hosts`. */
  readonly entries: readonly NamedHost[];
  /** The `ssh_proxy` that reaches the servers, if they require one. */
  readonly proxy: string | undefined;
  /** The machines that belt forgets. */
  readonly former: readonly Machine[];
  readonly managers: readonly string[];
  /** Whether the groups still describe the nodes. */
  readonly keepsGroups: boolean;
  readonly notes: readonly string[];
  /** Why the former swarm may still be running. */
  readonly doubts: readonly string[];
  readonly succession: Succession;
}

/** Whether an interrupted run has recorded the server. A reinstalled one has the address of a former machine. */
function isRecorded(
  ws: Workspace,
  { machines }: FullBackup,
  { name, address, port = SSH_PORT, host_key: key }: NamedHost,
): boolean {
  const { state } = ws.cluster();
  const machine = state.machines[name];
  if (machine?.id !== joinHostPort(address, port)) return false;
  if (machines.some(({ id, createdAt }) => id === machine.id && createdAt === machine.createdAt)) return false;
  return key === undefined || state.hostKeys[name]?.keys.includes(key) !== false;
}

/** Throws `refused` if a former machine answers or is still billed. Returns warnings about those that may be running. */
async function requireLost(
  ws: Workspace,
  { catalog }: RestoreInputs,
  recorded: readonly string[],
  allowSplitBrain: boolean,
): Promise<readonly string[]> {
  const { fleet } = await refreshInventory(ws, 'verified');
  const names = Object.keys(ws.cluster().state.machines).filter((name) => !recorded.includes(name));
  if (names.length === 0) return [];

  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const answers = await ws.during('look', 'checking the former machines', null, () =>
      swarm.healths(names, ANSWER_MS),
    );
    const listed =
      fleet?.machines.filter(({ driver, status }) => !usesOwnServers(driver) && status !== 'unknown') ?? [];
    const existing = new Set([
      ...answers.flatMap(({ machine, health }) => (health === null ? [] : machine)),
      ...listed.map(({ name }) => name),
    ]);
    if (existing.size > 0)
      throw new BeltError(
        'refused',
        `--onto replaces every node, but these machines still exist and may have newer data: ${compressNames([...existing])}`,
        {
          hint: {
            commands: [cmd`belt swarm status`],
            text: 'Recover with them, or shut down the servers and destroy the cloud machines first.',
          },
        },
      );

    const observed = { answers, fleet, newestBackupAt: catalog.entries[0]?.manifest.takenAt };
    return (await askWitnesses(ws, swarm, observed, { managerIds: new Set(), spares: recorded, allowSplitBrain }))
      .warnings;
  });
}

/** Throws `protected` unless the operator accepts that some copies stay in the backup. */
function describeMerge(ws: Workspace, { heirs, omitted }: Relocation<WantedData>): string[] {
  const notes = [...Map.groupBy(heirs.keys(), (name) => heirs.get(name))].map(
    ([heir, names]) => `${heir} also gets the labels and data of ${compressNames(names)}.`,
  );
  if (omitted.length === 0) return notes;

  const what = `A server holds one copy of a volume, so these are not restored: ${listSome(omitted.map(({ name, node }) => `${describeData(name)} of ${node}`))}.`;
  if (ws.choice.allowDataLoss === true) return [...notes, what];
  throw new BeltError('protected', what, { hint: 'Specify more servers, or pass --allow-data-loss.' });
}

async function ipv4Of({ address: listed, private_address: host = listed }: NamedHost): Promise<string> {
  const { address } = await lookup(host, 4).catch(() => ({ address: '' }));
  if (!isIpv4(address)) throw new BeltError('usage', `--onto requires an IPv4 address for ${host}`);
  return address;
}

async function movedBackup(
  saved: FullBackup,
  { nodes, data }: Relocation<WantedData>,
  first: NamedHost,
): Promise<FullBackup> {
  const address = saved.docker === null || isDockerInMesh(saved) ? null : await ipv4Of(first);
  const managers = formerManagers(nodes).map(({ name }) => name);
  const moved = relocateNetwork(saved, managers, address);

  const replaced = saved.agents.nodes.flatMap(({ dockerId }) => dockerId ?? []);
  return { ...moved, agents: { ...moved.agents, nodes: [...nodes] }, data, replaced };
}

/** The operator's own `network`. A folder that is recreated for cloud machines without a mesh gets `network: private`. */
export function savedNetworkSetting({ folder }: FullBackup): SwarmNetwork['configured'] {
  const value = valueAt(configData({ name: 'config.yml', content: folder?.config ?? '' }), ['network']);
  return value === 'private' || value === 'mesh' ? value : 'auto';
}

/** Why these servers require the mesh, or null. */
async function whyMesh(ws: Workspace, saved: FullBackup, entries: readonly NamedHost[]): Promise<string | null> {
  if (saved.docker === null) return null;

  const change = { configured: savedNetworkSetting(saved), current: 'private', nodes: [] } as const;
  const { migrates, why } = await networkDecision(ws, { ...change, joiners: await machinesFor(ws, entries) });
  return migrates ? why : null;
}

/** Load balancers and healing require groups. */
const withoutGroups = (setup: ClusterSetup): ClusterSetup => ({
  ...setup,
  records: {
    ...setup.records,
    groups: null,
    ...Object.fromEntries(loadBalancers.records.map(({ name }) => [name, null])),
  },
  controller: setup.controller === null ? null : { ...parseSetup(setup.controller), heals: false },
});

/** Changes no server. Throws `refused` if a server is in another swarm, or a former machine still exists. */
export async function planOnto(ws: Workspace, request: RestoreRequest, saved: RestoreInputs): Promise<OntoPlan> {
  const { agents, docker, data = [] } = saved.backup;
  const { clusterId } = ws.cluster().tag;
  if (agents.clusterId !== clusterId)
    throw new BeltError('refused', `The backup belongs to another cluster, ${agents.clusterName}`, {
      hint: 'Run the command in an empty directory.',
    });
  // This refuses a backup with autolock.
  orderManagers({ docker, managers: [{ name: '', address: docker?.facts.address ?? null }], isCreating: false });

  const hosts = await withSharedAddresses(ws, await inspectTargets(ws, request.onto ?? []));
  const relocation = relocate({ nodes: agents.nodes, copies: saved.wanted, data }, hosts.length);
  const keepsGroups =
    relocation.heirs.size === 0 &&
    saved.backup.machines.length === hosts.length &&
    agents.nodes.every(({ driver, size }) => usesOwnServers(driver) && size === 'any');
  const entries = relocation.nodes.map(({ name, region }, at) =>
    hostEntry({ ...(hosts[at] as NewHost).entry, name, region: keepsGroups ? (region ?? undefined) : undefined }),
  );
  const recorded = entries.filter((entry) => isRecorded(ws, saved.backup, entry)).map(({ name }) => name);
  refuseTaken(
    hosts.filter((_host, at) => !recorded.includes(entries[at]?.name ?? '')),
    clusterId,
  );
  const proxy = await proxyFor(ws, hosts);
  const wasInMesh = docker === null ? agents.mesh !== null : isDockerInMesh(saved.backup);
  const meshReason = wasInMesh ? null : await whyMesh(ws, saved.backup, entries);
  await requireConnected(ws, {
    hosts,
    entries,
    isMesh: wasInMesh || meshReason !== null,
    isTunneled: proxy !== undefined,
  });

  const notes = [
    ...entries.map(({ address, name }) => `${address} becomes ${name}, and gets that host name.`),
    ...describeMerge(ws, relocation),
    ...(proxy === undefined ? [] : [describeTunnel(proxy)]),
  ];
  if (!keepsGroups && saved.setup.records['groups'] != null)
    notes.push('The groups do not fit these servers, so their setup, load balancers and healing are not restored.');
  const doubts = await requireLost(ws, saved, recorded, request.allowSplitBrain === true);
  const former = Object.values(ws.cluster().state.machines).filter(({ name }) => !recorded.includes(name));
  // A reinstalled server runs nothing of the former swarm.
  const reused = entries.map(({ address, port = SSH_PORT }) => joinHostPort(address, port));
  const succession = await planSuccession(ws, {
    former: former.filter(({ id }) => !reused.includes(id)),
    voters: [],
    restored: saved.wanted.map(({ node }) => node),
  });

  const first = entries[0] as NamedHost;
  let backup = await movedBackup(saved.backup, relocation, first);
  if (meshReason !== null) {
    const addresses = hosts.flatMap(({ facts }) => facts.addresses);
    backup = { ...intoMesh(backup, first.name, addresses), entersMesh: true };
    notes.push(`The restored swarm uses the WireGuard mesh, because ${meshReason}.`);
  }
  if (agents.mesh !== null && backup.agents.mesh === null)
    notes.push(
      'The backup is from an unfinished network migration, and Docker was outside the mesh. The restored swarm has no mesh.',
    );

  return {
    inputs: {
      ...saved,
      backup,
      wanted: relocation.copies,
      setup: keepsGroups ? saved.setup : withoutGroups(saved.setup),
    },
    hosts,
    entries,
    proxy,
    former,
    succession,
    managers: formerManagers(relocation.nodes).map(({ name }) => name),
    keepsGroups,
    notes,
    doubts,
  };
}
