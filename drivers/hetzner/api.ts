/** The Hetzner Cloud API. Every request is rate limited and retried here, and every reply is validated. */
import * as v from 'valibot';
import { chunk } from 'es-toolkit/array';

import { type Pace, realPace } from '../../src/concurrency/clock.ts';
import { pollDelayMs } from '../../src/concurrency/poll.ts';
import { LOOK_RETRY, type RetryPolicy, withRetry } from '../../src/concurrency/retry.ts';
import { BeltError } from '../../src/errors.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import { type Budget, budgetOf } from './budget.ts';
import { actionError, errorOf, ignoring } from './errors.ts';
import { send } from './http.ts';
import type { HetznerOptions } from './options.ts';
import { Action, Started } from './schemas.ts';

export const PAGE_SIZE = 50;
const PAGES_MAX = 400;
/** How often a list that shrinks between two pages is read again. */
const REREADS = 3;
const ACTIONS_PER_CALL = 25;
/** How long an action may take, ms. */
export const ACTION_MS = 600_000;

export const TOKEN_REQUIRED = { message: 'A Hetzner Cloud token is required', hint: askFor('HCLOUD_TOKEN') };

export interface ApiPorts {
  readonly pace?: Pace;
  readonly retry?: RetryPolicy;
}

const Refusal = v.object({ error: v.object({ code: v.string(), message: v.string() }) });
const Pagination = v.object({
  meta: v.object({
    pagination: v.object({ next_page: v.nullable(v.number()), total_entries: v.nullable(v.number()) }),
  }),
});

/** Throws `driver_unavailable` for a reply that does not match the schema. */
export function parse<S extends v.GenericSchema>(schema: S, reply: unknown, path: string): v.InferOutput<S> {
  const result = v.safeParse(schema, reply, { abortEarly: true });
  if (result.success) return result.output;
  const field = v.getDotPath(result.issues[0]) ?? 'body';
  throw new BeltError('driver_unavailable', `Hetzner returned an invalid response for ${path} (${field})`);
}

/** The value under `key` of a reply. */
export function field<S extends v.GenericSchema>(reply: unknown, key: string, schema: S): v.InferOutput<S> {
  return parse(schema, (reply as Record<string, unknown> | null)?.[key], key);
}

/** A project's API for the length of one operation. */
export class Api {
  readonly options: HetznerOptions;
  readonly signal: AbortSignal;
  readonly pace: Pace;
  readonly #ports: ApiPorts;
  readonly #token: string;
  readonly #budget: Budget;

  /** Throws `config` without a token. */
  constructor(options: HetznerOptions, ports: ApiPorts, signal: AbortSignal) {
    if (options.token === undefined)
      throw new BeltError('config', TOKEN_REQUIRED.message, { hint: TOKEN_REQUIRED.hint });
    this.options = options;
    this.signal = signal;
    this.pace = ports.pace ?? realPace;
    this.#ports = ports;
    this.#token = options.token;
    this.#budget = budgetOf(options, this.pace);
  }

  /** The same API, but it gives up within seconds if the cloud is down. */
  look(): Api {
    return new Api(this.options, { ...this.#ports, retry: LOOK_RETRY }, this.signal);
  }

  retrying<T>(call: (attempt: number) => Promise<T>): Promise<T> {
    return withRetry(call, this.signal, { pace: this.pace, policy: this.#ports.retry });
  }

  /** Sends a request without retrying. After `driver_unavailable` it may have taken effect. */
  async once(method: string, path: string, body?: object): Promise<unknown> {
    await this.#budget.spend(method, this.signal);
    const url = new URL(`${this.options.api_url.replace(/\/+$/, '')}/${path}`);
    const { status, headers, body: text } = await send(method, url, this.#token, body, this.signal);
    this.#budget.limiter.learn('hour', Number(headers['ratelimit-remaining'] || Number.NaN));
    const reply = status === 204 ? {} : readJson(text);
    if (status >= 200 && status < 300) return parse(v.looseObject({}), reply, url.pathname);
    const { code, message } = v.is(Refusal, reply) ? reply.error : { code: '', message: `status ${status}` };
    const error = errorOf(code, message.replaceAll(this.#token, '***'), status, headers['retry-after']);
    if (error.retryAfterMs !== undefined) this.#budget.limiter.throttled('hour', error.retryAfterMs);
    throw error;
  }

  /** Sends a request that is safe to repeat. */
  call(method: string, path: string, body?: object): Promise<unknown> {
    return this.retrying(() => this.once(method, path, body));
  }

  /** One resource, or null if it does not exist. */
  get<S extends v.GenericSchema>(kind: string, id: number | string, schema: S): Promise<v.InferOutput<S> | null> {
    const read = async () => field(await this.once('GET', `${kind}s/${encodeURIComponent(id)}`), kind, schema);
    return this.retrying(read).catch(ignoring('not_found'));
  }

  /** Every page of a list, such as `server` for `GET /servers`. Throws rather than return a part of it. */
  async list<S extends v.GenericSchema>(
    kind: string,
    schema: S,
    query: Readonly<Record<string, string>> = {},
  ): Promise<v.InferOutput<S>[]> {
    const path = `${kind}s`;
    const read = async (page: number) => {
      const search = new URLSearchParams({ ...query, page: String(page), per_page: String(PAGE_SIZE) });
      const reply = await this.once('GET', `${path}?${search}`);
      return { items: field(reply, path, v.array(schema)), ...parse(Pagination, reply, path).meta.pagination };
    };
    let found: v.InferOutput<S>[] = [];
    for (let page = 1, before = 0, rereads = 0; page <= PAGES_MAX && rereads <= REREADS;) {
      const { items, next_page: next, total_entries: total } = await this.retrying(() => read(page));
      found.push(...items);
      // A deletion moves an item back onto a page that was already read.
      const isShort = (total ?? 0) < before || (next === null && found.length < (total ?? 0));
      if (isShort) [found, page, before, rereads] = [[], 1, 0, rereads + 1];
      else if (next === null) return found;
      else [page, before] = [page + 1, total ?? 0];
    }
    throw new BeltError('driver_unavailable', `Hetzner did not return a complete list of ${path}`);
  }

  /** Deleting what does not exist succeeds. */
  async delete(kind: string, id: number | string): Promise<void> {
    await this.call('DELETE', `${kind}s/${encodeURIComponent(id)}`).catch(ignoring('not_found'));
  }

  /** Starts an action on a resource. */
  async start(kind: string, id: number | string, command: string, body: object = {}): Promise<Action[]> {
    const path = `${kind}s/${encodeURIComponent(id)}/actions/${command}`;
    return parse(Started, await this.call('POST', path, body), path);
  }

  /** Starts an action and waits until it has succeeded. */
  async run(kind: string, id: number, command: string, body: object = {}): Promise<void> {
    await this.succeed(await this.start(kind, id, command, body));
  }

  /** Throws the first failure of the actions, or `timeout`. */
  async succeed(started: readonly Action[]): Promise<void> {
    for (const action of await this.settle(started)) {
      const error = actionError(action);
      if (error !== null) throw error;
      if (action.status === 'running')
        throw new BeltError('timeout', `Timed out waiting for Hetzner to finish ${action.command}`, {
          hint: { rerun: true },
        });
    }
  }

  /** Polls until no action is running, or `forMs` has passed. Returns their last states. */
  async settle(started: readonly Action[], forMs = ACTION_MS): Promise<Action[]> {
    const end = this.pace.now() + forMs;
    let actions = [...started];
    // Polls begin after about a second, because each one counts towards the rate limit.
    for (let poll = 3; actions.some(isRunning) && this.pace.now() < end; poll += 1) {
      await this.pace.sleep(pollDelayMs(poll, actions.length), this.signal);
      actions = await this.refresh(actions, true);
    }
    return actions;
  }

  /** The current states of these actions, in the same order. `stopsEarly` saves requests once one is still running. */
  async refresh(actions: readonly Action[], stopsEarly = false): Promise<Action[]> {
    const current = new Map<number, Action>();
    for (const some of chunk(actions.filter(isRunning), ACTIONS_PER_CALL)) {
      const reply = await this.call('GET', `actions?${some.map(({ id }) => `id=${id}`).join('&')}`);
      for (const action of field(reply, 'actions', v.array(Action))) current.set(action.id, action);
      if (stopsEarly && [...current.values()].some(isRunning)) break;
    }
    return actions.map((action) => current.get(action.id) ?? action);
  }
}

export const isRunning = ({ status }: Action): boolean => status === 'running';

function readJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
