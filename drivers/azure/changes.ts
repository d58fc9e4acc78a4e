/**
 * Power operations and resizes. Azure accepts them at once and lists a new size at once, even if the resize fails
 * later. Only the provisioning state reports the result.
 */
import type { Pace } from '../../src/concurrency/clock.ts';
import type { BeltError, Outcome } from '../../src/errors.ts';
import { type CloudView, changeMachines } from '../../src/provision/change.ts';
import { type AzureApi, CONCURRENCY } from './api.ts';
import { type InstanceState, operationError } from './instance-state.ts';
import { placeOf } from './machine.ts';
import { powerOf, sweepCluster } from './sweep.ts';
import { locateIds } from './lookups.ts';

const POLL_MS = 5_000;
const SETTLE_MS = 900_000;
/** How long a new machine may be missing from lists, ms. */
const LAG_MS = 3_000;

interface Observed extends InstanceState {
  readonly provisioning: string;
  readonly size: string;
}

interface Goal {
  /** The wanted state, for messages. */
  readonly word: string;
  readonly isMet: (machine: Observed) => boolean;
  /** Submit the operation even if the goal is met already. */
  readonly always?: boolean;
  readonly submit: (group: string, name: string, before: Observed) => Promise<unknown>;
}

/** The power states in which an action is complete. A stopped machine is billed in full until it is deallocated. */
const POWER_GOALS = {
  start: ['running'],
  reboot: ['running'],
  stop: ['deallocated'],
  kill: ['stopped', 'deallocated'],
};

export function powerMachines(
  api: AzureApi,
  ids: readonly string[],
  action: keyof typeof POWER_GOALS,
  pace: Pace,
  signal: AbortSignal,
): Promise<Outcome[]> {
  const vms = api.compute.virtualMachines;
  const options = { abortSignal: signal };
  const goal: Goal = {
    word: action === 'start' || action === 'reboot' ? 'active' : 'off',
    isMet: ({ power }) => POWER_GOALS[action].includes(power ?? ''),
    always: action === 'reboot',
    submit(group, name, before) {
      if (action === 'start') return vms.start(group, name, options).submitted();
      if (action === 'reboot') return vms.restart(group, name, options).submitted();
      if (action === 'stop') return vms.deallocate(group, name, options).submitted();
      // Azure refuses `powerOff` during a deallocation, which waits five minutes for a hung guest.
      if (before.power === 'deallocating')
        return vms.deallocate(group, name, { ...options, forceDeallocate: true }).submitted();
      return vms.powerOff(group, name, { ...options, skipShutdown: true }).submitted();
    },
  };
  return reach(api, ids, goal, pace, signal);
}

/** Resizes machines. After a failed resize, the previous size is restored so that lists show the real size. */
export async function resizeMachines(
  api: AzureApi,
  ids: readonly string[],
  type: string,
  pace: Pace,
  signal: AbortSignal,
): Promise<Outcome[]> {
  const previous = new Map<string, string>();
  const goalOf = (vmSize: string): Goal => ({
    word: vmSize,
    isMet: ({ size }) => size === vmSize,
    submit(group, name, before) {
      if (vmSize === type && before.size !== type) previous.set(`${group}/${name}`, before.size);
      const vms = api.compute.virtualMachines;
      return vms.update(group, name, { hardwareProfile: { vmSize } }, { abortSignal: signal }).submitted();
    },
  });
  const outcomes = await reach(api, ids, goalOf(type), pace, signal);
  // A resize that timed out may still succeed.
  const failed = outcomes.filter((one) => !one.ok && one.error.code !== 'timeout' && previous.has(one.name));
  const failedIds = failed.map(({ name }) => name);
  for (const [size, those] of Map.groupBy(failedIds, (id) => previous.get(id) ?? ''))
    await reach(api, those, goalOf(size), pace, signal);
  return outcomes;
}

/** Submits an operation for each machine that requires it, then lists until each has succeeded or failed. */
async function reach(
  api: AzureApi,
  ids: readonly string[],
  goal: Goal,
  pace: Pace,
  signal: AbortSignal,
): Promise<Outcome[]> {
  const accepted = new Set<string>();
  const isReached = (one: Observed | undefined): boolean => one?.provisioning === 'Succeeded' && goal.isMet(one);
  const cloud = {
    noun: 'machine',
    fetch: (those: readonly string[]) => observe(api, those, signal),
    pace,
    concurrency: CONCURRENCY,
    pollMs: POLL_MS,
    settleMs: SETTLE_MS,
    lagMs: LAG_MS,
  };
  const { outcomes } = await changeMachines<Observed & { readonly id: string }>(
    cloud,
    ids,
    {
      targetState: goal.word,
      skipNote: (one) => (goal.always !== true && isReached(one) ? `already ${goal.word}` : null),
      async send([id = ''], found) {
        const { group, name } = placeOf(id);
        await api.call('changeVm', () => goal.submit(group, name, found.get(id) as Observed), signal);
        accepted.add(id);
      },
      isReached,
      // The power state can trail the provisioning state, so only `Failed` ends the wait for an accepted operation.
      isBusy: (one) =>
        one.provisioning === 'Updating' || (accepted.has(one.id) && one.provisioning !== 'Failed' && !isReached(one)),
      unchangedError: ({ failure }) => operationError(failure),
    },
    signal,
  );
  return outcomes;
}

async function observe(
  api: AzureApi,
  ids: readonly string[],
  signal: AbortSignal,
): ReturnType<CloudView<Observed & { readonly id: string }>['fetch']> {
  const wanted = new Set(ids);
  const found = new Map<string, Observed & { readonly id: string }>();
  const outages: BeltError[] = [];
  for (const [group, members] of Map.groupBy(ids, (id) => placeOf(id).group)) {
    // The group's name holds the first half of the cluster's id, which is all that the sweep needs.
    const cluster = { cluster: '', clusterId: group.replace(/^belt-/, '') };
    const sweep = await sweepCluster(api, cluster, signal, 'names', locateIds(api, members));
    const machines = sweep.machines.filter(({ name }) => wanted.has(`${group}/${name}`));
    const power = await powerOf(api, group, machines, signal);
    outages.push(...sweep.down.values(), ...power.down.values());

    const states = new Map(power.found);
    for (const vm of machines.filter(({ location }) => !power.down.has(location))) {
      const id = `${group}/${vm.name}`;
      const state = states.get((vm.id ?? '').toLowerCase()) ?? { power: null, failure: null };
      const size = vm.hardwareProfile?.vmSize ?? '';
      found.set(id, { ...state, id, provisioning: vm.provisioningState ?? '', size });
    }
  }
  // An ID does not name its region, so any missing machine may be in one that is down.
  return { found, regionError: (id) => (found.has(id) ? undefined : outages[0]) };
}
