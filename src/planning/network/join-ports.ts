/** The connections that servers require before they can join a swarm, and the ports to open for them. Pure. */
import type { Machine } from '../../machines/machine.ts';
import { isIpv4, joinHostPort } from '../../net/addresses.ts';
import { isPrivate } from '../../net/cidr.ts';
import { AGENT_PORT, ENGINE_PORT, GOSSIP_PORT, MESH_PORT, SSH_PORT, SWARM_PORT } from '../../net/ports.ts';
import { type Peerings, placeOf } from './place.ts';
import { ownAddress, reach } from './reach.ts';
import { routeTo } from './route.ts';

export interface JoinLayout {
  /** `dockerAddress` is what the manager's engine advertises. It is null over the mesh, and without an engine. */
  readonly managers: readonly { readonly machine: Machine; readonly dockerAddress: string | null }[];
  readonly newcomers: readonly Machine[];
  /** Whether the newcomers become managers. */
  readonly areManagers: boolean;
  /** The names of the managers that operate other machines: a controller's, and the far end of the tunnel. */
  readonly operators: readonly string[];
  readonly peerings: Peerings;
}

/** A TCP connection that must be possible. */
export interface JoinFlow {
  readonly from: Machine;
  readonly to: Machine;
  readonly host: string;
  readonly port: number;
}

/** An entry of `generic.hosts`. */
interface ListedHost {
  readonly name: string;
  readonly address: string;
  readonly port?: number | undefined;
  readonly user?: string | undefined;
  readonly private_address?: string | undefined;
  readonly network?: string | undefined;
  readonly host_key?: string | undefined;
}

/** The machine that a listed host becomes. `dialed` is its address, resolved if possible. */
export function plannedMachine(host: ListedHost, dialed: string, defaultNetwork: string): Machine {
  const { name, address, port = SSH_PORT, user = 'root', private_address: own, network = defaultNetwork } = host;
  const isInternal = isPrivate(dialed) && (own ?? dialed) === dialed;
  return {
    name,
    driver: 'generic',
    id: joinHostPort(address, port),
    status: 'active',
    publicIpv4: isInternal || !isIpv4(dialed) ? null : dialed,
    privateIpv4: isInternal ? dialed : (own ?? null),
    ...(isIpv4(dialed) ? {} : { hostName: dialed }),
    network: `generic:${network}`,
    publicOnInterface: null,
    sshPort: port,
    sshUser: user,
    memoryMb: null,
    region: 'generic',
    datacenter: 'generic:generic',
    image: null,
    size: 'any',
    createdAt: null,
    tags: {},
    hostKey: host.host_key,
  };
}

export function joinFlows({ managers, newcomers, areManagers, operators, peerings }: JoinLayout): JoinFlow[] {
  const flows: JoinFlow[] = [];
  const add = (from: Machine, to: Machine, host: string | null, ports: readonly number[]): void => {
    if (host !== null) flows.push(...ports.map((port) => ({ from, to, host, port })));
  };
  const between = (kind: 'agent' | 'controller', from: Machine, to: Machine, ports: readonly number[]): void =>
    add(from, to, routeTo({ kind, machine: from }, to, peerings).host, ports);

  for (const newcomer of newcomers)
    for (const { machine: manager, dockerAddress } of managers) {
      between('agent', newcomer, manager, [AGENT_PORT]);
      add(newcomer, manager, dockerAddress, [SWARM_PORT]);
      if (dockerAddress !== null) add(manager, newcomer, ownAddress(newcomer), [SWARM_PORT]);

      if (operators.includes(manager.name))
        between('controller', manager, newcomer, [newcomer.sshPort, ENGINE_PORT, AGENT_PORT]);
      else if (areManagers) between('agent', manager, newcomer, [AGENT_PORT]);
    }
  return flows;
}

/** Docker's TCP connections outside the mesh, from `hub` to each of the others and back. Any node may be promoted. */
export function directFlows(hub: Machine, others: readonly Machine[]): JoinFlow[] {
  const between = (from: Machine, to: Machine): JoinFlow[] => {
    const host = ownAddress(to);
    return host === null ? [] : [SWARM_PORT, GOSSIP_PORT].map((port) => ({ from, to, host, port }));
  };
  return others.flatMap((other) => [...between(hub, other), ...between(other, hub)]);
}

/** One line for each pair of machines and address, such as `b cannot reach a at 10.0.0.1 on 2377/tcp, 2378/tcp`. */
export function describeClosed(closed: readonly JoinFlow[]): string[] {
  const pairs = Map.groupBy(closed, ({ from, to, host }) => `${from.name} cannot reach ${to.name} at ${host}`);
  const portsOf = (flows: readonly JoinFlow[]): number[] => flows.map(({ port }) => port).sort((a, b) => a - b);
  return [...pairs].map(([pair, flows]) => `${pair} on ${portsOf(flows).join('/tcp, ')}/tcp`);
}

/** The datagrams that show whether the mesh's port is open: from `hub` to each of the others, and back. */
export function meshProbes(hub: Machine, others: readonly Machine[], peerings: Peerings): JoinFlow[] {
  const probe = (from: Machine, to: Machine): JoinFlow[] => {
    const route = reach(placeOf(from, 'machine', true), placeOf(to, 'machine', true), peerings);
    // A machine behind NAT opens its tunnels itself.
    if (route.via === null || !isIpv4(route.address) || (isPrivate(route.address) && from.privateIpv4 === null))
      return [];
    return [{ from, to, host: route.address, port: MESH_PORT }];
  };
  return others.flatMap((other) => [...probe(hub, other), ...probe(other, hub)]);
}

/** Every port that nodes open to each other, including the UDP ports that no probe can check. */
export function nodePorts(uses: { readonly mesh: boolean; readonly dataPathPort: number | null }): string[] {
  const ports = [`${ENGINE_PORT}/tcp`, `${AGENT_PORT}/tcp`];
  if (uses.dataPathPort !== null)
    ports.push(`${SWARM_PORT}/tcp`, `${GOSSIP_PORT}/tcp`, `${GOSSIP_PORT}/udp`, `${uses.dataPathPort}/udp`);
  if (uses.mesh) ports.push(`${MESH_PORT}/udp`);
  return ports.sort();
}
