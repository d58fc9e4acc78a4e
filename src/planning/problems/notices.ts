/** Decides when a problem is notified: once when it begins, and once when it ends. Pure. */
import * as v from 'valibot';

import type { Problem } from './problem.ts';

/** The record must hold all tracked problems. Further ones are counted in a problem of their own. */
const TRACKED_MAX = 50;
const MORE = 'cluster/more-problems';
const TEXT_MAX = 600;

export const Tracked = v.object({
  id: v.string(),
  message: v.string(),
  command: v.string(),
  /** Times are in ms since 1970. */
  since: v.number(),
  endedAt: v.nullable(v.number()),
  /** `new` until the problem has lasted long enough, then `due` until the webhook has accepted it. */
  state: v.picklist(['new', 'due', 'sent']),
});
export type Tracked = v.InferOutput<typeof Tracked>;

export interface Notice {
  readonly event: 'problem' | 'resolved' | 'test';
  readonly about: Tracked;
}

export interface Observation {
  readonly problems: readonly Problem[];
  /** The prefixes of the IDs that could not be checked. Those problems do not end. */
  readonly unknown: readonly string[];
}

/** `settleMs` is how long a problem must last, and how long it must be gone, which hides deployments and flapping. */
export interface Moment {
  readonly now: number;
  readonly settleMs: number;
}

export function trackProblems(
  before: readonly Tracked[],
  { problems, unknown }: Observation,
  { now, settleMs }: Moment,
): Tracked[] {
  const current = new Map(problems.map((problem) => [problem.id, problem]));
  const known = new Set(before.map(({ id }) => id));
  const added = [...current.values()].filter(({ id }) => !known.has(id));
  const left = added.splice(Math.max(0, TRACKED_MAX - before.length)).length;
  if (left > 0) {
    const more = { id: MORE, message: `The cluster has more than ${TRACKED_MAX} problems` };
    current.set(MORE, more);
    if (!known.has(MORE)) added.push(more);
  }
  const kept = before.flatMap((one): Tracked | [] => {
    const problem = current.get(one.id);
    if (problem === undefined) {
      if (unknown.some((prefix) => one.id.startsWith(prefix))) return one;
      // A service in a restart loop is healthy at some of the checks.
      return one.state === 'new' && hasEnded(one, { now, settleMs }) ? [] : { ...one, endedAt: one.endedAt ?? now };
    }
    const isDue = one.state === 'new' && now - one.since >= settleMs;
    return isDue ? { ...tracked(problem, one.since), state: 'due' } : { ...one, endedAt: null };
  });
  return [...kept, ...added.map((problem) => tracked(problem, now))];
}

export function tracked({ id, message, command = 'belt swarm status' }: Problem, since: number): Tracked {
  return {
    id,
    message: message.slice(0, TEXT_MAX),
    command: command.slice(0, TEXT_MAX),
    since,
    endedAt: null,
    state: 'new',
  };
}

const hasEnded = ({ endedAt }: Tracked, { now, settleMs }: Moment): boolean =>
  endedAt !== null && now - endedAt >= settleMs;

export function dueNotices(all: readonly Tracked[], moment: Moment): Notice[] {
  return all.flatMap((about): Notice | [] => {
    if (about.state === 'due') return { event: 'problem', about };
    return about.state === 'sent' && hasEnded(about, moment) ? { event: 'resolved', about } : [];
  });
}

export function afterSending(all: readonly Tracked[], { event, about }: Notice): Tracked[] {
  return all.flatMap((one): Tracked | [] => {
    if (one.id !== about.id) return one;
    return event === 'resolved' ? [] : { ...one, state: 'sent' };
  });
}

/** Slack reads `<!channel>` and links in any text, and a message can quote a container's output. */
const escapeSlack = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** The body of the webhook request. */
export function noticeDocument({ event, about }: Notice, cluster: string, format: 'json' | 'slack'): object {
  const { id, message, command, since, endedAt } = about;
  if (format === 'slack') {
    const title = { problem: 'Problem', resolved: 'Resolved', test: 'Test' }[event];
    const text = `${title} in cluster ${cluster} (${id})\n${message}${event === 'problem' ? `\nRun: ${command}` : ''}`;
    return { text: escapeSlack(text), mrkdwn: false };
  }
  const resolvedAt = event === 'resolved' && endedAt !== null ? new Date(endedAt).toISOString() : null;
  return { event, cluster, id, message, command, since: new Date(since).toISOString(), resolvedAt };
}
