/** The MTU of new overlay networks on the user's own servers. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { MESH_OVERLAY_MTU, MTU_OPTION } from '../../planning/stacks/convert.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

interface NetworkRequest {
  readonly Name: string;
  readonly Driver?: string;
  readonly Options?: Readonly<Record<string, string>> | null;
}

/**
 * A second server can move the swarm to the mesh, and Docker cannot change a network afterwards. So a network without
 * an MTU of its own gets the mesh's from the start.
 */
export async function withRoomForMesh<T extends NetworkRequest>(swarm: Swarm, network: T): Promise<T> {
  if (network.Driver !== 'overlay') return network;
  const { voters } = await swarm.survey();
  if (!voters.some(({ name }) => usesOwnServers(swarm.driverOf(name)))) return network;

  return { ...network, Options: { [MTU_OPTION]: String(MESH_OVERLAY_MTU), ...network.Options } };
}
