/** Requests routes from the proxy on this node as a visitor would, and finds out why one does not answer. */
import { get as getPlain } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { monotonicMs } from '../../concurrency/clock.ts';
import { fanOut } from '../../concurrency/fan-out.ts';
import { siteOf } from '../../planning/domains/label.ts';
import type { ProbeOutcome, RouteProbe } from '../../planning/domains/probe-verdict.ts';
import { isBelow } from '../../planning/domains/route-options.ts';
import type { ProxyRoute } from '../../planning/domains/routes.ts';
import { DIRECT_HEADER, DIRECT_HOST, directPath, LOADED_PATH } from '../../planning/domains/traefik.ts';
import {
  answersGrpc,
  PROXY_HOST,
  type ProxyPorts,
  type ProxyReply,
  requestOptions,
  requestPage,
} from './proxy-client.ts';

const BACKENDS_AT_ONCE = 32;
const REDIRECTS_MAX = 10;
/** A service may reject some of its names. It gets a request for this many, if it answers within `quickMs`. */
const NAMES_MAX = 10;

export interface ProbeOptions {
  readonly ports: ProxyPorts;
  /** The limit for a page with its redirects. */
  readonly pageMs: number;
  /** The limit for every other request. */
  readonly requestMs: number;
  /** After this time, the probe checks whether the proxy can connect to the service at all. */
  readonly slowMs: number;
  readonly quickMs: number;
}

export const PROBE_OPTIONS: ProbeOptions = {
  ports: { http: 80, https: 443 },
  pageMs: 20_000,
  requestMs: 5_000,
  slowMs: 2_000,
  quickMs: 500,
};

/** The digest of the configuration that the proxy serves. Null if no proxy of belt answers. */
export function loadedDigest({ ports, requestMs } = PROBE_OPTIONS): Promise<string | null> {
  return new Promise((resolve) => {
    const target = { host: PROXY_HOST, port: ports.http, path: LOADED_PATH };
    const request = getPlain({ ...target, agent: false, signal: AbortSignal.timeout(requestMs) }, (response) => {
      response
        .on('error', () => undefined)
        .once('data', (text: Buffer) => {
          resolve(/^belt ([0-9a-f]{16})$/.exec(text.toString())?.[1] ?? null);
          request.destroy();
        });
    });
    request.on('error', () => undefined).on('close', () => resolve(null));
  });
}

/** `failed`: the proxy got no response. `unknown`: none in time. `unsupported`: the configuration is an earlier release's. */
type Direct = 'answered' | 'failed' | 'unknown' | 'unsupported';

/** A visitor's request waits while nothing listens, just as for a slow page. This request does not. */
async function askDirectly(route: ProxyRoute, port: number, signal: AbortSignal): Promise<Direct> {
  const reply = await requestOptions(port, DIRECT_HOST, directPath(route), signal);
  if (reply === null) return 'unknown';
  if (reply.headers[DIRECT_HEADER] === undefined) return 'unsupported';
  return reply.isFromProxy ? 'failed' : 'answered';
}

interface Visit {
  readonly outcome: ProbeOutcome;
  readonly status: number | null;
  readonly certificate: RouteProbe['certificate'];
  /** Of the last request, or the target of a redirect that a visitor cannot follow. */
  readonly url: URL;
}

function outcomeOf(reply: ProxyReply | null, isConnected: boolean): ProbeOutcome {
  if (reply === null) return isConnected ? 'timeout' : 'no-tls';
  if (!reply.isFromProxy) return 'answered';
  return reply.status === 500 ? 'not-http' : 'closed';
}

function redirectOf({ status, headers: { location } }: ProxyReply, from: URL): URL | null {
  const isRedirect = status >= 300 && status < 400 && location !== undefined;
  return isRedirect && URL.canParse(location, from.href) ? new URL(location, from) : null;
}

/** Whether a server has built a URL from its own address, which only the cluster can reach. */
function isInternal({ hostname, port }: URL, route: ProxyRoute): boolean {
  if (hostname === route.host) return port === String(route.port);
  return /^(localhost|0\.0\.0\.0|127\.0\.0\.1|\[::1?\]|[0-9a-f]{12})$/.test(hostname);
}

/** Follows the redirects that stay with the route's service, with their cookies. */
async function visit(route: ProxyRoute, all: readonly ProxyRoute[], port: number, signal: AbortSignal): Promise<Visit> {
  const staysWithService = ({ hostname, pathname, port: named }: URL): boolean =>
    named === '' &&
    all
      .filter(({ host, path }) => host === hostname && isBelow(pathname, path))
      .toSorted((a, b) => b.path.length - a.path.length)[0]?.service === route.service;

  const cookies = new Map<string, string>();
  let url = new URL(`https://${route.host}${route.probePath ?? (route.path || '/')}`);
  let certificate: Visit['certificate'] | undefined;
  for (let redirects = 0; ; redirects += 1) {
    const headers = cookies.size === 0 ? {} : { cookie: [...cookies.values()].join('; ') };
    const page = await requestPage(port, { name: url.hostname, path: url.pathname + url.search, headers }, signal);
    if (certificate === undefined) certificate = page.certificate;

    const { reply } = page;
    const seen = { outcome: outcomeOf(reply, page.isConnected), status: reply?.status ?? null, certificate, url };
    const next = reply && route.redirect === undefined ? redirectOf(reply, url) : null;
    if (next !== null && isInternal(next, route)) return { ...seen, outcome: 'misdirected', url: next };
    if (next === null || !staysWithService(next)) return seen;
    if (redirects === REDIRECTS_MAX) return { ...seen, outcome: 'loop' };

    for (const line of reply?.headers['set-cookie'] ?? [])
      cookies.set(line.split('=')[0] ?? '', line.split(';')[0] ?? '');
    url = next;
  }
}

/** How gRPC servers turn away a request of HTTP/1.1. */
const mayBeGrpc = ({ outcome, status }: Visit): boolean =>
  outcome === 'closed' || outcome === 'not-http' || (outcome === 'answered' && [400, 415, 505].includes(status ?? 0));

async function probeRoute(route: ProxyRoute, all: readonly ProxyRoute[], options: ProbeOptions): Promise<RouteProbe> {
  const { ports, pageMs, requestMs, slowMs } = options;
  const startedAt = monotonicMs();
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, AbortSignal.timeout(pageMs)]);

  const watch = async (): Promise<Direct> => {
    await sleep(slowMs, undefined, { signal });
    const result = await askDirectly(route, ports.http, signal);
    if (result === 'failed') ended.abort();
    return result;
  };
  const watched = watch().catch((): Direct => 'unknown');
  let page = await visit(route, all, ports.https, signal);
  // A task that is being replaced can end one connection.
  if (page.outcome === 'closed') page = await visit(route, all, ports.https, signal);
  const ms = Math.round(monotonicMs() - startedAt);
  ended.abort();

  let direct = await watched;
  const call = { name: route.host, path: route.path === '' ? '/grpc.health.v1.Health/Check' : `${route.path}/Check` };
  if (page.outcome === 'timeout' && direct === 'failed') page = { ...page, outcome: 'refused', status: 502 };
  else if (mayBeGrpc(page) && (await answersGrpc(ports.https, call, AbortSignal.timeout(requestMs))))
    page = { ...page, outcome: 'grpc', status: 200 };
  else if (page.outcome === 'closed' || page.outcome === 'not-http')
    direct = await askDirectly(route, ports.http, AbortSignal.timeout(requestMs));

  const { outcome, status, certificate, url } = page;
  // Nothing shows whether the page is slow or the port is closed.
  if (outcome === 'timeout' && direct === 'unsupported') return { site: siteOf(route), status, certificate };

  // The query of a redirect can contain a secret.
  const shown = (url.host === route.host ? url.pathname : url.origin + url.pathname).slice(0, 200);
  const seen = { outcome, url: shown, ms, speaksHttp: direct === 'answered' };
  return { site: siteOf(route), status, certificate, seen };
}

/** A service with hundreds of names gets requests for only a few. The others only have their certificates checked. */
async function probeBackend(
  routes: readonly ProxyRoute[],
  all: readonly ProxyRoute[],
  options: ProbeOptions,
): Promise<RouteProbe[]> {
  const probes: RouteProbe[] = [];
  for (const route of routes) {
    const [first] = probes;
    const isQuick = probes.every(({ seen }) => seen?.outcome === 'answered' && seen.ms < options.quickMs);
    if (first === undefined || (probes.length < NAMES_MAX && isQuick)) {
      probes.push(await probeRoute(route, all, options));
      continue;
    }

    const unrouted = { name: route.host, path: '/', headers: { host: PROXY_HOST } };
    const { certificate } = await requestPage(options.ports.https, unrouted, AbortSignal.timeout(options.requestMs));
    probes.push({ ...first, site: siteOf(route), certificate });
  }
  return probes;
}

export async function probeRoutes(routes: readonly ProxyRoute[], options = PROBE_OPTIONS): Promise<RouteProbe[]> {
  const backends = Map.groupBy(
    routes,
    ({ service, port, path, redirect = '' }) => `${service}:${port}${path} ${redirect}`,
  );
  // Many slow services must not make the whole call time out.
  const hurryAt = monotonicMs() + options.pageMs;
  const probe = (own: readonly ProxyRoute[]): Promise<RouteProbe[]> =>
    probeBackend(own, routes, monotonicMs() < hurryAt ? options : { ...options, pageMs: options.requestMs });

  const probes: RouteProbe[] = [];
  for await (const one of fanOut(backends.values(), BACKENDS_AT_ONCE, probe)) probes.push(one);
  return probes;
}
