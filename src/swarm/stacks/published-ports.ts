/** Where the services of a stack can be reached. */
import { type LiveService, shortName } from '../../planning/stacks/live.ts';
import type { Swarm } from '../client/swarm.ts';
import { readLiveTasks, readNodeNames } from './read-stack.ts';

export interface PublishedPort {
  readonly service: string;
  readonly port: number;
  readonly protocol: string;
  /** `ingress` or `host`. */
  readonly mode: string;
  /** In host mode, the nodes that run the service. */
  readonly nodes?: readonly string[];
}

const hasHostPort = ({ Endpoint }: LiveService): boolean =>
  Endpoint.Ports.some(({ PublishMode }) => PublishMode === 'host');

/** The service ID and the node's name of each running task. */
async function runningTasks(swarm: Swarm, services: readonly LiveService[]): Promise<{ id: string; node: string }[]> {
  if (services.length === 0) return [];
  const [tasks, { names }] = await Promise.all([readLiveTasks(swarm, services), readNodeNames(swarm)]);
  const running = tasks.filter(({ Status, DesiredState }) => Status.State === 'running' && DesiredState === 'running');
  return running.flatMap(({ ServiceID: id, NodeID }) => {
    const node = names.get(NodeID);
    return node === undefined ? [] : { id, node };
  });
}

/** Never fails, because it describes a deployment that has succeeded. */
export async function publishedPorts(swarm: Swarm, services: readonly LiveService[]): Promise<PublishedPort[]> {
  const tasks = await runningTasks(swarm, services.filter(hasHostPort)).catch(() => []);
  const ports: PublishedPort[] = [];
  for (const service of services) {
    const nodes = [...new Set(tasks.filter(({ id }) => id === service.ID).map(({ node }) => node))].toSorted();
    for (const { PublishedPort: port, Protocol: protocol, PublishMode: mode } of service.Endpoint.Ports)
      if (port !== undefined)
        ports.push({ service: shortName(service.Spec), port, protocol, mode, ...(mode === 'host' && { nodes }) });
  }
  return ports;
}
