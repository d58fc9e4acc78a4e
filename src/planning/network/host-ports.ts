/** The rules that open belt's ports in the own firewall of a machine that belt has created. Pure. */
import type { Machine } from '../../machines/machine.ts';
import { type Cidr, contains, formatCidr, parseCidr } from '../../net/cidr.ts';
import {
  AGENT_PORT,
  ENGINE_PORT,
  GOSSIP_PORT,
  INVITATION_PORT,
  MESH_PORT,
  NFS_PORT,
  SWARM_PORT,
  VOLUME_PORT,
} from '../../net/ports.ts';

export interface HostPorts {
  readonly machine: Pick<Machine, 'driver' | 'privateIpv4'>;
  /** The destinations in the machine's routing table. */
  readonly routes: readonly string[];
  /** Whether nodes of other networks reach the machine by its private address. */
  readonly isPeered: boolean;
  readonly usesMesh: boolean;
  readonly usesNfs: boolean;
  readonly dataPathPort: number;
}

/** The ranges of peered networks are unknown until they have machines. */
const PRIVATE_RANGES = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'];
/** The size of the networks that belt creates, and the largest that EC2 allows. */
const NETWORK_PREFIX = 16;

/** The machine's private network, which is the narrowest route that contains its address and others. */
export function privateNetwork({ machine, routes }: Pick<HostPorts, 'machine' | 'routes'>): string[] {
  const { driver, privateIpv4 } = machine;
  const address = parseCidr(privateIpv4 ?? '');
  if (address === null) return [];

  const isAround = (route: Cidr): boolean => route.prefix >= 8 && route.prefix < 31 && contains(route, address);
  const [own] = routes
    .flatMap((route) => parseCidr(route) ?? [])
    .filter(isAround)
    .sort((a, b) => b.prefix - a.prefix);

  // An instance only has a route to the subnet of its own zone.
  if (own === undefined || driver === 'ec2')
    return [formatCidr(parseCidr(`${privateIpv4}/${NETWORK_PREFIX}`) ?? address)];
  return [formatCidr(own)];
}

const listOf = (ports: readonly number[]): string => ports.toSorted((a, b) => a - b).join(',');

/**
 * Returns the lines for `templates/firewall/ports.sh`. The agent's ports require a certificate or a token, and admit any
 * source. Docker's ports admit the private network and the mesh, so they name no node and stay right when nodes join.
 */
export function hostPortRules(host: HostPorts): string {
  const lines = [`tcp ${listOf([INVITATION_PORT, ENGINE_PORT, AGENT_PORT])} any`];
  if (host.usesMesh) lines.push(`udp ${MESH_PORT} any`, 'interface belt0');

  const tcp = [VOLUME_PORT, SWARM_PORT, GOSSIP_PORT];
  if (host.usesNfs) tcp.push(NFS_PORT);
  for (const source of new Set([...privateNetwork(host), ...(host.isPeered ? PRIVATE_RANGES : [])]))
    lines.push(
      `tcp ${listOf(tcp)} ${source}`,
      `udp ${listOf([GOSSIP_PORT, host.dataPathPort])} ${source}`,
      `esp any ${source}`,
    );
  return `${lines.join('\n')}\n`;
}
