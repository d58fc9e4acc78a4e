/** The HTTP endpoints that Prometheus scrapes: `/metrics`, `/sd` and `/nodes/NAME/metrics`. */
import { hash, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

import { asBeltError, BeltError } from '../../errors.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { CONTENT_TYPE, formatMetrics, type Metric, mergeMetrics } from '../../planning/metrics/exposition.ts';
import type { MetricsSource } from './source.ts';

export interface ServerOptions {
  readonly host: string;
  readonly port: number;
  /** The bearer token that every request must carry. */
  readonly token: string | null;
  /** A certificate chain and its key, as PEM. */
  readonly tls: { readonly cert: string; readonly key: string } | null;
}

export interface MetricsServer {
  readonly url: string;
  close(): void;
}

type Source = Pick<MetricsSource, 'cluster' | 'node' | 'targets' | 'has'>;

interface Reply {
  readonly status: number;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Prometheus keeps one connection open for each node. */
const CONNECTIONS_MAX = 20_000;
const REQUEST_TIMEOUT_MS = 10_000;
const HOST_HEADER = /^(\[[\da-f:.]+\]|[\w.-]{1,253})(:\d{1,5})?$/i;

const isLoopback = (host: string): boolean => /^(localhost|127(\.\d{1,3}){3}|::1|\[::1\])$/i.test(host);

/** Throws `usage` for an address that other computers can reach without a token or TLS, and `failed` if it is taken. */
export async function serveMetrics(source: Source, options: ServerOptions): Promise<MetricsServer> {
  const { host, port, token, tls } = options;
  if (!isLoopback(host) && token === null && tls === null)
    throw new BeltError('usage', `Listening on ${host} requires --token-file, or --tls-cert and --tls-key`, {
      hint: 'Without them, use a loopback address such as 127.0.0.1.',
    });
  const handle = (request: IncomingMessage, response: ServerResponse): void => {
    const answer = route(source, options, request).catch((error: unknown) => text(502, asBeltError(error).message));
    answer.then((reply) => send(request, response, reply)).catch(() => response.destroy());
  };
  const timeouts = { requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: REQUEST_TIMEOUT_MS };
  try {
    const server = tls === null ? createServer(timeouts, handle) : createTlsServer({ ...timeouts, ...tls }, handle);
    server.maxConnections = CONNECTIONS_MAX;
    await once(server.listen(port, host), 'listening');
    return {
      url: `${tls === null ? 'http' : 'https'}://${joinHostPort(host, (server.address() as AddressInfo).port)}`,
      close: () => server.close().closeAllConnections(),
    };
  } catch (cause) {
    throw new BeltError('failed', `Failed to listen on ${joinHostPort(host, port)}: ${(cause as Error).message}`, {
      cause,
    });
  }
}

const text = (status: number, message: string, headers = {}): Reply => ({ status, body: `${message}\n`, headers });

const exposition = (metrics: readonly Metric[]): Reply => ({
  status: 200,
  body: formatMetrics(mergeMetrics(metrics)),
  headers: { 'content-type': CONTENT_TYPE },
});

function hasToken(request: IncomingMessage, token: string): boolean {
  const digest = (value: string): Buffer => hash('sha256', value, 'buffer');
  return timingSafeEqual(digest(request.headers.authorization ?? ''), digest(`Bearer ${token}`));
}

async function route(source: Source, { token, tls }: ServerOptions, request: IncomingMessage): Promise<Reply> {
  const [host = '', hostname = ''] = HOST_HEADER.exec(request.headers.host ?? '') ?? [];
  // A web page can reach a loopback port through DNS rebinding, but then its own name is in the header.
  if (host === '' || (token === null && tls === null && !isLoopback(hostname))) return text(403, 'Invalid Host header');
  if (token !== null && !hasToken(request, token))
    return text(401, 'A bearer token is required', { 'www-authenticate': 'Bearer' });
  if (request.method !== 'GET' && request.method !== 'HEAD') return text(405, 'Only GET is allowed', { allow: 'GET' });
  const [path = ''] = (request.url ?? '').split('?');
  if (path === '/metrics') return exposition(await source.cluster());
  if (path === '/sd') return discovery(source, host, tls === null ? 'http' : 'https');
  const [, name] = /^\/nodes\/([\w.-]{1,63})\/metrics$/.exec(path) ?? [];
  if (name === undefined) return text(404, 'Not found. The paths are /metrics, /sd and /nodes/NAME/metrics.');
  return (await source.has(name)) ? exposition(await source.node(name)) : text(404, `Node ${name} not found`);
}

/** Every target has the address by which Prometheus reached this server. */
async function discovery(source: Source, host: string, scheme: string): Promise<Reply> {
  const targets = [...(await source.targets()).values()];
  // After an error Prometheus keeps its last list, whereas an empty list would remove all targets.
  if (targets.length === 0) return text(503, 'No manager has listed the nodes yet');
  const groups = targets.map(({ name, role, datacenter }) => ({
    targets: [host],
    labels: {
      __scheme__: scheme,
      __metrics_path__: `/nodes/${name}/metrics`,
      __meta_belt_role: role,
      instance: name,
      node: name,
      datacenter,
    },
  }));
  return { status: 200, body: JSON.stringify(groups), headers: { 'content-type': 'application/json' } };
}

async function send(request: IncomingMessage, response: ServerResponse, reply: Reply): Promise<void> {
  const isCompressed = /\bgzip\b/.test(String(request.headers['accept-encoding']));
  const body = isCompressed ? await promisify(gzip)(reply.body, { level: 1 }) : reply.body;
  response.writeHead(reply.status, {
    'content-type': 'text/plain; charset=utf-8',
    'x-content-type-options': 'nosniff',
    ...(isCompressed && { 'content-encoding': 'gzip' }),
    ...reply.headers,
  });
  response.end(body);
}
