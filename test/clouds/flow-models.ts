/**
 * Models each cloud's packet filtering from the cloud's own documentation and state, independently of belt's plan and
 * drivers.
 */
import { paginateDescribeInstances, paginateDescribeSecurityGroups, EC2Client } from '@aws-sdk/client-ec2';

import type { AzureFake } from '../fakes/azure/service.ts';
import type { DigitalOceanFake } from '../fakes/digitalocean/service.ts';
import type { HetznerFake } from '../fakes/hetzner/service.ts';
import type { FakeRegion, Resource } from '../fakes/openstack/region.ts';

export interface Packet {
  /** The source address as seen at the destination. */
  readonly source: string;
  /** The destination's private address. */
  readonly to: string;
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
}
/** Whether the cloud lets the first packet of a connection through to the machine. */
export type Passes = (packet: Packet) => boolean;

const numberOf = (address: string): number => address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
function isWithin(address: string, block: string): boolean {
  if (block.includes(':')) return false;
  const [base = '', length = '32'] = block.split('/');
  const size = 2 ** (32 - Number(length));
  return Math.floor(numberOf(address) / size) === Math.floor(numberOf(base) / size);
}

/**
 * Follows "Security group rules" and "referencing security groups" in the EC2 user guide. A packet is dropped unless
 * one of the instance's groups allows it. A source group matches the private addresses of its instances.
 */
export async function ec2Passes(endpoint: string, region: string): Promise<Passes> {
  const credentials = { accessKeyId: 'AKIAFAKE', secretAccessKey: 'x' };
  const client = new EC2Client({ endpoint, region, credentials });
  const instancePages = await Array.fromAsync(paginateDescribeInstances({ client }, {}));
  const groupPages = await Array.fromAsync(paginateDescribeSecurityGroups({ client }, {}));
  const Reservations = instancePages.flatMap((page) => page.Reservations ?? []);
  const SecurityGroups = groupPages.flatMap((page) => page.SecurityGroups ?? []);
  client.destroy();
  const groupsOf = new Map(
    Reservations.flatMap(({ Instances = [] }) => Instances).map((instance) => [
      instance.PrivateIpAddress,
      [...(instance.SecurityGroups ?? []), ...(instance.NetworkInterfaces?.[0]?.Groups ?? [])].map(
        ({ GroupId }) => GroupId,
      ),
    ]),
  );
  return ({ source, to, protocol, port }) =>
    SecurityGroups.filter(({ GroupId }) => groupsOf.get(to)?.includes(GroupId)).some(({ IpPermissions = [] }) =>
      IpPermissions.some(({ IpProtocol, FromPort = 0, ToPort = 65_535, IpRanges = [], UserIdGroupPairs = [] }) => {
        const isPort = IpProtocol === '-1' || (IpProtocol === protocol && port >= FromPort && port <= ToPort);
        return (
          isPort &&
          (IpRanges.some(({ CidrIp = '' }) => isWithin(source, CidrIp)) ||
            UserIdGroupPairs.some(({ GroupId }) => groupsOf.get(source)?.includes(GroupId)))
        );
      }),
    );
}

interface Inbound {
  readonly protocol: string;
  readonly ports?: string;
  readonly sources: { readonly addresses?: string[]; readonly tags?: string[]; readonly droplet_ids?: number[] };
}

/**
 * Follows DigitalOcean's "How to configure firewall rules". Firewalls are additive. A droplet with a firewall only
 * receives what a rule allows, and a droplet without one receives everything.
 */
export function digitalOceanPasses({ account }: DigitalOceanFake, privateOf: (droplet: number) => string): Passes {
  const droplets = [...account.droplets.values()];
  return ({ source, to, protocol, port }) => {
    const target = droplets.find(({ id }) => privateOf(id) === to);
    const sender = droplets.find(({ id }) => privateOf(id) === source);
    const attached = [...account.firewalls.values()].filter(
      (firewall) =>
        (firewall['tags'] as string[]).some((tag) => target?.tags.includes(tag)) ||
        (firewall['droplet_ids'] as number[]).includes(target?.id ?? -1),
    );
    if (attached.length === 0) return true;
    return attached
      .flatMap((firewall) => firewall['inbound_rules'] as Inbound[])
      .some(({ protocol: ruleProtocol, ports = '0', sources }) => {
        const [first = '0', last = first] = ports === 'all' ? ['0'] : ports.split('-');
        const isPort = first === '0' || (port >= Number(first) && port <= Number(last));
        return (
          ruleProtocol === protocol &&
          isPort &&
          ((sources.addresses ?? []).some((block) => isWithin(source, block)) ||
            (sources.tags ?? []).some((tag) => sender?.tags.includes(tag)) ||
            (sources.droplet_ids ?? []).includes(sender?.id ?? -1))
        );
      });
  };
}

interface SecurityRule {
  readonly priority: number;
  readonly direction: string;
  readonly access: string;
  readonly protocol: string;
  readonly [key: string]: unknown;
}
/** The lowest-priority rules of every group ("Default security rules"). */
const AZURE_DEFAULTS: readonly SecurityRule[] = [
  {
    priority: 65_000,
    access: 'Allow',
    sourceAddressPrefix: 'VirtualNetwork',
    destinationAddressPrefix: 'VirtualNetwork',
  },
  { priority: 65_500, access: 'Deny', sourceAddressPrefix: '*', destinationAddressPrefix: '*' },
].map((rule) => ({ ...rule, direction: 'Inbound', protocol: '*', destinationPortRange: '*' }));

/**
 * Follows Azure's "Network security groups". The first matching rule by priority decides. `VirtualNetwork` is the
 * network's address space, and `Internet` is everything else. A public destination is translated to the private address
 * first.
 */
export function azurePasses({ subscription }: AzureFake, space: string): Passes {
  const groups = [...subscription.resources.values()].filter(({ type }) => /networkSecurityGroups$/i.test(type));
  const own = groups.flatMap(({ body }) => {
    const { securityRules = [] } = body['properties'] as { securityRules?: { properties: SecurityRule }[] };
    return securityRules.map(({ properties }) => properties);
  });
  const rules = [...own, ...AZURE_DEFAULTS]
    .filter(({ direction }) => direction === 'Inbound')
    .sort((a, b) => a.priority - b.priority);
  const all = (rule: SecurityRule, one: string): string[] =>
    [rule[one] ?? [], rule[`${one}es`] ?? rule[`${one}s`] ?? []].flat() as string[];
  const matches = (prefixes: string[], address: string): boolean =>
    prefixes.some((prefix) => {
      if (prefix === '*') return true;
      if (prefix === 'VirtualNetwork') return isWithin(address, space);
      return prefix === 'Internet' ? !isWithin(address, space) : isWithin(address, prefix);
    });
  return ({ source, to, protocol, port }) =>
    rules.find(
      (rule) =>
        (rule.protocol === '*' || rule.protocol.toLowerCase() === protocol) &&
        matches(all(rule, 'sourceAddressPrefix'), source) &&
        matches(all(rule, 'destinationAddressPrefix'), to) &&
        all(rule, 'destinationPortRange').some((range) => {
          const [first = '', last = first] = range.split('-');
          return range === '*' || (port >= Number(first) && port <= Number(last));
        }),
    )?.access === 'Allow';
}

/**
 * Follows "Security groups" in Neutron's API reference. A port receives what any of its groups allows. A source group
 * matches the fixed addresses of its ports.
 */
export function openStackPasses(region: FakeRegion): Passes {
  const portAt = (address: string): Resource | undefined =>
    [...region.of('ports').values()].find((port) =>
      (port['fixed_ips'] as { ip_address: string }[]).some(({ ip_address }) => ip_address === address),
    );
  const groupsAt = (address: string): readonly unknown[] => (portAt(address)?.['security_groups'] ?? []) as unknown[];
  const rules = [...region.of('security-group-rules').values()].filter(({ direction }) => direction === 'ingress');
  return ({ source, to, protocol, port }) =>
    rules.some((rule) => {
      const [first, last] = [rule['port_range_min'], rule['port_range_max']] as (number | null)[];
      const block = rule['remote_ip_prefix'] as string | null;
      return (
        groupsAt(to).includes(rule['security_group_id']) &&
        [null, protocol].includes(rule['protocol'] as typeof protocol | null) &&
        (typeof first !== 'number' || (port >= first && port <= (last ?? first))) &&
        (block === null || isWithin(source, block)) &&
        (rule['remote_group_id'] === null || groupsAt(source).includes(rule['remote_group_id']))
      );
    });
}

/**
 * Hetzner's firewall FAQ: the firewalls of a server add up and deny what no rule allows, a server without one gets
 * everything, and the private network is never filtered.
 */
export function hetznerPasses({ project }: HetznerFake): Passes {
  const serverAt = (address: string) => project.all('servers').find((one) => one.private_net[0]?.ip === address);
  return ({ source, to, protocol, port }) => {
    const [sender, target] = [serverAt(source), serverAt(to)];
    if (sender !== undefined) return sender.private_net[0].network === target.private_net[0].network;
    const firewalls = target.public_net.firewalls.filter(({ status }) => status === 'applied');
    const rules = firewalls.flatMap(({ id }) => project.need('firewalls', id).rules);
    const allows = (rule): boolean => {
      const [first, last = first] = String(rule.port).split('-').map(Number);
      const isPort = rule.direction === 'in' && rule.protocol === protocol && port >= first && port <= last;
      return isPort && rule.source_ips.some((block) => isWithin(source, block));
    };
    return firewalls.length === 0 || rules.some(allows);
  };
}
