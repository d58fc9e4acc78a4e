/** The addresses of machines, joined from the lists of network interfaces and public IP addresses. */
import type { VirtualMachine } from '@azure/arm-compute';
import type { NetworkInterface, PublicIPAddress } from '@azure/arm-network';
import type { Answers } from '../../src/concurrency/fan-out.ts';
import type { Machine } from '../../src/machines/machine.ts';
import type { AzureApi } from './api.ts';
import { type GroupList, type Located, listInGroup } from './lists.ts';

export interface Addresses {
  readonly addresses: ReadonlyMap<string, Pick<Machine, 'publicIpv4' | 'privateIpv4' | 'network'>>;
  /** Names of machines whose private or public address is not assigned or not listed yet. */
  readonly unaddressed: ReadonlySet<string>;
}

type NicAddresses = Pick<Machine, 'privateIpv4' | 'network'> & {
  readonly id: string;
  readonly name: string;
  readonly region: string;
  readonly publicId: string;
};

const interfaceIdOf = (vm: VirtualMachine): string =>
  (vm.networkProfile?.networkInterfaces?.[0]?.id ?? '').toLowerCase();

function locate(group: string, id: string, region: string): Located[] {
  return id.includes(`/resourcegroups/${group}/`) ? [{ name: id.split('/').at(-1) ?? '', region }] : [];
}

/** The group's network interfaces. During an outage, only `wanted` are read if they are specified. */
export function listInterfaces(
  api: AzureApi,
  group: string,
  signal: AbortSignal,
  wanted?: readonly Located[],
): Promise<Answers<NicAddresses>> {
  const { networkInterfaces } = api.network;
  const kind: GroupList<NetworkInterface, NicAddresses> = {
    type: 'Microsoft.Network/networkInterfaces',
    lane: 'networkRead',
    list: (request) => networkInterfaces.list(group, request),
    read: (name, request) => networkInterfaces.get(group, name, request),
    keep: ({ id = '', name = '', location = '', ipConfigurations: [config] = [] }) => ({
      id: id.toLowerCase(),
      name,
      region: location,
      publicId: config?.publicIPAddress?.id?.toLowerCase() ?? '',
      privateIpv4: config?.privateIPAddress ?? null,
      network: vnetOf(config?.subnet?.id),
    }),
    wanted,
  };
  return listInGroup(api, group, kind, signal);
}

function listPublicAddresses(
  api: AzureApi,
  group: string,
  wanted: readonly Located[],
  signal: AbortSignal,
): Promise<Answers<[string, string | null]>> {
  const { publicIPAddresses } = api.network;
  const kind: GroupList<PublicIPAddress, [string, string | null]> = {
    type: 'Microsoft.Network/publicIPAddresses',
    lane: 'networkRead',
    list: (request) => publicIPAddresses.list(group, request),
    read: (name, request) => publicIPAddresses.get(group, name, request),
    keep: (ip) => [(ip.id ?? '').toLowerCase(), ip.ipAddress ?? null],
    wanted,
  };
  return listInGroup(api, group, kind, signal);
}

/** Addresses of the machines, by their names in Azure, and the regions that did not answer. */
export async function addressesOf(
  api: AzureApi,
  group: string,
  machines: readonly VirtualMachine[],
  signal: AbortSignal,
): Promise<Addresses & Pick<Answers<unknown>, 'down'>> {
  const attached = machines.flatMap((vm) => locate(group, interfaceIdOf(vm), vm.location));
  const interfaces = await listInterfaces(api, group, signal, attached);
  const nics = new Map(interfaces.found.map((nic) => [nic.id, nic]));

  const assigned = interfaces.found.flatMap(({ publicId, region }) => locate(group, publicId, region));
  const publicAddresses = await listPublicAddresses(api, group, assigned, signal);
  const ips = new Map(publicAddresses.found);

  const unaddressed = new Set<string>();
  // A user may attach an address from another resource group, which these lists never show.
  const isPending = (id: string): boolean => id.includes(`/resourcegroups/${group}/`) && (ips.get(id) ?? null) === null;
  const addresses = new Map(
    machines.map((vm) => {
      const nic = nics.get(interfaceIdOf(vm));
      const { publicId = '', privateIpv4 = null, network = null } = nic ?? {};
      if (privateIpv4 === null || isPending(publicId)) unaddressed.add(vm.name as string);
      return [vm.name as string, { publicIpv4: ips.get(publicId) ?? null, privateIpv4, network }];
    }),
  );
  return { addresses, unaddressed, down: new Map([...publicAddresses.down, ...interfaces.down]) };
}

/** The virtual network of a subnet; Azure writes ids in any case. */
function vnetOf(subnet: string | undefined): string | null {
  const id = subnet?.toLowerCase().split('/subnets/')[0];
  return id === undefined ? null : `azure:${id}`;
}
