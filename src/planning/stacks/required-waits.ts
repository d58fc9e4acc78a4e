/** How long a service's own settings let Swarm take to replace its tasks. Pure. */
import type { ApiSpec } from '../docker/objects.ts';
import type { LiveService } from './live.ts';

type Template = Pick<ApiSpec, 'TaskTemplate'>;

/** Docker's default for `stop_grace_period`. */
const STOP_MS = 10_000;

/** The Engine API has durations in nanoseconds. */
function durationIn(settings: unknown, key: string): number | undefined {
  const value: unknown = Object(settings)[key];
  return value == null ? undefined : Math.max(0, Number(value) / 1e6 || 0);
}

/** Undefined if the service has Docker's default. */
export const ownStopMs = ({ TaskTemplate }: Template): number | undefined =>
  durationIn(TaskTemplate.ContainerSpec, 'StopGracePeriod');

/** How long the slowest task of the services may take to stop. */
export const longestStopMs = (services: readonly Pick<LiveService, 'Spec'>[]): number =>
  Math.max(0, ...services.map(({ Spec }) => ownStopMs(Spec) ?? STOP_MS));

/** How long a new task may fail its health check. */
export const startPeriodMs = ({ TaskTemplate }: Template): number =>
  durationIn(TaskTemplate.ContainerSpec?.['Healthcheck'], 'StartPeriod') ?? 0;

/** The time for the update of `live` to `wanted`. An old task stops by its own settings, not by the new ones. */
export function requiredUpdateMs(live: LiveService | undefined, wanted: ApiSpec): number {
  if (live === undefined) return startPeriodMs(wanted);

  const update = wanted['UpdateConfig'];
  const tasks = Math.max(1, live.Spec.Mode.Replicated?.Replicas ?? live.ServiceStatus?.DesiredTasks ?? 1);
  const parallelism = Number(Object(update).Parallelism ?? 1);
  const batches = parallelism > 0 ? Math.ceil(tasks / parallelism) : 1;

  const batchMs = longestStopMs([live]) + startPeriodMs(wanted) + (durationIn(update, 'Delay') ?? 0);
  return batches * batchMs + (durationIn(update, 'Monitor') ?? 0);
}
