/** The `Driver` of DigitalOcean: owned by a tag, created ten names a call, listed in one sweep of all regions. */
import { realPace, type Pace } from '../../src/concurrency/clock.ts';
import { fanOut } from '../../src/concurrency/fan-out.ts';
import { Attempts } from '../../src/concurrency/retry.ts';
import { failureIn, type Outcome } from '../../src/errors.ts';
import type { ClusterName, ClusterTag, Machine, MachineType, OrderedMachine } from '../../src/machines/machine.ts';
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
  type Created,
  type CreateOrder,
  type Driver,
  type ListScope,
  type PowerAction,
  type Problem,
  problemOf,
  unmade,
} from '../../src/provision/driver.ts';
import { firewallProblems } from '../../src/provision/firewall.ts';
import { clearedUp } from '../../src/provision/parts.ts';
import { requireApiReachable } from '../../src/provision/api-reachability.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import { Actions } from './actions.ts';
import type { Droplet } from './responses.ts';
import { DigitalOceanApi, type ApiPorts } from './api.ts';
import { isNotFound, UnknownEffect } from './errors.ts';
import { batchesOf, bodyOf, type Place } from './batch.ts';
import { BATCH } from './estimate.ts';
import { imageProblems } from './image.ts';
import { LOOKUP_GAP_MS, lookUp, findExistingDroplets, withoutDuplicates } from './lost-responses.ts';
import { machineOf, statusOf } from './machine.ts';
import { ensureFirewall, ensureKeys, ensureVpcs, removeNetwork, removeTags } from './network.ts';
import type { DigitalOceanOptions } from './options.ts';
import { removeOrderTags } from './order-tags.ts';
import { RULE_LIMITS } from './rules.ts';
import { clusterTag, EVERY, isOrderTag, readTags, valueTag, whoseTag } from './tags.ts';
import { bulkActions } from './bulk-actions.ts';
import { nothingOrdered } from '../../src/provision/nothing-ordered.ts';
import { fewRecords } from '../../src/provision/few-machines.ts';
import { dropletsInScope, dropletsOf } from './lookups.ts';

/** A clean stop is given this long before the power is cut, and any change of state this long altogether. */
const SHUTDOWN_MS = 60_000;
const SETTLE_MS = 300_000;
const POLL_MS = 3_000;

/** Makes the driver; nothing is asked of the cloud, and do-wrapper is not loaded, before the first method is called. */
export function createDriver(options: DigitalOceanOptions, ports: ApiPorts = {}): Driver {
  return new DigitalOceanDriver(options, ports);
}

class DigitalOceanDriver implements Driver {
  readonly name = 'digitalocean';
  readonly abilities = { userData: true, resize: true, pause: false, destroys: true, givesAddress: null } as const;
  readonly #options: DigitalOceanOptions;
  readonly #ports: ApiPorts;
  readonly #pace: Pace;
  #opened: Promise<DigitalOceanApi> | undefined;

  constructor(options: DigitalOceanOptions, ports: ApiPorts) {
    this.#options = options;
    this.#ports = ports;
    this.#pace = ports.pace ?? realPace;
  }

  #api(): Promise<DigitalOceanApi> {
    return (this.#opened ??= DigitalOceanApi.open(this.#options, this.#ports));
  }

  async validate(signal: AbortSignal, image = this.#options.image): Promise<Problem[]> {
    const problems: Problem[] = [];
    if (this.#options.token === undefined)
      problems.push({
        key: 'token',
        message: 'A DigitalOcean token is required',
        hint: askFor('DIGITALOCEAN_ACCESS_TOKEN'),
      });
    if (this.#options.firewall) problems.push(...firewallProblems(this.#options, RULE_LIMITS));
    if (problems.length > 0) return problems;
    try {
      await requireApiReachable('DigitalOcean', this.#options.api_url, process.env, signal);
      const api = (await this.#api()).look();
      const account = await api.account(signal);
      if (account.status === 'locked')
        problems.push({
          key: 'token',
          message: 'The DigitalOcean account is locked',
          hint: 'Contact DigitalOcean support.',
        });
      problems.push(...(await imageProblems(api, image, signal)));
    } catch (error) {
      problems.push(problemOf(error, () => 'token'));
    }
    return problems;
  }

  async types(signal: AbortSignal): Promise<MachineType[]> {
    const sizes = await (await this.#api()).look().sizes(signal);
    return sizes
      .filter((size) => size.available)
      .map((size) => ({
        name: size.slug,
        memoryMb: size.memory,
        vcpus: size.vcpus,
        pricePerHour: size.price_hourly,
        regions: size.regions,
        isSpecial: /^(gpu|c\d?|m\d?|so[\d_]*)-/.test(size.slug),
      }))
      .sort((a, b) => a.memoryMb - b.memoryMb || a.pricePerHour - b.pricePerHour);
  }

  async *create(order: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
    const api = await this.#api();
    const ordered = { api, orderId: order.id, pace: this.#pace };
    const there = await findExistingDroplets(ordered, order.resumed === true, signal).catch(nothingOrdered);
    for (const droplet of there.values()) yield machineOf(droplet, this.#options, this.#pace.now());
    const missing = order.machines.filter((machine) => !there.has(machine.name));
    if (missing.length === 0) return;
    const regions = [...new Set(missing.map((machine) => machine.region))];
    const vpcs = await ensureVpcs(api, order.clusterId, regions, signal).catch(nothingOrdered);
    const ranges = [...vpcs.values()].map(({ ip_range }) => ip_range);
    await ensureFirewall(api, order.clusterId, this.#options, signal, ranges).catch(nothingOrdered);
    const keys = await ensureKeys(api, order.clusterId, order.sshPublicKeys, this.#options, signal).catch(
      nothingOrdered,
    );
    const batches = regions.flatMap((region) => {
      const place: Place = { vpc: vpcs.get(region)?.id, keys, exhausted: undefined, hasLost: false };
      return batchesOf(missing.filter((machine) => machine.region === region)).map((machines) => ({ machines, place }));
    });
    const made = fanOut(batches, this.#options.concurrency, ({ machines, place }) =>
      this.#createBatch(api, order, machines, place, signal),
    );
    const hasLost = (): boolean => batches.some(({ place }) => place.hasLost);
    yield* withoutDuplicates(made, hasLost, ordered, signal);
  }

  /**
   * One call of up to ten. After an answer was lost, what it made is looked up and only the rest is asked for again.
   */
  async #createBatch(
    api: DigitalOceanApi,
    order: CreateOrder,
    batch: readonly OrderedMachine[],
    place: Place,
    signal: AbortSignal,
  ): Promise<Created[]> {
    const made: Created[] = [];
    const attempts = new Attempts({ pace: this.#pace, policy: this.#ports.retry });
    const { region } = batch[0] as OrderedMachine;
    let names = batch.map((machine) => machine.name);
    let atOnce = BATCH;
    const take = (droplets: readonly Droplet[]): void => {
      made.push(...droplets.map((droplet) => machineOf(droplet, this.#options, this.#pace.now())));
      names = names.filter((name) => !droplets.some((droplet) => droplet.name === name));
    };
    while (names.length > 0) {
      try {
        if (place.exhausted !== undefined) throw place.exhausted;
        take(await api.createDroplets(bodyOf(order, names.slice(0, atOnce), region, place, this.#options), signal));
      } catch (thrown) {
        if (thrown instanceof UnknownEffect) {
          take(await lookUp(names, { api, orderId: order.id, pace: this.#pace }, signal));
          place.hasLost ||= names.length > 0;
        }
        const error = failureIn(thrown instanceof UnknownEffect ? thrown.error : thrown);
        // A limit refuses a call whole: smaller calls use up what is left of it, and when one machine is too many, so
        // are all others.
        if (error.code === 'driver_quota' || error.code === 'driver_capacity') {
          const asked = Math.min(atOnce, names.length);
          atOnce = Math.ceil(asked / 2);
          if (asked > 1 && place.exhausted === undefined) continue;
          place.exhausted = error;
        }
        if (!(await attempts.another(error, signal))) return [...made, ...names.map((name) => unmade(name, error))];
      }
    }
    return made;
  }

  async list(cluster: ClusterTag | ClusterName, signal: AbortSignal, scope: ListScope = {}): Promise<Machine[]> {
    const droplets = await dropletsInScope((await this.#api()).look(), whoseTag(cluster), scope, signal);
    return droplets.map((droplet) => machineOf(droplet, this.#options, this.#pace.now()));
  }

  async tag({ id }: Machine, tags: Machine['tags'], _cluster: ClusterTag, signal: AbortSignal): Promise<void> {
    const api = (await this.#api()).look();
    const before = readTags((await api.droplet(id, signal))?.tags ?? []);

    // A tag is one word, so another value is another tag.
    for (const [key, value] of Object.entries(tags)) {
      const former = before[key];
      await api.tagDroplets(valueTag(key, value), true, [Number(id)], signal);
      if (former !== undefined && former !== value)
        await api.tagDroplets(valueTag(key, former), false, [Number(id)], signal);
    }
  }

  async verifyWrite({ id }: Machine, { clusterId }: ClusterTag, signal: AbortSignal): Promise<void> {
    await (await this.#api()).look().tagDroplets(clusterTag(clusterId), true, [Number(id)], signal);
  }

  async power(ids: readonly string[], action: PowerAction, signal: AbortSignal): Promise<Outcome[]> {
    if (action === 'pause' || action === 'unpause')
      return cannotPause(ids, 'DigitalOcean does not support pausing a droplet');
    const api = await this.#api();
    const type = { start: 'power_on', stop: 'shutdown', kill: 'power_off', reboot: 'reboot' }[action];
    const actions = new Actions(api, signal);
    const few = fewRecords(this.#options, ids);
    const goal = powerGoal(action, statusOf);
    const actOn = (name: string): CloudRequest<Droplet> =>
      bulkActions(
        api,
        (id) => actions.start(id, name),
        action === 'reboot' || few !== null ? null : (tag) => actions.startByTag(tag, name),
        signal,
      );
    const change = {
      ...goal,
      ...actOn(type),
      isBusy: actions.isBusy,
      failure: actions.failure,
      // A shutdown that a machine ignores becomes a power cut.
      escalation: action === 'stop' ? { afterMs: SHUTDOWN_MS, ...actOn('power_off') } : undefined,
    };
    // A droplet looks the same before and after a reboot.
    const isDone = (droplet: Droplet): boolean => action !== 'reboot' && goal.isReached(droplet);
    const view = this.#view(api, few, signal, (found) => actions.check(found, isDone));
    return (await changeMachines(view, ids, change, signal)).outcomes;
  }

  async resize(ids: readonly string[], type: string, signal: AbortSignal): Promise<Outcome[]> {
    const api = await this.#api();
    const actions = new Actions(api, signal);
    const isSo = (droplet: Droplet | undefined): boolean => droplet?.size_slug === type;
    const change = {
      targetState: type,
      skipNote: (droplet: Droplet) => (isSo(droplet) ? `already ${type}` : null),
      // Without `disk` the droplet can be made smaller again later.
      send: ([id = '']: readonly string[]) => actions.start(id, 'resize', { size: type, disk: false }),
      isBusy: actions.isBusy,
      failure: actions.failure,
      isReached: isSo,
      isRunning: (droplet: Droplet) => ['new', 'active'].includes(statusOf(droplet)),
    };
    const power = (those: readonly string[], action: PowerAction) => this.power(those, action, signal);
    const view = this.#view(api, fewRecords(this.#options, ids), signal, (found) => actions.check(found, isSo));
    return changeWhileOff(view, ids, change, power, signal);
  }

  async destroy(ids: readonly string[], signal: AbortSignal): Promise<Outcome[]> {
    const api = await this.#api();
    const one = (id: string): Promise<void> =>
      api.destroy(id, signal).catch((error: unknown) => {
        if (!isNotFound(failureIn(error))) throw error;
      });
    const few = fewRecords(this.#options, ids);
    const byTag = few === null ? (tag: string) => api.destroyByTag(tag, signal) : null;
    const { calls, send: act } = bulkActions(api, one, byTag, signal);
    let untagged: Promise<void> | undefined;
    const change = {
      calls,
      send: async (those: readonly string[], found: ReadonlyMap<string, Droplet>) => {
        await (untagged ??= removeOrderTags(api, among(found, ids), signal));
        await act(those, found);
      },
      targetState: 'gone',
      skipNote: () => null,
      // Deleted ones are listed as they were for up to a minute: a create of their names would find them there.
      isReached: (droplet: Droplet | undefined) => droplet === undefined,
      whenMissing: (id: string) => done(id, 'already gone'),
    };
    const { outcomes, before } = await changeMachines(this.#view(api, few, signal), ids, change, signal);
    if (few === null) return clearedUp(outcomes, () => this.#removeNetworks(api, before, new Set(ids), signal));

    const orders = new Set(among(before, ids).flatMap(({ tags }) => tags.filter(isOrderTag)));
    return clearedUp(outcomes, () => removeTags(api, [...orders], signal));
  }

  /** Each poll reads the `few` droplets by ID, or else lists all. */
  #view(
    api: DigitalOceanApi,
    few: readonly Machine[] | null,
    signal: AbortSignal,
    onList?: (found: ReadonlyMap<string, Droplet>) => Promise<void>,
  ): CloudView<Droplet> {
    return {
      noun: 'droplet',
      fetch: async (ids) => {
        const pending = few?.filter(({ id }) => ids.includes(id));
        const droplets = await (pending ? dropletsOf(api, pending, signal) : api.dropletsByTag(EVERY, signal));
        const found = new Map(droplets.map((droplet) => [String(droplet.id), droplet]));
        await onList?.(found);
        return { found };
      },
      pace: this.#pace,
      concurrency: this.#options.concurrency,
      pollMs: POLL_MS,
      settleMs: SETTLE_MS,
      lagMs: LOOKUP_GAP_MS,
    };
  }

  /**
   * A cluster whose last droplet went leaves no firewall, network, key or tag behind, but what others use.
   */
  async #removeNetworks(
    api: DigitalOceanApi,
    before: ReadonlyMap<string, Droplet>,
    asked: ReadonlySet<string>,
    signal: AbortSignal,
  ): Promise<void> {
    const tags = [...before].flatMap(([id, droplet]) => (asked.has(id) ? [droplet.tags] : []));
    for (const clusterId of new Set(tags.map((those) => readTags(those)['belt.cluster-id']))) {
      if (clusterId === undefined) continue;
      const orders = new Set(
        tags.filter((those) => those.includes(clusterTag(clusterId))).flatMap((those) => those.filter(isOrderTag)),
      );
      // What stays would lose its firewall by one list that is empty by mistake.
      const stays = [...before].some(([id, { tags: its }]) => !asked.has(id) && its.includes(clusterTag(clusterId)));
      if (!stays && (await api.dropletsByTag(clusterTag(clusterId), signal)).length === 0)
        await removeNetwork(api, clusterId, [...orders], signal);
      else await removeTags(api, [...orders], signal);
    }
  }
}

const among = (found: ReadonlyMap<string, Droplet>, ids: readonly string[]): Droplet[] =>
  ids.flatMap((id) => found.get(id) ?? []);
