/** Finds the network that an interrupted removal leaves after the cluster's last machine. */
import type Docker from 'dockerode';

import type { ClusterTag } from '../../src/machines/machine.ts';
import { type CloudPart, mendEach, type Parts, partsFound } from '../../src/provision/parts.ts';
import { asDriverError } from './engine-errors.ts';
import { findNetwork, removeEmptyNetworks } from './network.ts';

/** A stopped machine and a load balancer also use the network. */
async function findUnused(docker: Docker, cluster: ClusterTag): Promise<CloudPart[]> {
  const network = await findNetwork(docker, cluster);
  if (network === null) return [];

  const { name } = network;
  const containers = await docker.listContainers({ all: true, filters: { network: [name] } });
  if (containers.length > 0) return [];
  return [{ kind: 'network', name, id: name, region: null, state: 'unused', why: 'no machine uses it' }];
}

export function createParts(docker: Docker): Parts {
  return {
    find: (cluster) =>
      partsFound(async () => {
        const found = await findUnused(docker, cluster).catch((error: unknown) => {
          throw asDriverError(error, 'Failed to list the networks');
        });
        return { found, down: new Map() };
      }),
    mend: (cluster, parts) =>
      mendEach(parts, ({ name }) =>
        removeEmptyNetworks(docker, new Set([cluster.clusterId])).catch((error: unknown) => {
          throw asDriverError(error, `Failed to remove network ${name}`);
        }),
      ),
  };
}
