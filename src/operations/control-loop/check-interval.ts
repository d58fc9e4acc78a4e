/** How long the controller waits between two checks. */
import { DRIVERS } from '../../../drivers/registry.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { clusterExists, viewCluster } from '../../state/cluster.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** `everyMs`, or longer if checks that often would use too much of a cloud's rate limit. Call it once per check. */
export async function checkIntervalMs(ws: WorkspaceView, everyMs: number): Promise<number> {
  if (!clusterExists(ws.home, ws.clusterName)) return everyMs;
  let intervalMs = everyMs;
  for (const driver of driversInPlay(viewCluster(ws.home, ws.clusterName)))
    intervalMs = Math.max(intervalMs, (await DRIVERS[driver]?.restMs?.()) ?? 0);
  return intervalMs;
}
