/** Detects whether machines are missing because a driver searches the wrong account, region or directory. */
import { existsSync } from 'node:fs';

import type { Machine } from '../../machines/machine.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';

/** Drivers that list no machines although their agents answer, which means a wrong account, region or directory. */
export async function misconfiguredDrivers(
  ctx: WorkspaceView,
  cluster: ClusterView,
  missing: readonly Machine[],
): Promise<ReadonlySet<string>> {
  if (missing.length === 0 || !existsSync(cluster.files.operatorCertificate)) return new Set();
  const responses = await withSwarm(ctx, cluster, (swarm) => swarm.healths(missing.map(({ name }) => name)));
  const alive = new Set(responses.flatMap(({ machine, health }) => (health === null ? [] : [machine])));
  return new Set(missing.flatMap(({ name, driver }) => (alive.has(name) ? [driver] : [])));
}
