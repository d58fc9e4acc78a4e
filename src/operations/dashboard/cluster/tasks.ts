import { compareNames } from '../../../range/compare-names.ts';
import type { TaskUsage } from '../../../swarm/metrics/usage.ts';
import type { EngineApi } from '../../../swarm/stacks/read-stack.ts';
import { tasksBy, validatingGet } from '../../../swarm-agent/engine/service-counts.ts';
import type { Subject, TaskList, TaskView } from '../model.ts';
import type { Observed } from './watcher.ts';
import { isStranded, isWanted } from '../../../planning/docker/health.ts';

const TASKS_MAX = 500;

/** Rejects if Docker cannot be asked. */
export async function readTasks(api: EngineApi, observed: Observed, { kind, name }: Subject): Promise<TaskList> {
  const nodes = new Map(observed.nodes?.nodes.map((node) => [node.dockerId, node.name]));
  const services = new Map(observed.services?.map((service) => [service.id, service.name]));
  const [id] = [...(kind === 'node' ? nodes : services)].find(([, own]) => own === name) ?? [];
  const get = validatingGet((path) => api.engine({ method: 'GET', path }));
  const tasks = id == null ? [] : await tasksBy(get, kind, [id]);
  const down = new Set(observed.managers?.status?.engines?.down);
  const views = tasks.flatMap((own): TaskView[] => {
    const { ID, ServiceID, NodeID, Slot, Status } = own;
    const [service, node = null] = [services.get(ServiceID), nodes.get(NodeID)];
    if (service === undefined) return [];
    const usage = observed.usage?.nodes.get(node ?? '')?.tasks.find(({ task }) => task === ID);
    return [
      {
        id: ID,
        name: `${service}.${Slot ?? node}`,
        service,
        node,
        state: isStranded(own, down) ? 'node down' : Status.State,
        isCurrent: isWanted(own),
        since: Date.parse(Status.Timestamp) || null,
        error: Status.Err || null,
        cpu: usage?.cpuPercent ?? null,
        memoryBytes: usage?.memoryBytes ?? null,
      },
    ];
  });
  return toList(views, null);
}

/** The running containers as the agents last reported them, for when the managers cannot be asked. */
export function reportedTasks({ usage }: Observed, { kind, name }: Subject, reason: string): TaskList {
  const toView = ({ task, service, slot, node, cpuPercent, memoryBytes }: TaskUsage): TaskView => ({
    id: task,
    name: `${service}.${slot ?? node}`,
    service,
    node,
    state: 'running',
    isCurrent: true,
    since: null,
    error: null,
    cpu: cpuPercent,
    memoryBytes,
  });
  const tasks = [...(usage?.nodes.values() ?? [])].flatMap((node) => node.tasks.filter((task) => task[kind] === name));
  return toList(tasks.map(toView), reason);
}

/** Sorts tasks that should run and do not first, then running tasks, then replaced ones from the newest. */
function toList(tasks: readonly TaskView[], stale: string | null): TaskList {
  const rank = ({ isCurrent, state }: TaskView): number => (isCurrent ? Number(state === 'running') : 2);
  const sorted = tasks.toSorted(
    (a, b) => rank(a) - rank(b) || (a.isCurrent ? compareNames(a.name, b.name) : (b.since ?? 0) - (a.since ?? 0)),
  );
  return { tasks: sorted.slice(0, TASKS_MAX), total: tasks.length, stale };
}
