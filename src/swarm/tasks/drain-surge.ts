/** Scales services up before a drain, by the number of tasks that they will lose. */
import { isBeltError } from '../../errors.ts';
import { losesAll, movingFrom, shortfall, type Shortfall } from '../../planning/tasks/drain.ts';
import { planSurge, type Surge } from '../../planning/tasks/surge.ts';
import type { DockerTask, Workload } from '../../planning/tasks/workload.ts';
import { awaitWorkload, type WaitOptions } from './await-tasks.ts';
import { readWorkload } from './read-workload.ts';
import { surgeError, surgeTimeoutError, replacementTimeoutError, progressOf } from './drain-messages.ts';
import { beginSurge, endSurge, type ActiveSurge } from './surge.ts';
import type { Swarm } from '../client/swarm.ts';

type SurgeSwarm = Pick<Swarm, 'cluster' | 'engine'>;

export interface DrainTargets {
  readonly names: readonly string[];
  /** Docker node IDs. */
  readonly ids: ReadonlySet<string>;
  /** The Docker IDs of all nodes that accept no new tasks, including these. */
  readonly paused: ReadonlySet<string>;
}

/** How long a drain without `--surge` waits for extra tasks. */
const IMPLICIT_SURGE_TIMEOUT_MS = 120_000;

/**
 * Scales services up and waits until the extra tasks are healthy. If they do not fit or time out, restores the replica
 * counts and rejects with `unplaced`. Without `surge`, only services that would lose every task are scaled up, and a
 * failure is ignored.
 */
export async function scaleUp(
  swarm: SurgeSwarm,
  { names, ids, paused }: DrainTargets,
  { surge: isRequested = false, ...waitOptions }: WaitOptions & { readonly surge?: boolean },
  report: (note: string) => void,
): Promise<ActiveSurge[]> {
  const workload = await readWorkload(swarm);
  const losses = movingFrom(ids, workload).filter((loss) => (isRequested ? !loss.wasDegraded : losesAll(loss)));
  const { surges, refused } = planSurge(losses, paused, workload);
  if (isRequested && refused.length > 0) throw surgeError(names, refused.join('; '));
  const timeoutMs = isRequested ? waitOptions.timeoutMs : Math.min(waitOptions.timeoutMs, IMPLICIT_SURGE_TIMEOUT_MS);
  const activeSurges: ActiveSurge[] = [];
  try {
    for (const surge of surges) activeSurges.push(await beginSurge(swarm, surge, names));
    let shortfalls: Shortfall[] = [];
    await awaitWorkload(
      swarm,
      { ...waitOptions, timeoutMs },
      (now) => {
        shortfalls = pendingSurges(surges, now);
        return shortfalls.length === 0 ? null : progressOf(shortfalls);
      },
      { report, timeoutError: () => surgeTimeoutError(names, shortfalls) },
    );
    return activeSurges;
  } catch (error) {
    await scaleDown(swarm, activeSurges);
    if (!isRequested && (isBeltError(error, 'unplaced') || isBeltError(error, 'engine'))) return [];
    throw error;
  }
}

/** Returns the surges whose extra tasks are not running yet, except for services that a user has scaled since. */
function pendingSurges(surges: readonly Surge[], workload: Workload): Shortfall[] {
  return surges.flatMap(({ id, to }) => {
    const service = workload.services.find((one) => one.id === id);
    const missing = service?.replicas === to ? shortfall(service, to, new Set(), workload) : null;
    return missing === null ? [] : [missing];
  });
}

/** Scales the services back down. */
export async function scaleDown(swarm: SurgeSwarm, activeSurges: readonly ActiveSurge[]): Promise<void> {
  for (const one of activeSurges) await endSurge(swarm, one);
}

/**
 * Waits until the replacements for the drained nodes' tasks run. When a service is scaled down, Swarm removes tasks
 * without a node first, then those on the fullest node, whether or not they run. Scaling down earlier could therefore
 * stop a healthy task and keep one that is still starting.
 */
export function untilReplaced(
  swarm: SurgeSwarm,
  { names, ids }: DrainTargets,
  activeSurges: readonly Surge[],
  waitOptions: WaitOptions,
  report: (note: string) => void,
): Promise<void> {
  const isSettled = ({ node, state, reason }: DockerTask): boolean =>
    node === null ? reason !== '' : state === 'running' && !ids.has(node);
  const pending = ({ services, tasks }: Workload): string[] =>
    activeSurges.flatMap(({ id, name, to }) => {
      const own = tasks.filter(({ service, wanted, state }) => service === id && wanted && state !== 'ended');
      const isScaledUp = services.some((service) => service.id === id && service.replicas === to);
      return isScaledUp && own.filter(isSettled).length < to ? [name] : [];
    });
  let waiting: string[] = [];
  const check = (workload: Workload): string | null => {
    waiting = pending(workload);
    return waiting.length === 0 ? null : `waiting for the replacement tasks of ${waiting.join(', ')}`;
  };
  return awaitWorkload(swarm, waitOptions, check, {
    report,
    timeoutError: () => replacementTimeoutError(names, waiting),
  });
}
