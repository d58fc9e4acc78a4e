/**
 * Records which machines an operator has stopped with belt (`planning/machines/stops.ts`). A stop can happen without
 * quorum, so the folder records it first, and the next holder of the lease in that folder shares it.
 */
import type { Machine } from '../machines/machine.ts';
import { currentStops, latestEntries, mergeStops, newStopEntry } from '../planning/machines/stops.ts';
import { isAgentReady } from '../planning/nodes/liveness.ts';
import { clusterFiles } from '../state/cluster.ts';
import { readInventoryFile, updateInventoryFile } from '../state/inventory-file.ts';
import type { StopEntry } from '../state/stop-entry.ts';
import type { RecordClient } from '../swarm/records/cluster-record.ts';
import { stopsRecord } from '../swarm/records/stops.ts';
import type { WorkspaceView } from './workspace.ts';

const folderOf = ({ home, clusterName }: WorkspaceView): string => clusterFiles(home, clusterName).folder;

export const unsharedStops = (ws: WorkspaceView): StopEntry[] => readInventoryFile(folderOf(ws)).stops ?? [];

/** Records in this folder that the machines are stopped or started. */
export function noteStops(
  ws: WorkspaceView,
  machines: readonly Machine[],
  { isStopped }: Pick<StopEntry, 'isStopped'>,
): void {
  if (machines.length === 0) return;

  const entries = machines.map((machine) => newStopEntry(machine, { isStopped, at: ws.ports.now() }));
  updateInventoryFile(folderOf(ws), { stops: latestEntries([...unsharedStops(ws), ...entries]) });
}

/** Moves this folder's entries to the cluster. Requires the lease. */
export async function shareStops(ws: WorkspaceView, client: RecordClient): Promise<void> {
  const unshared = unsharedStops(ws);
  if (unshared.length === 0) return;

  await stopsRecord.update(client, (shared) => mergeStops(shared, unshared));
  updateInventoryFile(folderOf(ws), { stops: undefined });
}

/** Without `client`, returns only the stops of this folder. */
export async function readStops(ws: WorkspaceView, client: RecordClient | null): Promise<StopEntry[]> {
  return mergeStops(client === null ? [] : await stopsRecord.read(client), unsharedStops(ws));
}

/** Ends the stops of machines that were removed, or started without belt. Requires the lease. */
export async function endOutdatedStops(ws: WorkspaceView, client: RecordClient): Promise<void> {
  if ((await stopsRecord.read(client)).length === 0) return;

  const { nodes } = await client.cluster('cluster.nodes', {});
  const ready = new Set(nodes.filter((node) => isAgentReady(node)).map(({ name }) => name));
  const machines = Object.values(ws.cluster().state.machines);
  await stopsRecord.update(client, (stops) => currentStops(stops, { machines, ready, now: ws.ports.now() }));
}
