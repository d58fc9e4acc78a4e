/** Waits for what a round leaves pending, or reports it as an error. */
import { BeltError, cmd } from '../../errors.ts';
import { pollDelayMs, type Wait } from '../../planning/groups/observed-state.ts';
import type { GroupContext } from './context.ts';
import type { WaitProgress } from './wait-progress.ts';
import { pausePoll } from '../../concurrency/poll.ts';

/** The time until the cluster has to be observed again. Infinite if only bootstraps or an operator can change it. */
export function nextPollMs({ desired }: GroupContext, waits: readonly Wait[]): number {
  const soonest = Math.min(...waits.flatMap(({ forMs, isBootstrap }) => (isBootstrap === true ? [] : (forMs ?? []))));
  const machines = desired.groups.reduce((sum, { count }) => sum + count, 0);
  const isBooting = waits.some(({ isBoot }) => isBoot === true);
  return Number.isFinite(soonest) ? pollDelayMs(soonest, machines, isBooting) : soonest;
}

/** Sleeps until the next check. Throws if only an operator can continue, or the deadline would pass. */
export async function sleepUntilDue(
  ctx: GroupContext,
  waits: readonly Wait[],
  deadline: number,
  progress: WaitProgress,
): Promise<void> {
  const { ws } = ctx;
  const timed = waits.flatMap(({ forMs }) => forMs ?? []);
  const left = deadline - performance.now();
  const soonest = Math.min(...timed);
  if (timed.length === 0 || soonest > left) throw pendingError(waits, timed.length > 0);
  const report = await progress.show('look', 'waiting');
  // A machine that boots has a limit of its own.
  const limit = waits.every(({ isBoot, skipCommand }) => isBoot || skipCommand) ? '' : describeDeadline(left);
  report({ note: waits.map(formatWaitWithEnd).join('; ') + limit });
  await pausePoll(nextPollMs(ctx, waits), ws.signal);
}

/** Whole minutes, so that a log does not get a line for each poll. */
const describeDeadline = (leftMs: number): string =>
  Number.isFinite(leftMs) ? ` (times out in ${Math.ceil(leftMs / 60_000)}m)` : '';

/** Formats a wait as `group: reason`. */
export function formatWait({ group, why }: Wait): string {
  return group === null ? why : `${group}: ${why}`;
}

/** Also says when a wait for a machine's recovery ends, and how to skip it. */
export function formatWaitWithEnd(wait: Wait): string {
  const { forMs, skipCommand } = wait;
  if (forMs === null || skipCommand === undefined) return formatWait(wait);
  return `${formatWait(wait)} (heal.after ends in ${Math.ceil(forMs / 60_000)}m; to skip the wait, run ${skipCommand})`;
}

export function pendingError(waits: readonly Wait[], isLate: boolean): BeltError {
  const lines = [...new Set(waits.map(formatWait))];
  const text = lines.length === 1 ? ` ${lines[0]}` : `\n${lines.map((line) => `  ${line}`).join('\n')}`;
  const next = isLate ? undefined : waits.find((wait) => wait.next !== null)?.next;
  return new BeltError(isLate ? 'timeout' : 'refused', `The cluster does not match its cluster file yet:${text}`, {
    hint: isLate ? cmd`belt apply` : next == null ? cmd`belt plan` : [{ shell: next }],
  });
}
