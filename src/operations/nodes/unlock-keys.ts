import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

/** Stores or deletes the unlock keys on the managers. */
export async function keepUnlockKeys(ws: WorkspaceView, keep: boolean) {
  await propose(
    ws,
    stepOn('update', [ws.clusterName], `${keep ? 'store' : 'delete'} Docker's unlock key on the managers`),
  );
  return withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('engine.keep-keys', { keep }));
}
