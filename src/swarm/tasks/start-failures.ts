/** Explains why a service does not start while belt waits for it. */
import { shortfall } from '../../planning/tasks/drain.ts';
import type { Service, Workload } from '../../planning/tasks/workload.ts';
import { quoteMachine } from '../client/agent-errors.ts';

/** Docker stops a container that fails its health check, and records no error if the container then exits with 0. */
const NO_ERROR = 'its task keeps ending without an error, so its health check may be failing';

interface Wait {
  /** The workload at the start of the wait. */
  readonly before: Workload;
  /** Until the timeout, Docker may still replace a task that had failed before the wait. */
  readonly hasTimedOut: boolean;
}

/** Returns the cause after a colon, or an empty string. */
export function startFailure(service: Service, workload: Workload, { before, hasTimedOut }: Wait): string {
  const earlier = new Set(before.tasks.filter(({ state }) => state === 'ended').map(({ id }) => id));
  const own = workload.tasks.filter((task) => task.service === service.id);
  const recent = own.filter(({ id }) => !earlier.has(id));

  const tasks = hasTimedOut && recent.length === 0 ? own : recent;
  const why = shortfall(service, service.replicas, new Set(), { ...workload, tasks })?.why ?? '';
  if (why !== '') return `: ${quoteMachine('Docker', why)}`;

  const ended = recent.filter(({ state }) => state === 'ended');
  return ended.length > service.replicas ? `: ${NO_ERROR}` : '';
}
