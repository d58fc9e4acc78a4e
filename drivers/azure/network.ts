/**
 * What a cluster stands in: one resource group, and in each region a network behind a security group. All PUT by name,
 * so again is harmless.
 */
import { hash } from 'node:crypto';
import type { NetworkInterface, SecurityRule, Subnet, VirtualNetwork } from '@azure/arm-network';
import { isBeltError } from '../../src/errors.ts';
import type { ClusterTag, OrderedMachine } from '../../src/machines/machine.ts';
import { baseRulesOf } from '../../src/provision/firewall.ts';
import type { AzureApi } from './api.ts';
import type { AzureOptions } from './options.ts';
import { readRaw } from './raw.ts';
import { compareRules, type ComparisonScope, type RuleDifference, securityRules } from './rules.ts';

export const groupOf = (clusterId: string): string => `belt-${clusterId.slice(0, 12)}`;
/** Whether belt makes groups of that name. */
export const isOwnGroup = (group: string): boolean => /^belt-[0-9a-f]{12}(-snapshots)?$/.test(group);
/** Where the cluster's snapshots lie. */
export const snapshotGroupOf = (clusterId: string): string => `${groupOf(clusterId)}-snapshots`;
export const ownTags = (cluster: ClusterTag): Record<string, string> => ({
  belt: '1',
  'belt.cluster-id': cluster.clusterId,
  'belt.cluster': cluster.cluster,
});

export const networkName = (region: string): string => `swarm-${region}`;
/** Where the machines of a network stand. */
const SUBNET = 'machines';

/**
 * The addresses of a region's network: always the same, since a network in which machines stand cannot be given others.
 */
function prefixOf(region: string): string {
  return `10.${40 + ((hash('sha256', region, 'buffer')[0] as number) % 200)}.0.0/16`;
}

/**
 * Makes the resource group where it is missing. One that is there stays as it is: it cannot move when another region is
 * configured, and may have tags of others.
 */
export async function ensureGroup(
  api: AzureApi,
  group: string,
  cluster: ClusterTag,
  { region: location }: AzureOptions,
  signal: AbortSignal,
): Promise<void> {
  const { resourceGroups } = api.resources;
  const its = { abortSignal: signal };
  const there = await api
    .call('groupRead', () => resourceGroups.get(group, its), signal)
    .catch((error: unknown) => {
      if (!isBeltError(error) || error.reason !== 'ResourceGroupNotFound') throw error;
    });
  // One that is on its way out refuses the PUT until it is gone.
  if (there?.properties?.provisioningState === 'Succeeded') return;
  const body = { location, tags: ownTags(cluster) };
  await api.call('group', () => resourceGroups.createOrUpdate(group, body, its), signal);
}

/**
 * The subnet of the region, made with its group and security group where they are missing. One that is right is left
 * alone, and in a PUT everything goes back as it was read: what it leaves out, such as a user's NAT gateway, is taken
 * off.
 */
export async function ensureSubnet(
  account: AzureApi,
  cluster: ClusterTag,
  region: string,
  options: AzureOptions,
  signal: AbortSignal,
): Promise<string> {
  const group = groupOf(cluster.clusterId);
  await ensureGroup(account, group, cluster, options, signal);
  const api = account.inGroup();
  const rules = options.firewall
    ? { id: (await putSecurityGroup(api, cluster, region, baseOf(options), signal)).id }
    : undefined;
  const read = () => api.network.virtualNetworks.get(group, networkName(region), { abortSignal: signal });
  const there = await unlessNotFound(api.call('networkRead', read, signal));
  const own = ownSubnet(there);
  // A subnet has one security group. If the user has attached another, replacing it would drop the user's rules.
  const hasRules = rules === undefined || own?.networkSecurityGroup?.id !== undefined;
  if (own?.id !== undefined && hasRules && there?.provisioningState === 'Succeeded') return own.id;
  const body = { location: region, tags: ownTags(cluster), ...withSubnet(region, there, rules) };
  const network = await api.call(
    'networkWrite',
    () =>
      api.network.virtualNetworks.beginCreateOrUpdateAndWait(group, networkName(region), body, {
        abortSignal: signal,
        ...api.wait,
      }),
    signal,
  );
  return ownSubnet(network)?.id ?? `${network.id}/subnets/${SUBNET}`;
}

const ownSubnet = (network: VirtualNetwork | undefined): Subnet | undefined =>
  network?.subnets?.find(({ name }) => name === SUBNET);

/** The network as it was read, if it is there, with belt's subnet under these rules. */
function withSubnet(
  region: string,
  there: VirtualNetwork | undefined,
  rules: { readonly id: string } | undefined,
): VirtualNetwork {
  const own = ownSubnet(there);
  const prefix = there?.addressSpace?.addressPrefixes?.[0] ?? prefixOf(region);
  const subnet = {
    ...(own ?? { name: SUBNET, addressPrefix: prefix }),
    ...(rules === undefined ? {} : { networkSecurityGroup: own?.networkSecurityGroup ?? rules }),
  };
  const others = (there?.subnets ?? []).filter((one) => one !== own);
  return { addressSpace: { addressPrefixes: [prefix] }, ...there, subnets: [subnet, ...others] };
}

/** What the group needs by the options alone. */
export function baseOf(options: AzureOptions): {
  wanted: ReturnType<typeof securityRules>;
  judgement: ComparisonScope;
} {
  const { rules, keepNetworks: keepOperators } = baseRulesOf(options);
  return { wanted: securityRules(rules), judgement: { all: false, keepOperators } };
}

/**
 * Updates the region's security group with one PUT, and returns its id and what differed. The SDK's models drop fields
 * that they do not know, so foreign rules and tags are sent back as raw JSON. The ETag protects concurrent changes.
 */
export async function putSecurityGroup(
  api: AzureApi,
  cluster: ClusterTag,
  region: string,
  desired: ReturnType<typeof baseOf>,
  signal: AbortSignal,
): Promise<{ id: string; difference: RuleDifference }> {
  const id = securityGroupId(api, cluster, region);
  for (let attempt = 1; ; attempt += 1) {
    const there = await readSecurityGroup(api, cluster, region, signal);
    const difference = compareGroup(there, desired);
    if (there !== undefined && difference.missing.length + difference.surplus.length === 0) return { id, difference };
    const securityRules = difference.rules.map(({ name, ...properties }) => ({ name, properties }));
    const properties = { ...there?.properties, securityRules };
    const body = { location: region, tags: { ...there?.tags, ...ownTags(cluster) }, properties };
    const headers = there?.etag === undefined ? {} : { 'if-match': there.etag };
    const options = { abortSignal: signal, ...api.wait, requestOptions: { headers } };
    const put = () => api.resources.resources.beginCreateOrUpdateByIdAndWait(id.slice(1), NETWORK_API, body, options);
    try {
      await api.call('networkWrite', put, signal);
      return { id, difference };
    } catch (error) {
      if (!isBeltError(error) || error.reason !== 'PreconditionFailed' || attempt === WRITE_ATTEMPTS) throw error;
    }
  }
}

function securityGroupId({ subscription }: AzureApi, { clusterId }: ClusterTag, region: string): string {
  const group = `/subscriptions/${subscription}/resourceGroups/${groupOf(clusterId)}`;
  return `${group}/providers/Microsoft.Network/networkSecurityGroups/${networkName(region)}`;
}

export function readSecurityGroup(
  api: AzureApi,
  cluster: ClusterTag,
  region: string,
  signal: AbortSignal,
): Promise<RawGroup | undefined> {
  return unlessNotFound(
    readRaw<RawGroup>(api, 'networkRead', securityGroupId(api, cluster, region), NETWORK_API, signal),
  );
}

const NETWORK_API = '2025-05-01';
const WRITE_ATTEMPTS = 5;

/** A network security group as ARM sends it. */
interface RawGroup {
  readonly etag?: string;
  readonly tags?: Readonly<Record<string, string>>;
  readonly properties?: { readonly securityRules?: readonly { name: string; properties: SecurityRule }[] };
}

/** Lists show new resources late, so a resource that is about to be overwritten is read by name. */
export async function unlessNotFound<T>(read: Promise<T>): Promise<T | undefined> {
  try {
    return await read;
  } catch (error) {
    if (isBeltError(error) && /^(Resource)?NotFound$/.test(error.reason ?? '')) return undefined;
    throw error;
  }
}

/** The address and interface of one named machine; the machine takes both along when it goes. */
export async function ensureInterface(
  api: AzureApi,
  cluster: ClusterTag,
  { name, region, privateIpv4 }: OrderedMachine,
  subnet: string,
  options: AzureOptions,
  signal: AbortSignal,
): Promise<NetworkInterface> {
  const group = groupOf(cluster.clusterId);
  const tags = ownTags(cluster);
  let publicIPAddress: { id: string; deleteOption: string } | undefined;
  if (options.public_addresses) {
    const body = {
      location: region,
      tags,
      sku: { name: 'Standard' as const },
      publicIPAllocationMethod: 'Static' as const,
    };
    const made = await api.call(
      'networkWrite',
      () =>
        api.network.publicIPAddresses.beginCreateOrUpdateAndWait(group, `${name}-ip`, body, {
          abortSignal: signal,
          ...api.wait,
        }),
      signal,
    );
    publicIPAddress = { id: made.id as string, deleteOption: 'Delete' };
  }
  const body = {
    location: region,
    tags,
    ipConfigurations: [
      {
        name: 'ip',
        subnet: { id: subnet },
        ...(publicIPAddress === undefined ? {} : { publicIPAddress }),
        ...(privateIpv4 === undefined
          ? {}
          : { privateIPAllocationMethod: 'Static' as const, privateIPAddress: privateIpv4 }),
      },
    ],
  };
  return api.call(
    'networkWrite',
    () =>
      api.network.networkInterfaces.beginCreateOrUpdateAndWait(group, `${name}-nic`, body, {
        abortSignal: signal,
        ...api.wait,
      }),
    signal,
  );
}

/** Removes what {@link ensureInterface} made for a machine that was refused. */
export async function removeInterface(api: AzureApi, group: string, name: string, signal: AbortSignal): Promise<void> {
  const wait = { abortSignal: signal, ...api.wait };
  const { networkInterfaces: nics, publicIPAddresses: addresses } = api.network;
  await api.call('networkWrite', () => nics.beginDeleteAndWait(group, `${name}-nic`, wait), signal);
  await api.call('networkWrite', () => addresses.beginDeleteAndWait(group, `${name}-ip`, wait), signal);
}

type FoundGroup = Awaited<ReturnType<typeof readSecurityGroup>>;

export const rulesIn = (group: FoundGroup): RuleDifference['rules'] =>
  (group?.properties?.securityRules ?? []).map(({ name, properties }) => ({ ...properties, name }));

export const compareGroup = (group: FoundGroup, { wanted, judgement }: ReturnType<typeof baseOf>): RuleDifference =>
  compareRules(rulesIn(group), wanted, judgement);
