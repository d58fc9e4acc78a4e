/** Waits for a release's long jobs without the cluster lease, so that healing and other operators can continue. */
import { lookFor } from '../../concurrency/poll.ts';
import { failureIn } from '../../errors.ts';
import { tasksOfRun } from '../../planning/docker/jobs.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { shortName } from '../../planning/stacks/live.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import { observeStack, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Deadline } from './deadline.ts';

/** How long a job may run before its release gives up the lease. */
export const LONG_JOB_MS = 10_000;

/** Ends a pass of a release. The next pass plans again, because the cluster may have changed meanwhile. */
export class JobsRunning extends Error {
  readonly jobs: readonly string[];
  /** The ID of the release that is waiting, if it has begun. */
  readonly release: string | null;

  constructor(jobs: readonly string[], release: string | null) {
    super(`Job ${jobs.join(', ')} is still running`);
    [this.jobs, this.release] = [jobs, release];
  }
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
export function awaitJobs(ws: Workspace, stack: string, jobs: readonly string[], deadline: Deadline): Promise<boolean> {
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
