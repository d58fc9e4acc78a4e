/** Maps the fake Azure subscription's state to lab networks and machines. */
import { startAzure, type AzureFake } from '../fakes/azure/service.ts';
import type { Body, Resource, Subscription } from '../fakes/azure/state.ts';
import type { Cloud, Host } from './lab.ts';
import { hostKeyOf } from './user-data.ts';
import type { Entry, Network, PublicAddresses } from './model.ts';
import type { AttachedDisk } from './disks.ts';

interface SecurityRule {
  readonly properties: {
    readonly direction?: string;
    readonly access: string;
    readonly protocol: string;
    readonly priority: number;
    readonly sourceAddressPrefix?: string;
    readonly sourceAddressPrefixes?: readonly string[];
    readonly destinationAddressPrefix?: string;
    readonly destinationAddressPrefixes?: readonly string[];
    readonly destinationPortRange?: string;
    readonly destinationPortRanges?: readonly string[];
  };
}

/** A fake subscription whose virtual machines are machines of the lab. */
export class AzureCloud implements Cloud {
  readonly fake: AzureFake;

  private constructor(fake: AzureFake) {
    this.fake = fake;
  }

  static async start(addresses: PublicAddresses): Promise<AzureCloud> {
    return new AzureCloud(await startAzure({ publicAddress: () => addresses.take() }));
  }

  networks(): Network[] {
    return this.fake.subscription.list(null, 'Microsoft.Network/virtualNetworks').map((network) => ({
      name: network.id.toLowerCase(),
      block: blockOf(network),
      mtu: 1500,
      sharedAddress: null,
      proxy: null,
    }));
  }

  closePort(port: number): void {
    for (const { body } of this.fake.subscription.list(null, 'Microsoft.Network/networkSecurityGroups')) {
      const properties = body['properties'] as { securityRules?: readonly SecurityRule[] };
      properties.securityRules = (properties.securityRules ?? []).filter(
        ({ properties: { destinationPortRange, destinationPortRanges = [] } }) =>
          ![destinationPortRange, ...destinationPortRanges].includes(String(port)),
      );
    }
  }

  disks(): AttachedDisk[] {
    const { subscription } = this.fake;
    return subscription.list(null, 'Microsoft.Compute/virtualMachines').flatMap(({ body, unique }) =>
      (body['properties'].storageProfile.dataDisks ?? []).map(({ lun, managedDisk }) => {
        const disk = subscription.resources.get(managedDisk.id.toLowerCase());
        return {
          label: JSON.stringify([disk.name, disk.body['tags']]),
          sizeGb: disk.body['properties'].diskSizeGB,
          host: `azure-${unique}`,
          path: `/dev/disk/azure/scsi1/lun${lun}`,
        };
      }),
    );
  }

  hosts(): Host[] {
    const { subscription } = this.fake;
    return subscription.list(null, 'Microsoft.Compute/virtualMachines').map((machine) => hostOf(subscription, machine));
  }
}

const at = (body: unknown, ...path: readonly (string | number)[]): unknown =>
  path.reduce<unknown>((value, key) => (value as Record<string | number, unknown> | undefined)?.[key], body);
const text = (value: unknown): string => (typeof value === 'string' ? value : '');
const blockOf = (network: Resource): string =>
  text(at(network.body, 'properties', 'addressSpace', 'addressPrefixes', 0));

function hostOf(subscription: Subscription, machine: Resource): Host {
  const resourceById = (id: unknown): Resource | undefined => subscription.resources.get(text(id).toLowerCase());
  const nic = resourceById(at(machine.body, 'properties', 'networkProfile', 'networkInterfaces', 0, 'id'));
  const address = at(nic?.body, 'properties', 'ipConfigurations', 0, 'properties');
  const [network = '', subnetName = ''] = text(at(address, 'subnet', 'id'))
    .toLowerCase()
    .split('/subnets/');
  const subnets = (at(resourceById(network)?.body, 'properties', 'subnets') ?? []) as Body[];
  const subnet = subnets.find(({ name }) => text(name).toLowerCase() === subnetName);
  const group =
    at(subnet, 'properties', 'networkSecurityGroup', 'id') ?? at(nic?.body, 'properties', 'networkSecurityGroup', 'id');
  const login = at(machine.body, 'properties', 'osProfile');
  const keys = (at(login, 'linuxConfiguration', 'ssh', 'publicKeys') ?? []) as { keyData: string }[];
  const privateIpv4 = text(at(address, 'privateIPAddress'));
  const publicIp = resourceById(at(address, 'publicIPAddress', 'id'));
  const owner = resourceById(network);
  return {
    name: `azure-${machine.unique}`,
    hostname: text(at(login, 'computerName')),
    network,
    privateIpv4,
    publicIpv4: publicIp === undefined ? null : text(at(publicIp.body, 'properties', 'ipAddress')),
    publicOnInterface: false,
    isOn: machine.power === 'running',
    inboundRules: entriesOf(
      (at(resourceById(group)?.body, 'properties', 'securityRules') ?? []) as SecurityRule[],
      privateIpv4,
      owner === undefined ? '0.0.0.0/32' : blockOf(owner),
      group !== undefined,
    ),
    boot: {
      user: text(at(login, 'adminUsername')),
      authorizedKeys: keys.map(({ keyData }) => keyData),
      hostKey: hostKeyOf(Buffer.from(text(at(login, 'customData')), 'base64').toString('utf8')),
      userData: Buffer.from(text(at(login, 'customData')), 'base64').toString('utf8'),
    },
  };
}

/**
 * Returns a network security group's inbound rules for one machine by priority, followed by Azure's defaults: allow the
 * virtual network and deny everything else. A machine without a group accepts all traffic.
 */
export function entriesOf(
  rules: readonly SecurityRule[],
  privateIpv4: string,
  block: string,
  hasGroup: boolean,
): Entry[] {
  if (!hasGroup) return [{ verdict: 'accept', protocol: 'any', ports: null, from: '0.0.0.0/0' }];
  const inbound = rules
    .map(({ properties }) => properties)
    .filter(({ direction }) => direction !== 'Outbound')
    .toSorted((a, b) => a.priority - b.priority);
  const entries = inbound.flatMap((rule): Entry[] => {
    const destinations = [rule.destinationAddressPrefix ?? [], rule.destinationAddressPrefixes ?? []].flat();
    if (!destinations.some((one) => ['*', 'VirtualNetwork', privateIpv4, `${privateIpv4}/32`].includes(one))) return [];
    const sources = [rule.sourceAddressPrefix ?? [], rule.sourceAddressPrefixes ?? []].flat();
    const ranges = [rule.destinationPortRange ?? [], rule.destinationPortRanges ?? []].flat();
    const named = rule.protocol.toLowerCase();
    const protocol = named === '*' ? 'any' : (named as Entry['protocol']);
    return sources.flatMap((source) =>
      ranges.map((range): Entry => {
        const [first = 0, last = first] = range.split('-').map(Number);
        return {
          verdict: rule.access === 'Allow' ? 'accept' : 'drop',
          protocol,
          ports: range === '*' || !/^(tcp|udp)$/.test(protocol) ? null : { first, last },
          from: ({ VirtualNetwork: block, Internet: `!${block}`, '*': '0.0.0.0/0' } as const)[source] ?? source,
        };
      }),
    );
  });
  return [...entries, { verdict: 'accept', protocol: 'any', ports: null, from: block }];
}
