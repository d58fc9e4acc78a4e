/**
 * Removes individual machines. An accepted deletion takes a minute, during which Azure blocks reuse of the machine's
 * name, interface and address.
 */
import type { VirtualMachine } from '@azure/arm-compute';
import type { Pace } from '../../src/concurrency/clock.ts';
import type { BeltError, Outcome } from '../../src/errors.ts';
import type { ClusterTag } from '../../src/machines/machine.ts';
import { done } from '../../src/machines/outcome.ts';
import { type CloudView, changeMachines } from '../../src/provision/change.ts';
import { noteLeft, usedByOthers } from '../../src/provision/parts.ts';
import { type AzureApi, CONCURRENCY } from './api.ts';
import { instanceStateOf, operationError } from './instance-state.ts';
import { listMachines } from './lists.ts';
import { placeOf } from './machine.ts';
import { groupOf } from './network.ts';
import { isOwn } from './ownership.ts';
import { readsEverything } from './permissions.ts';
import { disksIn, NOTHING, resourcesIn, unlessNoGroup } from './sweep.ts';
import { locateIds } from './lookups.ts';

const POLL_MS = 5_000;
const DELETE_TIMEOUT_MS = 900_000;

/** Returns once Azure accepts the deletion. `id` is `group/name`. */
async function deleteMachine(api: AzureApi, id: string, signal: AbortSignal): Promise<void> {
  const { group, name } = placeOf(id);
  const { virtualMachines } = api.compute;
  const request = () => virtualMachines.delete(group, name, { abortSignal: signal }).submitted();
  await api.call('deleteVm', request, signal);
}

/** Removes a machine that failed to provision, since it would block a retry. Returns the cause of the failure. */
export async function removeFailed(
  api: AzureApi,
  cluster: ClusterTag,
  vm: VirtualMachine,
  name: string,
  signal: AbortSignal,
): Promise<BeltError> {
  const view = await api.call(
    'listVm',
    () =>
      api.compute.virtualMachines.get(groupOf(cluster.clusterId), vm.name as string, {
        expand: 'instanceView',
        abortSignal: signal,
      }),
    signal,
  );
  await deleteMachine(api, `${groupOf(cluster.clusterId)}/${vm.name}`, signal);
  return operationError(instanceStateOf(view).failure, name);
}

/** Waits until every deletion has finished or been rejected. Outcomes are in the order of the ids. */
export async function removeMachines(
  api: AzureApi,
  ids: readonly string[],
  pace: Pace,
  signal: AbortSignal,
): Promise<Outcome[]> {
  const regions = new Map<string, string>();
  const poll: CloudView<string>['fetch'] = async (pending) => {
    const found = new Map<string, string>();
    const down = new Map<string, BeltError>();
    for (const [group, members] of Map.groupBy(pending, (id) => placeOf(id).group)) {
      const keep = ({ name, location }: VirtualMachine) => [`${group}/${name}`, location] as const;
      const listed = await unlessNoGroup(
        () => listMachines(api, group, keep, signal, locateIds(api, members)),
        NOTHING,
      );
      for (const [id, region] of listed.found) found.set(id, region);
      for (const [region, error] of listed.down) down.set(region, error);
    }
    for (const [id, region] of found) regions.set(id, region);

    // An ID does not name its region, so a machine that was never listed may be in any that is down.
    const [anyOutage] = down.values();
    return { found, regionError: (id) => (regions.has(id) ? down.get(regions.get(id) ?? '') : anyOutage) };
  };
  const view = {
    noun: 'machine',
    fetch: poll,
    pace,
    concurrency: CONCURRENCY,
    pollMs: POLL_MS,
    settleMs: DELETE_TIMEOUT_MS,
  };
  const change = {
    targetState: 'gone',
    skipNote: () => null,
    whenMissing: (id: string) => done(id, 'already gone'),
    send: ([id = '']: readonly string[]) => deleteMachine(api, id, signal),
    isReached: (region: string | undefined) => region === undefined,
  };
  return (await changeMachines(view, ids, change, signal)).outcomes;
}

/** Annotates the outcomes with the resources that prevent deletion of the resource group. */
export function withBlockingResources(gone: readonly Outcome[], group: string, others: readonly string[]): Outcome[] {
  if (others.length === 0) return [...gone];
  return noteLeft(gone, usedByOthers(`resource group ${group}`, others));
}

/** Resource types that belt creates in a cluster's group, besides machines and disks. */
const MANAGED_TYPES = new Set([
  'microsoft.compute/virtualmachinescalesets',
  'microsoft.network/networkinterfaces',
  'microsoft.network/networksecuritygroups',
  'microsoft.network/publicipaddresses',
  'microsoft.network/virtualnetworks',
]);
/** Disks and machines are checked through separate lists. Extensions are checked with their machines. */
const LISTED_SEPARATELY = /^microsoft\.compute\/(disks|virtualmachines)(\/|$)/i;

/** Returns the names of the resources that must outlive a group's machines: the user's own, and all data disks. */
export async function foreignResourcesIn(api: AzureApi, group: string, signal: AbortSignal): Promise<string[]> {
  const disks = (await disksIn(api, group, signal)).filter((disk) => disk.osType === undefined || !isOwn(disk));
  const rest = (await resourcesIn(api, group, signal)).filter(
    ({ type = '', ...one }) => !LISTED_SEPARATELY.test(type) && !(MANAGED_TYPES.has(type.toLowerCase()) && isOwn(one)),
  );
  const names = [...disks, ...rest].map(({ name = '' }) => name);
  return names.length > 0 || (await readsEverything(api, group, signal))
    ? names
    : ['resources that this role cannot list'];
}
