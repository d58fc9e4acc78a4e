/** Gives new nodes their labels and availability. */
import { runAll } from '../../concurrency/run-all.ts';
import { failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { AWAITS_ROUTES, PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import type { NodeSettings } from '../../planning/lifecycle/node-spec.ts';
import type { SwarmAccess } from '../client/access.ts';
import type { Swarm } from '../client/swarm.ts';

const AT_ONCE = 50;

/** Only a rerun or the controller can have sent routes to a new node. */
async function hasRoutes(swarm: Swarm, node: string): Promise<boolean> {
  const status = await swarm.node(node, 'node.proxy-status', {}).catch(failureIn);
  return !isBeltError(status) && status.digest !== null;
}

async function applyTo(swarm: Swarm, node: string, { labels, availability }: NodeSettings): Promise<void> {
  // First, so that the labels attract no task to a node that should have none.
  if (availability !== 'active') await swarm.cluster('nodes.availability', { node, availability });

  const set = { ...labels };
  if (PROXY_LABEL in set && !(await hasRoutes(swarm, node))) set[PROXY_LABEL] = AWAITS_ROUTES;
  if (Object.keys(set).length > 0) await swarm.cluster('nodes.label', { node, set });
}

/** The proxy's label stays pending until the node has its routes. A drained node is never activated. */
export function applySettings(
  { swarm, signal }: Pick<SwarmAccess, 'swarm' | 'signal'>,
  nodes: Iterable<readonly [string, NodeSettings]>,
): Promise<Outcome[]> {
  return runAll([...nodes], ([node, settings]) => applyTo(swarm, node, settings), {
    limit: AT_ONCE,
    signal,
    nameOf: ([node]) => node,
  });
}
