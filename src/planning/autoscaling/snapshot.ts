/** Indexes the swarm's tasks and their measured use for one decision. Pure. */
import type { NodeUsage, TaskUsage } from '../metrics/usage.ts';
import { activeTasks, type DockerNode, type DockerTask, type Service, type Workload } from '../tasks/workload.ts';
import { MOVE_LABEL } from './labels.ts';
import { namesNode } from '../volumes/pin-label.ts';

/** CPU in percent of one core, and memory in bytes. */
export type Load = Readonly<Record<'cpu' | 'memory', number>>;
export const MEASURES = ['cpu', 'memory'] as const;

export interface Host {
  /** belt's name of the node. */
  readonly name: string;
  readonly node: DockerNode;
  readonly tasks: { readonly task: DockerTask; readonly service: Service; readonly load: Load }[];
  /** Null without metrics. */
  readonly measured: { readonly used: Load; readonly total: Load } | null;
}

export interface Snapshot {
  readonly services: readonly Service[];
  /** The nodes that are ready, by name. */
  readonly hosts: ReadonlyMap<string, Host>;
  /** The active tasks by service ID. */
  readonly tasks: ReadonlyMap<string, readonly DockerTask[]>;
  /** By task ID. */
  readonly usage: ReadonlyMap<string, TaskUsage>;
}

export const sum = <T>(all: readonly T[], of: (one: T) => number): number =>
  all.reduce((total, one) => total + of(one), 0);

export const hasLocalData = ({ mounts, disposable, pinned, held }: Service): boolean =>
  pinned || held || (mounts.length > 0 && !disposable);

/** Whether only certain existing nodes can run the service, as far as belt can tell. */
export const isBound = (service: Service): boolean =>
  hasLocalData(service) || service.needsDevices === true || service.constraints.some(namesNode);

export const isMovable = (service: Service): boolean =>
  service.mode === 'replicated' && !isBound(service) && service.labels[MOVE_LABEL] !== 'false';

/** Whether Docker has tried to place the task, and found no node. */
export const isPending = ({ node, reason }: DockerTask): boolean => node === null && reason !== '';

function measuredOn(usage: NodeUsage | undefined): Host['measured'] {
  if (usage?.cpuPercent == null || !(usage.cpus > 0 && usage.memoryTotalBytes > 0)) return null;
  const { cpus, cpuPercent, memoryBytes, memoryTotalBytes, tasks } = usage;
  // Networking costs CPU outside the tasks. A backup or package upgrade does too, but more machines would not help it.
  const cpu = Math.min(Math.min(100, cpuPercent) * cpus, 2 * sum(tasks, (task) => task.cpuPercent ?? Infinity));
  const used = { cpu, memory: Math.min(memoryBytes, memoryTotalBytes) };
  const isValid = cpu >= 0 && used.memory >= 0 && Number.isFinite(memoryTotalBytes);
  return isValid ? { used, total: { cpu: 100 * cpus, memory: memoryTotalBytes } } : null;
}

/** `names` maps Docker's node IDs to belt's names. A node's metrics count only for the tasks that it runs. */
export function snapshotOf(
  workload: Workload,
  names: ReadonlyMap<string, string>,
  nodes: readonly NodeUsage[],
): Snapshot {
  const reports = new Map(nodes.map((one) => [one.node, one]));
  const reported = new Map(nodes.flatMap(({ node, tasks }) => tasks.map((one) => [`${node} ${one.task}`, one])));
  const byId = new Map<string | null, Host>();
  for (const node of workload.nodes) {
    const name = names.get(node.id) ?? node.id;
    if (node.ready) byId.set(node.id, { name, node, tasks: [], measured: measuredOn(reports.get(name)) });
  }
  const tasks = activeTasks(workload.tasks);
  const usage = new Map<string, TaskUsage>();
  for (const service of workload.services)
    for (const task of tasks.get(service.id) ?? []) {
      const host = byId.get(task.node);
      const own = reported.get(`${host?.name} ${task.id}`);
      if (own !== undefined && Number.isFinite(own.cpuPercent)) usage.set(task.id, own);
      host?.tasks.push({ task, service, load: { cpu: own?.cpuPercent || 0, memory: own?.memoryBytes || 0 } });
    }
  return {
    services: workload.services,
    hosts: new Map([...byId.values()].map((host) => [host.name, host])),
    tasks,
    usage,
  };
}
