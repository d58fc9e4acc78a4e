/**
 * A stateful DigitalOcean over HTTP: limits and paging are the real ones, and faults are injected by the test. Both
 * spellings of a path, with and without a trailing slash, are taken. When `BELT_CONTRACTS_DIR` is set, every request
 * and reply is checked against the published OpenAPI document.
 */
import { randomUUID } from 'node:crypto';
import { contractFile } from '../contracts.ts';
import { type FakeReply, type FakeRequest, type FakeService, startFake, type RunningFake } from '../http-fake.ts';
import { SlidingWindow, scaledClock, type FakeClock } from '../limits.ts';
import { Contract } from './contract.ts';
import { LoadBalancers } from './load-balancers.ts';
import { Refusal } from './refusal.ts';
import { renderAction, renderDroplet, renderImage, renderPage, renderRegion, renderSnapshot } from './render.ts';
import { findRoute } from './routes.ts';
import { Account, type AccountOptions, REGIONS, SIZES, type Droplet } from './state.ts';
import { Volumes } from './volumes.ts';

export interface DigitalOceanFakeOptions {
  readonly token?: string;
  readonly clock?: FakeClock;
  readonly bootMs?: number;
  readonly goneMs?: number;
  readonly isNew?: boolean;
  readonly tagLagMs?: number;
  readonly partLagMs?: number;
  readonly addressLagMs?: number;
  readonly pageSizeMax?: number;
  readonly emptyEvery?: number;
  readonly restricted?: ReadonlySet<string>;
  readonly dropletLimit?: number;
  readonly soldOut?: ReadonlySet<string>;
  /** Calls an hour and calls a minute of the fake's clock; 5,000 and 250 as the real ones. */
  readonly perHour?: number;
  readonly perMinute?: number;
  readonly addresses?: AccountOptions['addresses'];
}

/** For tests that count calls or read the fake's state between them: nothing lags, and pages are full. */
export const INSTANT_DIGITALOCEAN = {
  bootMs: 5,
  tagLagMs: 0,
  partLagMs: 0,
  addressLagMs: 0,
  pageSizeMax: 200,
  emptyEvery: 0,
} as const;

/** An account as it is on its first day: no VPC, three droplets, and small sizes only. */
export const NEW_DIGITALOCEAN_ACCOUNT = {
  isNew: true,
  dropletLimit: 3,
  restricted: new Set(SIZES.filter(({ memory }) => memory > 8192).map(({ slug }) => slug)),
} as const;

export interface DigitalOceanFake extends RunningFake {
  /** What `api_url` is set to. */
  readonly apiUrl: string;
  readonly account: Account;
  readonly balancers: LoadBalancers;
  readonly volumes: Volumes;
  /** What broke the published contract, requests and replies; must stay empty. */
  readonly violations: string[];
  readonly throttled: () => number;
  readonly settings: Settings;
}

/** What a test may change while the fake runs. */
export interface Settings {
  /** The token that is accepted. */
  token: string;
  /** Largest page a list gives, whatever is asked; the real one gives up to 200. */
  pageSizeMax: number;
  /** Every so many pages one is empty although its list has items; 0: never. */
  emptyEvery: number;
  /** The token's scopes; null: full access. */
  scopes: readonly string[] | null;
}

const CONTRACT_FILE = contractFile('digitalocean-openapi.json');
let contract: Contract | undefined;

/** Starts a fake account on loopback. */
export async function startDigitalOcean(options: DigitalOceanFakeOptions = {}): Promise<DigitalOceanFake> {
  if (CONTRACT_FILE !== null) contract ??= new Contract(CONTRACT_FILE);
  const service = new DigitalOceanService(contract, options);
  const running = await startFake(service);
  service.base = running.url;
  return {
    ...running,
    apiUrl: `${running.url}/v2/`,
    account: service.account,
    balancers: service.balancers,
    volumes: service.volumes,
    violations: service.violations,
    throttled: () => service.throttled,
    settings: service.settings,
  };
}

type Body = Record<string, unknown>;

class DigitalOceanService implements FakeService {
  base = '';
  throttled = 0;
  #pages = 0;
  readonly account: Account;
  readonly balancers: LoadBalancers;
  readonly volumes: Volumes;
  readonly violations: string[] = [];
  readonly #contract: Contract | undefined;
  readonly settings: Settings;
  readonly #hour: SlidingWindow;
  readonly #minute: SlidingWindow;

  constructor(contractUsed: Contract | undefined, options: DigitalOceanFakeOptions) {
    const clock = options.clock ?? scaledClock(1);
    this.#contract = contractUsed;
    this.settings = {
      token: options.token ?? 'dop_v1_fake',
      pageSizeMax: options.pageSizeMax ?? 7,
      emptyEvery: options.emptyEvery ?? 9,
      scopes: null,
    };
    this.account = new Account({
      clock,
      bootMs: options.bootMs ?? 1_000,
      goneMs: options.goneMs ?? options.bootMs ?? 500,
      isNew: options.isNew ?? false,
      tagLagMs: options.tagLagMs ?? 300,
      partLagMs: options.partLagMs ?? 300,
      addressLagMs: options.addressLagMs ?? 400,
      restricted: options.restricted ?? new Set(),
      dropletLimit: options.dropletLimit ?? 10_000,
      capacity: Infinity,
      soldOut: options.soldOut ?? new Set(),
      addresses: options.addresses ?? null,
    });
    this.balancers = new LoadBalancers(this.account);
    this.volumes = new Volumes(this.account);
    this.#hour = new SlidingWindow(options.perHour ?? 5_000, 3_600_000, clock);
    this.#minute = new SlidingWindow(options.perMinute ?? 250, 60_000, clock);
  }

  nameOf(request: Omit<FakeRequest, 'name'>): string {
    return findRoute(request.method, request.path)?.id ?? 'unknown';
  }

  handle(request: FakeRequest): FakeReply {
    const op = findRoute(request.method, request.path);
    if (op === null)
      return this.#reply(404, { id: 'not_found', message: 'The resource you were accessing could not be found.' });
    if (request.headers.authorization !== `Bearer ${this.settings.token}`)
      return this.#reply(401, { id: 'unauthorized', message: 'Unable to authenticate you' });
    const { scopes } = this.settings;
    if (scopes !== null && !op.scopes.every((scope) => scopes.includes(scope))) {
      this.violations.push(`request ${op.id}: the token lacks ${op.scopes.join(', ')}`);
      return this.#reply(403, { id: 'forbidden', message: 'You are not authorized to perform this operation' });
    }
    const limited = this.#limit();
    if (limited !== null) return limited;
    const body = request.body.length > 0 ? (JSON.parse(request.body.toString('utf8')) as Body) : undefined;
    const published = this.#contract?.operationOf(op, request.method, request.path);
    const problem = (published && this.#contract?.requestProblem(published, body)) ?? null;
    if (problem !== null) {
      this.violations.push(`request ${op.id}: ${problem}`);
      return this.#reply(422, { id: 'unprocessable_entity', message: problem });
    }
    this.account.sweep();
    let status: number;
    let out: unknown;
    try {
      [status, out] = this.#route(op.id, request, body ?? {});
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      [status, out] = [error.status, { id: error.id, message: error.message, request_id: randomUUID() }];
    }
    const wrong = (published && this.#contract?.replyProblem(published, status, out)) ?? null;
    if (wrong !== null) this.violations.push(`reply ${op.id} ${status}: ${wrong}`);
    return this.#reply(status, out);
  }

  #limit(): FakeReply | null {
    const burst = !this.#minute.take();
    if (!burst && this.#hour.take()) return null;
    this.throttled += 1;
    const reply = this.#reply(429, { id: 'too_many_requests', message: 'API Rate limit exceeded.' });
    if (!burst) return reply;
    const seconds = Math.ceil((this.#minute.resetAt() - this.account.now()) / 1000);
    return {
      ...reply,
      headers: { ...reply.headers, 'ratelimit-remaining': '0', 'retry-after': String(Math.max(1, seconds)) },
    };
  }

  #reply(status: number, body: unknown): FakeReply {
    const headers = {
      'content-type': 'application/json; charset=utf-8',
      'x-request-id': randomUUID(),
      'ratelimit-limit': String(this.#hour.limit),
      'ratelimit-remaining': String(this.#hour.remaining()),
      'ratelimit-reset': String(Math.ceil(this.#hour.resetAt() / 1000)),
    };
    return { status, headers, body: status === 204 ? '' : JSON.stringify(body) };
  }

  #page(key: string, all: readonly unknown[], { query, path }: FakeRequest): Body {
    const { pageSizeMax, emptyEvery } = this.settings;
    const isEmpty = all.length > 0 && ++this.#pages % emptyEvery === 0;
    return renderPage(key, all, query, this.base + path, pageSizeMax, isEmpty);
  }

  #route(id: string, request: FakeRequest, body: Body): [number, unknown] {
    const a = this.account;
    const page = (key: string, all: readonly unknown[]): [number, unknown] => [200, this.#page(key, all, request)];
    if (id.startsWith('volume')) return this.volumes.handle(id, request, body, page);
    if (id === 'loadBalancers_list') return page('load_balancers', this.balancers.list());
    if (request.path.includes('load_balancer')) return this.balancers.handle(id, request, body);
    switch (id) {
      case 'account_get':
        return [
          200,
          {
            account: {
              droplet_limit: a.options.dropletLimit,
              floating_ip_limit: 5,
              email: 'ops@example.com',
              name: 'ops',
              uuid: 'b6fr89dbf6d9156cace5f3c78dc9851d957381ef',
              email_verified: true,
              status: 'active',
              status_message: ' ',
            },
          },
        ];
      case 'images_get': {
        const image = decodeURIComponent(request.path.split('/')[3] as string);
        if (!hasImage(a, image)) throw new Refusal(404, 'not_found', 'The resource you requested could not be found.');
        return [200, { image: renderImage(a, image) }];
      }
      case 'sshKeys_list':
        return page('ssh_keys', a.listed(a.keys.values()));
      case 'sshKeys_create':
        return this.#addKey(body);
      case 'sshKeys_update': {
        const key = a.keys.get(Number(request.path.split('/')[4]));
        if (key === undefined)
          throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
        key.name = String(body['name']);
        return [200, { ssh_key: key }];
      }
      case 'sshKeys_delete':
        if (!a.keys.delete(Number(request.path.split('/')[4])))
          throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
        return [204, undefined];
      case 'regions_list':
        return page('regions', REGIONS.map(renderRegion));
      case 'sizes_list':
        return page('sizes', SIZES);
      case 'droplets_list':
        return this.#list(request);
      case 'droplets_create':
        return this.#create(body);
      case 'droplets_get':
        return [200, { droplet: renderDroplet(a, this.#droplet(request.path)) }];
      case 'droplets_destroy':
        a.destroy([this.#droplet(request.path)]);
        return [204, undefined];
      case 'droplets_destroy_byTag':
        a.destroy(a.tagged(request.query.get('tag_name') ?? ''));
        return [204, undefined];
      case 'dropletActions_post':
        return this.#action(this.#droplet(request.path), body);
      case 'dropletActions_get': {
        const action = a.actions.get(Number(request.path.split('/')[5]));
        if (action === undefined) throw new Refusal(404, 'not_found', 'The resource you requested could not be found.');
        return [200, { action: renderAction(a, action, this.#droplet(request.path).region) }];
      }
      case 'snapshots_list':
        return page(
          'snapshots',
          [...a.snapshots.values()].filter(({ readyMs }) => readyMs <= a.now()).map(renderSnapshot),
        );
      case 'snapshots_delete':
        if (!a.snapshots.delete(request.path.split('/')[3] as string))
          throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
        return [204, undefined];
      case 'dropletActions_post_byTag':
        return this.#actionByTag(request.query.get('tag_name') ?? '', body);
      default:
        return this.#routeNetwork(id, request, body, page);
    }
  }

  #routeNetwork(
    id: string,
    request: FakeRequest,
    body: Body,
    page: (key: string, all: readonly unknown[]) => [number, unknown],
  ): [number, unknown] {
    const a = this.account;
    switch (id) {
      case 'vpcs_list':
        return page('vpcs', a.listed(a.vpcs.values()).map(renderVpc));
      case 'vpcs_create': {
        const isFirst = ![...a.vpcs.values()].some(({ region }) => region === body['region']);
        const vpc = {
          id: randomUUID(),
          name: String(body['name']),
          region: String(body['region']),
          ip_range: String(body['ip_range'] ?? '10.10.0.0/20'),
          description: '',
          default: a.options.isNew && isFirst,
          createdMs: a.now(),
          emptyAtMs: 0,
        };
        if ([...a.vpcs.values()].some((v) => v.name === vpc.name))
          throw new Refusal(422, 'unprocessable_entity', 'name is already in use');
        a.vpcs.set(vpc.id, a.listLate(vpc));
        return [201, { vpc: renderVpc(vpc) }];
      }
      case 'vpcs_list_members': {
        const vpc = request.path.split('/')[3] as string;
        const inside = [...a.droplets.values()].filter((droplet) => droplet.vpc === vpc);
        // Droplets count for a while after they are on no list.
        const gone = (a.vpcs.get(vpc)?.emptyAtMs ?? 0) > a.now() ? [{ id: 1, name: 'gone', createdMs: 0 }] : [];
        const members = [...inside, ...gone].map(({ id: droplet, name, createdMs }) => ({
          urn: `do:droplet:${droplet}`,
          name,
          created_at: new Date(createdMs).toISOString(),
        }));
        return page('members', [...members, ...this.balancers.inVpc(vpc)]);
      }
      case 'vpcs_delete': {
        const vpc = request.path.split('/')[3] as string;
        const { default: isDefault = false, emptyAtMs = 0 } = a.vpcs.get(vpc) ?? {};
        if (isDefault) throw new Refusal(403, 'forbidden', 'Can not delete default VPCs');
        if (
          emptyAtMs > a.now() ||
          [...a.droplets.values()].some((d) => d.vpc === vpc) ||
          this.balancers.inVpc(vpc).length > 0
        )
          throw new Refusal(403, 'forbidden', 'Can not delete VPC with members');
        if (!a.vpcs.delete(vpc))
          throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
        return [204, undefined];
      }
      case 'firewalls_list':
        return page('firewalls', a.listed(a.firewalls.values()));
      case 'firewalls_create': {
        if ([...a.firewalls.values()].some((f) => f['name'] === body['name']))
          throw new Refusal(409, 'conflict', 'duplicate name');
        const firewall = {
          ...withActions(body),
          id: randomUUID(),
          status: 'waiting',
          created_at: new Date(a.now()).toISOString(),
          pending_changes: [],
          droplet_ids: body['droplet_ids'] ?? [],
          tags: body['tags'] ?? [],
        };
        a.firewalls.set(firewall.id, a.listLate(firewall));
        return [202, { firewall }];
      }
      case 'firewalls_update': {
        const firewall = this.#firewall(request.path);
        for (const tag of (body['tags'] as string[] | undefined) ?? [])
          if (!a.tags.has(tag)) throw new Refusal(422, 'unprocessable_entity', `tag ${tag} does not exist`);
        Object.assign(
          firewall,
          { inbound_rules: [], outbound_rules: [], droplet_ids: [], tags: [] },
          withActions(body),
        );
        return [200, { firewall }];
      }
      case 'tags_list':
        return page(
          'tags',
          [...a.tags].map((name) => ({ name })),
        );
      case 'tags_get':
      case 'tags_delete': {
        const name = decodeURIComponent(request.path.split('/')[3] as string);
        if (!a.tags.has(name))
          throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
        if (id === 'tags_delete') return this.#deleteTag(name);
        const count = [...a.droplets.values(), ...a.snapshots.values()].filter((d) => d.tags.includes(name)).length;
        return [200, { tag: { name, resources: { count, droplets: { count } } } }];
      }
      case 'firewalls_delete':
        if (!a.firewalls.delete(request.path.split('/')[3] as string))
          throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
        return [204, undefined];
      case 'tags_create':
        a.tags.add(String(body['name']));
        return [201, { tag: { name: body['name'], resources: { count: 0, droplets: { count: 0 } } } }];
      case 'tags_assign_resources':
      case 'tags_unassign_resources':
        return this.#assign(
          decodeURIComponent(request.path.split('/')[3] as string),
          body,
          id === 'tags_assign_resources',
        );
      default:
        throw new Refusal(404, 'not_found', `the fake has no ${id}`);
    }
  }

  #list(request: FakeRequest): [number, unknown] {
    const a = this.account;
    const tag = request.query.get('tag_name');
    const name = request.query.get('name')?.toLowerCase();
    let found = tag === null ? [...a.droplets.values()] : a.tagged(tag);
    if (name !== undefined) found = found.filter((d) => d.name.toLowerCase() === name);
    if (tag !== null && request.query.has('type'))
      throw new Refusal(422, 'unprocessable_entity', 'type can not be combined with tag_name');
    const isGpus = request.query.get('type') === 'gpus';
    found = found.filter((d) => d.size.slug.startsWith('gpu-') === isGpus);
    const pageOnly = this.#page('droplets', found, request) as { droplets: Droplet[] };
    return [200, { ...pageOnly, droplets: pageOnly.droplets.map((d) => renderDroplet(a, d)) }];
  }

  #create(body: Body): [number, unknown] {
    const a = this.account;
    const names = (body['names'] as string[] | undefined) ?? [String(body['name'])];
    if (names.length > 10) throw new Refusal(422, 'unprocessable_entity', 'you can create up to 10 droplets at once');
    const size = SIZES.find((s) => s.slug === body['size']);
    if (size === undefined)
      throw new Refusal(422, 'unprocessable_entity', 'You specified an invalid size for Droplet creation.');
    const region = REGIONS.find((r) => r.startsWith(String(body['region'] ?? 'nyc')));
    if (region === undefined || !size.regions.includes(region))
      throw new Refusal(422, 'unprocessable_entity', 'Size is not available in this region.');
    if (a.options.restricted.has(size.slug))
      throw new Refusal(422, 'unprocessable_entity', 'This size is currently restricted.');
    if (a.options.soldOut.has(size.slug))
      throw new Refusal(422, 'unprocessable_entity', 'Size is not available in this region.');
    if (a.droplets.size + names.length > a.options.capacity)
      throw new Refusal(422, 'unprocessable_entity', 'Size is not available in this region.');
    if (a.droplets.size + names.length > a.options.dropletLimit)
      throw new Refusal(422, 'unprocessable_entity', 'creating this/these droplet(s) will exceed your droplet limit');
    const snapshot = a.snapshots.get(String(body['image']));
    if (!hasImage(a, String(body['image'])) || (snapshot !== undefined && snapshot.droplet.region !== region))
      throw new Refusal(422, 'unprocessable_entity', 'You specified an invalid image for Droplet creation.');
    const keys = (body['ssh_keys'] as (string | number)[] | undefined) ?? [];
    for (const key of keys) {
      if (![...a.keys.values()].some((k) => k.id === key || k.fingerprint === key))
        throw new Refusal(422, 'unprocessable_entity', `${key} are invalid key identifiers for Droplet creation.`);
    }
    if (Buffer.byteLength(String(body['user_data'] ?? '')) > 65_536)
      throw new Refusal(422, 'unprocessable_entity', 'User data is limited to 64KiB');
    if (body['public_networking'] === false && body['ipv6'] === true)
      throw new Refusal(422, 'unprocessable_entity', 'ipv6 requires public networking');
    const vpc = (body['vpc_uuid'] as string | undefined) ?? a.defaultVpc(region);
    if (!a.vpcs.has(vpc)) throw new Refusal(422, 'unprocessable_entity', 'invalid VPC UUID');
    const made = names.map((name) =>
      a.create({
        name,
        size,
        region,
        image: String(body['image']),
        tags: (body['tags'] as string[] | null) ?? [],
        vpc,
        userData: (body['user_data'] as string | undefined) ?? null,
        keys,
        isPublic: body['public_networking'] !== false,
      }),
    );
    // The reply describes the droplets before anything about them is settled.
    const droplets = made.map((d) => ({ ...renderDroplet(a, d), status: 'new', networks: { v4: [], v6: [] } }));
    const actions = made.map((d) => ({ id: d.id + 1, rel: 'create', href: `${this.base}/v2/actions/${d.id + 1}` }));
    return body['names'] === undefined
      ? [202, { droplet: droplets[0], links: { actions } }]
      : [202, { droplets, links: { actions } }];
  }

  #action(droplet: Droplet, body: Body): [number, unknown] {
    const a = this.account;
    const type = String(body['type']);
    if (a.now() < droplet.busyUntilMs)
      throw new Refusal(422, 'unprocessable_entity', 'Droplet already has a pending event.');
    const apply = this.#effect(droplet, type, body);
    return [201, { action: renderAction(a, a.act(droplet, type, apply), droplet.region) }];
  }

  #effect(droplet: Droplet, type: string, body: Body): () => void {
    switch (type) {
      case 'power_on':
        return () => void (droplet.power = 'on');
      case 'power_off':
      case 'shutdown':
        if (droplet.power === 'off') throw new Refusal(422, 'unprocessable_entity', 'Droplet is already powered off.');
        return () => void (droplet.power = 'off');
      case 'reboot':
      case 'power_cycle':
        return () => undefined;
      case 'snapshot':
        return () => this.account.addSnapshot(droplet, String(body['name']));
      case 'resize': {
        const size = SIZES.find((s) => s.slug === body['size']);
        if (size === undefined) throw new Refusal(422, 'unprocessable_entity', 'invalid size');
        if (droplet.power === 'on')
          throw new Refusal(422, 'unprocessable_entity', 'Droplet must be powered off to resize.');
        return () => void (droplet.size = size);
      }
      default:
        throw new Refusal(422, 'unprocessable_entity', `the fake does not know ${type}`);
    }
  }

  #actionByTag(tag: string, body: Body): [number, unknown] {
    const a = this.account;
    const type = String(body['type']);
    const actions = a.tagged(tag).map((d) => renderAction(a, a.act(d, type, this.#effect(d, type, body)), d.region));
    return [201, { actions }];
  }

  /** "Deleting a tag also untags all the resources that have previously been tagged by the Tag." */
  #deleteTag(tag: string): [number, unknown] {
    const a = this.account;
    a.tags.delete(tag);
    for (const { tags } of [...a.droplets.values(), ...a.snapshots.values()])
      if (tags.includes(tag)) tags.splice(tags.indexOf(tag), 1);
    return [204, undefined];
  }

  #assign(tag: string, body: Body, on: boolean): [number, unknown] {
    if (!this.account.tags.has(tag))
      throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
    for (const resource of body['resources'] as { resource_id: string }[]) {
      const droplet =
        this.account.droplets.get(Number(resource.resource_id)) ?? this.account.snapshots.get(resource.resource_id);
      if (droplet === undefined) continue;
      const others = droplet.tags.filter((one) => one !== tag);
      droplet.tags.splice(0, Number.POSITIVE_INFINITY, ...others, ...(on ? [tag] : []));
    }
    return [204, undefined];
  }

  #addKey(body: Body): [number, unknown] {
    const text = String(body['public_key']).trim();
    if ([...this.account.keys.values()].some((k) => k.public_key.split(' ')[1] === text.split(' ')[1])) {
      throw new Refusal(422, 'unprocessable_entity', 'SSH Key is already in use on your account');
    }
    return [201, { ssh_key: this.account.listLate(this.account.addKey(String(body['name']), text)) }];
  }

  #firewall(path: string): Record<string, unknown> {
    const firewall = this.account.firewalls.get(path.split('/')[3] as string);
    if (firewall === undefined)
      throw new Refusal(404, 'not_found', 'The resource you were accessing could not be found.');
    return firewall;
  }

  #droplet(path: string): Droplet {
    const droplet = this.account.droplets.get(Number(path.split('/')[3]));
    if (droplet === undefined) throw new Refusal(404, 'not_found', 'The resource you requested could not be found.');
    return droplet;
  }
}

/** The API stores the default action of a rule that names none. */
function withActions(firewall: Body): Body {
  const rules = (key: string): Body[] =>
    ((firewall[key] ?? []) as Body[]).map((rule) => ({ action: 'allow', ...rule }));
  return { ...firewall, inbound_rules: rules('inbound_rules'), outbound_rules: rules('outbound_rules') };
}

/** Public images have a slug, of a distribution or an application; snapshots have a number. */
const hasImage = (account: Account, image: string): boolean =>
  /-x64$|^docker-\d\d-\d\d$/.test(image) || account.snapshots.has(image);

function renderVpc(vpc: {
  id: string;
  name: string;
  region: string;
  ip_range: string;
  description: string;
  default: boolean;
  createdMs: number;
  emptyAtMs: number;
}): Body {
  const { createdMs, emptyAtMs: _, ...rest } = vpc;
  return { ...rest, urn: `do:vpc:${vpc.id}`, created_at: new Date(createdMs).toISOString() };
}
