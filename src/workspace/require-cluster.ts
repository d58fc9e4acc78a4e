/** A precondition for operations that require an existing cluster. */
import { noCluster } from './no-cluster.ts';
import type { ClusterView, WorkspaceView } from './workspace.ts';

/** Returns the current cluster. Throws `unknown_cluster` if it was never created. */
export function requireCluster(ws: WorkspaceView): ClusterView {
  const cluster = ws.cluster();
  if (!cluster.exists) throw noCluster(cluster);
  return cluster;
}
