/** Makes a plugin's `create` idempotent: each round lists the order's machines, and creates only the missing ones. */
import { chunk } from 'es-toolkit/array';

import { fanOut } from '../../src/concurrency/fan-out.ts';
import { Attempts, LOOK_RETRY, withRetry } from '../../src/concurrency/retry.ts';
import { asBeltError, BeltError } from '../../src/errors.ts';
import type { Machine, OrderedMachine } from '../../src/machines/machine.ts';
import { type Created, type CreateOrder, unmade } from '../../src/provision/driver.ts';
import type { PluginClient } from './client.ts';
import { TAG } from './protocol.ts';
import { BROKEN, brokenPlugin } from './run.ts';

/** Whether the error proves that the machine was not created. After any other error it may still appear. */
const isRefusal = (error: BeltError): boolean =>
  !error.retryable && error.reason !== BROKEN && error.code !== 'interrupted';

/** Whether further calls would fail in the same way. */
const stopsOrder = ({ code, reason }: BeltError): boolean =>
  reason === BROKEN || code === 'interrupted' || code === 'driver_auth';

/** The progress of one order. */
class Order {
  /** The machines that have no outcome yet, by name. */
  readonly pending: Map<string, OrderedMachine>;
  /** The errors of the last round, by name. */
  readonly errors = new Map<string, BeltError>();
  stoppedBy: BeltError | null = null;
  readonly #client: PluginClient;
  readonly #order: CreateOrder;
  readonly #signal: AbortSignal;

  constructor(client: PluginClient, order: CreateOrder, signal: AbortSignal) {
    this.#client = client;
    this.#order = order;
    this.#signal = signal;
    this.pending = new Map(order.machines.map((machine) => [machine.name, machine]));
  }

  /** Returns the pending machines that already exist. */
  async lookUp(): Promise<Machine[]> {
    const { clusterId, id } = this.#order;
    const policy = this.stoppedBy === null ? undefined : LOOK_RETRY;
    const listed = await this.#client.list({ [TAG.clusterId]: clusterId, [TAG.order]: id }, this.#signal, policy);
    return listed.filter(({ name }) => this.pending.delete(name));
  }

  /** Returns the pending machines that the cloud refused. */
  takeRefused(): Created[] {
    const refused = [...this.errors].filter(([name, error]) => isRefusal(error) && this.pending.delete(name));
    return refused.map(([name, error]) => unmade(name, error));
  }

  /** Requests all pending machines, and yields those that the plugin reports. */
  createPending(): AsyncIterable<Machine> {
    const { batch, concurrency } = this.#client.description;
    const batches = [...Map.groupBy(this.pending.values(), ({ region }) => region).values()].flatMap((machines) =>
      chunk(machines, batch),
    );
    this.errors.clear();
    return fanOut(batches, concurrency, (machines) => this.#createBatch(machines));
  }

  async #createBatch(machines: readonly OrderedMachine[]): Promise<Machine[]> {
    const client = this.#client;
    const created: Machine[] = [];
    const missing = (): OrderedMachine[] => machines.filter(({ name }) => this.pending.has(name));
    const once = async (): Promise<BeltError | null> => {
      if (this.stoppedBy !== null) return this.stoppedBy;
      const { replies, error } = await client.attempt('create', this.#request(missing()), this.#signal);
      for (const machine of client.machinesIn(replies))
        if (machines.some(({ name }) => name === machine.name) && this.pending.delete(machine.name))
          created.push(machine);
      // A throttled request was not carried out, so it can be repeated without a lookup.
      if (error?.code === 'driver_throttled' && missing().length > 0) throw error;
      return error;
    };
    const error = await withRetry(once, this.#signal, { pace: client.pace }).catch((thrown: unknown) =>
      asBeltError(thrown, 'interrupted'),
    );
    for (const { name } of missing()) {
      const why = error ?? brokenPlugin(client.plugin, 'create', `it reported neither an error nor machine ${name}`);
      this.errors.set(name, why);
      if (stopsOrder(why)) this.stoppedBy ??= why;
    }
    return created;
  }

  #request(machines: readonly OrderedMachine[]): object {
    const { id, cluster, clusterId, type, image, sshPublicKeys, userData, tags } = this.#order;
    return {
      machines: machines.map(({ name, region, zone }) => ({ name, region, zone })),
      size: type,
      image: image ?? this.#client.options.image ?? null,
      sshPublicKeys,
      userData,
      tags: { ...tags, [TAG.cluster]: cluster, [TAG.clusterId]: clusterId, [TAG.order]: id },
    };
  }
}

/**
 * Yields the order's machines. Throws instead of yielding a failure when a machine may still appear, so that belt keeps
 * the order and the next command adopts the machine.
 */
export async function* createMachines(
  client: PluginClient,
  request: CreateOrder,
  signal: AbortSignal,
): AsyncGenerator<Created> {
  const { pace, description } = client;
  const order = new Order(client, request, signal);
  const attempts = new Attempts({ pace });
  for (let isFirst = request.resumed !== true; order.pending.size > 0; isFirst = false) {
    if (signal.aborted) throw new BeltError('interrupted', 'Interrupted', { cause: signal.reason });
    if (!isFirst) await pace.sleep(description.listLagSeconds * 1000, signal);
    yield* await order.lookUp().catch((error: unknown) => Promise.reject(order.stoppedBy ?? error));
    yield* order.takeRefused();
    if (order.pending.size === 0) return;
    if (order.stoppedBy !== null) throw order.stoppedBy;
    const [, temporary] = [...order.errors].find(([name]) => order.pending.has(name)) ?? [];
    if (temporary !== undefined) {
      if (!(await attempts.another(temporary, signal))) throw temporary;
      // The lookup is repeated, because a machine may have appeared during the wait.
      yield* await order.lookUp();
    }
    const before = order.pending.size;
    yield* order.createPending();
    if (order.pending.size < before) attempts.renew();
  }
}
