/** `belt swarm add`: lists servers in the cluster file, authorizes the cluster's key on them, and applies the file. */
import { hash } from 'node:crypto';

import { BeltError, cmd } from '../../errors.ts';
import { editYaml } from '../../input/yaml-edit.ts';
import type { Machine } from '../../machines/machine.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { isPrivate } from '../../net/cidr.ts';
import { AGENT_PORT } from '../../net/ports.ts';
import { planAddition } from '../../planning/adoption/add.ts';
import { machineNameFor } from '../../planning/adoption/adopt.ts';
import {
  type HostEntry,
  hostEntry,
  isSameEndpoint,
  type NamedHost,
  withHosts,
} from '../../planning/adoption/host-entry.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import { compressNames } from '../../range/compress.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { applyGroups } from '../apply/apply-groups.ts';
import type { GroupsPlan } from '../apply/plan-groups.ts';
import { findUpward, readDeclared } from '../declaration/declared.ts';
import { requireEngines } from '../engines/require-engines.ts';
import {
  isInOtherNetwork,
  type Managers,
  machinesFor,
  questionFor,
  readManagers,
  requireOpenPorts,
} from '../hosts/check-ports.ts';
import { requireFitJoiners } from '../hosts/fit-joiners.ts';
import { listedHosts } from '../hosts/host-list.ts';
import { authorizeHosts, inspectTargets, type NewHost, refuseTaken } from '../hosts/new-hosts.ts';
import { describeTunnel, requireTunnel } from '../hosts/routes.ts';
import { isMigration, migrateToMesh } from '../upgrade/secure-network.ts';
import { networkDecision } from '../../workspace/network/network-decision.ts';
import { createTunnel } from '../../workspace/access/tunnel.ts';
import { SERVER_FIREWALL } from '../network/server-rules.ts';

export interface AddRequest {
  /** Each is `[USER@]HOST[:PORT]`, where HOST may be a range. */
  readonly hosts: readonly string[];
  readonly manager: boolean;
  readonly group?: string | undefined;
}

export interface AddedHosts extends GroupsPlan {
  readonly group: string;
  readonly added: readonly string[];
}

const APPLY = { timeoutMs: 3_600_000, drainMs: 600_000, force: false } as const;

interface SwarmNetwork extends Managers {
  readonly nodes: readonly Machine[];
  readonly isEnteringMesh: boolean;
}

function readNetwork(ws: Workspace): Promise<SwarmNetwork> {
  return withSwarm(ws, requireCluster(ws), async (swarm) => {
    const { network } = await swarm.cluster('cluster.status', {});
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    return {
      ...(await readManagers(ws, swarm)),
      nodes: nodes.flatMap(({ name }) => swarm.machine(name) ?? []),
      isEnteringMesh: network.phase === 'entering',
    };
  });
}

const machineOf = (ws: Workspace, { login: { host } }: NewHost): Machine | undefined =>
  Object.values(ws.cluster().state.machines).find(({ id }) => id === joinHostPort(host.host, host.port));

/** Without the mesh, a node must reach the managers at the addresses that Docker uses. */
function refuseUnconnected(hosts: readonly NewHost[], { isMesh }: SwarmNetwork): void {
  const apart = hosts.filter(({ facts }) => isInOtherNetwork(facts));
  if (isMesh || apart.length === 0) return;
  const reasons = apart.map(
    ({ name, facts }) => `${name} cannot reach port ${AGENT_PORT}/tcp on ${facts.blocked.join(', ')}.`,
  );
  throw new BeltError('refused', `${reasons.join('\n')} Nothing was changed.`, {
    hint: {
      commands: [cmd`belt network migrate mesh --dry-run`],
      text: 'If the servers are in different private networks, migrate to the mesh first. Otherwise open their firewalls to each other.',
    },
  });
}

/** A host keeps the name and the settings that the file or an interrupted run gave it. */
function entriesFor(
  ws: Workspace,
  hosts: readonly NewHost[],
  listed: readonly HostEntry[],
  { managers }: SwarmNetwork,
): NamedHost[] {
  const taken = new Set([...Object.keys(ws.cluster().state.machines), ...listed.flatMap(({ name }) => name ?? [])]);
  return hosts.map((host) => {
    const { entry, facts } = host;
    const known = listed.find((one) => isSameEndpoint(one, entry));
    const suffix = hash('sha256', entry.address);
    const name = machineOf(ws, host)?.name ?? known?.name ?? machineNameFor(facts.hostname, suffix, taken);
    taken.add(name);

    const { private_address: behindNat, ...login } = entry;
    if (isInOtherNetwork(facts)) return { network: name, private_address: behindNat, ...known, ...login, name };
    // The managers would dial a private address, so the host only gets one that is in their network.
    const isShared = managers.every(({ machine }) => isPrivate(ownAddress(machine) ?? '')) && isPrivate(facts.source);
    return { private_address: isShared ? facts.source : undefined, ...known, ...login, name };
  });
}

/** The manager to tunnel through, if a firewall hides a new host from this computer and there is no tunnel yet. */
async function proxyToAdd(ws: Workspace, hosts: readonly NewHost[], { managers }: Managers): Promise<string | null> {
  if ((await ws.settings()).top.ssh_proxy?.value != null || !hosts.some(({ isHidden }) => isHidden)) return null;

  const name = managers[0]?.machine.name ?? null;
  if (name !== null) await requireTunnel(ws, (await createTunnel(ws, name, {})).bastion.hops);
  return name;
}

/** Adding a server must not apply someone's unfinished edits of the file. */
function refuseOtherChanges({ steps, resources, configuration }: GroupsPlan, names: readonly string[]): void {
  const others = [
    ...steps
      .filter((step) => !isMigration(step) && step.on.some((name) => !names.includes(name)))
      .map((step) => `${step.do} ${compressNames(step.on)}`),
    ...resources.flatMap(({ kind, summary }) => (kind === SERVER_FIREWALL ? [] : summary)),
    ...configuration.flatMap(({ key }) => (key === 'generic.hosts' || key === 'ssh_proxy' ? [] : `set ${key}`)),
  ];
  if (others.length > 0)
    throw new BeltError('refused', `The cluster file has changes that are not applied: ${others.join('; ')}`, {
      hint: { commands: [cmd`belt plan`], text: 'Apply or undo them first.' },
    });
}

/** Shows the plan, asks, and joins the hosts. Safe to rerun. Throws `refused` before any change, or as `apply` does. */
export async function addHosts(
  base: Workspace,
  request: AddRequest,
  show: (plan: GroupsPlan) => void,
): Promise<AddedHosts> {
  requireEngines(base);
  if (findUpward(base.ports.cwd) === null)
    throw new BeltError('failed', 'Adding servers requires a cluster file', { hint: cmd`belt init --from-cluster` });
  const { ws, groups } = await readDeclared(base, undefined);
  const network = await readNetwork(ws);
  const hosts = await inspectTargets(ws, request.hosts, questionFor(network));
  const fresh = hosts.filter((host) => machineOf(ws, host) === undefined);
  refuseTaken(fresh, ws.cluster().tag.clusterId);
  refuseUnconnected(fresh, network);

  const listed = await listedHosts(ws);
  const entries = entriesFor(ws, hosts, listed, network);
  const names = entries.map(({ name }) => name);
  const machines = Object.keys(ws.cluster().state.machines);
  const { group, region, edits } = planAddition({
    ...request,
    groups,
    driver: (await ws.settings()).driver,
    machines,
    names,
  });
  const unlisted = entries.filter(({ name }) => !machines.includes(name)).map((one) => hostEntry({ ...one, region }));
  const proxy = await proxyToAdd(ws, hosts, network);
  const logins = new Map(hosts.flatMap((host, at) => (fresh.includes(host) ? [[names[at] ?? '', host]] : [])));
  const newcomers = await machinesFor(
    ws,
    entries.filter(({ name }) => logins.has(name)),
  );
  const current = network.isMesh ? 'mesh' : 'private';
  const usesMesh = (await networkDecision(ws, { current, nodes: network.nodes, joiners: newcomers })).kind === 'mesh';
  await requireOpenPorts(ws, {
    managers: usesMesh ? network.managers.map((one) => ({ ...one, dockerAddress: null })) : network.managers,
    newcomers,
    areManagers: request.manager,
    operators: [...network.operators, ...(proxy === null ? [] : [proxy])],
    usesMesh,
    logins,
  });
  const ownLogins = new Map([...logins].map(([name, { login }]) => [name, login]));
  await requireFitJoiners(ws, { machines: newcomers, usesMesh, logins: ownLogins });
  if (proxy !== null) ws.tell('network_kind', describeTunnel(proxy));

  const edit = (content: string): string => {
    const routed = proxy === null ? content : editYaml(content, ['ssh_proxy'], proxy);
    const withGroups = edits.reduce((text, [path, value]) => editYaml(text, ['groups', ...path], value), routed);
    return unlisted.length === 0 ? withGroups : editYaml(withGroups, ['generic', 'hosts'], withHosts(listed, unlisted));
  };

  // An interrupted migration has drained nodes and temporary managers, which the file does not declare.
  if (network.isEnteringMesh && !ws.choice.dryRun)
    await migrateToMesh(base.with({ cluster: ws.clusterName }), { nodes: network.nodes, joiners: [] });

  const extend = (plan: GroupsPlan): GroupsPlan => {
    refuseOtherChanges(plan, names);
    return plan;
  };
  const prepare = async (): Promise<void> => {
    // The first proposal names the command in the journal. Later ones concern the existing nodes.
    await propose(base, stepOn('join', names, 'add the servers'));
    return authorizeHosts(ws, fresh);
  };
  const plan = await applyGroups(base, { ...APPLY, edit, extend, prepare }, show);
  return { ...plan, group, added: names };
}
