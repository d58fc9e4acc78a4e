/** The HTTP sender of belt's own clients. It uses the environment's proxy, bounds every wait, and follows no redirects. */
import { type IncomingHttpHeaders, type IncomingMessage, request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { createSecureContext, getCACertificates } from 'node:tls';
import { getStreamAsBuffer, MaxBufferError } from 'get-stream';

import { type Pace, realPace } from '../concurrency/clock.ts';
import { Attempts, CLOUD_RETRY } from '../concurrency/retry.ts';
import { BeltError } from '../errors.ts';
import { type Agents, httpAgents, proxyFor } from './proxy.ts';

export interface HttpRequest {
  readonly method: string;
  /** A user and password in the URL are sent as basic authentication. */
  readonly url: URL | string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | Uint8Array | undefined;
  readonly signal: AbortSignal;
  /** The request fails after this time without traffic, ms. */
  readonly idleMs?: number | undefined;
  /** The largest reply that {@link sendHttp} reads. */
  readonly maxBytes?: number | undefined;
  /** PEM certificates to trust in addition to the system's. */
  readonly ca?: string | undefined;
  /** The most concurrent requests per host. */
  readonly sockets?: number | undefined;
}

export interface HttpReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

const IDLE_MS = 60_000;
const BODY_MAX = 16 << 20;
/** An unused connection is closed after this time, before most servers close it, ms. */
const KEEP_ALIVE_MS = 4_000;

/** Errors that a retry cannot fix. */
const PERMANENT = /^(ERR_TLS_|CERT_|DEPTH_|SELF_SIGNED|UNABLE_TO|ERR_INVALID|response larger)/;
/** Errors that occur before the request is sent. */
const UNSENT =
  /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH|ERR_TLS_|CERT_|DEPTH_|SELF_SIGNED|UNABLE_TO)/;

/** A request without a complete reply. The message never contains the URL. */
export class NoAnswer extends Error {
  /** Node's code, such as `ECONNRESET`. */
  readonly code: string;
  /** If false, the request may have taken effect. */
  readonly isUnsent: boolean;

  constructor(code: string, isUnsent = UNSENT.test(code)) {
    super(code);
    this.code = code;
    this.isUnsent = isUnsent;
  }
}

function noAnswer(error: unknown): NoAnswer {
  const { code, name } = error as NodeJS.ErrnoException;
  return error instanceof NoAnswer ? error : new NoAnswer(typeof code === 'string' ? code : (name ?? 'no response'));
}

const pools = new Map<string, Agents>();

function agentsFor({ origin }: URL, { ca, sockets = Number.POSITIVE_INFINITY }: HttpRequest): Agents {
  const key = [proxyFor(origin, process.env)?.href, sockets, ca].join(' ');
  const known = pools.get(key);
  if (known !== undefined) return known;
  // Parsing the certificates takes tens of milliseconds, so the connections share one context.
  const trusted = ca === undefined ? {} : { secureContext: createSecureContext({ ca: [...getCACertificates(), ca] }) };
  const agents = httpAgents(origin, process.env, { keepAlive: true, maxSockets: sockets, ...trusted }, KEEP_ALIVE_MS);
  pools.set(key, agents);
  return agents;
}

/** Returns the reply as a stream, which the caller must read or destroy. Rejects with {@link NoAnswer}. */
export function openHttp(call: HttpRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const { method, body, signal, idleMs: timeout = IDLE_MS } = call;
    const url = new URL(call.url);
    const isTls = url.protocol === 'https:';
    const length = body === undefined ? {} : { 'content-length': String(Buffer.byteLength(body)) };
    const agent = agentsFor(url, call)[isTls ? 'https' : 'http'];
    const headers = { ...call.headers, ...length };
    const request = (isTls ? tlsRequest : plainRequest)(url, { method, headers, agent, signal, timeout });
    let reply: IncomingMessage | undefined;
    // A request that waits for its proxy has no socket, so it emits neither a timeout nor an error.
    const fail = (error: unknown): void => {
      connected();
      reject(noAnswer(error));
      (reply ?? request).destroy(noAnswer(error));
    };
    const timeOut = (): void => fail(new NoAnswer('ETIMEDOUT', false));
    const abort = (): void => fail(new NoAnswer('ABORT_ERR'));
    const timer = proxyFor(url.origin, process.env) === null ? undefined : setTimeout(timeOut, timeout).unref();
    const connected = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
    };
    signal.addEventListener('abort', abort);
    request.on('socket', connected).on('timeout', timeOut).on('error', fail);
    request.on('response', (response) => {
      reply = response.on('error', () => undefined);
      resolve(response);
    });
    request.end(body);
  });
}

/** Returns the whole reply, whatever its status. Rejects with {@link NoAnswer}. */
export async function sendHttp(call: HttpRequest): Promise<HttpReply> {
  const { maxBytes = BODY_MAX } = call;
  const response = await openHttp(call);
  const body = await getStreamAsBuffer(response, { maxBuffer: maxBytes }).catch((error: unknown) => {
    if (error instanceof MaxBufferError) throw new NoAnswer(`response larger than ${Math.ceil(maxBytes / 2 ** 20)} MB`);
    throw noAnswer(error);
  });
  return { status: response.statusCode ?? 0, headers: response.headers, body };
}

export interface HttpRetries<T> {
  readonly signal: AbortSignal;
  /** No attempt starts after this time, ms. */
  readonly forMs: number;
  /** Default: status 408, 429, 500, 502, 503 or 504. */
  readonly isTransient?: ((reply: T) => boolean) | undefined;
  readonly pace?: Pace | undefined;
}

/** Repeats an idempotent request with backoff. Returns the last reply, or rejects with the last {@link NoAnswer}. */
export async function withHttpRetries<T extends Pick<HttpReply, 'status' | 'headers'>>(
  attempt: () => Promise<T>,
  {
    signal,
    forMs,
    pace = realPace,
    isTransient = ({ status }) => [408, 429, 500, 502, 503, 504].includes(status),
  }: HttpRetries<T>,
): Promise<T> {
  const end = pace.now() + forMs;
  const attempts = new Attempts({
    pace,
    policy: { ...CLOUD_RETRY, attempts: Number.POSITIVE_INFINITY, budgetMs: forMs },
  });
  const mayRetry = async (retryAfter?: string): Promise<boolean> => {
    const retryAfterMs = Number(retryAfter) > 0 ? Number(retryAfter) * 1000 : undefined;
    const failure = new BeltError('failed', 'The request failed', { retryable: true, retryAfterMs });
    return !signal.aborted && pace.now() < end && (await attempts.another(failure, signal));
  };
  for (;;) {
    try {
      const reply = await attempt();
      if (!isTransient(reply) || !(await mayRetry(reply.headers['retry-after']))) return reply;
    } catch (error) {
      if (!(error instanceof NoAnswer) || PERMANENT.test(error.code) || !(await mayRetry())) throw error;
    }
  }
}
