/**
 * The client for one region's Nova, Neutron, Glance, Cinder and Octavia. It takes endpoints from the token's catalog,
 * shares one rate limiter and retry policy across all calls, and validates every response.
 */
import * as v from 'valibot';
import { BeltError, cmd } from '../../src/errors.ts';
import type { Pace } from '../../src/concurrency/clock.ts';
import type { RateLimiter } from '../../src/concurrency/rate-limit.ts';
import { LOOK_RETRY, type RetryPolicy } from '../../src/concurrency/retry.ts';
import { isConfidential } from '../../src/machines/option-effects.ts';
import { contentOf, hasStatus, noResponseError, responseError, safeNames } from './errors.ts';
import type { HttpResponse, Send } from './http.ts';
import type { Session, Token } from './identity.ts';
import { NoAnswer } from '../../src/http/send.ts';
import { callRegion, type RegionApi } from '../../src/provision/region-calls.ts';

/** Each service's possible catalog types and endpoint suffix. */
const SERVICES = {
  nova: { name: 'Nova', types: ['compute'], version: '' },
  neutron: { name: 'Neutron', types: ['network'], version: '/v2.0' },
  glance: { name: 'Glance', types: ['image'], version: '/v2' },
  cinder: { name: 'Cinder', types: ['volumev3', 'block-storage'], version: '' },
  octavia: { name: 'Octavia', types: ['load-balancer'], version: '/v2' },
} as const;
export type Service = keyof typeof SERVICES;

/**
 * Nova's preferred microversion is that of Train (2019). From 2.96 on, one failed server can cause a 500 for every list
 * in the project. Versions below 2.64 (Rocky) lack tags on create or server group policies.
 */
const MICROVERSION = { preferred: 79, minimum: 64 } as const;

/** The maximum page size. Larger limits are silently reduced. */
const PAGE = 1000;
const PAGES_MAX = 2_000;
const ITEMS_MAX = 200_000;

export interface Request {
  readonly query?: Readonly<Record<string, string | readonly string[]>>;
  readonly body?: object;
  /** The microversion for a service other than Nova, such as `volume 3.42`. */
  readonly version?: string | undefined;
}

export interface RegionPorts {
  readonly session: Session;
  readonly send: Send;
  readonly limiter: RateLimiter;
  readonly pace: Pace;
  readonly retry: RetryPolicy;
  readonly facts: RegionApi['options'];
  /** `public`, `internal` or `admin`. */
  readonly interface: string;
}

export class OpenStackRegion {
  readonly name: string;
  readonly ports: RegionPorts;
  #microversion = `${MICROVERSION.preferred}`;

  constructor(name: string, ports: RegionPorts) {
    this.name = name;
    this.ports = ports;
  }

  /** Returns a client for the same region that fails sooner when the region is down. */
  failFast(): OpenStackRegion {
    return new OpenStackRegion(this.name, { ...this.ports, retry: LOOK_RETRY });
  }

  /** Whether the catalog lists the service in this region. */
  async has(service: Service, signal: AbortSignal): Promise<boolean> {
    const token = await this.ports.session.token(signal, this.ports.retry);
    return this.#endpoints(service, token).some(({ region_id: region }) => region === this.name);
  }

  /**
   * Makes one rate-limited call, retried only after a token renewal. Throws {@link OpenStackFailure}, `interrupted`.
   */
  async once(service: Service, method: string, path: string, request: Request, signal: AbortSignal): Promise<unknown> {
    const { session, retry } = this.ports;
    const token = await session.token(signal, retry);
    let response = await this.#send(service, method, path, request, token, signal);
    // Services check the token before acting, so any call is safe to retry.
    if (response.status === 401)
      response = await this.#send(service, method, path, request, await session.token(signal, retry, token), signal);
    if (response.status === 406 && service === 'nova' && this.#lowerMicroversion(response.body))
      return this.once(service, method, path, request, signal);
    if (response.status < 300) return contentOf(SERVICES[service].name, response);
    const refusal = responseError(SERVICES[service].name, response);
    if (refusal.code === 'driver_throttled') this.ports.limiter.throttled('calls', refusal.retryAfterMs ?? 2_000);
    throw refusal;
  }

  /** Makes a call that is safe to retry. Throws `BeltError`. */
  call(service: Service, method: string, path: string, request: Request, signal: AbortSignal): Promise<unknown> {
    const { pace, retry: policy, session, facts } = this.ports;
    const api: RegionApi = {
      cloud: SERVICES[service].name,
      region: this.name,
      // An optional service can be down while the region's machines are fine.
      options: service === 'nova' || service === 'neutron' ? facts : {},
      login: (limit) => session.token(limit, policy),
      ping: (limit) => this.once(service, 'GET', path, { query: { limit: '1' } }, limit),
    };
    return callRegion(api, (limit) => this.once(service, method, path, request, limit), signal, { pace, policy });
  }

  /** Like {@link call}, but parses the response. Throws `driver` if it does not match the schema. */
  async read<S extends v.GenericSchema>(
    service: Service,
    path: string,
    schema: S,
    signal: AbortSignal,
    query: Request['query'] = {},
  ): Promise<v.InferOutput<S>> {
    return this.check(service, path, schema, await this.call(service, 'GET', path, { query }, signal));
  }

  check<S extends v.GenericSchema>(service: Service, path: string, schema: S, response: unknown): v.InferOutput<S> {
    const checked = v.safeParse(schema, response);
    if (checked.success) return checked.output;
    const [issue] = checked.issues;
    const where = `${v.getDotPath(issue) ?? ''} ${issue.message}`;
    throw new BeltError('driver', `Unexpected response from ${SERVICES[service].name} for ${path}: ${where}`);
  }

  /** Fetches all pages of a list. */
  async all<S extends v.GenericSchema<unknown, { readonly id: string }>>(
    service: Service,
    path: string,
    item: S,
    signal: AbortSignal,
    query: Request['query'] = {},
  ): Promise<v.InferOutput<S>[]> {
    const key =
      path
        .split('/')
        .at(service === 'octavia' ? -1 : 1)
        ?.replaceAll('-', '_') ?? '';
    const Links = v.optional(v.array(v.object({ rel: v.string(), href: v.optional(v.string(), '') })));
    // Glance returns `next`. The other services return links.
    const Page = v.object({ [key]: v.array(item), [`${key}_links`]: Links, next: v.optional(v.string()) });
    const found: v.InferOutput<S>[] = [];
    let marker: string | undefined;
    for (let page = 0; page < PAGES_MAX && found.length <= ITEMS_MAX; page += 1) {
      const at = marker === undefined ? {} : { marker };
      const read = await this.read(service, path, Page, signal, { ...query, limit: String(PAGE), ...at }).catch(
        (error: unknown) => {
          if (marker === undefined || !hasStatus(error, 400, 404)) throw error;
        },
      );
      if (read === undefined) {
        // The marker's item was deleted between two pages, so the list starts again.
        [found.length, marker] = [0, undefined];
        continue;
      }
      const items = read[key] as v.InferOutput<S>[];
      const links = (read[`${key}_links`] ?? []) as { rel: string; href: string }[];
      const next = (read.next as string | undefined) ?? links.find(({ rel }) => rel === 'next')?.href;
      found.push(...items);
      // The link's host may be internal to a proxy, so only its marker is used, and only after an empty page.
      marker = items.at(-1)?.id ?? new URLSearchParams(next?.split('?')[1]).get('marker') ?? undefined;
      if (next === undefined || marker === undefined || marker === at.marker) return found;
    }
    throw new BeltError(
      'driver',
      `${SERVICES[service].name} returned more than ${ITEMS_MAX} ${key} or ${PAGES_MAX} pages`,
    );
  }

  /** Deletes a resource. Succeeds if it no longer exists. */
  async remove(service: Service, path: string, signal: AbortSignal): Promise<void> {
    await this.call(service, 'DELETE', path, {}, signal).catch((error: unknown) => {
      if (!hasStatus(error, 404)) throw error;
    });
  }

  async #send(
    service: Service,
    method: string,
    path: string,
    { query = {}, body, version }: Request,
    token: Token,
    signal: AbortSignal,
  ): Promise<HttpResponse> {
    const url = new URL(`${this.#endpoint(service, token)}${path}`);
    for (const [key, value] of Object.entries(query))
      for (const one of typeof value === 'string' ? [value] : value) url.searchParams.append(key, one);
    const headers = {
      accept: 'application/json',
      'x-auth-token': token.id,
      ...(service === 'nova' ? { 'openstack-api-version': `compute 2.${this.#microversion}` } : {}),
      ...(version === undefined ? {} : { 'openstack-api-version': version }),
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    };
    await this.ports.limiter.acquire('calls', 1, signal);
    const call = { method, url, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
    return this.ports.send(call, signal).catch((error: unknown) => {
      if (signal.aborted)
        throw new BeltError('interrupted', `Interrupted during a request to ${SERVICES[service].name}`, {
          cause: signal.reason,
        });
      throw error instanceof NoAnswer ? noResponseError(SERVICES[service].name, error) : error;
    });
  }

  #endpoints(service: Service, { catalog }: Token): Token['catalog'][number]['endpoints'] {
    const listed = catalog.filter(({ type }) => (SERVICES[service].types as readonly string[]).includes(type));
    return listed.flatMap(({ endpoints }) => endpoints.filter((one) => one.interface === this.ports.interface));
  }

  /** Returns the service's URL. Throws `config` if the catalog does not list the service in this region. */
  #endpoint(service: Service, token: Token): string {
    const { name, version } = SERVICES[service];
    const all = this.#endpoints(service, token);
    const found = all.find(({ region_id: region }) => region === this.name);
    if (found === undefined) {
      const regions = safeNames(all.map(({ region_id: region }) => region)).filter((one) => !one.includes(' '));
      throw new BeltError(
        'config',
        `The cloud has no ${name} in region ${this.name} (available regions: ${regions.join(', ')})`,
        {
          hint: regions[0] === undefined ? undefined : cmd`belt cluster update region=${regions[0]}`,
        },
      );
    }
    if (!isConfidential(found.url))
      throw new BeltError('config', `The ${name} endpoint ${found.url} is not encrypted and would expose the token`, {
        hint: {
          commands: [cmd`openstack catalog list`],
          text: 'Set openstack.interface to an interface with https:// endpoints.',
        },
      });
    const url = found.url.replace(/\/+$/, '');
    return version === '' || /\/v\d[\d.]*$/.test(url) ? url : url + version;
  }

  /** Falls back to the cloud's highest microversion. Throws `config` if the cloud is too old. */
  #lowerMicroversion(errorText: string): boolean {
    const highest = Number(/maximum is 2\.(\d+)/i.exec(errorText)?.[1]);
    if (!Number.isFinite(highest) || highest >= Number(this.#microversion)) return false;
    if (highest < MICROVERSION.minimum)
      throw new BeltError(
        'config',
        `The cloud's Nova API supports version 2.${highest}, but belt requires 2.${MICROVERSION.minimum}`,
        {
          hint: 'Ask the cloud operator to upgrade to OpenStack Rocky (2018) or newer.',
        },
      );
    this.#microversion = String(highest);
    return true;
  }
}

/** The regions in which the catalog has Nova. */
export function regionsOf({ catalog }: Token, endpointInterface: string): string[] {
  const endpoints = catalog.filter(({ type }) => type === 'compute').flatMap((one) => one.endpoints);
  return [...new Set(endpoints.flatMap((one) => (one.interface === endpointInterface ? (one.region_id ?? []) : [])))];
}
