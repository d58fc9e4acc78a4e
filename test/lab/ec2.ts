/** Maps the fake EC2 account's state to lab networks and machines. Follows EC2's documentation, not belt's plans. */
import { UBUNTU_IMAGE } from '../fakes/ec2/images.ts';
import { startEc2, type Ec2Fake } from '../fakes/ec2/service.ts';
import type { Instance, Region, Rule } from '../fakes/ec2/state.ts';
import type { Cloud, Host } from './lab.ts';
import type { FirstBoot } from './machines.ts';
import { hostKeyOf, authorizedKeysOf } from './user-data.ts';
import type { Entry, Network, PublicAddresses } from './model.ts';
import type { AttachedDisk } from './disks.ts';

/** A default VPC: the same CIDR block in every region, jumbo frames, and no egress without a public address. */
const DEFAULT_VPC = { block: '172.31.0.0/16', mtu: 9001, sharedAddress: null, proxy: null } as const;

/** Egress for machines without a public address: a NAT gateway or a web proxy. */
export type Egress = Partial<Pick<Network, 'sharedAddress' | 'proxy'>>;

/** A fake account whose instances are machines of the lab. */
export class Ec2Cloud implements Cloud {
  readonly fake: Ec2Fake;
  readonly #regions: readonly string[];
  readonly #egress: Egress;

  private constructor(fake: Ec2Fake, regions: readonly string[], egress: Egress) {
    this.fake = fake;
    this.#regions = regions;
    this.#egress = egress;
  }

  static async start(addresses: PublicAddresses, regions: readonly string[], egress: Egress = {}): Promise<Ec2Cloud> {
    return new Ec2Cloud(await startEc2({ publicAddress: () => addresses.take() }), regions, egress);
  }

  networks(): Network[] {
    // Only the first region gets the NAT gateway or proxy.
    return this.#regions.map((region, at) => ({
      name: this.networkOf(region),
      ...DEFAULT_VPC,
      ...(at === 0 ? this.#egress : {}),
    }));
  }

  /** Returns the lab's name for a region's network. */
  networkOf(region: string): string {
    return this.fake.region(region).vpc;
  }

  disks(): AttachedDisk[] {
    return this.#regions
      .flatMap((name) => [...this.fake.region(name).volumes.values()])
      .filter(({ instance }) => instance !== undefined)
      .map(({ id, tags, size, instance }) => ({
        label: [...tags.values()].join(),
        sizeGb: size,
        host: instance,
        path: `/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${id.replace('-', '')}`,
      }));
  }

  hosts(): Host[] {
    return this.#regions.flatMap((name) => hostsOf(this.fake.region(name)));
  }

  /** Stops, starts or terminates instances as if from the cloud console. A start assigns a new public address. */
  setState(to: Instance['target'], only?: string): void {
    for (const region of this.#regions.map((name) => this.fake.region(name)))
      for (const instance of region.instances.values()) {
        if (instance.target === 'terminated' || (only !== undefined && instance.id !== only)) continue;
        instance.target = to;
        if (to === 'running' && instance.publicIp !== null) instance.publicIp = region.address('public');
      }
  }

  closePort(port: number): void {
    for (const region of this.#regions)
      for (const group of this.fake.region(region).groups.values())
        group.rules = group.rules.filter(({ from }) => from !== String(port));
  }
}

/** Returns a region's machines. A terminating instance disappears immediately. */
export function hostsOf(region: Region): Host[] {
  const existing = [...region.instances.values()].filter(({ target }) => target !== 'terminated');
  return existing.map((instance) => ({
    name: instance.id,
    hostname: `ip-${instance.privateIp.replaceAll('.', '-')}`,
    network: region.vpc,
    privateIpv4: instance.privateIp,
    publicIpv4: instance.publicIp,
    publicOnInterface: false,
    isOn: instance.target === 'running',
    inboundRules: instance.groups
      .flatMap((id) => region.groups.get(id)?.rules ?? [])
      .flatMap((rule) => entriesOf(rule, existing)),
    boot: firstBoot(region, instance),
  }));
}

/** Converts a security group rule to lab entries. A source group expands to its members' private addresses. */
export function entriesOf({ protocol, from, to, source }: Rule, members: readonly Instance[]): Entry[] {
  // The lab's connection tracking already admits related ICMP errors. This rule must not open all of ICMP.
  if (protocol === 'icmp' && from === '3') return [];
  const sources = source.startsWith('sg-')
    ? members.filter(({ groups }) => groups.includes(source)).map(({ privateIp }) => privateIp)
    : source.includes(':')
      ? []
      : [source];
  const known = ({ '-1': 'any', '50': 'esp' } as const)[protocol] ?? (protocol as Entry['protocol']);
  const hasPorts = known === 'tcp' || known === 'udp';
  const ports = hasPorts ? { first: Number(from), last: Number(to ?? from) } : null;
  return sources.map((one) => ({ verdict: 'accept', protocol: known, ports, from: one }));
}

function firstBoot(region: Region, { key, image, userData }: Instance): FirstBoot {
  const text = Buffer.from(userData ?? '', 'base64').toString('utf8');
  const own = key === undefined ? [] : [region.keys.get(key)?.text ?? ''];
  return {
    user: image === UBUNTU_IMAGE ? 'ubuntu' : 'admin',
    authorizedKeys: [...own, ...authorizedKeysOf(text)].map((line) => line.trim()),
    hostKey: hostKeyOf(text),
    userData: text,
  };
}
