/** Maps the fake DigitalOcean account's state to lab networks and machines. */
import { startDigitalOcean, type DigitalOceanFake } from '../fakes/digitalocean/service.ts';
import type { Account, Droplet } from '../fakes/digitalocean/state.ts';
import type { Cloud, Host } from './lab.ts';
import { hostKeyOf } from './user-data.ts';
import type { Entry, Network, PublicAddresses } from './model.ts';
import type { AttachedDisk } from './disks.ts';

/** A fake account whose droplets are machines of the lab. */
export class DigitalOceanCloud implements Cloud {
  readonly fake: DigitalOceanFake;

  private constructor(fake: DigitalOceanFake) {
    this.fake = fake;
  }

  static async start(addresses: PublicAddresses, bootMs?: number): Promise<DigitalOceanCloud> {
    let next = 1;
    const nextPrivateAddress = (range: string): string => range.replace(/\d+\/\d+$/, String((next += 1)));
    const fake = await startDigitalOcean({
      token: 'right',
      ...(bootMs === undefined ? {} : { bootMs }),
      addresses: (range) => ({ private: nextPrivateAddress(range), public: addresses.take() }),
    });
    return new DigitalOceanCloud(fake);
  }

  networks(): Network[] {
    return [...this.fake.account.vpcs.values()].map(({ id, ip_range: block }) => ({
      name: `digitalocean/${id}`,
      block,
      mtu: 1500,
      sharedAddress: null,
      proxy: null,
    }));
  }

  /** Stops, starts or deletes droplets as if from the cloud console. Their addresses do not change. */
  setState(to: 'running' | 'stopped' | 'terminated', only?: string): void {
    const { droplets } = this.fake.account;
    for (const droplet of droplets.values()) {
      if (only !== undefined && String(droplet.id) !== only) continue;
      if (to === 'terminated') droplets.delete(droplet.id);
      else droplet.power = to === 'running' ? 'on' : 'off';
    }
  }

  closePort(port: number): void {
    for (const firewall of this.fake.account.firewalls.values() as Iterable<{ inbound_rules?: readonly InboundRule[] }>)
      firewall.inbound_rules = firewall.inbound_rules?.filter(({ ports }) => ports !== String(port)) ?? [];
  }

  snapshots() {
    return [...this.fake.account.snapshots.values()].map(({ id, droplet }) => ({ id, host: String(droplet.id) }));
  }

  disks(): AttachedDisk[] {
    return [...this.fake.volumes.all.values()].flatMap(({ name, size_gigabytes: sizeGb, droplet_ids: ids }) =>
      ids.map((id) => ({ label: name, sizeGb, host: String(id), path: `/dev/disk/by-id/scsi-0DO_Volume_${name}` })),
    );
  }

  hosts(): Host[] {
    const { account } = this.fake;
    account.sweep();
    return [...account.droplets.values()].map((droplet) => ({
      name: String(droplet.id),
      hostname: droplet.name,
      network: `digitalocean/${droplet.vpc}`,
      privateIpv4: droplet.addresses.private,
      publicIpv4: droplet.addresses.public,
      publicOnInterface: true,
      isOn: droplet.power === 'on',
      inboundRules: entriesFor(account, droplet),
      boot: {
        user: 'root',
        authorizedKeys: [...account.keys.values()]
          .filter((key) => droplet.keys.includes(key.id) || droplet.keys.includes(key.fingerprint))
          .map((key) => key.public_key),
        snapshot: /^\d+$/.exec(droplet.image)?.[0],
        hostKey: hostKeyOf(droplet.userData ?? ''),
        userData: droplet.userData ?? undefined,
      },
    }));
  }
}

interface InboundRule {
  readonly protocol: 'tcp' | 'udp' | 'icmp';
  readonly ports?: string;
  readonly sources: { readonly addresses?: readonly string[]; readonly tags?: readonly string[] };
}
interface Firewall {
  readonly tags?: readonly string[];
  readonly droplet_ids?: readonly number[];
  readonly inbound_rules?: readonly InboundRule[];
}

/** Returns the combined inbound rules of a droplet's firewalls. A droplet without one accepts all traffic. */
export function entriesFor(account: Account, droplet: Droplet): Entry[] {
  const firewalls = ([...account.firewalls.values()] as Firewall[]).filter(
    ({ tags = [], droplet_ids: ids = [] }) =>
      ids.includes(droplet.id) || tags.some((tag) => droplet.tags.includes(tag)),
  );
  if (firewalls.length === 0) return [{ verdict: 'accept', protocol: 'any', ports: null, from: '0.0.0.0/0' }];
  const tagged = (tag: string): string[] => account.tagged(tag).map(({ addresses }) => addresses.private);
  return firewalls
    .flatMap(({ inbound_rules: rules = [] }) => rules)
    .flatMap(({ protocol, ports = '0', sources }) => {
      const [first = 0, last = first] = ports.split('-').map(Number);
      const isAll = protocol === 'icmp' || ports === 'all' || ports === '0';
      const from = [...(sources.addresses ?? []), ...(sources.tags ?? []).flatMap(tagged)];
      return from
        .filter((one) => !one.includes(':'))
        .map((one): Entry => ({ verdict: 'accept', protocol, ports: isAll ? null : { first, last }, from: one }));
    });
}
