/** Summarizes each cluster in a project. */
import { existsSync } from 'node:fs';

import { runAll } from '../../concurrency/run-all.ts';
import { isBeltError } from '../../errors.ts';
import { clusterFiles, viewCluster } from '../../state/cluster.ts';
import { listClusters as namesIn, readCurrent } from '../../state/home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type ClusterSummary, summarizeCluster } from './cluster-summary.ts';

const CLUSTER_CONCURRENCY = 8;

/** Queries clusters concurrently, so unreachable managers delay only their own. Warns about unreadable clusters. */
export async function describeClusters(ws: WorkspaceView): Promise<ClusterSummary[]> {
  const current = readCurrent(ws.home);
  const names = existsSync(ws.home.folder) ? namesIn(ws.home) : [];
  const summarize = (name: string): Promise<ClusterSummary> => {
    const state = viewCluster(ws.home, name);
    const tag = { cluster: name, clusterId: state.cluster.id };
    return summarizeCluster(ws, { name, files: clusterFiles(ws.home, name), exists: true, state, tag }, current);
  };
  const outcomes = await runAll(names, async (name) => summarize(name), {
    limit: CLUSTER_CONCURRENCY,
    signal: ws.signal,
    nameOf: (name) => name,
  });
  ws.signal.throwIfAborted();
  return outcomes.map((outcome): ClusterSummary => {
    if (outcome.ok) return outcome.value;
    const { name, error } = outcome;
    if (!isBeltError(error.cause ?? error)) throw error.cause;
    ws.tell('cluster_unreadable', error.message);
    const active = current.active[name] ?? null;
    const unknown = { leader: null, managers: null, ready: null, total: null };
    return { cluster: name, current: current.cluster === name, active, ...unknown };
  });
}
