/**
 * Keystone authentication. All clients in a run share one token. It is renewed before it expires, and once after a
 * service rejects it. Concurrent callers share one renewal request.
 */
import * as v from 'valibot';
import { BeltError, failureIn, isBeltError, cmd } from '../../src/errors.ts';
import type { Pace } from '../../src/concurrency/clock.ts';
import { type RetryPolicy, withRetry } from '../../src/concurrency/retry.ts';
import { contentOf, noResponseError, messageIn, responseError } from './errors.ts';
import type { Send } from './http.ts';
import { NoAnswer } from '../../src/http/send.ts';

/** The URL and request body for a Keystone login. */
export interface Login {
  /** Ends in `/v3`. */
  readonly authUrl: string;
  readonly auth: object;
}

const Endpoint = v.object({ interface: v.string(), region_id: v.nullish(v.string()), url: v.string() });
const Catalog = v.array(v.object({ type: v.string(), endpoints: v.array(Endpoint) }));
const TokenReply = v.object({
  token: v.object({
    expires_at: v.string(),
    issued_at: v.string(),
    project: v.optional(v.object({ id: v.string() })),
    catalog: v.optional(Catalog),
  }),
});

export interface Token {
  readonly id: string;
  readonly catalog: v.InferOutput<typeof Catalog>;
  /** When to renew the token, by the local clock. */
  readonly freshUntilMs: number;
}

/** A token is renewed when this fraction of its lifetime remains, but at most `RENEW_MARGIN_MAX_MS` before it expires. */
const RENEW_FRACTION = 0.2;
const RENEW_MARGIN_MAX_MS = 120_000;

export interface SessionPorts {
  readonly send: Send;
  readonly pace: Pace;
}

export class Session {
  readonly #login: Login;
  readonly #ports: SessionPorts;
  #token: Token | undefined;
  #pendingLogin: { readonly retry: RetryPolicy; readonly token: Promise<Token> } | undefined;

  constructor(login: Login, ports: SessionPorts) {
    this.#login = login;
    this.#ports = ports;
  }

  /**
   * Returns a token that is not about to expire. `retry` applies while Keystone is down. `refused` is a token that a
   * service just rejected. Throws `driver_*`.
   */
  async token(signal: AbortSignal, retry: RetryPolicy, refused?: Token): Promise<Token> {
    for (;;) {
      const cached = this.#token;
      if (cached !== undefined && cached !== refused && this.#ports.pace.now() < cached.freshUntilMs) return cached;
      const isOurs = this.#pendingLogin === undefined;
      this.#pendingLogin ??= { retry, token: this.#requestToken(signal, retry) };
      const pending = this.#pendingLogin;
      try {
        return await pending.token;
      } catch (error) {
        // The caller that sent the request was interrupted or had fewer retries. The others still need a token.
        const shouldRetry =
          isBeltError(error, 'interrupted') || (isBeltError(error) && pending.retry.downMs < retry.downMs);
        if (isOurs || signal.aborted || !shouldRetry) throw error;
      }
    }
  }

  async #requestToken(signal: AbortSignal, policy: RetryPolicy): Promise<Token> {
    try {
      this.#token = await withRetry(() => this.#once(signal), signal, { pace: this.#ports.pace, policy });
      return this.#token;
    } catch (error) {
      // The call that needs the token must not restart the retries.
      const { code, message, hint } = failureIn(error);
      throw new BeltError(code, message, { hint, retryable: false, cause: error });
    } finally {
      this.#pendingLogin = undefined;
    }
  }

  async #once(signal: AbortSignal): Promise<Token> {
    const { authUrl, auth } = this.#login;
    const requestedMs = this.#ports.pace.now();
    const call = {
      method: 'POST',
      url: new URL(`${authUrl}/auth/tokens`),
      headers: { 'content-type': 'application/json', accept: 'application/json' },
      body: JSON.stringify({ auth }),
    };
    const response = await this.#ports.send(call, signal).catch((error: unknown) => {
      if (signal.aborted)
        throw new BeltError('interrupted', 'Interrupted during a request to Keystone', { cause: signal.reason });
      throw error instanceof NoAnswer ? noResponseError('Keystone', error) : error;
    });
    if (response.status === 404 && /token/i.test(messageIn(response.body) ?? '')) throw tokenExpired();
    // A server that is not Keystone rejects this path or redirects.
    if ([301, 302, 307, 308, 404, 405].includes(response.status)) throw notKeystoneError(response.status);
    if (response.status === 401 && response.headers['openstack-auth-receipt'] !== undefined) throw needsSecondFactor();
    if (response.status >= 300) throw responseError('Keystone', response);
    return readToken(contentOf('Keystone', response), response.headers['x-subject-token'], requestedMs);
  }
}

/** Keystone reports an expired token as not found. Its message may quote the token. */
function tokenExpired(): BeltError {
  return new BeltError('driver_auth', 'Keystone: the login token has expired or was revoked', {
    hint: 'Log in to the cloud again, and set OS_TOKEN to the new token.',
  });
}

/** Keystone accepted the password and requires another factor, which belt cannot supply unattended. */
function needsSecondFactor(): BeltError {
  const advice =
    'Log in with an application credential instead: set OS_AUTH_TYPE=v3applicationcredential, OS_APPLICATION_CREDENTIAL_ID and OS_APPLICATION_CREDENTIAL_SECRET';
  return new BeltError('driver_auth', `Keystone requires multi-factor authentication for this user. ${advice}`, {
    hint: {
      commands: [
        cmd`openstack --os-auth-type v3multifactor --os-auth-methods v3password,v3totp application credential create belt`,
      ],
      verbatim: true,
    },
  });
}

function notKeystoneError(status: number): BeltError {
  return new BeltError('config', `auth_url is not a Keystone v3 endpoint (status ${status})`, {
    hint: "Check auth_url against the cloud's clouds.yaml. The URL ends in /v3.",
  });
}

/** Measures the lifetime from the request time, because the cloud's clock may differ. Throws `config`. */
function readToken(content: unknown, id: unknown, requestedMs: number): Token {
  const read = v.safeParse(TokenReply, content);
  if (!read.success || typeof id !== 'string') throw notKeystoneError(200);
  const { expires_at, issued_at, project, catalog } = read.output.token;
  if (project === undefined || catalog === undefined)
    throw new BeltError('config', 'The OpenStack credentials do not specify a project', {
      hint: 'Set project_name (OS_PROJECT_NAME), and project_domain_name unless it is Default.',
    });
  const lifetimeMs = Math.max(0, Date.parse(expires_at) - Date.parse(issued_at));
  const freshMs = lifetimeMs - Math.min(RENEW_MARGIN_MAX_MS, lifetimeMs * RENEW_FRACTION);
  return { id, catalog, freshUntilMs: requestedMs + freshMs };
}
