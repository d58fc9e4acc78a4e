/**
 * DigitalOcean's API as belt calls it: typed, paced, retried in one place, and with every answer checked. do-wrapper
 * makes the requests; what it lacks (a deadline, rate headers, `names`, VPCs, paging of 200) is put in here, at the one
 * helper all its modules share.
 */
import * as v from 'valibot';
import { gather } from '../../src/concurrency/fan-out.ts';
import { BeltError, failureIn } from '../../src/errors.ts';
import { RateLimiter } from '../../src/concurrency/rate-limit.ts';
import { realPace, type Pace, untilAborted } from '../../src/concurrency/clock.ts';
import { LOOK_RETRY, withRetry, type RetryPolicy } from '../../src/concurrency/retry.ts';
import { httpAgents } from '../../src/http/proxy.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import {
  Account,
  type Action,
  actionsIn,
  check,
  Droplet,
  DropletSnapshot,
  Firewall,
  Key,
  Member,
  Size,
  Volume,
  VolumeAction,
  Vpc,
} from './responses.ts';
import type { CreateBody } from './batch.ts';
import { limitsOf } from './estimate.ts';
import { failureOf, isNotFound, responseOf, UnknownEffect } from './errors.ts';
import type { DigitalOceanOptions } from './options.ts';
import { allPages } from './pages.ts';
import { LoadBalancer } from './load-balancer-body.ts';
import { noteFailedRequest } from '../../src/provision/failed-requests.ts';

/** What a request, and its connection, are given, ms: creating ten droplets takes the API a few seconds. */
const TIMEOUT = { connect: 5_000, request: 30_000 };

/** A request helper of do-wrapper; its types say less. */
interface Helper {
  apiUrl: string;
  requestBuilder(options: unknown): object;
  request(options: { actionPath: string; method?: string; qs?: object; body?: object }): Promise<unknown>;
}
export interface ApiPorts {
  readonly pace?: Pace;
  readonly retry?: RetryPolicy;
}

/** How long an unused connection stays open, ms. */
const IDLE_MS = 5_000;

export class DigitalOceanApi {
  readonly #helper: Helper;
  readonly #limiter: RateLimiter;
  readonly pace: Pace;
  readonly #ports: ApiPorts;

  private constructor(helper: Helper, limiter: RateLimiter, ports: ApiPorts) {
    this.#helper = helper;
    this.#ports = ports;
    this.pace = ports.pace ?? realPace;
    this.#limiter = limiter;
  }

  /** The same account with less patience when it is down. */
  look(): DigitalOceanApi {
    return new DigitalOceanApi(this.#helper, this.#limiter, { ...this.#ports, retry: LOOK_RETRY });
  }

  /** Loads do-wrapper and points it at the account. Throws `config` without a token. */
  static async open(options: DigitalOceanOptions, ports: ApiPorts = {}): Promise<DigitalOceanApi> {
    if (options.token === undefined)
      throw new BeltError('config', 'A DigitalOcean token is required', { hint: askFor('DIGITALOCEAN_ACCESS_TOKEN') });
    const module = (await import('do-wrapper')) as unknown as { default: unknown };
    const DigitalOcean = ((module.default as { default?: unknown }).default ?? module.default) as new (
      token: string,
    ) => { account: { requestHelper: Helper } };
    const helper = new DigitalOcean(options.token).account.requestHelper;
    const api = new DigitalOceanApi(helper, new RateLimiter(limitsOf(options), ports.pace ?? realPace), ports);
    api.#equip(options);
    return api;
  }

  #equip(options: DigitalOceanOptions): void {
    const build = this.#helper.requestBuilder.bind(this.#helper);
    this.#helper.apiUrl = options.api_url.replace(/\/*$/, '/');
    const note = (response: { headers: Record<string, string | undefined> }): object => {
      const remaining = response.headers['ratelimit-remaining'];
      // The 429 of a burst, which has retry-after, reports 0 whatever is left of the hour.
      if (remaining !== undefined && response.headers['retry-after'] === undefined)
        this.#limiter.learn('hour', Number(remaining));
      return response;
    };
    const agents = httpAgents(options.api_url, process.env, { keepAlive: true }, IDLE_MS);
    this.#helper.requestBuilder = (request) => ({
      ...build(request),
      timeout: TIMEOUT,
      followRedirect: false,
      agent: agents,
      hooks: { afterResponse: [note] },
    });
  }

  /** One call, paced and not repeated. Throws `BeltError`, or {@link UnknownEffect}. */
  async #once(
    method: string,
    path: string,
    qs: object,
    body: object | undefined,
    signal: AbortSignal,
  ): Promise<unknown> {
    await this.#limiter.acquire('hour', 1, signal);
    await this.#limiter.acquire('minute', 1, signal);
    try {
      return await this.#helper.request({ actionPath: path, method, qs, ...(body === undefined ? {} : { body }) });
    } catch (thrown) {
      const { error, effect } = failureOf(thrown, this.pace.now(), { method, path });
      noteFailedRequest(`${method} /v2/${path}`, error.message, responseOf(thrown));
      if (error.code === 'driver_throttled')
        this.#limiter.throttled(
          error.retryAfterMs !== undefined && error.retryAfterMs > 60_000 ? 'hour' : 'minute',
          error.retryAfterMs ?? 5_000,
        );
      if (effect === 'unknown') throw new UnknownEffect(error);
      throw error;
    }
  }

  /** A call that may be repeated: reading, deleting, and acts that say so when they are done already. */
  async #safe(
    method: string,
    path: string,
    qs: object,
    body: object | undefined,
    signal: AbortSignal,
  ): Promise<unknown> {
    return withRetry(
      async () => {
        try {
          const answer = this.#once(method, path, qs, body, signal);
          // do-wrapper heeds no signal: a silent cloud would hold up who gives up.
          return await (method === 'GET' ? untilAborted(answer, signal) : answer);
        } catch (error) {
          throw error instanceof UnknownEffect ? error.error : error;
        }
      },
      signal,
      { pace: this.pace, policy: this.#ports.retry },
    );
  }

  #all<S extends v.GenericSchema>(
    path: string,
    key: string,
    item: S,
    qs: object,
    signal: AbortSignal,
  ): Promise<v.InferOutput<S>[]> {
    return allPages(path, key, item, (page) => this.#safe('GET', path, { ...qs, ...page }, undefined, signal));
  }

  /**
   * Creates up to ten droplets in one call. Throws `BeltError` when nothing was made, {@link UnknownEffect} when that
   * is not known.
   */
  async createDroplets(body: CreateBody, signal: AbortSignal): Promise<Droplet[]> {
    const reply = await this.#once('POST', 'droplets', {}, body, signal);
    const checked = v.safeParse(v.object({ droplets: v.array(Droplet) }), reply);
    if (!checked.success || !checked.output.droplets.some(({ name }) => body.names.includes(name)))
      throw new UnknownEffect(
        new BeltError(
          'driver_unavailable',
          "DigitalOcean's response to a create request contains none of the requested droplets",
        ),
      );
    return checked.output.droplets;
  }

  /** All of the account, of other clusters and other tools too. */
  async countDroplets(signal: AbortSignal): Promise<number> {
    const Total = v.object({ meta: v.object({ total: v.number() }) });
    return check(Total, await this.#safe('GET', 'droplets', { per_page: 1 }, undefined, signal), 'droplets').meta.total;
  }
  dropletsByTag(tag: string, signal: AbortSignal): Promise<Droplet[]> {
    return this.droplets(signal, [{ tag_name: tag }], ({ tags }) => tags.includes(tag));
  }
  /** The API ignores the case of a name. */
  dropletsByName(names: readonly string[], signal: AbortSignal): Promise<Droplet[]> {
    const wanted = new Set(names.map((name) => name.toLowerCase()));
    const queries = [...wanted].map((name) => ({ name }));
    return this.droplets(signal, queries, ({ name }) => wanted.has(name.toLowerCase()));
  }
  /** Those with GPUs are on a list of their own, which takes no tag; who may not have it has none. */
  async droplets(
    signal: AbortSignal,
    queries: object[] = [{}],
    isWanted = (_one: Droplet) => true,
  ): Promise<Droplet[]> {
    const list = (its: object) => this.#all('droplets', 'droplets', Droplet, its, signal);
    const gpus = list({ type: 'gpus' }).catch((error: unknown) => {
      if (failureIn(error).retryable) throw error;
      return [];
    });
    const [usual, others] = await Promise.all([gather(queries, 8, list), gpus]);
    return [...new Map([...usual, ...others.filter(isWanted)].map((one) => [one.id, one])).values()];
  }
  /** Null if the droplet does not exist. */
  async droplet(id: string, signal: AbortSignal): Promise<Droplet | null> {
    const answer = await this.find(`droplets/${encodeURIComponent(id)}`, signal);
    return answer === null ? null : check(v.object({ droplet: Droplet }), answer, 'droplets').droplet;
  }
  async tagNames(signal: AbortSignal): Promise<string[]> {
    return (await this.#all('tags', 'tags', v.object({ name: v.string() }), {}, signal)).map(({ name }) => name);
  }
  async act(id: string, type: string, more: object, signal: AbortSignal): Promise<Action[]> {
    return actionsIn(
      await this.#safe('POST', `droplets/${encodeURIComponent(id)}/actions`, {}, { type, ...more }, signal),
    );
  }
  async actByTag(tag: string, type: string, signal: AbortSignal): Promise<Action[]> {
    return actionsIn(await this.#safe('POST', 'droplets/actions', { tag_name: tag }, { type }, signal));
  }
  async action(droplet: number, id: number, signal: AbortSignal): Promise<Action | undefined> {
    return actionsIn(await this.find(`droplets/${droplet}/actions/${id}`, signal))[0];
  }
  async destroy(id: string, signal: AbortSignal): Promise<void> {
    await this.#safe('DELETE', `droplets/${encodeURIComponent(id)}`, {}, undefined, signal);
  }
  /** One call, not repeated: two would be two snapshots. `unknown`: the answer was lost, or the droplet was busy. */
  async snapshot(id: string, name: string, signal: AbortSignal): Promise<'asked' | 'unknown'> {
    try {
      await this.#once('POST', `droplets/${encodeURIComponent(id)}/actions`, {}, { type: 'snapshot', name }, signal);
      return 'asked';
    } catch (error) {
      if (error instanceof UnknownEffect) return 'unknown';
      throw error;
    }
  }
  snapshots(signal: AbortSignal): Promise<DropletSnapshot[]> {
    return this.#all('snapshots', 'snapshots', DropletSnapshot, { resource_type: 'droplet' }, signal);
  }
  async deleteSnapshot(id: string, signal: AbortSignal): Promise<void> {
    await this.#safe('DELETE', `snapshots/${encodeURIComponent(id)}`, {}, undefined, signal);
  }
  async tagImages(tag: string, ids: readonly string[], signal: AbortSignal): Promise<void> {
    await this.createTag(tag, signal);
    await this.#tag('POST', tag, 'image', [...ids], signal);
  }
  /** Puts the tag on droplets, or takes it off. */
  async tagDroplets(tag: string, on: boolean, ids: readonly number[], signal: AbortSignal): Promise<void> {
    if (on) await this.createTag(tag, signal);
    await this.#tag(on ? 'POST' : 'DELETE', tag, 'droplet', ids.map(String), signal);
  }
  async #tag(
    method: 'POST' | 'DELETE',
    tag: string,
    resource_type: string,
    ids: string[],
    signal: AbortSignal,
  ): Promise<void> {
    const body = { resources: ids.map((resource_id) => ({ resource_id, resource_type })) };
    await this.#safe(method, `tags/${tag}/resources`, {}, body, signal);
  }
  async destroyByTag(tag: string, signal: AbortSignal): Promise<void> {
    await this.#safe('DELETE', 'droplets', { tag_name: tag }, undefined, signal);
  }
  keys(signal: AbortSignal): Promise<v.InferOutput<typeof Key>[]> {
    return this.#all('account/keys', 'ssh_keys', Key, {}, signal);
  }
  async addKey(name: string, publicKey: string, signal: AbortSignal): Promise<number> {
    return check(
      v.object({ ssh_key: Key }),
      await this.#safe('POST', 'account/keys', {}, { name, public_key: publicKey }, signal),
      'account/keys',
    ).ssh_key.id;
  }
  async renameKey(id: number, name: string, signal: AbortSignal): Promise<void> {
    await this.#safe('PUT', `account/keys/${id}`, {}, { name }, signal);
  }
  sizes(signal: AbortSignal): Promise<v.InferOutput<typeof Size>[]> {
    return this.#all('sizes', 'sizes', Size, {}, signal);
  }
  async account(signal: AbortSignal): Promise<{ droplet_limit: number; status: string }> {
    return check(Account, await this.#safe('GET', 'account', {}, undefined, signal), 'account').account;
  }
  vpcs(signal: AbortSignal): Promise<v.InferOutput<typeof Vpc>[]> {
    return this.#all('vpcs', 'vpcs', Vpc, {}, signal);
  }
  async createVpc(
    name: string,
    region: string,
    range: string,
    signal: AbortSignal,
  ): Promise<v.InferOutput<typeof Vpc>> {
    return check(
      v.object({ vpc: Vpc }),
      await this.#safe('POST', 'vpcs', {}, { name, region, ip_range: range }, signal),
      'vpcs',
    ).vpc;
  }
  vpcMembers(id: string, signal: AbortSignal): Promise<v.InferOutput<typeof Member>[]> {
    return this.#all(`vpcs/${encodeURIComponent(id)}/members`, 'members', Member, {}, signal);
  }
  async deleteVpc(id: string, signal: AbortSignal): Promise<void> {
    await this.#safe('DELETE', `vpcs/${encodeURIComponent(id)}`, {}, undefined, signal);
  }
  firewalls(signal: AbortSignal): Promise<v.InferOutput<typeof Firewall>[]> {
    return this.#all('firewalls', 'firewalls', Firewall, {}, signal);
  }
  async createFirewall(body: object, signal: AbortSignal): Promise<void> {
    await this.#safe('POST', 'firewalls', {}, body, signal);
  }
  async deleteFirewall(id: string, signal: AbortSignal): Promise<void> {
    await this.#safe('DELETE', `firewalls/${encodeURIComponent(id)}`, {}, undefined, signal);
  }
  /** Replaces all of the firewall; what is left out of `body` goes back to its default. */
  async updateFirewall(id: string, body: object, signal: AbortSignal): Promise<void> {
    await this.#safe('PUT', `firewalls/${encodeURIComponent(id)}`, {}, body, signal);
  }
  loadBalancers(signal: AbortSignal): Promise<LoadBalancer[]> {
    return this.#all('load_balancers', 'load_balancers', LoadBalancer, {}, signal);
  }
  volumes(signal: AbortSignal): Promise<Volume[]> {
    return this.#all('volumes', 'volumes', Volume, {}, signal);
  }
  volumeActions(id: string, signal: AbortSignal): Promise<v.InferOutput<typeof VolumeAction>[]> {
    return this.#all(`volumes/${encodeURIComponent(id)}/actions`, 'actions', VolumeAction, {}, signal);
  }
  /** A change that is safe to repeat. */
  send(
    method: 'POST' | 'PUT' | 'DELETE',
    path: string,
    body: object | undefined,
    signal: AbortSignal,
  ): Promise<unknown> {
    return this.#safe(method, path, {}, body, signal);
  }
  metrics(name: string, query: object, signal: AbortSignal): Promise<unknown> {
    return this.#safe('GET', `monitoring/metrics/${name}`, query, undefined, signal);
  }
  async deleteKey(id: string, signal: AbortSignal): Promise<void> {
    await this.#safe('DELETE', `account/keys/${encodeURIComponent(id)}`, {}, undefined, signal);
  }
  /** How many things carry the tag; null where there is no such tag. */
  async tagged(name: string, signal: AbortSignal): Promise<number | null> {
    const Tag = v.object({ tag: v.object({ resources: v.object({ count: v.number() }) }) });
    const answer = await this.find(`tags/${name}`, signal);
    return answer === null ? null : check(Tag, answer, 'tags').tag.resources.count;
  }
  /** What the path leads to; null where that is nothing. */
  async find(path: string, signal: AbortSignal): Promise<unknown> {
    return this.#safe('GET', path, {}, undefined, signal).catch((error) => {
      if (isNotFound(error)) return null;
      throw error;
    });
  }
  async deleteTag(name: string, signal: AbortSignal): Promise<void> {
    await this.#safe('DELETE', `tags/${name}`, {}, undefined, signal);
  }
  /** A tag must exist before a firewall can name it; one that exists already is left as it is. */
  async createTag(name: string, signal: AbortSignal): Promise<void> {
    await this.#safe('POST', 'tags', {}, { name }, signal);
  }
}
