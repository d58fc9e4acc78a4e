/** Gives a new node the labels of the node that it succeeds. */
import { failureIn, isBeltError } from '../../errors.ts';
import { AWAITS_ROUTES, PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import type { Swarm } from '../client/swarm.ts';

/** Only a rerun or the controller can have sent routes to a new node. */
async function hasRoutes(swarm: Swarm, node: string): Promise<boolean> {
  const status = await swarm.node(node, 'node.proxy-status', {}).catch(failureIn);
  return !isBeltError(status) && status.digest !== null;
}

/** The proxy's label stays pending until the node has its routes. */
export async function inheritLabels(
  swarm: Swarm,
  node: string,
  labels: Readonly<Record<string, string>>,
): Promise<void> {
  const set = { ...labels };
  if (PROXY_LABEL in set && !(await hasRoutes(swarm, node))) set[PROXY_LABEL] = AWAITS_ROUTES;

  if (Object.keys(set).length > 0) await swarm.cluster('nodes.label', { node, set });
}
