/**
 * Fake Neutron: networks, subnets, routers, ports, floating IPs and security groups. Deleting a resource in use is a
 * conflict.
 */
import { checkMarker, linksOf, Pager } from './pages.ts';
import { OpenStackApiError } from './api-error.ts';
import type { CloudSettings, FakeRegion, Resource } from './region.ts';

type Body = Record<string, unknown>;
type ApiResponse = { readonly status: number; readonly body?: unknown };

const SINGULAR: Readonly<Record<string, string>> = {
  networks: 'network',
  subnets: 'subnet',
  routers: 'router',
  ports: 'port',
  floatingips: 'floatingip',
  'security-groups': 'security_group',
  'security-group-rules': 'security_group_rule',
};

export class FakeNeutron {
  readonly #region: FakeRegion;
  readonly #settings: CloudSettings;
  readonly #pager = new Pager();

  constructor(region: FakeRegion, settings: CloudSettings) {
    this.#region = region;
    this.#settings = settings;
  }

  handle(method: string, path: readonly string[], query: URLSearchParams, body: Body): ApiResponse {
    this.#region.advance();
    const [kind = '', id = '', sub] = path;
    const one = SINGULAR[kind];
    if (one === undefined) throw new OpenStackApiError(404, 'HTTPNotFound', `no ${kind}`);
    const plural = kind.replaceAll('-', '_');
    if (method === 'GET') return { status: 200, body: this.#list(kind, plural, query) };
    if (method === 'POST') {
      const requested = (body[plural] ?? [body[one]]) as Body[];
      if (body[plural] !== undefined && kind === 'floatingips') throw badRequest('Bulk operation not supported');
      if (requested.some((item) => 'tags' in item)) throw badRequest("Attribute 'tags' not allowed in POST");
      this.#checkQuota(kind, requested.length);
      const created = requested.map((item) => this.#render(kind, this.#create(kind, item)));
      return { status: 201, body: body[plural] === undefined ? { [one]: created[0] } : { [plural]: created } };
    }
    const found = this.#region.get(kind, id);
    if (found === undefined) throw new OpenStackApiError(404, 'NotFound', `${one} ${id} could not be found.`);
    if (method === 'PUT' && sub !== undefined) return this.#changeRouterInterface(found, sub, body);
    if (method === 'PUT') return { status: 200, body: { [one]: Object.assign(found, body[one]) } };
    this.#checkUnused(kind, found);
    this.#region.of(kind).delete(id);
    if (kind === 'ports')
      for (const floating of this.#region.of('floatingips').values())
        if (floating['port_id'] === id) floating['port_id'] = null;
    return { status: 204 };
  }

  #list(kind: string, plural: string, query: URLSearchParams): object {
    const filters = [...query].filter(([key]) => !['limit', 'marker', 'fields'].includes(key));
    const matches = (item: Resource): boolean =>
      filters.every(([key]) => query.getAll(key).includes(String(item[key] ?? '')));
    const all = [...this.#region.of(kind).values()].filter(matches);
    checkMarker(query, (id) => this.#region.of(kind).has(id));
    const { page, next } = this.#pager.page(all, query, this.#settings.pageSize);
    return { [plural]: page.map((item) => this.#render(kind, item)), ...linksOf(plural, next) };
  }

  #render(kind: string, item: Resource): Resource {
    if (kind !== 'security-groups') return item;
    const rules = [...this.#region.of('security-group-rules').values()];
    return { ...item, security_group_rules: rules.filter((rule) => rule['security_group_id'] === item.id) };
  }

  #checkQuota(kind: string, more: number): void {
    // 100 is the default of `quota_security_group_rule`, for the whole project.
    const { ports, floatingIps: floatingips } = this.#settings;
    const max = { ports, floatingips, 'security-group-rules': 100 }[kind] ?? Infinity;
    const name = SINGULAR[kind];
    if (this.#region.of(kind).size + more > max)
      throw new OpenStackApiError(409, 'OverQuota', `Quota exceeded for resources: ['${name}'].`);
  }

  #create(kind: string, requested: Body): Resource {
    if (kind === 'networks')
      return this.#region.add(kind, { subnets: [], shared: false, 'router:external': false, ...requested });
    if (kind === 'subnets') {
      const subnet = this.#region.add(kind, requested);
      (this.#region.get('networks', requested['network_id'])!['subnets'] as string[]).push(subnet.id);
      return subnet;
    }
    if (kind === 'ports') return this.#createPort(requested);
    if (kind === 'floatingips') return this.#createFloating(requested);
    if (kind === 'security-group-rules') this.#refuseDuplicate(requested);
    const ruleDefaults = { remote_ip_prefix: null, remote_group_id: null, port_range_min: null, port_range_max: null };
    return this.#region.add(kind, kind === 'security-group-rules' ? { ...ruleDefaults, ...requested } : requested);
  }

  #createPort(requested: Body): Resource {
    const network = this.#region.get('networks', requested['network_id']);
    const subnet = this.#region.get('subnets', (network?.['subnets'] as string[] | undefined)?.[0]);
    if (subnet === undefined) throw badRequest('No more IP addresses available on network');
    const [wanted] = (requested['fixed_ips'] ?? []) as { ip_address?: string }[];
    const taken = [...this.#region.of('ports').values()].flatMap(
      (port) => port['fixed_ips'] as { ip_address: string }[],
    );
    const address = wanted?.ip_address ?? this.#region.address(String(subnet['cidr']));
    if (taken.some(({ ip_address }) => ip_address === address))
      throw new OpenStackApiError(
        409,
        'IpAddressAlreadyAllocated',
        `IP address ${address} already allocated in subnet`,
      );
    const fixed_ips = [{ subnet_id: subnet.id, ip_address: address }];
    return this.#region.add('ports', { device_id: '', device_owner: '', security_groups: [], ...requested, fixed_ips });
  }

  #createFloating(requested: Body): Resource {
    const port = this.#region.get('ports', requested['port_id']);
    if (port === undefined)
      throw new OpenStackApiError(404, 'PortNotFound', `Port ${String(requested['port_id'])} could not be found.`);
    const subnet = (port['fixed_ips'] as { subnet_id: string }[])[0]?.subnet_id;
    const hasRouter = [...this.#region.of('ports').values()].some(
      (one) =>
        one['device_owner'] === 'network:router_interface' &&
        (one['fixed_ips'] as { subnet_id: string }[])[0]?.subnet_id === subnet,
    );
    if (!hasRouter)
      throw new OpenStackApiError(404, 'ExternalGatewayForFloatingIPNotFound', 'External network is not reachable');
    if ([...this.#region.of('floatingips').values()].some((one) => one['port_id'] === port.id))
      throw new OpenStackApiError(409, 'FloatingIPPortAlreadyAssociated', 'that fixed IP already has a floating IP');
    return this.#region.add('floatingips', {
      ...requested,
      floating_ip_address: this.#region.address(this.#region.floatingBlock),
    });
  }

  #refuseDuplicate(requested: Body): void {
    const remotes = ['remote_ip_prefix', 'remote_group_id', 'remote_address_group_id'];
    const keys = ['security_group_id', 'ethertype', 'protocol', 'port_range_min', ...remotes];
    const duplicate = [...this.#region.of('security-group-rules').values()].find((rule) =>
      keys.every((key) => (rule[key] ?? null) === (requested[key] ?? null)),
    );
    if (duplicate !== undefined)
      throw new OpenStackApiError(
        409,
        'SecurityGroupRuleExists',
        `Security group rule already exists. Rule id is ${duplicate.id}.`,
      );
  }

  #changeRouterInterface(router: Resource, action: string, body: Body): ApiResponse {
    const ports = [...this.#region.of('ports').values()].filter((port) => port['device_id'] === router.id);
    if (action === 'remove_router_interface') {
      this.#region.of('ports').delete(String(body['port_id']));
      return { status: 200, body: {} };
    }
    const subnet = this.#region.get('subnets', body['subnet_id']);
    if (subnet === undefined) throw badRequest('no such subnet');
    if (ports.some((port) => (port['fixed_ips'] as { subnet_id: string }[])[0]?.subnet_id === subnet.id))
      throw badRequest(`Router already has a port on subnet ${subnet.id}`);
    this.#region.add('ports', {
      network_id: subnet['network_id'],
      device_id: router.id,
      device_owner: 'network:router_interface',
      fixed_ips: [{ subnet_id: subnet.id, ip_address: this.#region.address(String(subnet['cidr'])) }],
    });
    return { status: 200, body: {} };
  }

  #checkUnused(kind: string, item: Resource): void {
    const ports = [...this.#region.of('ports').values()];
    const isInUse =
      (kind === 'networks' && ports.some((port) => port['network_id'] === item.id)) ||
      (kind === 'routers' && ports.some((port) => port['device_id'] === item.id)) ||
      (kind === 'security-groups' &&
        ports.some((port) => ((port['security_groups'] ?? []) as string[]).includes(item.id)));
    if (isInUse) throw new OpenStackApiError(409, `${SINGULAR[kind]}InUse`, `${SINGULAR[kind]} ${item.id} is in use`);
    if (kind === 'networks') for (const id of item['subnets'] as string[]) this.#region.of('subnets').delete(id);
    if (kind === 'security-groups')
      for (const rule of [...this.#region.of('security-group-rules').values()])
        if ([rule['security_group_id'], rule['remote_group_id']].includes(item.id))
          this.#region.of('security-group-rules').delete(rule.id);
  }
}

const badRequest = (message: string): OpenStackApiError => new OpenStackApiError(400, 'BadRequest', message);
