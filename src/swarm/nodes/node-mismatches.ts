/** Finds mismatches between the machines, belt's nodes and Docker's nodes, each with a suggested fix. Pure. */
import type { DockerNode } from '../../planning/tasks/workload.ts';
import type { NodeRow } from '../client/nodes.ts';
import { isAgentDown, isAgentReady } from '../../planning/nodes/liveness.ts';

export interface NodeMismatch {
  readonly finding:
    | 'node without machine'
    | 'half a manager'
    | 'node without engine'
    | 'engine without node'
    | 'lost node'
    | 'silent node'
    | 'silent swarm';
  readonly name: string;
  /** belt's or Docker's node ID. */
  readonly id: string | null;
  readonly next: string;
  /** The safe automatic fix: remove the node. The repair loop fixes what concerns engines. */
  readonly repair?: 'forget';
}

export interface Lists {
  /** The names of the machines that the clouds or the user list. */
  readonly machines: ReadonlySet<string>;
  readonly nodes: readonly NodeRow[];
  /** Null if no node has an engine. */
  readonly docker: readonly DockerNode[] | null;
  /** Machines whose agents report that they are nodes, but that the swarm does not list. */
  readonly lost: readonly string[];
  /** The likely cause and fix for each running machine whose node is unreachable, by name. */
  readonly unreachable: ReadonlyMap<string, string>;
}

export function compareLists({ machines, nodes, docker, lost, unreachable }: Lists): NodeMismatch[] {
  const byId = new Map(docker?.map((node) => [node.id, node]));
  const known = new Set(nodes.flatMap(({ dockerId }) => dockerId ?? []));
  const unknownNodes = (docker ?? []).filter(({ id, hostname }) => !known.has(id) && hostname !== '');
  return [
    ...nodes.flatMap((node) => mismatchOf(node, machines, docker === null ? null : byId)),
    ...nodes.flatMap(({ name, id }): NodeMismatch[] => {
      const next = unreachable.get(name);
      return next === undefined ? [] : [{ finding: 'silent node', name, id, next }];
    }),
    ...unknownNodes.map(
      ({ id, hostname, ready, registering }): NodeMismatch => ({
        finding: 'engine without node',
        name: hostname,
        id,
        next:
          ready || registering
            ? `belt docker node inspect ${id}`
            : 'belt doctor --fix # the node is down and can be removed from Docker',
      }),
    ),
    ...lost.map(
      (name): NodeMismatch => ({
        finding: 'lost node',
        name,
        id: null,
        next: `belt swarm leave ${name} # the swarm continued without this node; join it again afterwards`,
      }),
    ),
  ];
}

function mismatchOf(
  { name, id, role, status, engine, dockerId, becoming }: NodeRow,
  machines: ReadonlySet<string>,
  docker: ReadonlyMap<string, DockerNode> | null,
): NodeMismatch[] {
  if (!machines.has(name) && isAgentDown({ status })) {
    const next = role === 'manager' ? `belt swarm remove ${name} --promote auto` : `belt swarm remove ${name}`;
    return [{ finding: 'node without machine', name, id, next, repair: 'forget' }];
  }
  // The final state of a node that is changing its role or is down cannot be judged.
  if (docker === null || engine === 'none' || becoming !== null || !isAgentReady({ status })) return [];
  const other = docker.get(dockerId ?? '');
  if (other?.ready !== true)
    return [{ finding: 'node without engine', name, id, next: `belt logs --unit engine ${name}` }];
  if (other.role === role) return [];
  const next = role === 'manager' ? 'belt swarm status' : `belt swarm promote ${name}`;
  return [{ finding: 'half a manager', name, id, next }];
}
