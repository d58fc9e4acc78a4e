/** Sets whether managers unlock autolocked engines automatically. */
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

/** Stores or deletes the unlock keys on the managers. Throws `refused` if their agents are too old to store keys. */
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
