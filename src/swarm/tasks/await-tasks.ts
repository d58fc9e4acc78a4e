/** Polls Docker's services and tasks until a condition holds or a timeout expires. */
import { interruption, type Pace, realPace } from '../../concurrency/clock.ts';
import type { BeltError } from '../../errors.ts';
import { stoppingMs } from '../../planning/tasks/drain.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import { readWorkload } from './read-workload.ts';
import type { Swarm } from '../client/swarm.ts';
import { awaitingEngine } from '../client/engine-rule.ts';
import { pausePoll } from '../../concurrency/poll.ts';

export interface WaitOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly pace?: Pace | undefined;
}

const POLL_MS = 500;

/** The default timeout. Unlike any other, it is extended by the grace period of a task that is stopping. */
export const WAIT_MS = 600_000;

/**
 * Polls until `check` returns null. Otherwise `check` returns a progress message or throws. `now` is monotonic, in ms.
 * `timeoutError` creates the error for a timeout.
 */
export async function awaitWorkload(
  swarm: Pick<Swarm, 'engine'>,
  { timeoutMs, signal, pace = realPace }: WaitOptions,
  check: (workload: Workload, now: number) => string | null,
  { report, timeoutError }: { readonly report: (note: string) => void; readonly timeoutError: () => BeltError },
): Promise<void> {
  const deadline = pace.now() + timeoutMs;
  let graceMs = 0;
  for (;;) {
    if (signal.aborted) throw interruption(signal);

    const started = pace.now();
    const workload = await readWorkload(awaitingEngine(swarm));
    const waitsFor = check(workload, pace.now());
    if (waitsFor === null) return;

    if (timeoutMs === WAIT_MS) graceMs = Math.max(graceMs, stoppingMs(workload));
    if (pace.now() > deadline + graceMs) throw timeoutError();
    report(waitsFor);
    // Listing thousands of tasks is expensive for Docker's leader, so slow responses lengthen the interval.
    await pausePoll(Math.max(POLL_MS, 5 * (pace.now() - started)), signal, pace);
  }
}
