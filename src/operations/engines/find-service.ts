/** Finds a service and its tasks by the name that the operator typed. */
import { BeltError, cmd } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import { type LiveService, type LiveTask, shortName } from '../../planning/stacks/live.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readLiveServices, readLiveTasks, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { DUE_LABEL, RUN_LABEL } from '../../planning/docker/jobs.ts';

/** A task that has a container. */
export interface ServiceContainer {
  /** `shop_web.1`, or `shop_agent.node1` for a global service. */
  readonly name: string;
  readonly node: string;
  readonly isNodeDown: boolean;
  /** The container's path in the Engine API. */
  readonly path: string;
  readonly task: LiveTask;
}

/** The `reason` of the error for a name that several stacks have. */
export const AMBIGUOUS_SERVICE = 'ambiguous_service';
export const UNKNOWN_SERVICE = 'unknown_service';

/** A full name, or a name without the stack if only one stack has it. Throws `usage` if several do. */
function match(services: readonly LiveService[], name: string): LiveService | undefined {
  const exact = services.find(({ Spec }) => Spec.Name === name);
  const short = services.filter(({ Spec }) => shortName(Spec) === name);
  if (exact !== undefined || short.length < 2) return exact ?? short[0];
  const names = short.map(({ Spec }) => Spec.Name).join(', ');
  throw new BeltError('usage', `Several stacks have a service ${name}: ${names}`, {
    reason: AMBIGUOUS_SERVICE,
    hint: cmd`belt service ls`,
  });
}

/** Throws `failed` for an unknown service. */
export function requireService(services: readonly LiveService[], name: string): LiveService {
  const service = match(services, name);
  if (service !== undefined) return service;
  const near = closest(
    name,
    services.flatMap(({ Spec }) => [Spec.Name, shortName(Spec)]),
  );
  throw new BeltError('failed', `Service ${name} not found${near === null ? '' : `. Did you mean ${near}?`}`, {
    reason: UNKNOWN_SERVICE,
    hint: cmd`belt service ls`,
  });
}

/** Whether `SLOT` or `SLOT.ID` selects a task. The ID may be shortened, and no selector selects every task. */
export function selectsTask(selector: string | undefined, slots: readonly string[], id: string): boolean {
  if (selector === undefined) return true;
  return slots.some(
    (slot) => selector === slot || (selector.length > slot.length && `${slot}.${id}`.startsWith(selector)),
  );
}

/** The run of a scheduled job is a service of its own, whose tasks belong to the job. */
const ownerName = ({ Spec }: LiveService): string =>
  (DUE_LABEL in Spec.Labels ? Spec.Labels[RUN_LABEL] : undefined) ?? Spec.Name;

/** The containers of `services`, the oldest first. */
export async function containersOf(
  swarm: Swarm,
  services: readonly LiveService[],
  selector?: string,
): Promise<ServiceContainer[]> {
  const [tasks, nodes] = await Promise.all([readLiveTasks(swarm, services), readNodeNames(swarm)]);
  const owners = new Map(services.map((service) => [service.ID, ownerName(service)]));

  const containers = tasks.flatMap((task): ServiceContainer[] => {
    const id = task.Status.ContainerStatus?.ContainerID ?? '';
    const node = nodes.names.get(task.NodeID);
    const slot = String(task.Slot ?? node);
    // Docker names the task of a global service by its node's ID.
    if (id === '' || node === undefined || !selectsTask(selector, [slot, task.NodeID], task.ID)) return [];

    const name = `${owners.get(task.ServiceID)}.${slot}`;
    return [
      { name, node, isNodeDown: nodes.down.has(task.NodeID), path: `/containers/${encodeURIComponent(id)}`, task },
    ];
  });
  return containers.toSorted((a, b) => Date.parse(a.task.Status.Timestamp) - Date.parse(b.task.Status.Timestamp));
}

/** The containers of `SERVICE[.SLOT[.ID]]`, the oldest first. Throws `failed` for an unknown service. */
export async function findContainers(
  swarm: Swarm,
  target: string,
): Promise<{ readonly service: LiveService; readonly containers: ServiceContainer[] }> {
  const [name = '', selector] = target.split(/\.(.*)/);
  const services = await readLiveServices(swarm, null);
  const service = requireService(services, name);
  const withRuns = services.filter((one) => one === service || ownerName(one) === service.Spec.Name);
  return { service, containers: await containersOf(swarm, withRuns, selector) };
}

/** Whether the container has exited, so that its log is final. */
export const hasExited = ({ task }: ServiceContainer): boolean =>
  /^(complete|failed|shutdown|rejected)$/.test(task.Status.State);

/** The running task with the lowest slot, preferably on a node that is up. */
export const runningContainer = (containers: readonly ServiceContainer[]): ServiceContainer | undefined =>
  containers
    .filter(({ task }) => task.Status.State === 'running' && /^(running|complete)$/.test(task.DesiredState))
    .toSorted((a, b) => Number(a.isNodeDown) - Number(b.isNodeDown) || (a.task.Slot ?? 0) - (b.task.Slot ?? 0))[0];

/** Throws `failed` if `SERVICE` or `SERVICE.SLOT` has no running task. */
export async function requireRunning(swarm: Swarm, target: string): Promise<ServiceContainer> {
  const { service, containers } = await findContainers(swarm, target);
  const container = runningContainer(containers);
  if (container !== undefined) return container;
  throw new BeltError('failed', `Service ${target} has no running task`, {
    hint: { commands: [cmd`belt service logs ${service.Spec.Name}`, cmd`belt service ps --all ${service.Spec.Name}`] },
  });
}
