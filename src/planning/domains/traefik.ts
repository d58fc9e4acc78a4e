/** Renders Traefik's dynamic configuration. `templates/proxy/` has the static part and the plugin `respond`. Pure. */
import { type ProxyRoute, routedHosts } from './routes.ts';

export const CHALLENGE_PATH = '/.well-known/acme-challenge/';
/** On port 80, answers with the digest of the configuration that Traefik has loaded. On port 443, with a fixed text. */
export const LOADED_PATH = '/.well-known/belt-proxy';
/** An `OPTIONS` request for this name on port 80 reaches a service without waiting for it. See {@link directPath}. */
export const DIRECT_HOST = 'belt-probe.invalid';
/** Marks the answer to such a request, which the configuration of an earlier release would redirect. */
export const DIRECT_HEADER = 'belt-probe';

/** Above every route, whose priority follows the length of its rule. */
const FIRST = 100_000;

export interface KeyPair {
  readonly chain: string;
  readonly key: string;
}

export interface ProxyContent {
  readonly routes: readonly ProxyRoute[];
  readonly certificates: readonly KeyPair[];
  /** Of the ACME account's public key. With it, every proxy can answer any challenge without being told of it. */
  readonly thumbprint: string;
}

function ruleOf({ host, path }: ProxyRoute): string {
  const site = `Host(\`${host}\`)`;
  return path === '' ? site : `${site} && (Path(\`${path}\`) || PathPrefix(\`${path}/\`))`;
}

const backendOf = ({ service, port }: ProxyRoute): string => `${service}-${port}`;

export const directPath = (route: ProxyRoute): string => `${LOADED_PATH}/${backendOf(route)}`;

const onPort80 = (rule: string, middleware: string, priority = FIRST): object => ({
  entryPoints: ['web'],
  rule,
  priority,
  middlewares: [middleware],
  service: 'noop@internal',
});

const onPort443 = (router: object): object => ({ ...router, entryPoints: ['websecure'], tls: {} });

/** What the proxy answers by itself. */
function ownRouters(routes: readonly ProxyRoute[]): Record<string, object> {
  const challenge = onPort80(`PathRegexp(\`^${CHALLENGE_PATH}[A-Za-z0-9_-]+$\`)`, 'challenge');
  const names = routedHosts(routes).join('|').replaceAll('.', '[.]');
  const isUnrouted = names === '' ? '' : ` && !HostRegexp(\`^(${names})$\`)`;
  return {
    challenge,
    // A CDN may redirect a challenge to HTTPS.
    'challenge-tls': onPort443(challenge),
    loaded: onPort80(`Path(\`${LOADED_PATH}\`)`, 'loaded'),
    'loaded-tls': onPort443(onPort80(`Path(\`${LOADED_PATH}\`)`, 'secure')),
    // Load balancers check this path. A site's own /ping must not look healthy while the site is down.
    ping: onPort80(`Path(\`/ping\`)${isUnrouted}`, 'loaded'),
    // Paths are passed on unchanged, so /api/../admin would otherwise leave the prefix that routes it.
    parent: onPort443(onPort80('PathRegexp(`/[.][.](/|$)`)', 'reject')),
    redirect: onPort80('PathPrefix(`/`)', 'redirect', 1),
  };
}

type Objects = Record<'routers' | 'services' | 'middlewares', Record<string, object>>;

function addRedirect({ routers, middlewares }: Objects, route: ProxyRoute, name: string): void {
  const replacement = `https://${route.redirect}$1`;
  middlewares[name] = { redirectRegex: { regex: '^https?://[^/]+(.*)', replacement, permanent: true } };
  routers[name] = onPort443({ rule: ruleOf(route), service: 'noop@internal', middlewares: [name] });
}

/** gRPC requires HTTP/2, so its requests get a router and a service of their own. */
function addForwarding({ routers, services }: Objects, route: ProxyRoute, name: string): void {
  const service = backendOf(route);
  const rule = ruleOf(route);
  const isGrpc = 'HeaderRegexp(`Content-Type`, `^application/grpc([+;]|$)`)';
  const common = route.isStopped ? {} : { middlewares: ['retry'] };

  routers[name] = onPort443({ ...common, rule, service, priority: 2 * rule.length });
  routers[`${name}-grpc`] = onPort443({
    ...common,
    rule: `${rule} && ${isGrpc}`,
    service: `${service}-h2c`,
    priority: 2 * rule.length + 1,
  });

  const direct = `Host(\`${DIRECT_HOST}\`) && Method(\`OPTIONS\`) && Path(\`${directPath(route)}\`)`;
  routers[`${service}-direct`] = { ...onPort80(direct, 'direct', 2), service };

  // Docker lists only healthy tasks under this name, and removes a task before it stops.
  const servedBy = (scheme: string): object => ({
    loadBalancer: {
      servers: [{ url: `${scheme}://tasks.${route.service}.:${route.port}` }],
      serversTransport: 'tasks',
    },
  });
  services[service] = servedBy('http');
  services[`${service}-h2c`] = servedBy('h2c');
}

export function traefikConfig({ routes, certificates, thumbprint }: ProxyContent, digest: string): string {
  const objects: Objects = { routers: ownRouters(routes), services: {}, middlewares: {} };
  for (const [at, route] of routes.entries())
    (route.redirect === undefined ? addForwarding : addRedirect)(objects, route, `${backendOf(route)}-${at}`);

  const { routers, services, middlewares } = objects;
  const http = {
    routers,
    ...(Object.keys(services).length > 0 && { services }),
    middlewares: {
      ...middlewares,
      challenge: { plugin: { respond: { echo: true, text: `.${thumbprint}` } } },
      loaded: { plugin: { respond: { text: `belt ${digest}` } } },
      secure: { plugin: { respond: { text: 'belt' } } },
      direct: { headers: { customResponseHeaders: { [DIRECT_HEADER]: 'direct' } } },
      // No client has this address.
      reject: { ipAllowList: { sourceRange: ['0.0.0.0/32'], rejectStatusCode: 400 } },
      redirect: { redirectScheme: { scheme: 'https', permanent: true } },
      // A request that has not been sent waits for about a minute, while a new task starts to listen.
      retry: { retry: { attempts: 200, initialInterval: '200ms' } },
    },
    // The name is resolved for each new connection. Unused ones end quickly, so that traffic follows the tasks.
    serversTransports: {
      tasks: { maxIdleConnsPerHost: 200, forwardingTimeouts: { dialTimeout: '2s', idleConnTimeout: '20ms' } },
    },
  };
  const tls = { certificates: certificates.map(({ chain, key }) => ({ certFile: chain, keyFile: key })) };
  // Traefik reads the file as a Go template. Indentation keeps braces apart.
  return JSON.stringify({ http, ...(certificates.length > 0 && { tls }) }, null, 1);
}
