/** Fake Octavia. Every write leaves its balancer pending for a while, and a pending balancer refuses other writes. */
import { randomUUID } from 'node:crypto';
import { linksOf, Pager } from './pages.ts';
import { OpenStackApiError } from './api-error.ts';

const CREATE_MS = 90_000;
const UPDATE_MS = 4_000;
/** Until a new member has a check result. */
const CHECK_MS = 12_000;

export class FakeOctavia {
  /** Resources of all kinds, by ID. */
  readonly all = new Map();
  /** Addresses that fail their checks. */
  readonly unhealthy = new Set();
  /** Without providers, the catalog does not list Octavia. */
  providers = ['ovn', 'amphora'];
  readonly #region;
  readonly #pager = new Pager();

  constructor(region) {
    this.#region = region;
  }

  of(kind) {
    return [...this.all.values()].filter((one) => one.kind === kind);
  }

  handle(method, [, kind, id, sub], query, body, pageSize) {
    this.#advance();
    if (kind === 'providers') return { status: 200, body: { providers: this.providers.map((name) => ({ name })) } };
    const singular = kind.slice(0, -1);
    const found = this.all.get(id);
    if (id !== undefined && found === undefined)
      throw new OpenStackApiError(404, 'Client', `${singular} ${id} not found.`);
    if (method === 'POST') return { status: 201, body: { [singular]: this.#create(kind, body[singular]) } };
    if (method === 'GET' && found !== undefined && sub === undefined)
      return { status: 200, body: { [singular]: found } };
    if (method === 'GET') {
      const filters = [...query].filter(([key]) => key !== 'limit' && key !== 'marker');
      const items =
        found?.members ?? this.of(kind).filter((one) => filters.every(([key, value]) => one[key] === value));
      const { page, next } = this.#pager.page(items, query, pageSize);
      return { status: 200, body: { [sub ?? kind]: page, ...linksOf(sub ?? kind, next) } };
    }
    if (method === 'DELETE' && kind === 'loadbalancers') {
      if (query.get('cascade') !== 'true')
        throw new OpenStackApiError(400, 'Client', 'Cannot delete Load Balancer with children');
      this.#lock(id, {}, 'PENDING_DELETE');
      return { status: 204 };
    }
    this.#lock(found.load_balancer_id, body);
    if (method === 'DELETE') for (const gone of [id, found.healthmonitor_id]) this.all.delete(gone);
    else if (sub === 'members') this.#setMembers(found, body.members);
    else Object.assign(found, body[singular]);
    return { status: 202 };
  }

  #create(kind, body) {
    const resource = { ...body, kind, id: randomUUID() };
    if (kind === 'loadbalancers') this.#place(resource);
    else {
      const pool = this.all.get(body.pool_id);
      const owner = body.loadbalancer_id ?? pool.load_balancer_id;
      if (pool?.healthmonitor_id) throw new OpenStackApiError(409, 'Client', 'This pool already has a health monitor');
      this.#lock(owner, body);
      if (pool !== undefined) pool.healthmonitor_id = resource.id;
      Object.assign(resource, { load_balancer_id: owner, loadbalancers: [{ id: owner }], members: [] });
    }
    this.all.set(resource.id, resource);
    return resource;
  }

  #place(balancer) {
    const subnet = this.#region.get('subnets', this.#region.get('networks', balancer.vip_network_id).subnets[0]);
    const address = this.#region.address(subnet.cidr);
    const port = this.#region.add('ports', {
      name: `octavia-lb-${balancer.id}`,
      network_id: subnet.network_id,
      device_owner: 'Octavia',
      fixed_ips: [{ subnet_id: subnet.id, ip_address: address }],
    });
    Object.assign(balancer, { vip_address: address, vip_port_id: port.id, vip_subnet_id: subnet.id });
    Object.assign(balancer, { provisioning_status: 'PENDING_CREATE', doneMs: this.#region.clock() + CREATE_MS });
  }

  #setMembers(pool, members) {
    if (new Set(members.map(({ address }) => address)).size < members.length)
      throw new OpenStackApiError(409, 'Client', 'Another member on this pool is already using this address');
    const checkedMs = this.#region.clock() + CHECK_MS;
    pool.members = members.map((one) => ({
      ...(pool.members.find(({ address }) => address === one.address) ?? { id: randomUUID(), checkedMs }),
      ...one,
    }));
  }

  #lock(id, body, status = 'PENDING_UPDATE') {
    const balancer = this.all.get(id);
    const allowed = status === 'PENDING_DELETE' ? ['ACTIVE', 'ERROR'] : ['ACTIVE'];
    if (!allowed.includes(balancer.provisioning_status))
      throw new OpenStackApiError(409, 'Client', `Load Balancer ${id} is immutable and cannot be updated.`);
    if (balancer.provider === 'ovn' && /ROUND_ROBIN|PROXY|HTTP|monitor_port|"weight":0/.test(JSON.stringify(body)))
      throw new OpenStackApiError(501, 'Server', "Provider 'ovn' does not support a requested option");
    Object.assign(balancer, { provisioning_status: status, doneMs: this.#region.clock() + UPDATE_MS });
  }

  #advance() {
    const now = this.#region.clock();
    for (const balancer of this.of('loadbalancers').filter(({ doneMs }) => doneMs <= now)) {
      if (balancer.provisioning_status === 'PENDING_DELETE') this.#remove(balancer);
      else if (balancer.provisioning_status !== 'ERROR') balancer.provisioning_status = 'ACTIVE';
    }
    for (const member of this.of('pools').flatMap(({ members }) => members)) {
      const result = this.unhealthy.has(member.address) ? 'ERROR' : 'ONLINE';
      member.operating_status = now < member.checkedMs ? 'OFFLINE' : result;
    }
  }

  #remove({ id, vip_port_id: port }) {
    for (const one of this.all.values()) if (one.id === id || one.load_balancer_id === id) this.all.delete(one.id);
    this.#region.of('ports').delete(port);
    for (const address of this.#region.of('floatingips').values()) if (address.port_id === port) address.port_id = null;
  }
}
