/** Updates a directory's local state with the machines that other operators have created, and with the managers. */
import { isUnwritable } from '../files/atomic-file.ts';
import type { ClusterState } from '../state/state.ts';
import { recordOthers } from './record-others.ts';
import { agentCache, withSwarm } from './swarm-session.ts';
import type { Workspace } from './workspace.ts';

/** Whether this directory has never created or contacted a machine, so its lack of known managers proves nothing. */
function isBlank({ hostKeys, orders }: Readonly<ClusterState>): boolean {
  return Object.keys(hostKeys).length === 0 && Object.keys(orders).length === 0;
}

/** Runs {@link catchUp} if the local state may be incomplete, before any decision is based on that state. */
export async function ensureCaughtUp(ws: Workspace): Promise<void> {
  const { exists, files, state } = ws.cluster();
  if (!exists || !isBlank(state) || agentCache(files).managers.length > 0) return;
  await catchUp(ws).catch((error: unknown) => {
    // A command that has to write reports the unwritable directory itself.
    if (!isUnwritable(error)) throw error;
  });
}

/** Runs {@link recordOthers}, and discovers the managers if none is known. */
export async function catchUp(ws: Workspace): Promise<void> {
  await recordOthers(ws);
  // A directory that has contacted no machine yet asks the machines for the managers.
  const cluster = ws.cluster();
  const names = Object.keys(cluster.state.machines);
  if (names.length > 0 && agentCache(cluster.files).managers.length === 0)
    await withSwarm(ws, cluster, (swarm) => swarm.formed(), names);
}
