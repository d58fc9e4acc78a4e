/**
 * The `Driver` of EC2: batches with a repeatable ClientToken, ownership by tags, one list a region. A machine's id is
 * `region/i-…`.
 */
import type * as Sdk from '@aws-sdk/client-ec2';
import { chunk } from 'es-toolkit/array';
import { realPace, type Pace } from '../../src/concurrency/clock.ts';
import { eachOf, fanOut } from '../../src/concurrency/fan-out.ts';
import { BeltError, cmd, type Outcome } from '../../src/errors.ts';
import type { ClusterName, ClusterTag, Machine, MachineStatus } from '../../src/machines/machine.ts';
import { done } from '../../src/machines/outcome.ts';
import {
  cannotPause,
  changeMachines,
  changeWhileOff,
  type CloudView,
  powerGoal,
  type CloudRequest,
} from '../../src/provision/change.ts';
import {
  CANNOT_STOP,
  type Created,
  type CreateOrder,
  type Driver,
  ListedInPart,
  type ListScope,
  type PowerAction,
  type Problem,
  problemOf,
  unmade,
} from '../../src/provision/driver.ts';
import { clearedUp } from '../../src/provision/parts.ts';
import { regionOfId, withinRegion } from '../../src/machines/regional-id.ts';
import type { Ec2Ports, Ec2Region } from './api.ts';
import { batchesBegun, batchesOf, BATCH, type Batch, type Missing, type Place, whoseTag } from './launch.ts';
import { launchBatch, type Launcher } from './launch-batch.ts';
import { findImage } from './image.ts';
import { ensureGroup, ensureKeyPair, findSubnets, findZones, removeNetwork } from './network.ts';
import { failedStart, machineOf, statusOf, tagsOf } from './machine.ts';
import { Naming } from './naming.ts';
import type { Ec2Options } from './options.ts';
import { CONCURRENCY, Regions, type Found } from './regions.ts';
import { cloudProblems, optionProblems } from './validate.ts';
import { type Ec2Type, isArmType, listTypes } from './types.ts';
import { DEFAULT_REGION_TAG } from './default-region.ts';
import { regionalTypes } from '../../src/provision/regional-types.ts';

const SETTLE_MS = 300_000;
const POLL_MS = 5_000;
/** New instances may be unknown to other calls for a moment: found late is not lost. */
const LAG_MS = 4_000;

/** belt's spot requests are one-time, so that EC2 never starts a machine that belt has replaced. */
const spotCannotStop = (): BeltError =>
  new BeltError('driver', 'EC2 cannot stop a one-time spot instance', {
    reason: CANNOT_STOP,
    hint: { commands: [cmd`belt rm --help`], text: 'Restart the machine, or remove it.' },
  });

/** Makes the driver; the SDK is loaded when the first method needs it. */
export function createDriver(options: Ec2Options, ports: Ec2Ports = {}): Driver {
  return new Ec2Driver(options, ports);
}

class Ec2Driver implements Driver {
  readonly name = 'ec2';
  readonly abilities = { userData: true, resize: true, pause: false, destroys: true, givesAddress: 'zone' } as const;
  readonly #options: Ec2Options;
  readonly #ports: Ec2Ports;
  readonly #pace: Pace;
  readonly #regions: Regions;
  readonly types: (signal: AbortSignal, regions?: readonly string[]) => Promise<Ec2Type[]>;
  #typeTable: Ec2Type[] | undefined;

  constructor(options: Ec2Options, ports: Ec2Ports) {
    this.#options = options;
    this.#ports = ports;
    this.#pace = ports.pace ?? realPace;
    this.#regions = new Regions(options, ports);
    this.types = regionalTypes(
      [options.region, ...(options.regions ?? options.recorded ?? [])],
      async (name, signal) => {
        const table = await listTypes((await this.#regions.open(name)).look(), signal, options.free_plan);
        this.#typeTable ??= table;
        return table;
      },
    );
  }

  async validate(
    signal: AbortSignal,
    image = this.#options.image,
    regions: readonly string[] = [this.#options.region],
  ): Promise<Problem[]> {
    const problems = optionProblems(this.#options);
    const { access_key_id: id, secret_access_key: secret } = this.#options;
    if (id === undefined && secret === undefined) {
      const missing = await (await this.#regions.open(this.#options.region)).lackOfCredentials();
      if (missing !== null) problems.push(problemOf(missing, () => 'access_key_id'));
    }
    return problems.length > 0 ? problems : cloudProblems(this.#regions, this.#options.region, image, regions, signal);
  }

  /** The machines of these instances; those without a name get theirs by `naming`. */
  #known(
    found: readonly { readonly region: Ec2Region; readonly instances: readonly Sdk.Instance[] }[],
    naming: Naming,
  ): Machine[] {
    return found.flatMap(({ region, instances }) => {
      const machines = instances.map((instance) => this.#machine(region, instance));
      const unnamed = machines.filter((_, at) => tagsOf(instances[at] as Sdk.Instance)['Name'] === undefined);
      naming.add(region, unnamed);
      return machines;
    });
  }

  async *create(given: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
    const order = { ...given, tags: { ...given.tags, [DEFAULT_REGION_TAG]: this.#options.region } };
    const names = new Set(order.machines.map((machine) => machine.name));
    const regions = new Set(order.machines.map((machine) => machine.region));
    const there = await this.#regions.ask(regions, async (region) => [
      { region, instances: await region.instances({ 'belt.order': order.id }, signal) },
    ]);
    const naming = new Naming(signal);
    for (const machine of this.#known(there.found, naming)) if (names.delete(machine.name)) yield machine;
    const begun = there.found.flatMap(({ region, instances }) => batchesBegun(order.id, region.name, instances));
    // Lists lag behind launches: the rest of a batch that is seen in part is asked for by the very call that began it,
    // which makes nothing twice.
    const again = begun.filter((batch) => batch.names.some((name) => names.has(name)));
    const missing = order.machines.filter((machine) => names.has(machine.name));
    yield* this.#make(order, { missing, again, names, down: there.down }, naming, signal);
    await naming.done();
  }

  /** Asks for what is missing: again for batches that are begun, in new ones for the rest. */
  async *#make(
    order: CreateOrder,
    { missing, again, names, down }: Missing,
    naming: Naming,
    signal: AbortSignal,
  ): AsyncIterable<Created> {
    const inAgain = new Set(again.flatMap((batch) => batch.names));
    const wanted = new Set(missing.map((machine) => machine.region).filter((region) => !down.has(region)));
    const ready = async (region: Ec2Region) => [[region.name, await this.#place(order, region, signal)] as const];
    const readied = await this.#regions.ask(wanted, ready);
    const places = new Map<string, Place>(readied.found);
    // A region that is down, or cannot be made ready, fails its own machines.
    for (const { name, region } of missing) {
      const error = down.get(region) ?? readied.down.get(region);
      if (error !== undefined) yield unmade(name, error);
    }
    const anew = batchesOf(missing.filter((machine) => !inAgain.has(machine.name)));
    const batches = [...again, ...anew].filter((batch) => places.has(batch.region));
    const launch = async (batch: Batch): Promise<Created[]> => {
      const region = await this.#regions.open(batch.region);
      const launcher: Launcher = {
        region,
        place: places.get(batch.region) as Place,
        options: this.#options,
        pace: this.#pace,
        retry: this.#ports.retry,
        types: () => this.types(signal, [batch.region]),
        machineOf: (instance, its) => this.#machine(region, instance, its),
      };
      const created = await launchBatch(order, batch, names, launcher, signal);
      // A machine that was asked for alone was born with its name.
      if (batch.names.length > 1) naming.add(region, created);
      return created;
    };
    yield* fanOut(batches, CONCURRENCY, launch);
  }

  async #place(order: CreateOrder, region: Ec2Region, signal: AbortSignal): Promise<Place> {
    const image = await findImage(region, order.image ?? this.#options.image, signal, isArmType(order.type));
    const keyName = await ensureKeyPair(region, order.clusterId, order.sshPublicKeys, this.#options, signal);
    const groups = this.#options.firewall ? [await ensureGroup(region, order.clusterId, this.#options, signal)] : [];
    const choose = order.machines.some((one) => one.region === region.name && one.privateIpv4 !== undefined);
    const subnets = choose ? await findSubnets(region, this.#options.subnet, signal) : [];
    const fallbackZones = this.#options.fallback_zones ? await findZones(region, this.#options.subnet, signal) : [];
    return { fallbackZones, image, keyName, groups: [...groups, ...this.#options.security_groups], subnets };
  }

  async list(cluster: ClusterTag | ClusterName, signal: AbortSignal, scope?: ListScope): Promise<Machine[]> {
    const { found, down } = await this.#regions.sweep(whoseTag(cluster), signal, scope);
    const machines = found.map(({ region, instance }) => this.#machine(region, instance));
    if (down.size > 0) throw new ListedInPart(machines, down);
    return machines;
  }

  verifyWrite(machine: Machine, cluster: ClusterTag, signal: AbortSignal): Promise<void> {
    return this.tag(machine, { belt: '1' }, cluster, signal);
  }

  async tag(machine: Machine, tags: Machine['tags'], _cluster: ClusterTag, signal: AbortSignal): Promise<void> {
    const region = await this.#regions.open(machine.region);
    const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
    const input = { Resources: [machine.id.slice(machine.id.indexOf('/') + 1)], Tags };
    await region.call('tags', new region.sdk.CreateTagsCommand(input), signal);
  }

  async power(ids: readonly string[], action: PowerAction, signal: AbortSignal): Promise<Outcome[]> {
    if (action === 'pause' || action === 'unpause') return cannotPause(ids, 'EC2 does not support pausing an instance');
    const before = new Map<string | undefined, Sdk.Instance>();
    const request = this.#request((region, InstanceIds) => {
      const { sdk } = region;
      const count = InstanceIds.length;
      if (action === 'reboot') return region.call('mutate', new sdk.RebootInstancesCommand({ InstanceIds }), signal);
      if (action === 'start')
        return region.call('start', new sdk.StartInstancesCommand({ InstanceIds }), signal, {
          bucket: 'runInstances',
          count,
        });
      if (InstanceIds.some((id) => before.get(id)?.InstanceLifecycle === 'spot')) throw spotCannotStop();
      // Force alone still tries a clean shutdown first.
      const cut = action === 'kill' ? { Force: true, SkipOsShutdown: true } : { Force: false };
      const stop = new sdk.StopInstancesCommand({ InstanceIds, ...cut });
      return region.call('mutate', stop, signal, { bucket: 'stopInstances', count });
    });
    const goal = powerGoal(action, ({ instance }: Found) => this.#status(instance));
    const change = {
      ...goal,
      ...request,
      skipNote: (one: Found) => (before.set(one.instance.InstanceId, one.instance), goal.skipNote(one)),
      failure: ({ instance }: Found) =>
        action === 'start' ? failedStart(before.get(instance.InstanceId), instance) : null,
    };
    return (await changeMachines(this.#view(signal), ids, change, signal)).outcomes;
  }

  async resize(ids: readonly string[], type: string, signal: AbortSignal): Promise<Outcome[]> {
    const request = this.#request((region, [InstanceId = '']) => {
      const input = { InstanceId, InstanceType: { Value: type } };
      return region.call('mutate', new region.sdk.ModifyInstanceAttributeCommand(input), signal);
    }, 1);
    const change = {
      ...request,
      targetState: type,
      skipNote: ({ instance }: Found) => (instance.InstanceType === type ? `already ${type}` : null),
      isReached: (one: Found | undefined) => one?.instance.InstanceType === type,
      isRunning: ({ instance }: Found) => ['new', 'active'].includes(this.#status(instance)),
    };
    const power = (those: readonly string[], action: PowerAction) => this.power(those, action, signal);
    return changeWhileOff(this.#view(signal), ids, change, power, signal);
  }

  async destroy(ids: readonly string[], signal: AbortSignal): Promise<Outcome[]> {
    // One unknown id makes EC2 end none of a call, so only what was just seen is named; ending is idempotent.
    const request = this.#request((region, InstanceIds) =>
      region.call('terminate', new region.sdk.TerminateInstancesCommand({ InstanceIds }), signal, {
        bucket: 'stopInstances',
        count: InstanceIds.length,
      }),
    );
    const gone = (id: string): Outcome => done(id, 'already gone');
    const change = { ...request, targetState: 'gone', skipNote: () => null, whenMissing: gone };
    const { outcomes, before } = await changeMachines(this.#view(signal), ids, change, signal);
    return clearedUp(outcomes, () => this.#removeNetworks(before, new Set(ids), signal));
  }

  /** Calls for instances of one region each, so many at most. */
  #request(
    act: (region: Ec2Region, instanceIds: string[]) => Promise<unknown>,
    size: number = BATCH,
  ): CloudRequest<Found> {
    return {
      send: async (ids) => act(await this.#regions.open(regionOfId(ids[0] ?? '')), ids.map(withinRegion)),
      calls: (ids) => [...Map.groupBy(ids, regionOfId).values()].flatMap((group) => chunk(group, size)),
    };
  }

  /** Each poll takes one list in each region. */
  #view(signal: AbortSignal): CloudView<Found> {
    return {
      noun: 'instance',
      fetch: async (ids) => {
        const { found, down } = await this.#regions.byId(ids, signal);
        return { found, regionError: (id) => down.get(regionOfId(id)) };
      },
      pace: this.#pace,
      concurrency: CONCURRENCY,
      pollMs: POLL_MS,
      settleMs: SETTLE_MS,
      lagMs: LAG_MS,
    };
  }

  /** A cluster whose last instance of a region went leaves no group and no key there, but what others use. */
  async #removeNetworks(
    before: ReadonlyMap<string, Found>,
    asked: ReadonlySet<string>,
    signal: AbortSignal,
  ): Promise<void> {
    const clusterOf = ({ instance }: Found): string | undefined => tagsOf(instance)['belt.cluster-id'];
    const places = Map.groupBy(before, ([, one]) => `${one.region.name} ${clusterOf(one)}`);
    // Instances that stay would lose key and groups by one list that is empty by mistake: the list before must agree.
    const emptied = [...places.values()].filter((those) => those.every(([id]) => asked.has(id)));
    const clear = async (one: Found): Promise<void> => {
      const { region } = one;
      const clusterId = clusterOf(one);
      if (this.#regions.areFew([...asked], region.name)) return;
      if (clusterId !== undefined && (await region.instances({ 'belt.cluster-id': clusterId }, signal)).length === 0)
        await removeNetwork(region, clusterId, this.#pace, signal);
    };
    await eachOf(
      emptied.flatMap(([first]) => first?.[1] ?? []),
      clear,
      1,
    );
  }

  #machine(region: Ec2Region, instance: Sdk.Instance, names?: readonly string[]): Machine {
    const { ssh_user: sshUser, public_addresses: isPublic } = this.#options;
    const facts = { region: region.name, sshUser, isPublic, nowMs: this.#pace.now(), types: this.#typeTable };
    return machineOf(instance, facts, names);
  }

  #status(instance: Sdk.Instance): MachineStatus {
    return statusOf(instance, { isPublic: this.#options.public_addresses, nowMs: this.#pace.now() });
  }
}
