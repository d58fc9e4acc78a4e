/**
 * The UDP port of overlay networks. Docker keeps the port that the swarm was created with, even if the configuration
 * changes.
 */
import * as v from 'valibot';

import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { DATA_PATH_PORT } from '../../net/ports.ts';
import { networkSettings } from './network-settings.ts';
import { agentCache, withSwarm } from '../swarm-session.ts';
import type { WorkspaceView } from '../workspace.ts';

const ApiSwarm = v.object({ DataPathPort: v.number() });

/** Throws `refused` if a reachable swarm uses another port than `wanted`, as the rules would break its overlays. */
export async function requireSwarmPort(ctx: WorkspaceView, wanted: number): Promise<void> {
  const cluster = ctx.cluster();
  if (agentCache(cluster.files).managers.length === 0) return;
  let actual: number;
  try {
    const response = await withSwarm(ctx, cluster, (swarm) => swarm.engine({ method: 'GET', path: '/swarm' }));
    actual = v.parse(ApiSwarm, response).DataPathPort;
  } catch (error) {
    if (isBeltError(error, 'interrupted') || !(isBeltError(error) || v.isValiError(error))) throw error;
    return;
  }
  if (actual === wanted) return;
  throw new BeltError(
    'refused',
    `Changing data_path_port to ${wanted} would break overlay networks. The swarm was created with port ${actual}, and Docker cannot change it.`,
    { hint: cmd`belt cluster update data_path_port=${actual}` },
  );
}

/**
 * Runs {@link requireSwarmPort} for the configured port, if there is one, before rules or agents are updated with it.
 */
export async function requireConfiguredPort(ctx: WorkspaceView): Promise<void> {
  const { dataPathPort } = networkSettings(await ctx.settings()).rules;
  if (dataPathPort !== DATA_PATH_PORT) await requireSwarmPort(ctx, dataPathPort);
}
