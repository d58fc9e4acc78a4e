/**
 * Creates an order's servers in one region. Nova returns 202 before it checks capacity, so each server is watched until
 * it is scheduled. A failed server is inspected, removed and reported.
 */
import { BeltError, failureIn, isBeltError } from '../../src/errors.ts';
import type { Created, CreateOrder } from '../../src/provision/driver.ts';
import type { OrderedMachine } from '../../src/machines/machine.ts';
import { nextWaitMs } from '../../src/concurrency/retry.ts';
import { type FloatingIp, OneServer, type Server } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { ensureFloatingIp, ensurePorts, type Ports, type ReadyPorts, removePort } from './addresses.ts';
import { ensureBaseGroup } from './groups.ts';
import { isRefusedFor, classifyError, OpenStackFailure } from './errors.ts';
import { isSpread, type ServerBody, serverBody, type LaunchResources } from './launch.ts';
import { machineOf } from './machine.ts';
import { ensureRegionNetwork } from './network.ts';
import { ensureKeyPair, ensureServerGroup, findFlavor, findImage } from './nova-resources.ts';
import type { OpenStackOptions } from './options.ts';
import { ServerPoller } from './server-poller.ts';

/** The maximum number of servers that are requested but not yet scheduled. */
export const MAX_PENDING_SERVERS = 64;
/** The number of lookups after a lost response before the request is retried. */
const LOOKUPS = 5;
/** Nova lists nothing until its checks finish, so the server of a lost call can appear this late. */
const LATE_MS = 30_000;
/** A server still unscheduled after this long is left to the caller that waits for it to become active. */
const SCHEDULING_TIMEOUT_MS = 120_000;
/** The timeout and polling interval for Nova to report why a server failed. */
const REASON_MS = 10_000;
const REASON_POLL_MS = 250;

export class ServerCreator {
  /** The region's name. */
  readonly region: string;
  readonly #region: OpenStackRegion;
  readonly #order: CreateOrder;
  readonly #options: OpenStackOptions;
  readonly #signal: AbortSignal;
  readonly #site: LaunchResources;
  readonly #ports: Ports;
  readonly #poller: ServerPoller;
  /** Errors that prevent further servers: an exhausted project quota, or a zone without capacity. */
  readonly #exhausted = new Map<string | null, BeltError>();
  /** The names of abandoned machines. */
  readonly #abandoned = new Set<string>();
  /** The time of the last lost call, whose server may still appear after the retry. */
  #lostMs: number | undefined;

  private constructor(
    region: OpenStackRegion,
    order: CreateOrder,
    options: OpenStackOptions,
    resources: ReadyPorts & { readonly site: LaunchResources },
    signal: AbortSignal,
  ) {
    this.region = region.name;
    this.#region = region;
    this.#order = order;
    this.#options = options;
    this.#signal = signal;
    this.#site = resources.site;
    this.#ports = resources.ports;
    if (resources.isResumed) this.#lostMs = region.ports.pace.now();
    this.#poller = new ServerPoller(region, order.id, signal);
  }

  /** Prepares shared resources. Throws `BeltError` for a failure that affects all machines. */
  static async prepare(
    region: OpenStackRegion,
    order: CreateOrder,
    machines: readonly OrderedMachine[],
    options: OpenStackOptions,
    signal: AbortSignal,
  ): Promise<ServerCreator> {
    const { clusterId } = order;
    const [flavor, image] = await Promise.all([
      findFlavor(region, order.type, signal),
      findImage(region, order.image ?? options.image, signal),
    ]);
    const spread = machines.some((machine) => isSpread(machine, options.spread));
    const [keyName, regionNetwork, baseGroup, spreadGroup] = await Promise.all([
      ensureKeyPair(region, clusterId, order.sshPublicKeys, options, signal),
      ensureRegionNetwork(region, clusterId, options, signal),
      options.firewall ? ensureBaseGroup(region, clusterId, options, signal) : null,
      spread ? ensureServerGroup(region, clusterId, signal).catch(withoutGroup) : null,
    ]);
    const groups = [...(baseGroup === null ? [] : [baseGroup]), ...options.security_groups];
    const portOrder = { clusterId, regionNetwork, groups: groups.length === 0 ? null : groups };
    const ready = await ensurePorts(region, portOrder, machines, signal);
    const site = { regionNetwork, image, flavor, keyName, spreadGroup };
    return new ServerCreator(region, order, options, { site, ...ready }, signal);
  }

  /**
   * A lost call, or one from a crashed run, may take effect late. Its server fails because the port is in use or
   * deleted.
   */
  async removeDuplicates(): Promise<void> {
    if (this.#lostMs === undefined) return;
    const { pace } = this.#region.ports;
    await pace.sleep(Math.max(0, this.#lostMs + LATE_MS - pace.now()), this.#signal);
    const end = pace.now() + SCHEDULING_TIMEOUT_MS;
    for (let isPending = true; isPending && pace.now() < end;) {
      const byName = Map.groupBy(await this.#poller.poll(), ({ name }) => name);
      const isLate = ([name, { length }]: [string, readonly Server[]]): boolean =>
        length > 1 || this.#abandoned.has(name);
      const duplicates = [...byName].filter(isLate).flatMap(([, same]) => same);
      for (const { id, status } of duplicates)
        if (status === 'ERROR') await this.#region.remove('nova', `/servers/${id}`, this.#signal);
      isPending = duplicates.some(({ status }) => status === 'BUILD');
    }
  }

  #abandon({ name, zone }: OrderedMachine, error: BeltError): void {
    this.#abandoned.add(name);
    if (error.code === 'driver_quota') this.#exhausted.set(QUOTA, error);
    if (error.code === 'driver_capacity') this.#exhausted.set(zone, error);
  }

  /** Creates one machine. Returns once it is scheduled, or has failed and been cleaned up. */
  async createMachine(machine: OrderedMachine): Promise<Created> {
    const { name } = machine;
    const port = this.#ports.get(name);
    if (port === undefined || port instanceof BeltError)
      return failedCreate(name, port ?? new BeltError('driver', 'Neutron did not create a port for the machine'));
    const floating: FloatingIp[] = [];
    try {
      const exhausted = this.#exhausted.get(QUOTA) ?? this.#exhausted.get(machine.zone);
      if (exhausted !== undefined) throw exhausted;
      const { floatingFrom } = this.#site.regionNetwork;
      if (floatingFrom !== null)
        floating.push(await ensureFloatingIp(this.#region, this.#order.clusterId, port, floatingFrom, this.#signal));
      const body = serverBody(this.#order, machine, port, this.#site, this.#options);
      await this.#request(name, body);
      const server = await this.#awaitScheduled(name);
      return machineOf(server, this.#region.name, this.#options.ssh_user);
    } catch (thrown) {
      const error = failureIn(thrown);
      this.#abandon(machine, error);
      // `belt doctor` finds a port that cannot be removed now, and the next create with this name reuses it.
      await removePort(this.#region, port.id, floating, this.#signal).catch(failureIn);
      return failedCreate(name, error);
    }
  }

  /** Requests the server until Nova accepts or rejects it. After a lost response, first checks whether it exists. */
  async #request(name: string, initialBody: ServerBody): Promise<void> {
    const { pace, retry } = this.#region.ports;
    let body = initialBody;
    let spentMs = 0;
    for (let attempt = 1; ; attempt += 1) {
      try {
        await this.#region.once('nova', 'POST', '/servers', { body }, this.#signal);
        return;
      } catch (error) {
        if (!(error instanceof OpenStackFailure)) throw error;
        if (error.effect === 'unknown') {
          if (await this.#exists(name)) return;
          this.#lostMs = pace.now();
        }
        // Anti-affinity is best effort, so a full server group must not fail the machine.
        if (isRefusedFor(error, 'group_full') && 'os:scheduler_hints' in body) {
          body = { server: body.server };
          continue;
        }
        // The port is in use by the server that an earlier call created.
        if (isRefusedFor(error, 'port_in_use') && (await this.#exists(name))) return;
        const waitMs = nextWaitMs(retry, error, attempt, spentMs, Math.random());
        if (waitMs === null) throw error;
        spentMs += waitMs;
        await pace.sleep(waitMs, this.#signal);
      }
    }
  }

  async #exists(name: string): Promise<boolean> {
    for (let lookup = 0; lookup < LOOKUPS; lookup += 1)
      if ((await this.#poller.poll(name)).some((server) => server.name === name)) return true;
    return false;
  }

  /**
   * Returns the machine's server once it is scheduled. A lost response can cause duplicates. Only one gets the port,
   * and the others fail and are removed.
   */
  async #awaitScheduled(name: string): Promise<Server> {
    const { pace } = this.#region.ports;
    const start = pace.now();
    for (;;) {
      const matching = (await this.#poller.poll(name)).filter((server) => server.name === name);
      const failed = matching.filter(({ status }) => status === 'ERROR');
      const [alive, ...others] = matching.filter(({ status }) => status !== 'ERROR');
      const timedOut = pace.now() - start > SCHEDULING_TIMEOUT_MS;
      const isSettled = alive === undefined ? failed.length > 0 : others.length === 0 && isScheduled(alive);
      if (!isSettled && !timedOut) continue;
      const failure = alive === undefined ? await this.#reasonOf(failed[0]) : null;
      for (const { id } of failed) await this.#region.remove('nova', `/servers/${id}`, this.#signal);
      if (alive !== undefined) return alive;
      throw failure;
    }
  }

  /** Returns why a server failed. Lists omit the fault of an unscheduled server, and its details show it late. */
  async #reasonOf(server: Server | undefined): Promise<BeltError> {
    const { pace } = this.#region.ports;
    let seen = server;
    for (const end = pace.now() + REASON_MS; seen !== undefined && seen.fault === undefined && pace.now() < end;) {
      await pace.sleep(REASON_POLL_MS, this.#signal);
      ({ server: seen } = await this.#region.read('nova', `/servers/${seen.id}`, OneServer, this.#signal));
    }
    return faultOf(seen);
  }
}

/** The key for the project quota in a map otherwise keyed by zone. */
const QUOTA = 'quota';

/**
 * Whether the server is scheduled and past the capacity and quota checks that end in `ERROR`. A server without an image
 * boots from a volume, which has a separate quota and is created last.
 */
function isScheduled(server: Server): boolean {
  const past = server.image === '' ? /^spawning$/ : /^(networking|block_device_mapping|spawning)$/;
  return server.status !== 'BUILD' || past.test(taskOf(server));
}

const taskOf = (server: Server): string => server['OS-EXT-STS:task_state'] ?? '';

function faultOf(server: Server | undefined): BeltError {
  const message = server?.fault?.message ?? '';
  const [code, hint] = classifyError(0, message);
  return new BeltError(
    code,
    `Nova: ${message === '' ? 'the server failed and no reason was given' : message.slice(0, 400)}`,
    { hint },
  );
}

export const failedCreate = (name: string, error: BeltError): Created => ({
  failed: name,
  error: new BeltError(error.code, error.message, { machine: name, hint: error.hint, cause: error }),
});

/** Without the quota or permission to create a server group, Nova's default placement applies. */
function withoutGroup(error: unknown): null {
  if (isBeltError(error, 'driver_quota') || isBeltError(error, 'driver_auth')) return null;
  throw error;
}
