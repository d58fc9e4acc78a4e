/** Reads `belt.schedule`, and decides when a scheduled job starts and how its run has ended. Pure. */
import { Cron } from 'croner';

import { hasEnded } from '../../planning/docker/health.ts';
import type { ScheduleState } from '../../planning/docker/jobs.ts';
import type { ApiTask } from '../../planning/docker/objects.ts';

/** How late a run may start, ms. A nightly job must not start at noon because the managers were down. */
const LATE_MS = 3_600_000;
/** How long a run may wait for a node, ms. */
const PENDING_MS = 600_000;
/** A deploy token can set the label, and the controller parses it at every check. */
const LENGTH_MAX = 512;

/** Returns the first due time after a time, both in ms since 1970. */
export type Schedule = (after: number) => number;

/** Parses `[CRON_TZ=ZONE] EXPRESSION`. Returns a phrase that says what is wrong with an invalid one. */
export function parseSchedule(text: string): Schedule | string {
  if (text.length > LENGTH_MAX) return `expected at most ${LENGTH_MAX} characters`;
  const [, timezone = 'UTC', pattern = ''] = /^\s*(?:(?:CRON_)?TZ=(\S+)\s+)?(.*?)\s*$/s.exec(text) ?? [];
  if (!/^(@[a-z]+|[^\s:]+(\s+[^\s:]+){4})$/.test(pattern))
    return 'expected five fields, such as "CRON_TZ=Europe/Berlin 30 3 * * *"';
  try {
    new Intl.DateTimeFormat('en', { timeZone: timezone }).format(0);
    const cron = new Cron(pattern, { timezone });
    const schedule: Schedule = (after) => {
      // In the hour that repeats when summer time ends, the next time on the wall clock can lie in the past.
      for (let from = after; ; from += 60_000) {
        const due = cron.nextRun(new Date(from))?.getTime() ?? Infinity;
        if (due > after) return due;
      }
    };
    return schedule(0) === Infinity ? 'that date never occurs' : schedule;
  } catch (error) {
    return (error as Error).message.replace(/^Cron\w*: /, '');
  }
}

/** The next state of an idle job, or null if nothing is due. Several missed due times give one run. */
export function whenIdle(
  schedule: Schedule,
  state: ScheduleState,
  now: number,
): { readonly state: ScheduleState; readonly starts: boolean } | null {
  const first = schedule(state.after);
  if (first > now) return null;
  let due = schedule(Math.max(state.after, now - LATE_MS));
  if (due > now)
    return {
      starts: false,
      state: { after: now, last: { dueAt: first, endedAt: now, error: 'it could not be started within an hour' } },
    };
  while (schedule(due) <= now) due = schedule(due);
  return { starts: true, state: { ...state, after: due, startedAt: now } };
}

/** The state after a run, or null while it continues. The due times that passed meanwhile are skipped. */
export function whenRunning(
  state: ScheduleState,
  tasks: readonly ApiTask[],
  down: ReadonlySet<string>,
  now: number,
): ScheduleState | null {
  const ended = (error: string | null, endedAt = now): ScheduleState => ({
    after: Math.max(state.after, endedAt),
    last: { dueAt: state.after, endedAt, error: error?.slice(0, 200) ?? null },
  });
  const { State, Err, Timestamp = '' } = tasks.find(hasEnded)?.Status ?? {};
  if (State !== undefined)
    return ended(
      State === 'complete' ? null : Err || `its task is ${State}`,
      Math.min(now, Date.parse(Timestamp) || now),
    );
  if (tasks.some(({ NodeID }) => down.has(NodeID))) return ended('its node is down');
  const isStuck = tasks.every(({ NodeID }) => NodeID === '') && now - (state.startedAt ?? state.after) > PENDING_MS;
  return isStuck ? ended(tasks[0]?.Status.Err || 'it did not start') : null;
}
