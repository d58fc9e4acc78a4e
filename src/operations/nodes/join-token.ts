/** Shows and rotates join tokens. */
import { BeltError, cmd } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { propose, stepOn } from '../../workspace/propose.ts';

/** Returns a role's join token, or a new one with `rotate`. Throws `usage` for an invalid role. */
export async function joinToken(ws: WorkspaceView, roleName: string, rotate: boolean) {
  const role = (['worker', 'manager'] as const).find((one) => one === roleName);
  if (role === undefined)
    throw new BeltError('usage', `Invalid role '${roleName}'. Use worker or manager.`, {
      hint: cmd`belt swarm token worker`,
      slip: { typed: roleName, meant: closest(roleName, ['worker', 'manager']) ?? 'worker' },
    });
  if (rotate) await propose(ws, stepOn('rotate', [ws.clusterName], `replace the ${role} join token`));
  const call = rotate ? 'token.rotate' : 'token.show';
  const { token } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster(call, { role }));
  return { role, token };
}
