/** Finds the nodes on which `open_on` opens the service ports. */
import { isDeepStrictEqual } from 'node:util';

import { failureIn } from '../../errors.ts';
import type { StateStore } from '../../state/store.ts';
import { agentCache, withSwarm } from '../swarm-session.ts';
import type { WorkspaceView } from '../workspace.ts';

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
export async function openNodes(ctx: WorkspaceView, store: StateStore): Promise<ReadonlySet<string>> {
  const openOn = await openLabels(ctx);
  if (openOn.size === 0) return new Set(store.state.openNodes);
  const cluster = ctx.cluster();
  if (agentCache(cluster.files).managers.length > 0) {
    try {
      const { nodes } = await withSwarm(ctx, cluster, (swarm) => swarm.cluster('cluster.nodes', {}));
      const isOpen = ({ name, labels }: (typeof nodes)[number]): boolean => {
        const label = openOn.get(store.state.machines[name]?.driver ?? '');
        return Object.entries(labels).some(([key, value]) => `${key}=${value}` === label);
      };
      const names = nodes.filter(isOpen);
      const open = names.map(({ name }) => name).sort();
      if (!isDeepStrictEqual(open, store.state.openNodes))
        await store.change((state) => {
          state.openNodes = open;
        });
    } catch (error) {
      failureIn(error);
    }
  }
  return new Set(store.state.openNodes);
}
