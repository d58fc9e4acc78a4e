/** Reads and changes the listeners, pools and members of one Octavia load balancer, which accepts one change at a time. */
import * as v from 'valibot';
import { lookFor } from '../../src/concurrency/poll.ts';
import { BeltError, cmd } from '../../src/errors.ts';
import type { BalancerSettings } from '../../src/planning/load-balancers/model.ts';
import { PROVISIONING_MS, provisioningTimeout } from '../../src/provision/load-balancers.ts';
import { Id } from './responses.ts';
import type { OpenStackRegion } from './api.ts';
import { ensure } from './ensure.ts';
import { hasStatus } from './errors.ts';
import {
  isPoolFor,
  Listener,
  LoadBalancer,
  Member,
  monitorBody,
  OVN,
  Pool,
  poolFields,
  portsOf,
  type Tree,
  type WantedMember,
} from './octavia-model.ts';

/** The default of 50 s would end idle WebSocket and database connections, ms. */
const IDLE_MS = 300_000;
const Created = v.object({ id: Id });

export class Octavia {
  readonly #region: OpenStackRegion;
  readonly #balancer: LoadBalancer;
  readonly #signal: AbortSignal;

  constructor(region: OpenStackRegion, balancer: LoadBalancer, signal: AbortSignal) {
    this.#region = region;
    this.#balancer = balancer;
    this.#signal = signal;
  }

  async read(): Promise<Tree> {
    const pools: Tree['pools'][number][] = [];
    for (const pool of await this.#pools()) {
      const members = await this.#region.all('octavia', `/lbaas/pools/${pool.id}/members`, Member, this.#signal);
      pools.push({ ...pool, members });
    }
    return { pools, listeners: await this.#listeners() };
  }

  /** A listener switches to a new pool only when that pool has its monitor and members. */
  async configure(settings: BalancerSettings, members: readonly WantedMember[]): Promise<void> {
    const kept: string[] = [];
    for (const port of settings.ports) {
      const pool = await this.#ensurePool(port, settings);
      if (members.length > 0) await this.setMembers(pool, members);
      kept.push(pool.id, await this.#ensureListener(port, pool));
    }
    const all = { listeners: await this.#listeners(), pools: await this.#pools() };
    for (const [kind, resources] of Object.entries(all))
      for (const { id } of resources.filter((one) => !kept.includes(one.id))) {
        await this.#region.remove('octavia', `/lbaas/${kind}/${id}`, this.#signal);
        await this.awaitActive();
      }
  }

  /** Replaces all members of the pool. */
  async setMembers(pool: Pool, wanted: readonly WantedMember[]): Promise<void> {
    const { port, healthPort } = portsOf(pool);
    const { provider, vip_subnet_id: subnet_id } = this.#balancer;
    // With an explicit port, HAProxy's checks have no PROXY header.
    const monitor = provider === OVN || healthPort === port ? {} : { monitor_port: healthPort };
    const shared = { protocol_port: port, subnet_id, admin_state_up: true, ...monitor };
    const members = wanted.map(({ name, address, weight }) => ({ name, address, weight, ...shared }));
    await this.#put(`/lbaas/pools/${pool.id}/members`, { members });
  }

  /** Throws `driver` if the balancer has failed, and `timeout`. */
  async awaitActive(): Promise<LoadBalancer> {
    const balancer = await this.#settled();
    if (balancer?.provisioning_status === 'ACTIVE') return balancer;
    const state = balancer?.provisioning_status ?? 'DELETED';
    throw new BeltError('driver', `Load balancer ${this.#balancer.name} in ${this.#region.name} is in state ${state}`, {
      hint: cmd`belt apply`,
    });
  }

  async delete(): Promise<void> {
    if ((await this.#settled()) === undefined) return;
    const { id, name } = this.#balancer;
    await this.#region.remove('octavia', `/lbaas/loadbalancers/${id}?cascade=true`, this.#signal);
    if ((await this.#settled()) !== undefined)
      throw new BeltError('driver', `Octavia failed to delete load balancer ${name}`, { hint: { rerun: true } });
  }

  /** Waits until no change is pending. Returns undefined if the balancer no longer exists. */
  async #settled(): Promise<LoadBalancer | undefined> {
    const { id, name } = this.#balancer;
    const Answer = v.object({ loadbalancer: LoadBalancer });
    const check = async (): Promise<LoadBalancer | undefined | null> => {
      try {
        const { loadbalancer } = await this.#region.read('octavia', `/lbaas/loadbalancers/${id}`, Answer, this.#signal);
        return loadbalancer.provisioning_status.startsWith('PENDING') ? null : loadbalancer;
      } catch (error) {
        if (hasStatus(error, 404)) return undefined;
        throw error;
      }
    };
    const found = await lookFor(check, { forMs: PROVISIONING_MS, pace: this.#region.ports.pace }, this.#signal);
    if (found === null) throw provisioningTimeout({ name, region: this.#region.name });
    return found;
  }

  async #ensurePool(port: number, settings: BalancerSettings): Promise<Pool> {
    const find = async (): Promise<Pool | undefined> =>
      (await this.#pools()).find((one) => isPoolFor(one, port, settings));
    const lb_algorithm = this.#balancer.provider === OVN ? 'SOURCE_IP_PORT' : 'ROUND_ROBIN';
    const body = { ...poolFields(port, settings), loadbalancer_id: this.#balancer.id, lb_algorithm };
    const pool = await this.#ensure('pool', Pool, body, find);
    await this.#ensure('healthmonitor', Created, { ...monitorBody(port, settings), pool_id: pool.id }, async () => {
      const id = (await find())?.healthmonitor_id;
      return id == null ? undefined : { id };
    });
    return pool;
  }

  async #ensureListener(port: number, { id: default_pool_id }: Pool): Promise<string> {
    const { id: loadbalancer_id, provider } = this.#balancer;
    const timeouts = provider === OVN ? {} : { timeout_client_data: IDLE_MS, timeout_member_data: IDLE_MS };
    const body = { loadbalancer_id, protocol: 'TCP', protocol_port: port, default_pool_id, ...timeouts };
    const listener = await this.#ensure('listener', Listener, body, async () =>
      (await this.#listeners()).find(({ protocol_port }) => protocol_port === port),
    );
    if (listener.default_pool_id !== default_pool_id)
      await this.#put(`/lbaas/listeners/${listener.id}`, { listener: { default_pool_id } });
    return listener.id;
  }

  async #ensure<S extends v.GenericSchema>(
    key: string,
    schema: S,
    body: object,
    find: () => Promise<v.InferOutput<S> | undefined>,
  ): Promise<v.InferOutput<S>> {
    const wanted = { service: 'octavia', path: `/lbaas/${key}s`, key, schema, body, find } as const;
    const resource = await ensure(this.#region, wanted, this.#signal);
    await this.awaitActive();
    return resource;
  }

  async #put(path: string, body: object): Promise<void> {
    await this.#region.call('octavia', 'PUT', path, { body }, this.#signal);
    await this.awaitActive();
  }

  #pools(): Promise<Pool[]> {
    return this.#children('pools', Pool);
  }

  #listeners(): Promise<Listener[]> {
    return this.#children('listeners', Listener);
  }

  /** The owner is checked again, because a cloud can turn filters off, and surplus resources are deleted. */
  async #children<T extends { readonly id: string }>(kind: string, schema: v.GenericSchema<unknown, T>): Promise<T[]> {
    const { id } = this.#balancer;
    const Owned = v.intersect([schema, v.object({ id: Id, loadbalancers: v.array(Created) })]);
    const all = await this.#region.all('octavia', `/lbaas/${kind}`, Owned, this.#signal, { load_balancer_id: id });
    return all.filter(({ loadbalancers }) => loadbalancers.some((owner) => owner.id === id));
  }
}
