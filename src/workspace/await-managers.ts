/** The last step of a command that promises managers. */
import { requireDockerManagers } from '../swarm/nodes/docker-managers.ts';
import { withSwarm } from './swarm-session.ts';
import type { Workspace } from './workspace.ts';

/** Waits for the managers among `names`, or for all. Shows progress only if it has to wait. Rejects with `timeout`. */
export async function awaitDockerManagers(ws: Workspace, names: readonly string[] | null): Promise<void> {
  if (names?.length === 0) return;
  await withSwarm(ws, ws.cluster(), (swarm) => {
    const wait = { swarm, signal: ws.signal };
    return requireDockerManagers({ ...wait, looks: { forMs: 0 } }, names).catch(() =>
      ws.during('check', "waiting for Docker's managers", null, (report) =>
        requireDockerManagers({ ...wait, report }, names),
      ),
    );
  });
}
