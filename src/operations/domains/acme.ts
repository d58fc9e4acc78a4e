/** Orders certificates with acme-client. The proxies answer the HTTP challenges by themselves. */
import { createPrivateKey } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import acme from 'acme-client';
import type { KeyPair } from '../../planning/domains/traefik.ts';
import { LETS_ENCRYPT } from '../../planning/domains/settings.ts';
import type { StoredProxy } from '../../swarm/domains/records.ts';
import { parseChain, whyUnusable } from '../../swarm/domains/certificate-chain.ts';
import { newSiteKey } from '../../swarm/domains/key-ring.ts';
import { type HttpReply, sendHttp } from '../../http/send.ts';
import { within } from '../../concurrency/clock.ts';

const ORDER_MS = 120_000;
const RATE_LIMIT_MS = { usual: 3_600_000, most: 7 * 86_400_000 } as const;
/** A server error is retried within the order, unless the server asks for a longer pause. */
const RETRIES = { most: 5, firstMs: 1_000, longestMs: 60_000 } as const;
/** Let's Encrypt refuses an account with such a contact, which the user has copied from an example. */
const EXAMPLE_CONTACT = /[@.]example\.(com|net|org)$/i;

function retryAfterMs({ headers }: HttpReply): number | null {
  const given = headers['retry-after'] ?? '';
  const ms = Number(given) * 1000 || Date.parse(given) - Date.now();
  return ms > 0 ? Math.min(ms, RATE_LIMIT_MS.most) : null;
}

/** acme-client has one HTTP client for the process, so only one account may be in use at a time. */
export class AcmeAccount {
  /** How long the server has asked the last order to wait, ms. */
  waitMs = 0;
  readonly #client: acme.Client;
  readonly #proxy: StoredProxy;
  #isRegistered = false;

  constructor(proxy: StoredProxy, accountKey: string) {
    const directoryUrl = proxy.settings?.acme_server ?? LETS_ENCRYPT;
    this.#client = new acme.Client({
      directoryUrl,
      accountKey,
      backoffAttempts: 12,
      backoffMin: 500,
      backoffMax: 5_000,
    });
    this.#proxy = proxy;
  }

  /** Rejects with the server's explanation. */
  async order(host: string, signal: AbortSignal): Promise<KeyPair> {
    const client = this.#client;
    this.#useOwnSender(within(ORDER_MS, signal));
    this.waitMs = 0;
    await this.#register();

    const order = await client.createOrder({ identifiers: [{ type: 'dns', value: host }] });
    for (const { status, challenges } of await client.getAuthorizations(order)) {
      if (status === 'valid') continue;
      const challenge = challenges.find(({ type }) => type === 'http-01');
      if (challenge === undefined) throw new Error('the server offers no HTTP challenge');
      await client.completeChallenge(challenge);
      await client.waitForValidStatus(challenge);
    }
    await client.waitForValidStatus(order);

    const key = newSiteKey();
    const [, request] = await acme.crypto.createCsr({ altNames: [host] }, key);
    const chain = parseChain(await client.getCertificate(await client.finalizeOrder(order, request)));
    if (chain[0]?.checkHost(host) === undefined || !chain[0].checkPrivateKey(createPrivateKey(key)))
      throw new Error('the server returned a certificate for another name or key');

    const flaw = whyUnusable(chain, Date.now());
    if (flaw !== null) throw new Error(`the server returned an unusable certificate: ${flaw}`);
    return { chain: chain.join(''), key };
  }

  async #register(): Promise<void> {
    if (this.#isRegistered) return;

    const { email = '' } = this.#proxy.settings ?? {};
    const hasContact = email !== '' && !EXAMPLE_CONTACT.test(email);
    try {
      await this.#client.createAccount({
        termsOfServiceAgreed: true,
        ...(hasContact && { contact: [`mailto:${email}`] }),
      });
    } catch (error) {
      // The library then updates an existing account, and some servers reject an update without a contact.
      if (!this.#hasAccount()) throw error;
    }
    this.#isRegistered = true;
  }

  #hasAccount(): boolean {
    try {
      return this.#client.getAccountUrl() !== '';
    } catch {
      return false;
    }
  }

  /** The library's own sender has no time limit, and sleeps for as long as a rate limit lasts. */
  #useOwnSender(signal: AbortSignal): void {
    acme.axios.defaults.adapter = async (config) => {
      const send = (): Promise<HttpReply> =>
        sendHttp({
          method: config.method?.toUpperCase() ?? 'GET',
          url: config.url ?? '',
          headers: config.headers.toJSON(true) as Record<string, string>,
          body: config.data,
          ca: this.#proxy.acmeCa ?? undefined,
          idleMs: 30_000,
          maxBytes: 40_000,
          signal,
        });

      // If the server has used up the request's nonce, the library signs the request again.
      let reply = await send();
      for (let retry = 0; reply.status >= 500 && retry < RETRIES.most; retry += 1) {
        const pauseMs = retryAfterMs(reply) ?? RETRIES.firstMs * 2 ** retry;
        if (pauseMs > RETRIES.longestMs) break;
        await sleep(pauseMs, undefined, { signal });
        reply = await send();
      }

      const { status, headers, body } = reply;
      if (status === 429) this.waitMs = retryAfterMs(reply) ?? RATE_LIMIT_MS.usual;
      if (status >= 500) this.waitMs = retryAfterMs(reply) ?? 0;
      return { status, statusText: '', headers: headers as Record<string, string>, data: body.toString(), config };
    };
  }
}
