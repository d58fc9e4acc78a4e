/** Replaces the proxies one at a time, and stops at the first that loses a route. The release then rolls back. */
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError, cmd } from '../../errors.ts';
import { formatCommand } from '../../hint.ts';
import { PROXY_SERVICE, siteOf } from '../../planning/domains/label.ts';
import { judgeProbe, type RouteProbe } from '../../planning/domains/probe-verdict.ts';
import type { ProxyRoute } from '../../planning/domains/routes.ts';
import { proxyStateRecord } from '../../swarm/domains/records.ts';
import { readRouteTable } from '../../swarm/domains/routes.ts';
import type { KindRelease, ReleaseInput } from '../declaration/release-kind.ts';
import { probeProxies } from '../domains/check-domains.ts';

const RECOVERY = { forMs: 45_000, everyMs: 500 } as const;

/** What a proxy no longer does for a route, or null. A route that failed before the update says nothing about it. */
export function regression(
  route: ProxyRoute,
  before: RouteProbe | undefined,
  after: RouteProbe | undefined,
): string | null {
  if (before === undefined || judgeProbe(route, before).level !== 'ok') return null;
  if (after === undefined) return 'the proxy has not loaded the route';

  const { level, seen } = judgeProbe(route, after);
  if (level !== 'ok') return seen;

  // Traefik's own 404 for a route that it has dropped looks like a service's.
  const isLost = (after.status ?? 0) >= 400 && (before.status ?? 0) < 400;
  if (isLost) return `the probe got status ${after.status} instead of ${before.status}`;
  return before.certificate !== null && after.certificate === null ? 'the proxy has not loaded its certificate' : null;
}

/** Null unless the release restarts a proxy that serves. */
export async function guardProxyUpdate({ ws, swarm, restarting }: ReleaseInput): Promise<KindRelease | null> {
  if (restarting.length === 0) return null;
  const [{ nodes }, table] = await Promise.all([proxyStateRecord.value(swarm), readRouteTable(swarm)]);
  const serving = nodes.filter(({ isServing }) => isServing);
  if (serving.length === 0) return null;

  const routes = table.routes.filter(({ isStopped }) => !isStopped);
  const before = await probeProxies(swarm, { nodes: serving }, routes);

  const findLoss = async (node: string): Promise<string | null> => {
    const after = await probeProxies(swarm, { nodes: serving.filter(({ name }) => name === node) }, routes);
    for (const route of routes) {
      const site = siteOf(route);
      const loss = regression(route, before.get(site)?.get(node), after.get(site)?.get(node));
      if (loss !== null) return `https://${site} stopped answering on ${node}: ${loss}`;
    }
    const { loaded } = await swarm.node(node, 'node.proxy-status', {});
    return loaded === null ? `The proxy on ${node} has not loaded its configuration` : null;
  };

  return {
    steps: [],
    afterNode: async (node) => {
      if (!serving.some(({ name }) => name === node)) return;
      const loss = await pollUntil(
        () => findLoss(node),
        (found) => found === null,
        RECOVERY,
        ws.signal,
      );
      if (loss === null) return;

      const logs = formatCommand(cmd`belt service logs ${PROXY_SERVICE}`);
      throw new BeltError('failed', `${loss}. For Traefik's own errors, run ${logs}`, { machine: node });
    },
  };
}
