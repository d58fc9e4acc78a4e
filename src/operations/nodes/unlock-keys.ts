/** Whether managers unlock their engines by themselves under autolock. */
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

/** Has the managers keep the keys, or forget them. Throws `refused` where they are of a release that keeps none. */
export function keepUnlockKeys(ws: WorkspaceView, keep: boolean) {
  propose(ws, stepOn('update', [ws.clusterName], `${keep ? 'store' : 'delete'} Docker's unlock key on the managers`));
  return withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('engine.keep-keys', { keep })).catch((error: unknown) => {
    if (!isBeltError(error, 'bad_request')) throw error;
    throw new BeltError('refused', "The managers' agents are too old to store unlock keys", {
      cause: error,
      hint: cmd`belt swarm upgrade --agent <range>`,
    });
  });
}
