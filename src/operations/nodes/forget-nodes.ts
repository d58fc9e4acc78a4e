/** Machines that were destroyed are no nodes any more: the swarm is told where it can be. */
import { isBeltError } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { forgetMachines } from '../../swarm/nodes/leave.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';

/** Those of `names` that are nodes of a swarm, as far as is remembered. */
export function rememberedNodes({ files }: ClusterView, names: readonly string[]): string[] {
  const cache = agentCache(files);
  return cache.managers.length === 0 ? [] : names.filter((name) => cache.keyOf(name) !== undefined);
}

/**
 * Takes machines that are gone out of the swarm they belonged to. Where its managers are too few it says how it is made
 * up for.
 */
export async function forgetNodes(ctx: WorkspaceView, names: readonly string[]): Promise<void> {
  const cluster = ctx.cluster();
  if (names.length === 0 || agentCache(cluster.files).managers.length === 0) return;

  const { managers } = agentCache(cluster.files);
  try {
    await withSwarm(ctx, cluster, (swarm) => forgetMachines(swarm, names, ctx.signal));
  } catch (error) {
    if (!isBeltError(error)) throw error;
    const left = managers.filter(({ name }) => !names.includes(name) && name in cluster.state.machines);
    const lostManager = managers.some(({ name }) => names.includes(name));
    const advice = adviceFor(names, { lostManager, hasManager: left.length > 0 });
    ctx.tell('nodes_left', `Failed to remove ${compressNames(names)} from the swarm: ${error.message}. ${advice}`);
  }
}

/** A rebuild removes the lost managers itself and may recreate their names, which `swarm leave` would then remove. */
function adviceFor(
  names: readonly string[],
  swarm: { readonly lostManager: boolean; readonly hasManager: boolean },
): string {
  if (!swarm.hasManager) return 'To restore a backup, run belt recover. To start over, see belt swarm status.';
  if (swarm.lostManager) return 'Run belt recover.';
  return `Once there is a quorum, run belt swarm leave '${compressNames(names)}'.`;
}
