/** Plans connectivity probes between machines, and diagnoses what blocks a failed one. Pure. */
import { joinHostPort } from '../../net/addresses.ts';
import { AGENT_PORT, GOSSIP_PORT, MESH_PORT, SWARM_PORT } from '../../net/ports.ts';
import { areConnected, type Peerings, type Place } from './place.ts';
import { reach } from './reach.ts';
import type { NetworkKind } from './refusals.ts';

/** One probe from one machine to another. */
export interface Probe {
  readonly from: string;
  readonly to: string;
  readonly kind: 'tcp' | 'tls' | 'udp';
  readonly port: number;
  /** `host:port`. */
  readonly address: string;
  /** The datagram payload sizes in bytes, smallest first. */
  readonly sizes: readonly number[];
  /** The sender's address as the receiver sees it. Null if unknown. */
  readonly source: string | null;
  /** Further addresses from which the sender's packets may come. */
  readonly otherSources?: readonly string[];
  /** Whether the probe goes through the mesh, between node addresses. */
  readonly isInner?: boolean;
}

/** How many peers each machine probes. In a larger cluster these are the next ones in a ring, so all are covered. */
const PEERS_MAX = 99;
/** The size of the IPv4 and UDP headers, in bytes. */
const HEADERS = 28;

/** Returns payload sizes that reveal the path MTU: a small one, those of common tunnels, and the full MTU. */
export function payloads(mtu: number): number[] {
  return [64, 1280, 1400, 1420, 1450, 1500, 9001]
    .filter((size) => size <= mtu)
    .map((size) => (size === 64 ? size : size - HEADERS));
}

/** Largest packet in the mesh, bytes. */
const MESH_MTU = 1420;

interface ProbePlan {
  readonly peerings: Peerings;
  readonly dataPathPort: number;
  readonly mtu: number;
}

/** Plans a probe of one port of `to`. Returns none if there is no route. */
function probeOf(from: Place, to: Place, kind: Probe['kind'], port: number, { peerings, mtu }: ProbePlan): Probe[] {
  const found = reach(from, to, peerings);
  if (found.via === null || to === from) return [];
  const source = found.via === 'private' ? (from.privateIpv4 ?? from.publicIpv4) : from.publicIpv4;
  const sizes = kind === 'udp' ? payloads(port === GOSSIP_PORT ? 64 : mtu) : [];
  return [{ from: from.name, to: to.name, kind, port, address: joinHostPort(found.address, port), sizes, source }];
}

/** Plans the probes of gossip and overlay traffic between two mesh addresses. */
function meshProbes(from: Place, to: Place, dataPathPort: number, nodeAddresses: ReadonlyMap<string, string>): Probe[] {
  const [source, host] = [nodeAddresses.get(from.name), nodeAddresses.get(to.name)];
  if (source === undefined || host === undefined) return [];

  const probe = (kind: Probe['kind'], port: number, sizes: readonly number[]): Probe => ({
    from: from.name,
    to: to.name,
    kind,
    port,
    address: joinHostPort(host, port),
    sizes,
    source,
    isInner: true,
  });
  return [
    probe('tcp', GOSSIP_PORT, []),
    probe('udp', GOSSIP_PORT, payloads(64)),
    probe('udp', dataPathPort, payloads(MESH_MTU)),
  ];
}

/**
 * Plans probes for every flow between machines: agents to managers and engines to engines, also through the mesh for
 * machines in `nodeAddresses`.
 */
export function planProbes(
  places: readonly Place[],
  peerings: Peerings,
  dataPathPort: number,
  mtu: number,
  kind: NetworkKind = 'private',
  nodeAddresses: ReadonlyMap<string, string> = new Map(),
): Probe[] {
  const nodes = places.filter(({ role }) => role !== 'machine');
  const managers = nodes.filter(({ role }) => role === 'manager');
  const plan = { peerings, dataPathPort, mtu };
  return nodes.flatMap((from, at) => {
    const ring = [...nodes.slice(at + 1), ...nodes.slice(0, at)].filter((to) => from.hasEngine && to.hasEngine);
    // With a mesh, engines use only the mesh port, and their other ports are closed.
    if (kind !== 'mesh') return directProbes(from, managers, ring, plan);
    return [
      ...managers.flatMap((to) => probeOf(from, to, 'tls', to.agentPort ?? AGENT_PORT, plan)),
      ...ring
        .slice(0, PEERS_MAX)
        .flatMap((to) => [
          ...probeOf(from, to, 'udp', MESH_PORT, plan),
          ...meshProbes(from, to, dataPathPort, nodeAddresses),
        ]),
    ];
  });
}

/** Plans the probes of Docker's own ports, which a swarm also requires while it leaves the mesh. */
export function planLeavingProbes(
  places: readonly Place[],
  peerings: Peerings,
  dataPathPort: number,
  mtu: number,
): Probe[] {
  const probes = planProbes(places, peerings, dataPathPort, mtu, 'private');
  return probes.filter(({ port }) => port === SWARM_PORT || port === GOSSIP_PORT);
}

/** Plans the probes without a mesh. `ring` holds the other nodes with engines, starting at the next one. */
function directProbes(from: Place, managers: readonly Place[], ring: readonly Place[], plan: ProbePlan): Probe[] {
  const isConnectedTo = (to: Place): boolean =>
    from.hasEngine && to.hasEngine && areConnected(from.network, to.network, plan.peerings);
  return [
    ...managers.flatMap((to) => [
      ...probeOf(from, to, 'tls', to.agentPort ?? AGENT_PORT, plan),
      ...(isConnectedTo(to) ? probeOf(from, to, 'tcp', SWARM_PORT, plan) : []),
    ]),
    ...ring
      .filter(isConnectedTo)
      .slice(0, PEERS_MAX)
      .flatMap((to) => [
        ...probeOf(from, to, 'tcp', GOSSIP_PORT, plan),
        ...probeOf(from, to, 'udp', GOSSIP_PORT, plan),
        ...probeOf(from, to, 'udp', plan.dataPathPort, plan),
      ]),
  ];
}

/** The result at the sender. `silent` is also the result of a UDP datagram that is accepted but not answered. */
export type ProbeOutcome = 'open' | 'refused' | 'unreachable' | 'no_route' | 'stuck' | 'silent';

/** New connections counted at the receiver, before and after its host firewall. */
export interface PacketCounts {
  readonly arrived: number;
  readonly admitted: number;
}

export type ClosedBy =
  'no listener' | 'host firewall' | 'cloud rule' | 'no route' | 'packet size' | 'mesh' | 'not known';

export interface Verdict {
  readonly open: boolean;
  /** Null if the path is open for packets of every size. */
  readonly closedBy: ClosedBy | null;
  /** The largest packet that passed, in bytes. Null if not measured. */
  readonly largest: number | null;
}

const OPEN: Verdict = { open: true, closedBy: null, largest: null };

/** Drops the datagrams that were not sent. `senderMtu` is the largest packet that leaves the sender unfragmented. */
export function asSent(probe: Probe, senderMtu: number | null): Probe {
  return senderMtu === null ? probe : { ...probe, sizes: probe.sizes.filter((size) => size + HEADERS <= senderMtu) };
}

/** Diagnoses what blocks a probe. `counted` is null if the receiver cannot count packets. */
export function diagnoseProbe(
  { kind, port, sizes, isInner }: Probe,
  outcome: ProbeOutcome,
  counted: PacketCounts | null,
): Verdict {
  const closed = (closedBy: ClosedBy): Verdict => ({ open: false, closedBy, largest: null });
  if (outcome === 'no_route') return closed('no route');
  // A firewall that rejects a packet answers as a closed port does.
  if (outcome === 'refused' && counted !== null && counted.arrived > 0 && counted.admitted === 0)
    return closed('host firewall');
  // Gossip always has a listener. The overlay port has one only after an overlay network is created.
  if (kind === 'udp' && outcome === 'refused' && port === GOSSIP_PORT) return closed('no listener');
  if (isInner === true && outcome !== 'open' && counted?.arrived === 0) return closed('mesh');
  if (kind === 'udp') return diagnoseDatagrams(sizes, outcome, counted);
  if (outcome === 'open') return OPEN;
  if (outcome === 'stuck') return closed('packet size');
  if (outcome === 'refused') return closed('no listener');
  if (counted === null) return closed(outcome === 'unreachable' ? 'no route' : 'not known');
  if (counted.arrived > 0) return closed('host firewall');
  return closed(outcome === 'unreachable' ? 'no route' : 'cloud rule');
}

/**
 * Drops failures inside the mesh that only follow from a blocked mesh port: between the same two machines, or at a
 * machine whose host firewall drops it, which also drops replies from peers that it reaches through NAT.
 */
export function withoutSecondaryFailures<T extends { readonly probe: Probe; readonly verdict: Verdict }>(
  results: readonly T[],
): T[] {
  const pair = ({ probe: { from, to } }: T): string => [from, to].toSorted().join(' ');
  const blocked = results.filter(({ probe, verdict }) => probe.port === MESH_PORT && !verdict.open);
  const pairs = new Set(blocked.map(pair));
  const filtered = new Set(
    blocked.flatMap(({ probe, verdict }) => (verdict.closedBy === 'host firewall' ? [probe.to] : [])),
  );
  const isSecondary = (one: T): boolean =>
    pairs.has(pair(one)) || filtered.has(one.probe.from) || filtered.has(one.probe.to);
  return results.filter((one) => one.probe.isInner !== true || one.verdict.open || !isSecondary(one));
}

/**
 * Diagnoses a UDP probe. Each size is sent once, smallest first, so the admitted count gives the largest that passed.
 */
function diagnoseDatagrams(sizes: readonly number[], outcome: ProbeOutcome, counted: PacketCounts | null): Verdict {
  if (counted === null)
    return outcome === 'refused'
      ? OPEN
      : { open: outcome === 'silent', closedBy: outcome === 'silent' ? null : 'no route', largest: null };
  const { arrived, admitted } = counted;
  if (arrived === 0)
    return { open: false, closedBy: outcome === 'unreachable' ? 'no route' : 'cloud rule', largest: null };
  if (admitted === 0) return { open: false, closedBy: 'host firewall', largest: null };
  const payload = sizes[Math.min(admitted, sizes.length) - 1] ?? 0;
  const largest = sizes.length > 1 ? payload + HEADERS : null;
  return { open: true, closedBy: admitted < sizes.length ? 'packet size' : null, largest };
}
