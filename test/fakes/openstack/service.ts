/**
 * A stateful fake OpenStack over HTTP: the subset that belt uses of Keystone, and of Nova, Neutron, Glance and Cinder
 * in two regions. It simulates what a real cloud cannot do on demand: rate limits, lost responses and lag.
 * `test/lab/openstack` runs a real OpenStack.
 */
import { randomUUID } from 'node:crypto';
import { type FakeReply, type FakeRequest, type FakeService, type RunningFake, startFake } from '../http-fake.ts';
import { Bucket, type FakeClock } from '../limits.ts';
import { FakeNeutron } from './neutron.ts';
import { FakeNova, type NovaTimes } from './nova.ts';
import { Pager } from './pages.ts';
import { OpenStackApiError } from './api-error.ts';
import { type CloudSettings, FakeRegion, type FakeServer, FLAVORS } from './region.ts';

export const REGIONS = ['RegionOne', 'RegionTwo'] as const;

/** A new project on a public cloud, to assign to the fake's `settings`. */
export const NEW_PROJECT: Partial<CloudSettings> = { requiresMfa: true, instances: 10, cores: 4, floatingIps: 2 };

export interface OpenStackFakeOptions extends Partial<NovaTimes> {
  readonly clock?: FakeClock;
  readonly regions?: readonly string[];
  /** Rate limit of the proxy in front of the services, in requests per second. Unlimited by default. */
  readonly perSecond?: number;
  /** Serves HTTPS with this certificate. */
  readonly tls?: { readonly key: string; readonly cert: string };
}

export interface OpenStackFake extends RunningFake {
  readonly authUrl: string;
  readonly settings: CloudSettings;
  readonly region: (name: (typeof REGIONS)[number]) => FakeRegion;
  readonly servers: () => FakeServer[];
  /** Revokes all tokens. */
  readonly revoke: () => void;
  readonly throttled: () => number;
  /** Requests that the access rules did not allow. */
  readonly denied: string[];
}

export async function startOpenStack(options: OpenStackFakeOptions = {}): Promise<OpenStackFake> {
  const service = new OpenStackService(options);
  const running = await startFake(service, options.tls);
  service.base = running.url;
  return {
    ...running,
    authUrl: `${running.url}/identity/v3`,
    settings: service.settings,
    region: (name) => service.regions.get(name) as FakeRegion,
    servers: () => service.servers(),
    revoke: () => service.tokens.clear(),
    throttled: () => service.throttled,
    denied: service.denied,
  };
}

class OpenStackService implements FakeService {
  base = '';
  throttled = 0;
  readonly tokens = new Map<string, number>();
  readonly regions: ReadonlyMap<string, FakeRegion>;
  readonly settings: CloudSettings = {
    password: 'right',
    requiresMfa: false,
    accessRules: null,
    flavors: FLAVORS,
    failing: new Set(),
    ignoresShutdown: false,
    cores: -1,
    pageSize: 10,
    instances: 10_000,
    ports: 10_000,
    floatingIps: 10_000,
    volumes: 10_000,
    capacity: 10_000,
    validationMs: 200,
    isResizeRefused: false,
    uploadMs: 1_000,
    tokenMs: 3_600_000,
    microversion: 100,
  };
  readonly denied: string[] = [];
  readonly #pager = new Pager();
  readonly #clock: FakeClock;
  readonly #nova = new Map<string, FakeNova>();
  readonly #neutron = new Map<string, FakeNeutron>();
  readonly #buckets = new Map<string, Bucket>();

  constructor({
    clock = Date.now,
    scheduleMs = 300,
    bootMs = 1_500,
    perSecond,
    regions = REGIONS,
  }: OpenStackFakeOptions) {
    this.#clock = clock;
    this.regions = new Map(regions.map((name, at) => [name, new FakeRegion(name, clock, `203.${at}`)]));
    for (const [name, region] of this.regions) {
      this.#nova.set(name, new FakeNova(region, this.settings, { scheduleMs, bootMs }, () => this.servers()));
      this.#neutron.set(name, new FakeNeutron(region, this.settings));
      if (perSecond !== undefined) this.#buckets.set(name, new Bucket(perSecond, perSecond, clock));
    }
  }

  servers(): FakeServer[] {
    return [...this.regions.values()].flatMap((region) => [...region.servers.values()]);
  }

  /** `POST servers`, `GET servers`, `POST servers/action`, `DELETE ports`. */
  nameOf({ method, path }: Omit<FakeRequest, 'name'>): string {
    const [service, ...rest] = path.split('/').slice(1);
    const [kind = '', , sub] = rest.slice(service === 'load-balancer' ? 3 : 2);
    return `${method} ${kind}${sub === undefined ? '' : `/${sub}`}`;
  }

  handle(request: FakeRequest): FakeReply {
    const [service = '', regionName = '', , ...path] = request.path.split('/').slice(1);
    try {
      if (service === 'identity') return this.#identity(request);
      if (!this.#isKnown(String(request.headers['x-auth-token'])))
        throw new OpenStackApiError(401, 'error', 'The request you have made requires authentication.');
      this.#checkAccessRules(service, request);
      if (this.#buckets.get(regionName)?.take() === false) {
        this.throttled += 1;
        return { status: 429, headers: { 'retry-after': '1' }, body: '<html>429 Too Many Requests</html>' };
      }
      const body =
        request.body.length === 0 ? {} : (JSON.parse(request.body.toString('utf8')) as Record<string, unknown>);
      const { method, query } = request;
      if (service === 'compute') {
        this.#checkMicroversion(String(request.headers['openstack-api-version'] ?? 'compute 2.1'));
        return json(this.#nova.get(regionName)?.handle(method, path, query, body));
      }
      if (service === 'network') return json(this.#neutron.get(regionName)?.handle(method, path, query, body));
      if (service === 'load-balancer')
        return json(this.regions.get(regionName)?.octavia.handle(method, path, query, body, this.settings.pageSize));
      if (service === 'volumev3') {
        const { dataVolumes, cinder } = this.regions.get(regionName) ?? {};
        return json(dataVolumes?.handle(request, path, body, this.settings) ?? cinder?.handle(method, path, query));
      }
      return json(this.#images(regionName, method, path, query));
    } catch (error) {
      if (!(error instanceof OpenStackApiError)) throw error;
      if (service === 'load-balancer')
        return json({ status: error.status, body: { faultcode: error.kind, faultstring: error.message } });
      // Glance returns errors in WebOb's format.
      if (service === 'image')
        return json({
          status: error.status,
          body: { message: `${error.message}<br /><br />\n\n\n`, title: error.kind },
        });
      const text = { code: error.status, message: error.message, type: error.kind };
      return json({ status: error.status, body: { [service === 'network' ? 'NeutronError' : error.kind]: text } });
    }
  }

  #checkMicroversion(header: string): void {
    const requested = Number(/^compute 2\.(\d+)$/.exec(header)?.[1]);
    const max = this.settings.microversion;
    if (requested <= max) return;
    const range = `Minimum is 2.1 and maximum is 2.${max}.`;
    throw new OpenStackApiError(406, 'computeFault', `Version 2.${requested} is not supported by the API. ${range}`);
  }

  /** As keystonemiddleware does: a rule must match the whole path, including the prefix of the catalog's URL. */
  #checkAccessRules(service: string, { method, path }: FakeRequest): void {
    const matches = (pattern: string): boolean =>
      new RegExp(`^${pattern.replace(/\*\*?/g, (stars) => (stars === '*' ? '[^/]+' : '.*'))}$`).test(path);
    const { accessRules: rules } = this.settings;
    if (rules?.some((rule) => rule.service === service && rule.method === method && matches(rule.path)) !== false)
      return;
    this.denied.push(`${method} ${path}`);
    throw new OpenStackApiError(401, 'error', 'The request you have made requires authentication.');
  }

  #isKnown(token: string): boolean {
    return this.#clock() < (this.tokens.get(token) ?? 0);
  }

  #identity(request: FakeRequest): FakeReply {
    const { auth } = JSON.parse(request.body.toString('utf8')) as {
      auth: {
        identity: {
          password?: { user: { password: string } };
          application_credential?: { secret: string };
          token?: { id: string };
        };
        scope?: unknown;
      };
    };
    const { password, application_credential: credential, token: existingToken } = auth.identity;
    if (existingToken !== undefined && !this.#isKnown(existingToken.id))
      throw new OpenStackApiError(404, 'error', 'Failed to validate token');
    const secret =
      existingToken === undefined ? (password?.user.password ?? credential?.secret) : this.settings.password;
    if (secret !== this.settings.password)
      throw new OpenStackApiError(401, 'error', 'The request you have made requires authentication.');
    if (password !== undefined && this.settings.requiresMfa) {
      const receipt = { receipt: { methods: ['password'] }, required_auth_methods: [['password', 'totp']] };
      return { status: 401, headers: { 'openstack-auth-receipt': randomUUID() }, body: JSON.stringify(receipt) };
    }
    const id = randomUUID();
    const now = this.#clock();
    this.tokens.set(id, now + this.settings.tokenMs);
    const endpoints = (service: string): object[] =>
      [...this.regions.keys()]
        .filter((name) => service !== 'load-balancer' || this.regions.get(name).octavia.providers.length > 0)
        .map((region) => ({
          interface: 'public',
          region_id: region,
          url: `${this.base}/${service}/${region}/v2.1`,
        }));
    const catalog = ['compute', 'network', 'image', 'volumev3', 'load-balancer'].map((type) => ({
      type,
      name: type,
      endpoints: endpoints(type),
    }));
    const isScoped = auth.scope !== undefined || credential !== undefined;
    const token = {
      issued_at: new Date(now).toISOString(),
      expires_at: new Date(now + this.settings.tokenMs).toISOString(),
      ...(isScoped ? { project: { id: 'project' }, catalog } : {}),
    };
    return { status: 201, headers: { 'x-subject-token': id }, body: JSON.stringify({ token }) };
  }

  #images(regionName: string, method: string, [, id = '']: readonly string[], query: URLSearchParams) {
    this.regions.get(regionName)?.advance();
    const images = this.regions.get(regionName)?.images ?? new Map<string, { id: string }>();
    if (method === 'DELETE') {
      if ((images.get(id) as { protected?: boolean } | undefined)?.protected)
        throw new OpenStackApiError(403, 'Forbidden', `Image ${id} is protected and cannot be deleted.`);
      if (!images.delete(id)) throw new OpenStackApiError(404, 'error', `No image found with ID ${id}`);
      return { status: 204 };
    }
    const one = images.get(id);
    if (one !== undefined) return { status: 200, body: one };
    if (id !== '') throw new OpenStackApiError(404, 'Not Found', `No image found with ID ${id}`);
    const filters = [...query].filter(([key]) => !['limit', 'marker'].includes(key));
    const listed = [...images.values()].filter((image) => !('os_hidden' in image));
    const found = listed.filter((image) =>
      filters.every(([key, value]) => String((image as Record<string, unknown>)[key]) === value),
    );
    const { page, next } = this.#pager.page(found, query, this.settings.pageSize);
    return { status: 200, body: { images: page, next } };
  }
}

function json(response: { readonly status: number; readonly body?: unknown } | undefined): FakeReply {
  if (response === undefined) return { status: 404, body: '<html>no such region</html>' };
  return {
    status: response.status,
    headers: { 'content-type': 'application/json', 'x-openstack-request-id': `req-${randomUUID()}` },
    ...(response.body === undefined ? {} : { body: JSON.stringify(response.body) }),
  };
}
