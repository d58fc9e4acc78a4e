/** Derives the proxy's routes from the running services, which are their only source. Pure. */
import * as v from 'valibot';

import { isJob, type ApiService } from '../docker/objects.ts';
import { type Domain, siteOf, parseDomains, ROUTES_MAX, PATH_PREFIX, HOST, DOMAIN_LABEL } from './label.ts';
import { RUN_LABEL } from '../docker/jobs.ts';
import { claimantOwner } from './claims.ts';
import { isBelow, parseRedirects, PROBE_LABEL, PROBE_PATH, REDIRECT_LABEL } from './route-options.ts';

const ServiceName = v.pipe(v.string(), v.regex(/^[a-z0-9][\w-]{0,62}$/i));

export const ProxyRoute = v.object({
  host: v.pipe(v.string(), v.regex(HOST)),
  path: v.pipe(v.string(), v.regex(PATH_PREFIX)),
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
  service: ServiceName,
  stack: v.pipe(v.string(), v.maxLength(128)),
  /** The service is scaled to zero, so it is not expected to answer. */
  isStopped: v.boolean(),
  /** The proxy redirects the requests to this name. */
  redirect: v.optional(v.pipe(v.string(), v.regex(HOST))),
  probePath: v.optional(v.pipe(v.string(), v.regex(PROBE_PATH))),
  /** The service defines a health check, which its running tasks have therefore passed. */
  isChecked: v.optional(v.boolean()),
});
export type ProxyRoute = v.InferOutput<typeof ProxyRoute>;

export interface RouteTable {
  readonly routes: readonly ProxyRoute[];
  /** Labels that were set without belt and have no effect. */
  readonly ignored: readonly { readonly service: string; readonly why: string }[];
}

const hasTasks = ({ ServiceStatus }: ApiService): boolean => (ServiceStatus?.RunningTasks ?? 0) > 0;

/** Leaves out the keys that are not set, so that the digest of a plain route is the same in every release. */
function optionsOf({ Spec }: ApiService, domains: readonly Domain[]): (domain: Domain) => Partial<ProxyRoute> {
  const { targets } = parseRedirects(Spec.Labels[REDIRECT_LABEL] ?? '', domains);
  const probePath = Spec.Labels[PROBE_LABEL] ?? '';
  const check = Spec.TaskTemplate.ContainerSpec?.['Healthcheck'] as { Test?: string[] } | null | undefined;
  const isChecked = (check?.Test?.[0] ?? 'NONE') !== 'NONE';

  return ({ host, path }) => {
    if (targets.has(host)) return { redirect: targets.get(host) };
    const isProbed = PROBE_PATH.test(probePath) && isBelow(probePath, path);
    return { ...(isProbed && { probePath }), ...(isChecked && { isChecked }) };
  };
}

/**
 * A name stays with the stack that has it in `previous`. Within a stack, it stays with its service while that runs, and
 * otherwise goes to the newest running one.
 */
export function routeTable(
  services: readonly ApiService[],
  previous: readonly (Pick<ProxyRoute, 'host' | 'stack'> & Partial<Pick<ProxyRoute, 'path' | 'service'>>)[],
): RouteTable {
  const labelled = services
    .filter(({ Spec }) => DOMAIN_LABEL in Spec.Labels && !isJob(Spec) && !(RUN_LABEL in Spec.Labels))
    .toSorted((a, b) => a.Version.Index - b.Version.Index);

  const ignored: RouteTable['ignored'][number][] = [];
  const candidates = labelled.flatMap((one) => {
    const { Name: service, Labels, Mode } = one.Spec;
    const { domains, problems } = parseDomains(Labels[DOMAIN_LABEL] ?? '');
    ignored.push(...problems.slice(0, 1).map((why) => ({ service, why })));

    const common = {
      service,
      stack: claimantOwner(one.Spec).slice(0, 128),
      isStopped: Mode.Replicated?.Replicas === 0,
    };
    const options = optionsOf(one, domains);
    return domains.map((domain) => ({ route: { ...domain, ...common, ...options(domain) }, isRunning: hasTasks(one) }));
  });

  const owners = new Map(previous.map(({ host, stack }) => [host, stack]));
  const incumbents = new Map(previous.map(({ host, path = '', service }) => [siteOf({ host, path }), service]));
  const held = new Set<string>();
  const routes = new Map<string, ProxyRoute>();
  for (const [host, rivals] of Map.groupBy(candidates, ({ route }) => route.host)) {
    const owner = (rivals.find(({ route }) => route.stack === owners.get(host)) ?? rivals[0])?.route.stack;
    for (const { route, isRunning } of rivals) {
      const site = siteOf(route);
      if (route.stack !== owner) ignored.push({ service: route.service, why: `${host} belongs to stack ${owner}` });
      else if (!held.has(site) && (isRunning || !routes.has(site))) routes.set(site, route);
      if (isRunning && routes.get(site) === route && incumbents.get(site) === route.service) held.add(site);
    }
  }

  const all = [...routes.values()].toSorted((a, b) => Number(owners.has(b.host)) - Number(owners.has(a.host)));
  for (const service of new Set(all.splice(ROUTES_MAX).map((route) => route.service)))
    ignored.push({ service, why: `the cluster has more than ${ROUTES_MAX} routes` });
  return { routes: all.toSorted((a, b) => (siteOf(a) < siteOf(b) ? -1 : 1)), ignored };
}

export const routedHosts = (routes: readonly Pick<ProxyRoute, 'host'>[]): string[] => [
  ...new Set(routes.map(({ host }) => host)),
];
