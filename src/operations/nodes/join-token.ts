/** Shows and rotates join tokens. */
import { BeltError, cmd } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

/** Returns a role's join token, or a new one with `rotate`. Throws `usage` for an invalid role. */
export async function joinToken(ws: WorkspaceView, of: string, rotate: boolean) {
  const role = (['worker', 'manager'] as const).find((one) => one === of);
  if (role === undefined)
    throw new BeltError('usage', `Invalid role '${of}'. Use worker or manager.`, {
      hint: cmd`belt swarm token worker`,
      slip: { typed: of, meant: closest(of, ['worker', 'manager']) ?? 'worker' },
    });
  if (rotate) propose(ws, stepOn('rotate', [ws.clusterName], `replace the ${role} join token`));
  const call = rotate ? 'token.rotate' : 'token.show';
  const { token } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster(call, { role }));
  return { role, token };
}
