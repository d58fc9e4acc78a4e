import { describeOwnSkew } from '../swarm/client/clock-skew.ts';
import { clusterTime, readClockOffsets } from '../swarm/client/clocks.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import type { WorkspaceView } from './workspace.ts';

/** The time by which a command judges certificates, which is the cluster's. Warns if this computer's clock differs. */
export async function judgingTime(ws: WorkspaceView, swarm: Swarm): Promise<number> {
  const skew = describeOwnSkew(await readClockOffsets(swarm, ws.ports.now));
  if (skew !== null) ws.tell('wrong_clock', `${skew}. belt signs no certificate until the clocks agree.`);
  return clusterTime(swarm, ws.ports.now);
}
