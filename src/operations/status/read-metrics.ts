/** `belt metrics`: prints or serves the metrics of the cluster and its nodes. */
import { once } from 'node:events';

import { interruption } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import type { BeltError } from '../../errors.ts';
import { type Metric, mergeMetrics, withLabels } from '../../planning/metrics/exposition.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { ServerOptions } from '../../swarm/metrics/server.ts';
import { MetricsSource } from '../../swarm/metrics/source.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { operatorAccess } from '../metrics/operator-access.ts';
import { observeProblems } from './find-problems.ts';
import { scrapeMetric } from '../../planning/metrics/scrapes.ts';

export interface MetricsReport {
  readonly metrics: readonly Metric[];
  /** One error for each node that did not answer. */
  readonly failures: readonly { readonly node: string; readonly error: BeltError }[];
}

const CONCURRENCY = 50;

function sourceOf(ws: WorkspaceView, swarm: Swarm, relay: boolean): MetricsSource {
  return new MetricsSource({ ...operatorAccess(ws, swarm, relay), problems: () => observeProblems(ws, swarm) });
}

/** Reads the named nodes, or else the cluster and all its nodes. Each node's samples get the label `node`. */
export function readMetrics(
  ws: WorkspaceView,
  names: readonly string[] | null,
  relay: boolean,
): Promise<MetricsReport> {
  return withSwarm(ws, requireCluster(ws), async (swarm) => {
    const source = sourceOf(ws, swarm, relay);
    const targets = await source.targets();
    // Throws `unknown_machine`.
    for (const name of names ?? []) if (!targets.has(name)) swarm.endpoint(name);
    const options = { limit: CONCURRENCY, signal: ws.signal, nameOf: (name: string) => name };
    const [cluster, nodes] = await Promise.all([
      names === null ? source.awaitChecks().then(() => source.cluster()) : [],
      runAll(
        names ?? [...targets.keys()],
        async (name) => withLabels(await source.node(name), { node: name }),
        options,
      ),
    ]);
    if (ws.signal.aborted) throw interruption(ws.signal);
    return {
      metrics: mergeMetrics([
        ...cluster,
        scrapeMetric(nodes),
        ...nodes.flatMap((outcome) => (outcome.ok ? outcome.value : [])),
      ]).filter(({ samples }) => samples.length > 0),
      failures: nodes.flatMap((outcome) => (outcome.ok ? [] : { node: outcome.name, error: outcome.error })),
    };
  });
}

/** Serves the metrics until the workspace is aborted. `onListening` receives the server's URL. */
export function listenForScrapes(
  ws: WorkspaceView,
  options: ServerOptions & { readonly relay: boolean; readonly onListening: (url: string) => void },
): Promise<void> {
  return withSwarm(ws, requireCluster(ws), async (swarm) => {
    const { serveMetrics } = await import('../../swarm/metrics/server.ts');
    const server = await serveMetrics(sourceOf(ws, swarm, options.relay), options);
    try {
      options.onListening(server.url);
      if (!ws.signal.aborted) await once(ws.signal, 'abort');
    } finally {
      server.close();
    }
  });
}
