/** Keeps the uploaded images when managers are destroyed, or are removed while they are unreachable. */
import { BeltError, cmd, failureIn } from '../../errors.ts';
import { imagesOnlyOn, lastImageCopy } from '../../swarm/images/catalog.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

interface KeepOptions {
  readonly force: boolean;
  /** A reachable manager hands over its images when it is demoted or leaves. */
  readonly onlyUnreachable?: boolean;
}

/** Has the other managers copy the images. Throws `refused` if one would be lost, unless the operator accepts that. */
export async function keepImages(
  ws: WorkspaceView,
  names: readonly string[],
  { force, onlyUnreachable = false }: KeepOptions,
): Promise<void> {
  const managers = agentCache(ws.cluster().files)
    .managers.map(({ name }) => name)
    .filter((name) => names.includes(name));
  if (managers.length === 0) return;

  const risk = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const { leader, reachable } = await swarm.census();
    // Without a quorum, the catalog is unreadable, and removing dead managers is part of the recovery.
    if (leader === null || (onlyUnreachable && managers.every((name) => reachable.includes(name)))) return null;
    const lost = await imagesOnlyOn(swarm, managers, ws.signal);
    return lost.length === 0 ? null : lastImageCopy(managers, lost);
  }).catch((error: unknown) => {
    const { code, message } = failureIn(error);
    return code === 'no_quorum' ? null : `Failed to check the uploaded images: ${message}`;
  });
  if (risk === null) return;

  if (force || ws.choice.allowDataLoss) return ws.tell('work_ends', risk);
  throw new BeltError('refused', risk, {
    hint: {
      commands: [cmd`belt image ls`],
      text: 'Check that the managers are running and have free disk space, or pass --allow-data-loss.',
    },
  });
}
