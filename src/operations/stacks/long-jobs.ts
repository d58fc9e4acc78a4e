/** Waits for a release's long jobs without the cluster lease, so that healing and other operators can continue. */
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn } from '../../errors.ts';
import { tasksOfRun } from '../../planning/docker/jobs.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { shortName } from '../../planning/stacks/live.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import { observeStack, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import { ReleasePause } from '../declaration/release-kind.ts';

/** How long a job may run before its release gives up the lease. */
export const LONG_JOB_MS = 10_000;

/** `release` is the ID of the release that is waiting, if it has begun. The wait throws `failed` when the verdict is due. */
export function pauseForJobs(
  stack: string,
  jobs: readonly string[],
  { release, deadline }: { readonly release: string | null; readonly deadline: Deadline },
): ReleasePause {
  return new ReleasePause(`Job ${jobs.join(', ')} is still running`, release, async (ws) => {
    if (await awaitJobs(ws, stack, jobs, deadline)) return;

    const job = `${stack}_${jobs[0]}`;
    const message = `Timed out waiting for job ${job}. It keeps running, and the services that wait for it are unchanged.`;
    throw new BeltError('failed', message, {
      hint: {
        commands: [cmd`belt service logs ${job}`],
        text: 'Rerun the command to resume. To stop the job, remove its service.',
      },
    });
  });
}

/** The jobs among `names` that have a task on a node that is up. */
export function runningJobs({ services, tasks, downNodes }: StackObservation, names: readonly string[]): string[] {
  return services
    .filter((service) => isJob(service.Spec) && names.includes(shortName(service.Spec)))
    .filter((service) =>
      tasksOfRun(service, tasks).some(
        ({ NodeID, DesiredState, Status }) =>
          /^(complete|running)$/.test(DesiredState) &&
          /^(preparing|ready|starting|running)$/.test(Status.State) &&
          !downNodes.has(NodeID),
      ),
    )
    .map(({ Spec }) => shortName(Spec));
}

/** Resolves with false if the jobs still run when the verdict is due. */
function awaitJobs(ws: Workspace, stack: string, jobs: readonly string[], deadline: Deadline): Promise<boolean> {
  const check = (): Promise<true | null> =>
    withSwarm(ws, ws.cluster(), async (swarm) => {
      const observed = await observeStack(swarm, stack, (await readNodeNames(swarm)).down);
      return runningJobs(observed, jobs).length === 0 || null;
      // The managers may be electing a leader.
    }).catch((error: unknown) => failureIn(error) && null);
  return ws.during('look', `waiting for ${jobs.join(', ')} without the cluster lease`, null, async () => {
    const looks = { forMs: deadline.verdictBy - performance.now(), everyMs: 1_000 };
    return (await lookFor(check, looks, ws.signal)) !== null;
  });
}
