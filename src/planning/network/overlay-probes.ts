/** The probes that show whether two nodes can exchange overlay traffic, and the words for those that fail. Pure. */
import { joinHostPort } from '../../net/addresses.ts';
import { GOSSIP_PORT, SWARM_PORT } from '../../net/ports.ts';
import type { ClosedBy, Probe, Verdict } from './probes.ts';

/** The addresses of a node's engine. */
export interface OverlayEnd {
  readonly name: string;
  /** Gossip uses this address. */
  readonly advertised: string;
  readonly dataPath: string;
  /** Other addresses from which its packets may come. */
  readonly others: readonly string[];
}

/** The most addresses of one node that its peer counts packets from. */
export const SOURCES_MAX = 6;

interface OverlayPorts {
  readonly dataPathPort: number;
  readonly usesMesh: boolean;
}

function probesFrom(from: OverlayEnd, to: OverlayEnd, { dataPathPort, usesMesh }: OverlayPorts): Probe[] {
  const [source = null, ...otherSources] = [...new Set([from.advertised, from.dataPath, ...from.others])];
  const probe = (kind: 'tcp' | 'udp', host: string, port: number): Probe => ({
    from: from.name,
    to: to.name,
    kind,
    port,
    address: joinHostPort(host, port),
    sizes: kind === 'udp' ? [64] : [],
    source,
    otherSources: otherSources.slice(0, SOURCES_MAX - 1),
    isInner: usesMesh,
  });
  return [
    probe('tcp', to.advertised, GOSSIP_PORT),
    probe('udp', to.advertised, GOSSIP_PORT),
    probe('udp', to.dataPath, dataPathPort),
  ];
}

/** Gossip and overlay traffic in both directions. On the mesh, the managers' port cannot be tested before the join. */
export function overlayProbes(node: OverlayEnd, peer: OverlayEnd, ports: OverlayPorts): Probe[] {
  const probes = [...probesFrom(node, peer, ports), ...probesFrom(peer, node, ports)];
  if (!ports.usesMesh) return probes;

  const [gossip] = probes as [Probe];
  return [...probes, { ...gossip, port: SWARM_PORT, address: joinHostPort(peer.advertised, SWARM_PORT) }];
}

/** A new node's engine may not listen yet. The packet has passed all firewalls nonetheless. */
export const isBlocked = ({ closedBy }: Verdict): boolean => closedBy !== null && closedBy !== 'no listener';

export const portOf = ({ port, kind }: Pick<Probe, 'port' | 'kind'>): string =>
  `${port}/${kind === 'udp' ? 'udp' : 'tcp'}`;

function causeText(closedBy: ClosedBy | null, to: string): string {
  if (closedBy === 'host firewall') return `the firewall of ${to} blocks them`;
  if (closedBy === 'mesh') return 'the mesh passes no traffic';
  if (closedBy === 'no route') return 'there is no route';
  return closedBy === 'cloud rule' ? 'the packets do not arrive' : 'there is no answer';
}

/** Such as `b cannot reach a on 7946/tcp, 4789/udp (the firewall of a blocks them)`. */
export function describeBlocked(blocked: readonly { readonly probe: Probe; readonly verdict: Verdict }[]): string {
  const groups = Map.groupBy(blocked, ({ probe: { from, to }, verdict }) =>
    JSON.stringify([`${from} cannot reach ${to}`, causeText(verdict.closedBy, to)]),
  );
  const sentences = [...groups].map(([key, group]) => {
    const [path, cause] = JSON.parse(key) as [string, string];
    return `${path} on ${group.map(({ probe }) => portOf(probe)).join(', ')} (${cause})`;
  });
  return sentences.join('; ');
}
