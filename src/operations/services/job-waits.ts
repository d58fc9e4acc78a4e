/** When a scheduled job must not start: a database client would see its stack's data halfway through a change. */
import { STACK_LABEL, type ApiSpec } from '../../planning/docker/objects.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { isLeaseHeld } from '../../swarm/records/lease.ts';
import { migrationsOf } from '../../swarm/stacks/release-facts.ts';
import { readNodeNames, observeStack } from '../../swarm/stacks/read-stack.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import { readRestores } from '../../swarm/records/restores.ts';
import { readWorkload } from '../../swarm/tasks/read-workload.ts';
import { runningJobs } from '../stacks/long-jobs.ts';
import { stacksUsing } from '../../planning/backups/migrations.ts';

export interface Caller {
  /** The caller's own lease proves that no deployment has it. */
  readonly holdsLease: boolean;
}

async function isRestoring(swarm: Swarm, stack: string): Promise<boolean> {
  const { cluster, data } = await readRestores(swarm);
  if (cluster?.hasEnded === false) return true;
  if (data.length === 0) return false;

  const workload = await readWorkload(swarm);
  return data.some(({ volume }) => stacksUsing(volume, workload).includes(stack));
}

/** A killed deployment stays `deploying`. It only counts while a command or its migration is still running. */
async function isMigrating(swarm: Swarm, stack: string, { holdsLease }: Caller): Promise<boolean> {
  const last = (await readReleases(swarm, stack)).at(-1);
  const migrations = last?.status === 'deploying' ? migrationsOf(last) : [];
  if (migrations.length === 0) return false;
  if (!holdsLease && (await isLeaseHeld(swarm))) return true;

  const observed = await observeStack(swarm, stack, (await readNodeNames(swarm)).down);
  return runningJobs(observed, migrations).length > 0;
}

/** The job's due time is kept, so it starts at the first check afterwards. */
export async function waitsForStack(swarm: Swarm, { Labels }: ApiSpec, caller: Caller): Promise<boolean> {
  const stack = Labels[STACK_LABEL];
  return stack !== undefined && ((await isRestoring(swarm, stack)) || (await isMigrating(swarm, stack, caller)));
}
