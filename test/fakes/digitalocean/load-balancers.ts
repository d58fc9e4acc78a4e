/**
 * The fake's load balancers. They take minutes to get an address, refuse a change while the last one is being applied,
 * reset what an update omits, report health late, and stay in their VPC for a while after they are deleted.
 */
import { randomUUID } from 'node:crypto';

import { Refusal } from './refusal.ts';
import { renderRegion } from './render.ts';
import type { Account } from './state.ts';

const MS = { create: 90_000, change: 8_000, firstSample: 60_000, sample: 120_000, leaveVpc: 20_000 };
const DEFAULTS = {
  size_unit: 1,
  http_idle_timeout_seconds: 60,
  enable_proxy_protocol: false,
  health_check: { protocol: 'http', port: 80, path: '/' },
};

export class LoadBalancers {
  readonly all = new Map();
  /** The IDs of the droplets that fail the health check. */
  readonly failing = new Set<number>();
  readonly #account: Account;
  readonly #leaving = [];
  #addresses = 0;

  constructor(account: Account) {
    this.#account = account;
  }

  list() {
    return this.#account.listed(this.all.values()).map((one) => this.#render(one));
  }

  /** The balancers that a VPC counts as its members. */
  inVpc(vpc: string) {
    return [...this.all.values(), ...this.#leaving.filter(({ leftMs }) => leftMs > this.#account.now())]
      .filter(({ fields }) => fields.vpc_uuid === vpc)
      .map(({ id, fields }) => ({ urn: `do:loadbalancer:${id}`, name: fields.name }));
  }

  handle(operation: string, { path, query }, body): [number, unknown] {
    if (operation === 'loadBalancers_create') return [202, { load_balancer: this.#render(this.#create(body)) }];
    const one = this.all.get(query.get('lb_id') ?? path.split('/')[3]);
    if (one === undefined) throw new Refusal(404, 'not_found', 'The resource you requested could not be found.');
    const now = this.#account.now();
    if (operation === 'loadBalancers_get') return [200, { load_balancer: this.#render(one) }];
    if (operation.startsWith('monitoring')) return [200, this.#metrics(one)];
    if (operation === 'loadBalancers_delete') {
      this.all.delete(one.id);
      this.#leaving.push({ ...one, leftMs: now + MS.leaveVpc });
      return [204, undefined];
    }
    if (now < one.busyUntilMs)
      throw new Refusal(403, 'forbidden', "Load Balancer can't be updated while it processes previous actions");
    const ids = body.droplet_ids ?? [];
    const members = {
      loadBalancers_update: ids,
      loadBalancers_add_droplets: [...this.#members(one), ...ids],
      loadBalancers_remove_droplets: this.#members(one).filter((id) => !ids.includes(id)),
    };
    this.#setMembers(one, members[operation]);
    one.busyUntilMs = now + MS.change;
    if (operation !== 'loadBalancers_update') return [204, undefined];
    one.fields = { ...DEFAULTS, ...body, vpc_uuid: one.fields.vpc_uuid };
    return [200, { load_balancer: this.#render(one) }];
  }

  #create(body) {
    if ([...this.all.values()].some(({ fields }) => fields.name === body.name))
      throw new Refusal(422, 'unprocessable_entity', 'There is already a load balancer with that name');
    if (this.#account.vpcs.get(body.vpc_uuid)?.region !== body.region)
      throw new Refusal(422, 'unprocessable_entity', 'invalid VPC UUID');
    const readyMs = this.#account.now() + MS.create;
    const ip = `192.0.2.${++this.#addresses}`;
    const one = {
      id: randomUUID(),
      ip,
      readyMs,
      busyUntilMs: readyMs,
      fields: { ...DEFAULTS, ...body },
      since: new Map(),
    };
    this.#setMembers(one, body.droplet_ids ?? []);
    this.all.set(one.id, this.#account.listLate(one));
    return one;
  }

  #setMembers(one, ids): void {
    for (const id of ids)
      if (this.#account.droplets.get(id)?.vpc !== one.fields.vpc_uuid)
        throw new Refusal(422, 'unprocessable_entity', `droplet ${id} is not in the load balancer's VPC`);
    one.since = new Map(ids.map((id) => [id, one.since.get(id) ?? this.#account.now()]));
  }

  /** A destroyed droplet leaves its balancers. */
  #members(one): number[] {
    return [...one.since.keys()].filter((id) => this.#account.droplets.has(id));
  }

  #metrics(one) {
    const now = this.#account.now();
    const result = this.#members(one)
      .filter((id) => now - one.since.get(id) >= MS.firstSample)
      .map((id) => ({
        metric: { lb_id: one.id, server: `node-${id}` },
        values: [[Math.floor(now / MS.sample) * (MS.sample / 1000), this.failing.has(id) ? '0' : '100']],
      }));
    return { status: 'success', data: { resultType: 'matrix', result } };
  }

  #render(one) {
    const isNew = this.#account.now() < one.readyMs;
    return {
      ...one.fields,
      id: one.id,
      ip: isNew ? '' : one.ip,
      status: isNew ? 'new' : 'active',
      region: renderRegion(one.fields.region),
      droplet_ids: this.#members(one),
      tag: '',
    };
  }
}
