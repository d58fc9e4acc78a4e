/** Calls a DNS provider's JSON API with a bearer token. */
import * as v from 'valibot';
import { redact, secretsIn } from '../../../input/secrets.ts';

import { dnsFailure, type ZoneOptions, DNS_PAGES_MAX } from './zone.ts';
import type { HttpReply } from '../../../http/send.ts';
import { quoteMachine } from '../../../swarm/client/agent-errors.ts';
import { withHttpRetries, sendHttp } from '../../../http/send.ts';

const RETRY_MS = 30_000;

export class DnsApi {
  readonly #base: string;
  readonly #token: string;
  readonly #options: ZoneOptions;

  constructor(base: string, options: ZoneOptions) {
    this.#base = options.env['BELT_DNS_ENDPOINT'] ?? base;
    this.#token = options.env['BELT_DNS_TOKEN'] ?? '';
    this.#options = options;
  }

  /** A write is not repeated after a lost reply. The next update lists the zone again. Throws `failed`. */
  async call<T>(method: string, path: string, schema: v.GenericSchema<unknown, T>, body?: object): Promise<T> {
    const { zone, signal, env } = this.#options;
    const headers = { authorization: `Bearer ${this.#token}`, 'content-type': 'application/json' };
    const send = (): Promise<HttpReply> =>
      sendHttp({
        method,
        url: this.#base + path,
        headers,
        body: body && JSON.stringify(body),
        idleMs: 20_000,
        signal,
      }).catch((error: Error) => {
        throw dnsFailure(zone, `no response (${redact(error.message, secretsIn(env))})`);
      });
    const isTransient = ({ status }: HttpReply): boolean => status === 429 || status === 423;
    const reply = await withHttpRetries(send, { signal, forMs: RETRY_MS, isTransient });

    const text = reply.body.toString();
    if (reply.status >= 300) {
      const message = /"message":\s*"((?:[^"\\]|\\.){1,200})/.exec(redact(text, secretsIn(env)))?.[1] ?? 'no reason';
      throw dnsFailure(zone, `status ${reply.status}. ${quoteMachine('The provider', message)}`);
    }
    const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), text || '{}');
    if (!parsed.success) throw dnsFailure(zone, 'the provider returned an invalid response');
    return parsed.output as T;
  }

  /** Numbered pages shift when someone else changes the zone, so the count must match on every page. */
  async pages<T extends { readonly id: string | number }>(
    read: (page: number) => Promise<{ items: readonly T[]; total: number }>,
  ): Promise<T[]> {
    const all = new Map<T['id'], T>();
    let expected: number | undefined;
    for (let page = 1; page <= DNS_PAGES_MAX; page += 1) {
      const { items, total } = await read(page);
      expected ??= total;
      for (const item of items) all.set(item.id, item);

      if (total === expected && all.size === total) return [...all.values()];
      if (total !== expected || items.length === 0) break;
    }
    throw dnsFailure(this.#options.zone, 'the list of records is incomplete');
  }
}
