/** Puts the nodes of a restored swarm back into its load balancers, which have kept their addresses. */
import { failureIn } from '../../errors.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { readDeclared } from '../declaration/declared.ts';
import type { FoundBalancer } from '../load-balancers/balancer-set.ts';
import { resolveEntries } from '../load-balancers/declared.ts';
import { findBalancers } from '../load-balancers/find-balancers.ts';
import { WITHOUT_WAITING } from '../load-balancers/maintenance.ts';
import { declareBalancers, maintainBalancers } from '../load-balancers/reconcile.ts';

/**
 * A backup does not hold the declaration, so it is read from the cluster file, for the balancers that exist. Returns
 * warnings, because the restore itself has succeeded.
 */
export async function reconnectBalancers(ws: Workspace): Promise<string[]> {
  try {
    const cluster = ws.cluster();
    const found: FoundBalancer[] = [];
    for (const driver of driversInPlay(cluster.state)) found.push(...(await findBalancers(ws, cluster, driver)));
    const [first] = found;
    if (first === undefined) return [];
    const { sections, groups, ws: there } = await readDeclared(ws, undefined);
    const configured = there.choice.drivers === undefined ? first.driver : (await there.settings()).driver;
    const declared = Object.entries(resolveEntries(sections.load_balancers ?? {}, groups, configured)).flatMap(
      ([name, one]) => {
        const regions = found.filter((balancer) => balancer.name === name).map(({ region }) => region);
        return regions.length === 0 ? [] : [[name, { ...one, regions }] as const];
      },
    );
    await withSwarm(ws, cluster, async (swarm) => {
      await declareBalancers(swarm, Object.fromEntries(declared));
      await maintainBalancers(ws, swarm, WITHOUT_WAITING);
    });
    return [];
  } catch (error) {
    return [`Failed to add the nodes to their load balancers: ${failureIn(error).message}. Run belt apply.`];
  }
}
