/**
 * A cluster's parts on Azure that are not as they must be: the whole group where no machine stands in it, else what no
 * machine has: interfaces, addresses, disks, scale sets.
 */
import type { VirtualMachine } from '@azure/arm-compute';
import type { SecurityRule } from '@azure/arm-network';
import type { ClusterTag } from '../../src/machines/machine.ts';
import { type CloudPart, type Parts, partsOf, ruleFindings } from '../../src/provision/parts.ts';
import { realPace } from '../../src/concurrency/clock.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import { baseOf, ensureSubnet, groupOf, networkName, snapshotGroupOf } from './network.ts';
import type { AzureOptions } from './options.ts';
import { DISK_PREFIX, isOwn } from './ownership.ts';
import { compareRules, type RuleDifference } from './rules.ts';
import { foreignResourcesIn } from './remove.ts';
import { isBare } from './snapshots.ts';
import { listMachines, requireAll } from './lists.ts';
import { listScaleSets, removeGroup, unlessNoGroup } from './sweep.ts';
import { isBalancerName } from './load-balancer-body.ts';

export function createParts(options: AzureOptions, ports: AzurePorts = {}): Parts {
  return partsOf(
    () => AzureApi.open(options, ports),
    async (api, cluster, signal) => [
      ...(await findParts(api, cluster, options, signal)),
      ...(await emptySnapshots(api, cluster, signal)),
    ],
    async (api, cluster, part, signal) => {
      if (part.state === 'missing' || part.state === 'incomplete')
        await ensureSubnet(api, cluster, part.region ?? '', options, signal);
      else if (part.kind === 'resource group') await removeGroup(api, part.name, ports.pace ?? realPace, signal);
      else await remove(api, groupOf(cluster.clusterId), part, signal);
    },
  );
}

async function emptySnapshots(api: AzureApi, { clusterId }: ClusterTag, signal: AbortSignal): Promise<CloudPart[]> {
  const group = snapshotGroupOf(clusterId);
  return (await isBare(api, group, signal))
    ? [{ kind: 'resource group', name: group, id: group, region: null, state: 'unused', why: 'contains no snapshots' }]
    : [];
}

const lower = (id: string | undefined): string => (id ?? '').toLowerCase();

async function findParts(
  api: AzureApi,
  cluster: ClusterTag,
  options: AzureOptions,
  signal: AbortSignal,
): Promise<CloudPart[]> {
  const group = groupOf(cluster.clusterId);
  const listed = await unlessNoGroup(() => listMachines(api.look(), group, (vm) => vm, signal), null);
  if (listed === null) return [];
  // What a region that is down uses is unknown, so nothing can be called unused.
  const machines = requireAll(listed);
  const sets = requireAll(await listScaleSets(api, group, signal));
  // Members of a set that is being made come up after it.
  const inMaking = sets.some(
    ({ provisioningState }) => provisioningState === 'Creating' || provisioningState === 'Updating',
  );
  if (machines.length === 0) return inMaking ? [] : emptyGroup(api, group, signal);
  const setsInUse = new Set(machines.map((vm) => lower(vm.virtualMachineScaleSet?.id)));
  return [
    ...(await missingRules(api, group, machines, options, signal)),
    ...(inMaking ? [] : sets.filter(({ id }) => !setsInUse.has(lower(id))).flatMap((set) => unused('scale set', set))),
    ...(await unusedNetwork(api, group, machines, signal)),
    ...(await unusedDisks(api, group, machines, signal)),
  ];
}

async function emptyGroup(api: AzureApi, group: string, signal: AbortSignal): Promise<CloudPart[]> {
  const part = { kind: 'resource group', name: group, id: group, region: null };
  const others = await foreignResourcesIn(api, group, signal);
  if (others.length === 0) return [{ ...part, state: 'unused', why: 'contains no machines' }];
  // Load balancers and the disks of volumes keep the group in use. doctor reports them separately.
  const foreign = others.filter((name) => !isBalancerName(name) && !name.startsWith(DISK_PREFIX));
  const why = `contains resources not created by belt: ${foreign.join(', ')}`;
  return foreign.length === 0 ? [] : [{ ...part, state: 'altered', why }];
}

async function unusedDisks(
  api: AzureApi,
  group: string,
  machines: readonly VirtualMachine[],
  abortSignal: AbortSignal,
): Promise<CloudPart[]> {
  const disks = await api.all(
    'listVm',
    () => api.compute.disks.listByResourceGroup(group, { abortSignal }),
    abortSignal,
  );
  const inUse = new Set(machines.map((vm) => lower(vm.storageProfile?.osDisk?.managedDisk?.id)));
  return disks
    .filter(({ id, managedBy, osType }) => osType !== undefined && !inUse.has(lower(id)) && managedBy === undefined)
    .flatMap((disk) => unused('disk', disk));
}

/** What no machine has, as a part; none where it is a user's, such as the address of a NAT gateway. */
function unused(kind: string, one: Parameters<typeof isOwn>[0] & { readonly location?: string }): CloudPart[] {
  const { name = '', location: region = null } = one;
  return isOwn(one)
    ? [{ kind, name, id: `${kind}/${name}`, region, state: 'unused', why: 'not used by any machine' }]
    : [];
}

/** Interfaces and public addresses that no machine has. */
async function unusedNetwork(
  api: AzureApi,
  group: string,
  machines: readonly VirtualMachine[],
  signal: AbortSignal,
): Promise<CloudPart[]> {
  const { network } = api;
  const its = { abortSignal: signal };
  const inUse = new Set(
    machines.flatMap((vm) => (vm.networkProfile?.networkInterfaces ?? []).map(({ id }) => lower(id))),
  );
  const nics = await api.all('networkRead', () => network.networkInterfaces.list(group, its), signal);
  const freeNics = nics.filter((nic) => !inUse.has(lower(nic.id)) && nic.virtualMachine === undefined && isOwn(nic));
  const free = new Set(freeNics.map(({ id }) => lower(id)));
  const addressesInUse = new Set(
    nics
      .filter(({ id }) => !free.has(lower(id)))
      .flatMap((nic) => (nic.ipConfigurations ?? []).map(({ publicIPAddress }) => lower(publicIPAddress?.id))),
  );
  // The platform's own note of who has an address names an interface's configuration.
  const hasOwner = (id: string | undefined): boolean =>
    id !== undefined && !free.has(lower(id).split('/ipconfigurations/')[0] ?? '');
  const addresses = await api.all('networkRead', () => network.publicIPAddresses.list(group, its), signal);
  return [
    ...freeNics.flatMap((nic) => unused('network interface', nic)),
    ...addresses
      .filter(({ id, ipConfiguration }) => !addressesInUse.has(lower(id)) && !hasOwner(ipConfiguration?.id))
      .flatMap((address) => unused('public address', address)),
  ];
}

/**
 * Regions with machines and without the security group, where nothing reaches the machines, and groups whose rules are
 * not as they must be.
 */
async function missingRules(
  api: AzureApi,
  group: string,
  machines: readonly { location?: string }[],
  options: AzureOptions,
  signal: AbortSignal,
): Promise<CloudPart[]> {
  if (!options.firewall) return [];
  const groups = await api.all(
    'networkRead',
    () => api.network.networkSecurityGroups.list(group, { abortSignal: signal }),
    signal,
  );
  const judged = (rules: readonly SecurityRule[]): RuleDifference => {
    const { wanted, judgement } = baseOf(options);
    return compareRules(rules, wanted, judgement);
  };
  return [...new Set(machines.flatMap(({ location }) => location ?? []))].flatMap((region): CloudPart[] => {
    const part = { kind: 'security group', name: networkName(region), region };
    const there = groups.find(({ name }) => name === part.name);
    return there === undefined
      ? [{ ...part, id: null, state: 'missing', why: "the machines' ports are all closed" }]
      : ruleFindings(judged(there.securityRules ?? [])).map((its) => ({
          ...part,
          id: there.id ?? null,
          ...its,
        }));
  });
}

async function remove(api: AzureApi, group: string, { kind, name }: CloudPart, signal: AbortSignal): Promise<void> {
  const wait = { abortSignal: signal, ...api.wait };
  const { compute, network } = api;
  if (kind === 'network interface')
    await api.call('networkWrite', () => network.networkInterfaces.beginDeleteAndWait(group, name, wait), signal);
  else if (kind === 'public address')
    await api.call('networkWrite', () => network.publicIPAddresses.beginDeleteAndWait(group, name, wait), signal);
  else if (kind === 'disk') await api.call('deleteVm', async () => compute.disks.delete(group, name, wait), signal);
  else await api.call('deleteVm', async () => compute.virtualMachineScaleSets.delete(group, name, wait), signal);
}
