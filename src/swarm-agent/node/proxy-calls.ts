/** Handles the calls about the proxy. Their code is loaded on first use, because most nodes run none. */
import { existsSync } from 'node:fs';
import type { AgentFiles } from '../identity/files.ts';
import type { AgentHandle } from '../recovery/agent-handle.ts';
import type { Handlers } from '../rpc/dispatch.ts';
import type { PROXY_CALLS } from '../protocol/proxy-calls.ts';
import type { ProxyRoute } from '../../planning/domains/routes.ts';
import type { RouteProbe } from '../../planning/domains/probe-verdict.ts';
import { gather } from '../../concurrency/fan-out.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { siteOf } from '../../planning/domains/label.ts';

const configFiles = () => import('../proxy/config-files.ts');
const probes = () => import('../proxy/probe.ts');

/** Traefik reloads within this time after a change. */
const RELOAD = { forMs: 3_000, everyMs: 100 } as const;

const keyOf = (route: ProxyRoute): string => `${siteOf(route)} ${route.stack} ${route.service} ${route.port}`;

/** Marks the probes without a response whose service passes a health check on this node. */
async function withHealthChecks(
  answers: readonly RouteProbe[],
  routes: readonly ProxyRoute[],
  engine: AgentHandle['ports']['engine'],
): Promise<RouteProbe[]> {
  const mark = async (probe: RouteProbe): Promise<RouteProbe[]> => {
    const { seen } = probe;
    if ((seen?.outcome !== 'closed' && seen?.outcome !== 'timeout') || engine.socketPath === null) return [probe];

    const { hasHealthyTask } = await import('./routed-tasks.ts');
    const route = routes.find((one) => siteOf(one) === probe.site);
    const isChecked = route !== undefined && (await hasHealthyTask(engine.socketPath, route));
    return [{ ...probe, seen: { ...seen, isChecked } }];
  };
  return gather(answers, 8, mark);
}

/** Lets the proxy start after a reboot, without waiting for the controller. */
export async function resumeProxy(files: AgentFiles): Promise<void> {
  if (existsSync(files.paths.proxy)) (await configFiles()).loadProxyConfig(files);
}

export function proxyHandlers({
  ports: { files, engine },
}: AgentHandle): Handlers<Exclude<keyof typeof PROXY_CALLS, 'node.route-denials'>> {
  return {
    'node.proxy-configure': async ({ config }) => {
      if (config === null) files.wipeProxy();
      else (await configFiles()).saveProxyConfig(files, config);
      return {};
    },
    'node.task-listeners': async (params) => {
      const { taskListeners } = await import('./routed-tasks.ts');
      return { listeners: engine.socketPath === null ? null : await taskListeners(engine.socketPath, params) };
    },
    'node.proxy-status': async () => {
      const config = (await configFiles()).loadProxyConfig(files);
      if (config === null) return { digest: null, routesDigest: null, loaded: null };
      return {
        digest: config.digest,
        routesDigest: config.routesDigest,
        loaded: await (await probes()).loadedDigest(),
      };
    },
    'node.proxy-probe': async ({ routes }) => {
      const { loadProxyConfig } = await configFiles();
      const { loadedDigest, probeRoutes } = await probes();
      const served = async (): Promise<readonly ProxyRoute[] | null> => {
        const config = loadProxyConfig(files);
        const loaded = config && (await loadedDigest());
        if (config === null || loaded === null) return [];
        return loaded === config.digest ? config.routes : null;
      };

      const keys = new Set((await lookFor(served, RELOAD, new AbortController().signal))?.map(keyOf));
      const answers = await probeRoutes(routes.filter((route) => keys.has(keyOf(route))));

      // A proxy that stopped during the requests says nothing about the services behind it.
      const hasStopped = answers.some(({ status }) => status === null) && (await loadedDigest()) === null;
      return { probes: hasStopped ? [] : await withHealthChecks(answers, routes, engine) };
    },
  };
}
