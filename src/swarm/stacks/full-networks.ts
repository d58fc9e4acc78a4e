/**
 * Finds the networks that keep a task from starting because they have no address left. Docker reports no error then:
 * the task stays `new` without an address of its own, or `preparing` without one for its node.
 */
import * as v from 'valibot';

import { type ApiTask, filtered } from '../../planning/docker/objects.ts';
import { addressUsage, OverlayNetwork } from '../../net/address-usage.ts';
import { countServices, validatingGet } from '../../swarm-agent/engine/service-counts.ts';
import type { Swarm } from '../client/swarm.ts';

const WAITING = ['new', 'assigned', 'accepted', 'preparing'];

/** Returns a sentence for each such network. */
export async function describeFullNetworks(
  swarm: Pick<Swarm, 'engine'>,
  { ServiceID, Status }: ApiTask,
  signal: AbortSignal,
): Promise<string[]> {
  if (Status.Err !== '' || !WAITING.includes(Status.State)) return [];

  const get = validatingGet((path) => swarm.engine({ method: 'GET', path }, signal));
  const [networks, services, nodes] = await Promise.all([
    get(filtered('/networks', { driver: ['overlay'] }), v.array(OverlayNetwork)),
    countServices(get, []),
    get('/nodes', v.array(v.unknown())),
  ]);

  const own = services.find(({ service }) => service.ID === ServiceID)?.networks ?? [];
  return networks.flatMap((network) => {
    const { size, used } = addressUsage(network, services, nodes.length);
    if (!own.includes(network.Id) || size === 0 || used <= size) return [];
    return `Network ${network.Name} has no address left. It has ${size}, but its tasks, services and nodes require about ${used}. Recreate it with a larger subnet, or run fewer tasks.`;
  });
}
