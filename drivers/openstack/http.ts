/**
 * One HTTP request to OpenStack, by `node:https` in place of `fetch`: private clouds have a certificate authority of
 * their own, and Node 24's `fetch` takes none for one cloud. `tls.setDefaultCACertificates` would let that authority
 * vouch for every other cloud of the process too, and undici's dispatcher would be a dependency for this alone.
 * Redirects are returned rather than followed, so the token is never forwarded.
 */
import {
  Agent as PlainAgent,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request as plainRequest,
} from 'node:http';
import { Agent as TlsAgent, request as tlsRequest } from 'node:https';
import tls from 'node:tls';

import { proxyAgents } from '../../src/provision/reach.ts';

export interface HttpCall {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Sends a request; rejects with {@link NoAnswer}. */
export type Send = (call: HttpCall, signal: AbortSignal) => Promise<HttpAnswer>;

/** The idle timeout of a request. Creating hundreds of ports takes 15 s. */
const IDLE_TIMEOUT_MS = 60_000;
/** Largest reply that is read, bytes: a page of 1,000 servers has about 3 MB. */
const BODY_MAX = 64 * 1024 * 1024;

/** Errors that occur before the request is sent. */
const UNSENT =
  /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH|ERR_TLS_|CERT_|DEPTH_|SELF_SIGNED|UNABLE_TO)/;

/** A request without an answer. */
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

interface Agents {
  readonly http: PlainAgent;
  readonly https: TlsAgent;
}

/** Each service may run on a different host, and the environment may exempt some hosts from its proxy. */
function agentsByOrigin(ca: string | undefined, maxSockets: number): (url: URL) => Agents {
  const trusted = ca === undefined ? {} : { ca: [...systemCertificates(), ca] };
  const settings = { keepAlive: true, maxSockets, ...trusted };
  const direct = { http: new PlainAgent(settings), https: new TlsAgent(settings) };
  const agents = new Map<string, Agents>();
  return ({ origin }) => {
    const known = agents.get(origin) ?? proxyAgents(origin, process.env, settings) ?? direct;
    agents.set(origin, known);
    return known;
  };
}

/** `ca` adds trusted PEM certificates to the system's. `sockets` limits concurrent requests per host. */
export function httpSender(ca: string | undefined, sockets: number): Send {
  const agentsFor = agentsByOrigin(ca, sockets);
  return (call, signal) =>
    new Promise((resolve, reject) => {
      const { method, url, headers, body } = call;
      const isTls = url.protocol === 'https:';
      const length = body === undefined ? {} : { 'content-length': String(Buffer.byteLength(body)) };
      const agent = agentsFor(url)[isTls ? 'https' : 'http'];
      const options = { method, headers: { ...headers, ...length }, agent, signal };
      const request = isTls ? tlsRequest(url, options) : plainRequest(url, options);
      const fail = (error: { code?: string; name?: string }): void =>
        reject(new NoAnswer(error.code ?? error.name ?? 'no response'));
      request.setTimeout(IDLE_TIMEOUT_MS, () => request.destroy(new NoAnswer('ETIMEDOUT', false)));
      request.on('error', fail);
      request.on('response', (response) => {
        response.on('error', fail);
        readBody(
          response,
          (body) => resolve({ status: response.statusCode ?? 0, headers: response.headers, body }),
          () => request.destroy(new NoAnswer('response larger than 64 MB', false)),
        );
      });
      request.end(body);
    });
}

/** The certificates that Node trusts by default. Node 20 only exposes its bundled ones. */
function systemCertificates(): readonly string[] {
  const { getCACertificates } = tls as Partial<typeof tls>;
  return getCACertificates?.('default') ?? tls.rootCertificates;
}

function readBody(response: IncomingMessage, onEnd: (body: string) => void, onTooMuch: () => void): void {
  const chunks: Buffer[] = [];
  let size = 0;
  response.on('data', (chunk: Buffer) => {
    chunks.push(chunk);
    size += chunk.length;
    if (size > BODY_MAX) onTooMuch();
  });
  response.on('end', () => onEnd(Buffer.concat(chunks).toString('utf8')));
}
