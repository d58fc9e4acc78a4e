/**
 * The `Driver` of Azure: one resource group a cluster, named machines by PUT, large orders as scale sets in Flexible
 * mode whose members get belt's name as a tag. A machine's id is its name in the group. Progress is watched by listing,
 * never by a poller a machine.
 */
import type { VirtualMachine, VirtualMachineScaleSet } from '@azure/arm-compute';
import { BeltError, failureIn, type Outcome } from '../../src/errors.ts';
import type { ClusterName, ClusterTag, Machine, MachineType, OrderedMachine } from '../../src/machines/machine.ts';
import { done, failed } from '../../src/machines/outcome.ts';
import { cannotPause } from '../../src/provision/change.ts';
import {
  type Created,
  type CreateOrder,
  type Driver,
  type ListScope,
  type PowerAction,
  type Problem,
  problemOf,
  uniqueName,
  unmade,
} from '../../src/provision/driver.ts';
import { fanOut } from '../../src/concurrency/fan-out.ts';
import { pollDelayMs } from '../../src/concurrency/poll.ts';
import { realPace, type Pace } from '../../src/concurrency/clock.ts';
import { requireApiReachable } from '../../src/provision/api-reachability.ts';
import { AzureApi, type AzurePorts, CONCURRENCY } from './api.ts';
import { powerMachines, resizeMachines } from './changes.ts';
import { listClusterMachines } from './clusters.ts';
import { cannotBoot, isManagedImage, regionsLacking, usableImage } from './image.ts';
import { givenUp, jobsOf, type Job, setName } from './jobs.ts';
import { machineOf, placeOf } from './machine.ts';
import { scaleSetBody, withSecurityType } from './machine-body.ts';
import { ensureSubnet, groupOf } from './network.ts';
import type { AzureOptions } from './options.ts';
import { cleanUpRejected, putMachine } from './put-machine.ts';
import { closedRegionError, isSizeRefusal, quotaError } from './refusals.ts';
import { foreignResourcesIn, removeFailed, removeMachines, withBlockingResources } from './remove.ts';
import {
  listScaleSets,
  nameMembers,
  namesMadeBy,
  namesOf,
  removeGroup,
  settledIn,
  sweepBefore,
  sweepCluster,
  type Sweep,
  withNew,
} from './sweep.ts';
import { isArmType, listTypes } from './types.ts';
import { imageProblems, missingImageProblem, noSizesProblem, optionProblems } from './validate.ts';
import { requireWrite } from './permissions.ts';
import { regionalTypes } from '../../src/provision/regional-types.ts';
import { nothingOrdered } from '../../src/provision/nothing-ordered.ts';
import { isFew } from '../../src/provision/few-machines.ts';
import type { Located } from './lists.ts';
import { areSetsNamed, locateIds } from './lookups.ts';

/** How many members that are still starting get their names before the next poll: what Azure takes in a minute. */
const NAMES_A_ROUND = 500;
const POLL_MS = 5_000;
/** A machine is given this long to be made, and any change of state. */
const SETTLE_MS = 900_000;

/** How long an order waits for a region that has stopped answering, ms. A rerun resumes the order. */
const OUTAGE_MS = 60_000;

/** The outage that hides all machines that the order still waits for, if there is one. */
function outageOf(order: CreateOrder, waiting: ReadonlySet<string>, { down }: Sweep): BeltError | undefined {
  const outages = order.machines.filter(({ name }) => waiting.has(name)).map(({ region }) => down.get(region));
  return outages.includes(undefined) ? undefined : outages[0];
}

/** Makes the driver; the SDKs are loaded when the first method needs them. */
export function createDriver(options: AzureOptions, ports: AzurePorts = {}): Driver {
  return new AzureDriver(options, ports);
}

class AzureDriver implements Driver {
  readonly name = 'azure';
  readonly abilities = { userData: true, resize: true, pause: false, destroys: true, givesAddress: 'region' } as const;
  readonly #options: AzureOptions;
  readonly #ports: AzurePorts;
  readonly #pace: Pace;
  #opened: Promise<AzureApi> | undefined;
  readonly types: Driver['types'];
  #typeTable: MachineType[] | undefined;

  constructor(options: AzureOptions, ports: AzurePorts) {
    this.#options = options;
    this.#ports = ports;
    this.#pace = ports.pace ?? realPace;
    this.types = regionalTypes([options.region, ...(options.recorded ?? [])], async (region, signal) => {
      const table = await listTypes((await this.#api()).look(), region, signal);
      this.#typeTable ??= table;
      return table;
    });
  }

  #api(): Promise<AzureApi> {
    return (this.#opened ??= AzureApi.open(this.#options, this.#ports));
  }

  async validate(
    signal: AbortSignal,
    image = this.#options.image,
    regions: readonly string[] = [this.#options.region],
  ): Promise<Problem[]> {
    const o = this.#options;
    const problems = [...optionProblems(o), ...imageProblems(image)];
    if (problems.length > 0) return problems;
    try {
      await requireApiReachable('Azure', o.endpoint ?? 'https://management.azure.com', process.env, signal);
      if ((await this.types(signal, regions)).length === 0) return [noSizesProblem(o.region)];
      const lacking = await regionsLacking((await this.#api()).look(), o.subscription_id, image, regions, signal);
      return lacking.length === 0 ? [] : [missingImageProblem(image, lacking)];
    } catch (error) {
      return [problemOf(error, ({ code }) => (/^(driver_auth|config)$/.test(code) ? 'client_id' : null))];
    }
  }

  async *create(asked: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
    const regions = [...new Set(asked.machines.map(({ region }) => region))];
    const api = (await this.#api()).withRegions(regions);
    const listed = isManagedImage(asked.image) ? await this.types(signal, regions) : [];
    const canBoot = (type: string): boolean => !listed.find(({ name }) => name === type)?.rejectsSnapshots;
    if (!canBoot(asked.type)) {
      for (const { name } of asked.machines) yield unmade(name, cannotBoot(asked.type));
      return;
    }

    const order = { ...asked, image: await usableImage(api, asked.image, signal).catch(nothingOrdered) };
    const sets = await this.#setsOf(api, order, signal).catch(nothingOrdered);
    const promised = new Set(sets.flatMap((set) => namesOf(set)));
    const there = await sweepCluster(api, order, signal, 'names', locateOrder(api, order)).catch(nothingOrdered);
    for (const region of regions) if (there.down.has(region)) nothingOrdered(there.down.get(region));
    const known = namesMadeBy(order.id, there);
    let before = { known, promised };
    let missing = order.machines.filter((machine) => !known.has(machine.name) && !promised.has(machine.name));
    const types = [
      order.type,
      ...this.#options.fallback_types.filter((one) => isArmType(one) === isArmType(order.type) && canBoot(one)),
    ];
    // What there is no room for is tried in the next type, as far as the configuration names one.
    for (const [at, type] of types.entries()) {
      const noRoom = new Set<string>();
      for await (const created of this.#submitAndWatch(api, { ...order, type }, missing, before, signal)) {
        if ('failed' in created && isSizeRefusal(created.error) && at + 1 < types.length) noRoom.add(created.failed);
        else yield created;
      }
      if (noRoom.size === 0) return;
      missing = order.machines.filter(({ name }) => noRoom.has(name));
      const unplaced = missing.map(({ name }) => `${groupOf(order.clusterId)}/${uniqueName(order, name)}`);
      await removeMachines(api, unplaced, this.#pace, signal);
      before = { known: new Set(), promised: new Set() };
    }
  }

  /**
   * PUTs everything that is missing, then watches all of the order by listing until each machine stands or has failed.
   */
  async *#submitAndWatch(
    api: AzureApi,
    order: CreateOrder,
    missing: readonly OrderedMachine[],
    before: { known: ReadonlySet<string>; promised: ReadonlySet<string> },
    signal: AbortSignal,
  ): AsyncIterable<Created> {
    const waiting = new Set(
      [...before.known, ...before.promised].filter((name) => order.machines.some((machine) => machine.name === name)),
    );
    const refused = yield* this.#submitAll(api, order, missing, waiting, signal);
    // Beside the watch, which may be long and may fail: their addresses are billed.
    const cleared = Promise.allSettled([cleanUpRejected(api, order, refused, this.#options, signal)]);
    try {
      yield* this.#watch(api, order, waiting, signal);
    } finally {
      await cleared;
    }
    signal.throwIfAborted();
  }

  /** What Azure accepts is added to `waiting`. Ends with why machines that were asked for by name are not. */
  async *#submitAll(
    api: AzureApi,
    order: CreateOrder,
    missing: readonly OrderedMachine[],
    waiting: Set<string>,
    signal: AbortSignal,
  ): AsyncGenerator<Created, Map<string, BeltError>> {
    const regions = [...new Set(order.machines.map((machine) => machine.region))];
    const subnets = new Map<string, string>();
    for (const region of missing.length > 0 ? regions : []) {
      try {
        subnets.set(region, await ensureSubnet(api, order, region, this.#options, signal));
      } catch (thrown) {
        // Machines in a closed region fail individually. Otherwise a rerun would resume their order in that region.
        const error = closedRegionError(failureIn(thrown), region);
        if (error === null) nothingOrdered(thrown);
        for (const machine of missing) if (machine.region === region) yield { failed: machine.name, error };
      }
    }
    const placeable = missing.filter(({ region }) => subnets.has(region));
    const refused = new Map<string, BeltError>();
    const submit = async (job: Job): Promise<Created[]> => {
      try {
        await this.#submit(api.inGroup(), order, job, subnets.get(job.region) as string, signal);
        for (const { name } of job.machines) waiting.add(name);
        return [];
      } catch (thrown) {
        const error = quotaError(failureIn(thrown), api.subscription, job, missing);
        if (!job.set) for (const { name } of job.machines) refused.set(name, error);
        return job.machines.map(({ name }) => unmade(name, error));
      }
    };
    // The members of a scale set only get names that no other machine has.
    const isReplacement = placeable.some(({ name }) => order.takenNames?.includes(name));
    yield* fanOut(jobsOf(placeable, isReplacement ? Infinity : this.#options.scale_set_from), CONCURRENCY, submit);
    return refused;
  }

  async #submit(api: AzureApi, order: CreateOrder, job: Job, subnet: string, signal: AbortSignal): Promise<void> {
    const group = groupOf(order.clusterId);
    const [first] = job.machines as [OrderedMachine];
    if (!job.set) return putMachine(api, order, first, subnet, this.#options, signal);
    const names = job.machines.map((machine) => machine.name);
    const body = scaleSetBody(order, names, { ...job, subnet }, this.#options);
    const { virtualMachineScaleSets: sets } = api.compute;
    await withSecurityType(order, (security) => {
      const secured = { ...body, virtualMachineProfile: { ...body.virtualMachineProfile, ...security } };
      const put = () => sets.createOrUpdate(group, setName(order, first.name), secured, { abortSignal: signal });
      return api.call('putSet', () => put().submitted(), signal);
    });
  }

  async *#watch(api: AzureApi, order: CreateOrder, waiting: Set<string>, signal: AbortSignal): AsyncIterable<Created> {
    let lastMs = this.#pace.now();
    let answeredMs = lastMs;
    for (let poll = 0; waiting.size > 0; poll += 1) {
      const sweep = await sweepCluster(api, order, signal, 'names', locateOrder(api, order));
      const outage = outageOf(order, waiting, sweep);
      if (outage === undefined) answeredMs = this.#pace.now();
      else if (this.#pace.now() - answeredMs > OUTAGE_MS) throw outage;
      // The next poll asks the order's regions again.
      for (const { region } of order.machines) api.outages.end(region);

      const settled = settledIn(sweep, waiting).filter((vm) => !isPredecessor(vm, order));
      const seen = await withNew(api, order.clusterId, sweep, settled, signal);
      const settle = async (vm: VirtualMachine): Promise<Created> => {
        const name = sweep.names.get(vm.name as string) as string;
        waiting.delete(name);
        if (vm.provisioningState !== 'Failed') return this.#machine(order, vm, name, seen);
        return { failed: name, error: await removeFailed(api, order, vm, name, signal) };
      };
      const [unnamed, isSettled] = [new Set(sweep.untagged), new Set(settled)];
      for (const vm of settled) if (!unnamed.has(vm)) yield await settle(vm);
      // A machine counts once it has its name. All that are up get theirs now, because each poll lists the whole group.
      const starting = sweep.untagged.filter((vm) => !isSettled.has(vm));
      const members = [...settled.filter((vm) => unnamed.has(vm)), ...starting.slice(0, NAMES_A_ROUND)];
      for await (const vm of nameMembers(api, order.clusterId, sweep, signal, members))
        if (isSettled.has(vm)) yield await settle(vm);
      if (waiting.size === 0) return;
      yield* givenUp(await this.#setsOf(api, order, signal), order.type, sweep, waiting);
      // Thousands of names take longer than any machine: the time counts from the last machine that came.
      if (settled.length > 0) lastMs = this.#pace.now();
      if (this.#pace.now() - lastMs > SETTLE_MS) {
        for (const name of waiting) yield { failed: name, error: tooLate(name) };
        return;
      }
      if (starting.length <= NAMES_A_ROUND)
        await this.#pace.sleep(pollDelayMs(poll, sweep.machines.length, POLL_MS), signal);
    }
  }

  async #setsOf(api: AzureApi, order: CreateOrder, signal: AbortSignal): Promise<VirtualMachineScaleSet[]> {
    const { found: sets } = await listScaleSets(api, groupOf(order.clusterId), signal);
    return sets.filter((set) => set.tags?.['belt.order'] === order.id);
  }

  async list(wanted: ClusterTag | ClusterName, signal: AbortSignal, scope: ListScope = {}): Promise<Machine[]> {
    return listClusterMachines((await this.#api()).look(), wanted, scope, signal, (cluster, vm, name, sweep) =>
      this.#machine(cluster, vm, name, sweep),
    );
  }

  async verifyWrite({ id }: Machine, _cluster: ClusterTag, signal: AbortSignal): Promise<void> {
    await requireWrite(await this.#api(), placeOf(id).group, signal);
  }

  async tag({ id }: Machine, added: Machine['tags'], _cluster: ClusterTag, signal: AbortSignal): Promise<void> {
    const api = (await this.#api()).look();
    const { group, name } = placeOf(id);
    const vms = api.compute.virtualMachines;
    const options = { abortSignal: signal };

    // An update replaces all tags.
    const { tags } = await api.call('listVm', () => vms.get(group, name, options), signal);
    const update = () => vms.update(group, name, { tags: { ...tags, ...added } }, options).submitted();
    await api.call('changeVm', update, signal);
  }

  async power(ids: readonly string[], action: PowerAction, signal: AbortSignal): Promise<Outcome[]> {
    if (action === 'pause' || action === 'unpause') return cannotPause(ids, 'Azure does not support pausing a machine');
    return powerMachines(await this.#api(), ids, action, this.#pace, signal);
  }

  async resize(ids: readonly string[], type: string, signal: AbortSignal): Promise<Outcome[]> {
    return resizeMachines(await this.#api(), ids, type, this.#pace, signal);
  }

  async destroy(ids: readonly string[], signal: AbortSignal): Promise<Outcome[]> {
    const api = await this.#api();
    const outcomes = new Map<string, Outcome>();
    for (const [group, members] of Map.groupBy(ids, (id) => placeOf(id).group)) {
      const clusterId = group.replace(/^belt-/, '');
      if (await canRemoveAlone(api, members, clusterId, signal)) {
        for (const one of await removeMachines(api, members, this.#pace, signal)) outcomes.set(one.name, one);
        continue;
      }

      const sweep = await sweepBefore(api, members, clusterId, this.#pace, signal);
      const there = new Set(sweep.machines.map((vm) => `${groupOf(clusterId)}/${vm.name}`));
      // An ID does not name its region, so any missing machine may be in one that is down.
      const [outage] = sweep.down.values();
      for (const id of members.filter((one) => !there.has(one)))
        outcomes.set(id, outage === undefined ? done(id, 'already gone') : failed(id, outage));
      const going = members.filter((id) => there.has(id));
      const isEmptied = going.length === there.size && !sweep.isShared && outage === undefined;
      const others = isEmptied ? await foreignResourcesIn(api, group, signal) : [];
      if (isEmptied && others.length === 0) await removeGroup(api, group, this.#pace, signal);
      else {
        // Names without a tag yet are dealt out in order: when one of them goes, the others would move up.
        for await (const _ of nameMembers(api, clusterId, sweep, signal));
        const gone = await removeMachines(api, going, this.#pace, signal);
        for (const one of withBlockingResources(gone, group, others)) outcomes.set(one.name, one);
      }
      for (const id of going) if (!outcomes.has(id)) outcomes.set(id, done(id));
    }
    return ids.map((id) => outcomes.get(id) as Outcome);
  }

  #machine(cluster: ClusterTag, vm: VirtualMachine, name: string, sweep: Sweep): Machine {
    return machineOf(
      vm,
      name,
      { group: groupOf(cluster.clusterId), sshUser: this.#options.ssh_user, types: this.#typeTable },
      sweep,
    );
  }
}

/** Whether these are a few machines of many, whose removal changes neither the group nor the name of another machine. */
async function canRemoveAlone(
  api: AzureApi,
  ids: readonly string[],
  clusterId: string,
  signal: AbortSignal,
): Promise<boolean> {
  const only = locateIds(api, ids);
  if (only === undefined) return false;

  const sweep = await sweepCluster(api, { cluster: '', clusterId }, signal, 'names', only);
  if (sweep.isShared || sweep.untagged.length > 0) return false;
  return areSetsNamed(api, groupOf(clusterId), sweep.machines, signal);
}

/** The machines to read for an order of a few that uses no scale set. Undefined if the group must be listed. */
function locateOrder(api: AzureApi, order: CreateOrder): Located[] | undefined {
  const { scale_set_from: setFrom, recordedMachines } = api.watch.options;
  const { length } = order.machines;
  if (order.resumed === true || length >= setFrom || !isFew(length, recordedMachines?.().length ?? 0)) return undefined;
  return order.machines.map(({ name, region }) => ({ name: uniqueName(order, name), region }));
}

/** A lost machine has the same name tag as its replacement. */
const isPredecessor = ({ tags = {} }: VirtualMachine, { id, takenNames }: CreateOrder): boolean =>
  takenNames?.includes(tags['belt.name'] ?? '') === true && tags['belt.order'] !== id;

const tooLate = (machine: string): BeltError =>
  new BeltError('timeout', `Timed out after ${SETTLE_MS / 60_000}m waiting for Azure to create ${machine}`, {
    machine,
  });
