/** The one check of routes, names and certificates. */
import type { CertificateEntry } from '../../planning/domains/renewal.ts';
import { judgeRoute, type DomainHealth } from '../../planning/domains/health.ts';
import type { RouteProbe } from '../../planning/domains/probe-verdict.ts';
import { isManagedName } from '../../planning/domains/settings.ts';
import type { DomainReport } from '../../swarm/domains/records.ts';
import type { ProxyNode } from '../../planning/domains/proxy-nodes.ts';
import { routedHosts, routeTable, type RouteTable, type ProxyRoute } from '../../planning/domains/routes.ts';
import type { ProxyState } from '../../swarm/domains/records.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import {
  proxyStateRecord,
  proxyRecord,
  certificatesRecord,
  domainsRecord,
  NO_DOMAINS,
} from '../../swarm/domains/records.ts';
import { lookUpNames } from '../../swarm/domains/resolve.ts';
import { jsonDigest, targetsOf, readRoutedServices, readRouteTable } from '../../swarm/domains/routes.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { siteOf } from '../../planning/domains/label.ts';
import { withEngines } from '../engines/require-engines.ts';

const PROBE_MS = 60_000;

/** A proxy that does not respond is left out. Its node or its task is reported elsewhere. */
export async function probeProxies(
  swarm: Swarm,
  { nodes }: Pick<ProxyState, 'nodes'>,
  routes: readonly ProxyRoute[],
): Promise<Map<string, Map<string, RouteProbe>>> {
  const bySite = new Map(routes.map((route) => [siteOf(route), new Map<string, RouteProbe>()]));
  const ask = ({ name }: ProxyNode) =>
    swarm.node(name, 'node.proxy-probe', { routes: [...routes] }, { timeoutMs: PROBE_MS });

  const outcomes = await runAll(nodes, ask, {
    limit: 32,
    signal: AbortSignal.timeout(2 * PROBE_MS),
    nameOf: ({ name }) => name,
  });
  for (const outcome of outcomes)
    for (const probe of outcome.ok ? outcome.value.probes : []) bySite.get(probe.site)?.set(outcome.name, probe);
  return bySite;
}

export async function checkDomains(
  ws: WorkspaceView,
  swarm: Swarm,
  routes: readonly ProxyRoute[],
): Promise<DomainHealth[]> {
  if (routes.length === 0) return [];

  const [proxy, state, { domains: checked }] = await Promise.all([
    proxyRecord.value(swarm),
    proxyStateRecord.value(swarm),
    ws.choice.grant === undefined ? domainsRecord.value(swarm) : NO_DOMAINS,
  ]);
  const [probes, lookups] = await Promise.all([
    probeProxies(swarm, state, routes),
    lookUpNames(proxy.isEnabled ? routedHosts(routes) : [], proxy, state, { checked }),
  ]);
  const judge = (entries: readonly CertificateEntry[]): DomainHealth[] =>
    routes.map((route) =>
      judgeRoute(route, {
        probes: probes.get(siteOf(route)) ?? new Map(),
        lookup: lookups.get(route.host) ?? { reach: 'unknown', addresses: [] },
        targets: targetsOf(proxy, state),
        isManaged: isManagedName(route.host, state),
        orderError: entries.find(({ host }) => host === route.host)?.error ?? null,
        now: ws.ports.now(),
      }),
    );

  const domains = judge([]);
  const lacksCertificate = domains.some(({ status }) => status === 'no-certificate' || status === 'expiring');
  return lacksCertificate && ws.choice.grant === undefined ? judge(await certificatesRecord.read(swarm)) : domains;
}

/** A token sees only its own services. */
export async function visibleRoutes(ws: WorkspaceView, swarm: Swarm): Promise<readonly ProxyRoute[]> {
  if (ws.choice.grant === undefined) return (await readRouteTable(swarm)).routes;
  return routeTable(await readRoutedServices(swarm), []).routes;
}

/** `belt domain ls`. */
export function listDomains(ws: WorkspaceView): Promise<DomainHealth[]> {
  return withEngines(ws, async (swarm) => checkDomains(ws, swarm, await visibleRoutes(ws, swarm)));
}

export async function checkAllDomains(
  ws: WorkspaceView,
  swarm: Swarm,
  { routes, ignored }: RouteTable,
): Promise<DomainReport> {
  const domains = await checkDomains(ws, swarm, routes);
  return {
    version: 1,
    checkedAt: ws.ports.now(),
    routesDigest: jsonDigest(routes),
    domains,
    ignored: ignored.slice(0, 50),
  };
}
