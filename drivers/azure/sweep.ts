/** Everything of a cluster seen at once: a few lists in pages, however many machines there are. */
import type { Disk, VirtualMachine, VirtualMachineScaleSet } from '@azure/arm-compute';
import type { GenericResourceExpanded } from '@azure/arm-resources';
import { BeltError, isBeltError, cmd } from '../../src/errors.ts';
import type { ClusterTag } from '../../src/machines/machine.ts';
import { type Answers, fanOut } from '../../src/concurrency/fan-out.ts';
import { decodeNames } from '../../src/machines/name-runs.ts';
import { pollUntil } from '../../src/concurrency/poll.ts';
import type { Pace } from '../../src/concurrency/clock.ts';
import { type Addresses, addressesOf } from './addresses.ts';
import { type AzureApi, CONCURRENCY } from './api.ts';
import { type InstanceState, instanceStateOf } from './instance-state.ts';
import { type GroupList, type Located, listInGroup, listInSubscription, listMachines, requireAll } from './lists.ts';
import { groupOf, isOwnGroup } from './network.ts';
import { isOwn } from './ownership.ts';

/** Everything of a cluster in one sweep. */
export interface Sweep extends Addresses {
  readonly machines: readonly VirtualMachine[];
  /** belt's name of each machine, by Azure's. */
  readonly names: ReadonlyMap<string, string>;
  /** Machines whose tag with belt's name is still missing. */
  readonly untagged: readonly VirtualMachine[];
  readonly power: ReadonlyMap<string, InstanceState>;
  /** Machines that belt did not make stand in the group too. */
  readonly isShared: boolean;
  /** The regions that did not answer. Their machines are missing. */
  readonly down: Answers<unknown>['down'];
}

/** Members of a scale set may lack its tags for a while. */
const isOurs = ({ tags, virtualMachineScaleSet: set }: VirtualMachine): boolean =>
  isOwn({ tags, name: set?.id?.split('/').at(-1) });

/** What `act` gives, or `otherwise` where the cluster has no group yet, or none any more. */
export async function unlessNoGroup<T>(act: () => Promise<T>, otherwise: T): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (isBeltError(error) && error.reason === 'ResourceGroupNotFound') return otherwise;
    throw error;
  }
}

/** The answer for a group that does not exist. */
export const NOTHING: Answers<never> = { found: [], down: new Map() };

type DiskSummary = Pick<Disk, 'name' | 'tags' | 'osType'>;
type ResourceSummary = Pick<GenericResourceExpanded, 'name' | 'tags' | 'type'>;

/** The group's disks; none where there is no such group. */
export function listDisks<K>(
  api: AzureApi,
  group: string,
  keep: (disk: Disk) => K,
  signal: AbortSignal,
): Promise<Answers<K>> {
  const { disks } = api.compute;
  const kind: GroupList<Disk, K> = {
    type: 'Microsoft.Compute/disks',
    lane: 'listVm',
    list: (request) => disks.listByResourceGroup(group, request),
    read: (name, request) => disks.get(group, name, request),
    keep,
  };
  return unlessNoGroup(() => listInGroup(api, group, kind, signal), NOTHING);
}

/** Throws unless every region answers. */
export async function disksIn(api: AzureApi, group: string, signal: AbortSignal): Promise<readonly DiskSummary[]> {
  const keep = ({ name, tags, osType }: Disk) => ({ name, tags, osType }) as DiskSummary;
  return requireAll(await listDisks(api, group, keep, signal));
}

export function listScaleSets(
  api: AzureApi,
  group: string,
  signal: AbortSignal,
): Promise<Answers<VirtualMachineScaleSet>> {
  const { virtualMachineScaleSets: sets } = api.compute;
  const kind: GroupList<VirtualMachineScaleSet, VirtualMachineScaleSet> = {
    type: 'Microsoft.Compute/virtualMachineScaleSets',
    lane: 'listVm',
    list: (request) => sets.list(group, request),
    read: (name, request) => sets.get(group, name, request),
    keep: (set) => set,
  };
  return unlessNoGroup(() => listInGroup(api, group, kind, signal), NOTHING);
}

/** All that the group holds, by name and type; nothing where there is no such group. */
export function resourcesIn(api: AzureApi, group: string, signal: AbortSignal): Promise<ResourceSummary[]> {
  const list = () => api.resources.resources.listByResourceGroup(group, { abortSignal: signal });
  const keep = ({ name, tags, type }: GenericResourceExpanded) => ({ name, tags, type }) as ResourceSummary;
  return unlessNoGroup(() => api.all('groupRead', list, signal, keep), []);
}

/** Keeps only the fields that belt reads from a sweep. The SDK's full models take most of a large cluster's memory. */
function summaryOf(vm: VirtualMachine): VirtualMachine {
  const { id, name, location, zones, tags, priority, timeCreated, provisioningState, virtualMachineScaleSet } = vm;
  return {
    id,
    name,
    location,
    zones,
    tags,
    priority,
    timeCreated,
    provisioningState,
    virtualMachineScaleSet,
    hardwareProfile: vm.hardwareProfile,
    storageProfile: { imageReference: vm.storageProfile?.imageReference },
    networkProfile: { networkInterfaces: [{ id: vm.networkProfile?.networkInterfaces?.[0]?.id }] },
  } as VirtualMachine;
}

/**
 * One sweep of the cluster's group: machines with their names, and with `all` their power and addresses, which cost
 * three more lists. With `only`, it may lack the other machines.
 */
export async function sweepCluster(
  api: AzureApi,
  cluster: ClusterTag,
  signal: AbortSignal,
  depth: 'names' | 'all' = 'all',
  only?: readonly Located[],
): Promise<Sweep> {
  const group = groupOf(cluster.clusterId);
  const listed = await unlessNoGroup(() => listMachines(api, group, summaryOf, signal, only), NOTHING);
  const staying = listed.found.filter((vm) => vm.provisioningState !== 'Deleting');
  const machines = staying.filter(isOurs);
  const untagged = machines.filter((vm) => vm.tags?.['belt.name'] === undefined);
  // The name of such a machine depends on the other members of its scale set.
  if (only !== undefined && untagged.length > 0) return sweepCluster(api, cluster, signal, depth);
  const sets = untagged.length === 0 ? NOTHING : await listScaleSets(api, group, signal);

  const named: Sweep = {
    machines,
    isShared: machines.length < staying.length,
    names: giveNames(machines, sets.found),
    untagged,
    power: new Map(),
    addresses: new Map(),
    unaddressed: new Set(),
    down: new Map([...sets.down, ...listed.down]),
  };
  if (depth === 'names' || machines.length === 0) return withoutDown(named);

  const power = await powerOf(api, group, machines, signal);
  const addresses = await addressesOf(api, group, machines, signal);
  const down = new Map([...addresses.down, ...power.down, ...named.down]);
  return withoutDown({ ...named, ...addresses, power: new Map(power.found), down });
}

/** A region can fail between two lists of a sweep, which leaves its machines incomplete. */
function withoutDown(sweep: Sweep): Sweep {
  const isKnown = ({ location }: VirtualMachine): boolean => !sweep.down.has(location);
  return { ...sweep, machines: sweep.machines.filter(isKnown), untagged: sweep.untagged.filter(isKnown) };
}

/** Between two looks that must agree, ms. */
const AGAIN_MS = 3_000;

/**
 * The cluster's group before machines of these ids go. Where a list lacks one of them, or has no other, a second one is
 * asked for: by a single wrong one a machine would be forgotten, or all others removed with the group.
 */
export async function sweepBefore(
  api: AzureApi,
  ids: readonly string[],
  clusterId: string,
  pace: Pace,
  signal: AbortSignal,
): Promise<Sweep> {
  const look = (): Promise<Sweep> => sweepCluster(api, { cluster: '', clusterId }, signal, 'names');
  const first = await look();
  const names = new Set(first.machines.map(({ name }) => `${groupOf(clusterId)}/${name}`));
  if (ids.every((id) => names.has(id)) && names.size > ids.length) return first;
  await pace.sleep(AGAIN_MS, signal);
  const second = await look();
  const fuller = second.machines.length < first.machines.length ? first : second;
  return { ...fuller, down: new Map([...first.down, ...second.down]) };
}

/** The states of the machines, by lowercase ID. Only the list of the whole subscription has them. */
export function powerOf(
  api: AzureApi,
  group: string,
  machines: readonly VirtualMachine[],
  signal: AbortSignal,
): Promise<Answers<[string, InstanceState]>> {
  const { virtualMachines } = api.compute;
  return listInSubscription<VirtualMachine, [string, InstanceState]>(
    api,
    {
      type: 'Microsoft.Compute/virtualMachines',
      lane: 'listVm',
      list: (request) => virtualMachines.listAll({ ...request, statusOnly: 'true' }),
      read: (name, request) => virtualMachines.get(group, name, { ...request, expand: 'instanceView' }),
      keep: (vm) => [(vm.id ?? '').toLowerCase(), instanceStateOf(vm)],
      wanted: machines.map(({ name = '', location }) => ({ name, region: location })),
    },
    signal,
  );
}

/** The names a scale set was made for. */
export function namesOf(set: VirtualMachineScaleSet): string[] {
  const parts = Object.entries(set.tags ?? {}).filter(([key]) => key.startsWith('belt.names.'));
  return parts
    .sort(([a], [b]) => Number(a.split('.')[2]) - Number(b.split('.')[2]))
    .flatMap(([, text]) => decodeNames(text));
}

/**
 * belt's name of each machine: its tag, and for members of a set without one the set's free names in the order of
 * Azure's names.
 */
function giveNames(machines: readonly VirtualMachine[], sets: readonly VirtualMachineScaleSet[]): Map<string, string> {
  const names = new Map<string, string>();
  for (const vm of machines)
    if (vm.tags?.['belt.name'] !== undefined) names.set(vm.name as string, vm.tags['belt.name']);
  const taken = new Set(names.values());
  for (const set of sets) {
    const free = namesOf(set).filter((name) => !taken.has(name));
    const members = machines.filter(
      (vm) => !names.has(vm.name as string) && vm.virtualMachineScaleSet?.id?.toLowerCase() === set.id?.toLowerCase(),
    );
    for (const vm of members.toSorted((a, b) => (a.name as string).localeCompare(b.name as string))) {
      const name = free.shift();
      if (name !== undefined) names.set(vm.name as string, name);
    }
  }
  return names;
}

/** A group is given this long to go. */
const REMOVAL_MS = 900_000;

/**
 * The whole group at once is the shortest way out; waited for, so that the next create finds no group on its way out.
 */
export async function removeGroup(api: AzureApi, group: string, pace: Pace, signal: AbortSignal): Promise<void> {
  // A machine's id, of which it is a part, may stand in a file that came from another user.
  if (!isOwnGroup(group)) return;
  const exists = (): Promise<boolean> =>
    api.call(
      'groupRead',
      async () => (await api.resources.resourceGroups.checkExistence(group, { abortSignal: signal })).body,
      signal,
    );
  if (!(await exists())) return;
  // A call repeated after a lost answer may find the group gone.
  await unlessNoGroup<unknown>(
    () =>
      api.call(
        'group',
        () => api.resources.resourceGroups.beginDelete(group, { abortSignal: signal, ...api.wait }),
        signal,
      ),
    undefined,
  );
  if (await pollUntil(exists, (isLeft) => !isLeft, { forMs: REMOVAL_MS, pace }, signal))
    throw new BeltError('timeout', `Timed out waiting for Azure to delete resource group ${group}`, {
      hint: cmd`belt doctor`,
    });
}

/** Writes belt's name onto members of scale sets, and yields each that has it. */
export async function* nameMembers(
  api: AzureApi,
  clusterId: string,
  sweep: Sweep,
  signal: AbortSignal,
  members: readonly VirtualMachine[] = sweep.untagged,
): AsyncIterable<VirtualMachine> {
  const tag = async (vm: VirtualMachine): Promise<VirtualMachine[]> => {
    const tags = { ...vm.tags, 'belt.name': sweep.names.get(vm.name as string) as string };
    const { virtualMachines: vms } = api.compute;
    const ask = () => vms.update(groupOf(clusterId), vm.name as string, { tags }, { abortSignal: signal }).submitted();
    try {
      await api.call('changeVm', ask, signal);
      return [vm];
    } catch (error) {
      // Azure takes spot machines back at any moment, also between the list and this call.
      if (isBeltError(error) && error.reason === 'ResourceNotFound') return [];
      throw error;
    }
  };
  yield* fanOut(members, CONCURRENCY, tag);
}

/** The sweep, with machines that were made since: they run, and their addresses are asked for. */
export async function withNew(
  api: AzureApi,
  clusterId: string,
  sweep: Sweep,
  settled: readonly VirtualMachine[],
  signal: AbortSignal,
): Promise<Sweep> {
  const made = settled.filter((vm) => vm.provisioningState === 'Succeeded');
  return {
    ...sweep,
    ...(made.length === 0 ? {} : await addressesOf(api, groupOf(clusterId), made, signal)),
    power: new Map(made.map((vm) => [(vm.id ?? '').toLowerCase(), { power: 'running', failure: null }])),
    down: sweep.down,
  };
}

/** Machines that are waited for and have come up or failed. */
export const settledIn = ({ machines, names }: Sweep, waiting: ReadonlySet<string>): VirtualMachine[] =>
  machines.filter(
    ({ name = '', provisioningState: state }) =>
      waiting.has(names.get(name) ?? '') && (state === 'Failed' || state === 'Succeeded'),
  );

/** Names of the order's machines that are there. */
export function namesMadeBy(orderId: string, { machines, names }: Sweep): Set<string> {
  const own = machines.filter(({ tags }) => tags?.['belt.order'] === orderId);
  return new Set(own.flatMap(({ name = '' }) => names.get(name) ?? []));
}
