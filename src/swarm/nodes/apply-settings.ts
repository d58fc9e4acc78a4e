/** Gives new nodes their labels and availability. */
import { runAll } from '../../concurrency/run-all.ts';
import { failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { AWAITS_ROUTES, PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import type { NodeSettings } from '../../planning/lifecycle/node-spec.ts';
import type { SwarmAccess } from '../client/access.ts';
import type { Swarm } from '../client/swarm.ts';
import { defectLabel, withoutDefect } from '../../planning/recovery/defects.ts';
import { drainForDefect } from './defects.ts';

const AT_ONCE = 50;

/** Only a rerun or the controller can have sent routes to a new node. */
async function hasRoutes(swarm: Swarm, node: string): Promise<boolean> {
  const status = await swarm.node(node, 'node.proxy-status', {}).catch(failureIn);
  return !isBeltError(status) && status.digest !== null;
}

type Applying = Pick<SwarmAccess, 'swarm' | 'signal' | 'defects'>;

async function applyTo({ swarm, defects }: Applying, node: string, settings: NodeSettings): Promise<void> {
  const { labels, availability } = withoutDefect(settings);
  const cause = defects?.causeOf(node) ?? null;

  // First, so that the labels attract no task to a node that should have none.
  if (cause !== null) await drainForDefect(swarm, node, defectLabel(cause, availability));
  else if (availability !== 'active') await swarm.cluster('nodes.availability', { node, availability });

  const set = { ...labels };
  if (PROXY_LABEL in set && !(await hasRoutes(swarm, node))) set[PROXY_LABEL] = AWAITS_ROUTES;
  if (Object.keys(set).length > 0) await swarm.cluster('nodes.label', { node, set });
}

/** The proxy's label stays pending until the node has its routes. A drained node is never activated. */
export function applySettings(access: Applying, nodes: Iterable<readonly [string, NodeSettings]>): Promise<Outcome[]> {
  return runAll([...nodes], ([node, settings]) => applyTo(access, node, settings), {
    limit: AT_ONCE,
    signal: access.signal,
    nameOf: ([node]) => node,
  });
}
