/** Finds the nodes on which `open_on` opens the service ports. */
import { isDeepStrictEqual } from 'node:util';

import { failureIn, isBeltError } from '../../errors.ts';
import type { StateStore } from '../../state/store.ts';
import { agentCache, withSwarm } from '../swarm-session.ts';
import type { WorkspaceView } from '../workspace.ts';
import type { ClusterState } from '../../state/state.ts';

/** The `open_on` label of each driver as `KEY=VALUE`. Drivers that open the ports on all machines are left out. */
export async function openLabels(ctx: WorkspaceView): Promise<ReadonlyMap<string, string>> {
  const settings = await ctx.settings();
  const labels = new Map<string, string>();
  for (const driver of new Set(Object.values(ctx.cluster().state.machines).map((machine) => machine.driver))) {
    const { open_on: label } = await ctx.driverOptions(driver, settings);
    if (typeof label === 'string') labels.set(driver, label);
  }
  return labels;
}

/** The nodes with the label, as the managers report them now or reported them last. */
export async function readOpenNodes(ctx: WorkspaceView, state: Readonly<ClusterState>): Promise<readonly string[]> {
  const openOn = await openLabels(ctx);
  const cluster = ctx.cluster();
  if (openOn.size === 0 || agentCache(cluster.files).managers.length === 0) return state.openNodes;

  const listed = await withSwarm(ctx, cluster, (swarm) => swarm.cluster('cluster.nodes', {})).catch(failureIn);
  if (isBeltError(listed)) return state.openNodes;

  const isOpen = ({ name, labels }: (typeof listed.nodes)[number]): boolean => {
    const label = openOn.get(state.machines[name]?.driver ?? '');
    return Object.entries(labels).some(([key, value]) => `${key}=${value}` === label);
  };
  return listed.nodes.flatMap((node) => (isOpen(node) ? node.name : [])).sort();
}

/** {@link readOpenNodes}, and records them for a time without quorum. */
export async function openNodes(ctx: WorkspaceView, store: StateStore): Promise<ReadonlySet<string>> {
  const open = await readOpenNodes(ctx, store.state);
  if (!isDeepStrictEqual(open, store.state.openNodes))
    await store.change((state) => {
      state.openNodes = [...open];
    });
  return new Set(open);
}
