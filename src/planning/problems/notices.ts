/** Decides when a problem is notified: once when it begins, and once when it ends. Pure. */
import * as v from 'valibot';

import {
  isInScope,
  isKnownGone,
  firstCommand,
  type Observation,
  type Problem,
  SEVERITIES,
  warning,
} from './problem.ts';
import { cmd } from '../../hint.ts';

/** The record must hold all tracked problems. Further ones are counted in a problem of their own. */
const TRACKED_MAX = 50;
const MORE = 'cluster/more-problems';
/** No check owns these scopes, so their notices would never be resolved. Older releases have stored some. */
const UNOWNED = ['cluster', 'swarm-backup', 'volume-backup'];
const TEXT_MAX = 600;

export const Tracked = v.object({
  id: v.string(),
  /** Earlier releases store neither a severity nor a subject. */
  severity: v.optional(v.picklist(SEVERITIES)),
  subject: v.optional(v.nullable(v.object({ kind: v.string(), name: v.string() }))),
  message: v.string(),
  command: v.string(),
  /** The ID of the problem that this one follows from. Earlier releases drop this key. */
  cause: v.optional(v.string()),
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
  /** The problems that follow from `about`, and that this notice reports too. */
  readonly consequences?: readonly Tracked[];
}

/** `settleMs` is how long a problem must last, and how long it must be gone, which hides deployments and flapping. */
export interface Moment {
  readonly now: number;
  readonly settleMs: number;
}

/** A problem must last for two checks, and at most a minute. */
export const settleMsFor = (everyMs: number): number => Math.min(2 * everyMs, 60_000);

export function trackProblems(before: readonly Tracked[], observed: Observation, { now, settleMs }: Moment): Tracked[] {
  const current = new Map(observed.problems.map((problem) => [problem.id, problem]));
  const known = new Set(before.map(({ id }) => id));
  const added = [...current.values()].filter(({ id }) => !known.has(id));
  const left = added.splice(Math.max(0, TRACKED_MAX - before.length)).length;
  if (left > 0) {
    const more = warning(MORE, `The cluster has more than ${TRACKED_MAX} problems`, cmd`belt swarm status`);
    current.set(MORE, more);
    if (!known.has(MORE)) added.push(more);
  }

  const kept = before.flatMap((one): Tracked | [] => {
    const problem = current.get(one.id);
    if (problem === undefined) {
      if (!isInScope(one.id, UNOWNED) && !isKnownGone(observed, one)) return one;
      // A service in a restart loop is healthy at some of the checks.
      return one.state === 'new' && hasEnded(one, { now, settleMs }) ? [] : { ...one, endedAt: one.endedAt ?? now };
    }
    const isDue = one.state === 'new' && now - one.since >= settleMs;
    return isDue ? { ...tracked(problem, one.since), state: 'due' } : { ...one, endedAt: null };
  });
  return [...kept, ...added.map((problem) => tracked(problem, now))];
}

export function tracked(problem: Problem, since: number): Tracked {
  return {
    id: problem.id,
    severity: problem.severity,
    subject: problem.subject,
    message: problem.message.slice(0, TEXT_MAX),
    command: firstCommand(problem).slice(0, TEXT_MAX),
    ...(problem.cause !== undefined && { cause: problem.cause }),
    since,
    endedAt: null,
    state: 'new',
  };
}

const hasEnded = ({ endedAt }: Tracked, { now, settleMs }: Moment): boolean =>
  endedAt !== null && now - endedAt >= settleMs;

/** Causes come before consequences. */
export function dueNotices(all: readonly Tracked[], moment: Moment): Notice[] {
  const ordered = all.toSorted((a, b) => Number(a.cause !== undefined) - Number(b.cause !== undefined));
  return ordered.flatMap((about): Notice | [] => {
    if (about.state === 'due') return { event: 'problem', about };
    return about.state === 'sent' && hasEnded(about, moment) ? { event: 'resolved', about } : [];
  });
}

/** Moves each consequence into the notice of its cause, if that is due too and the chat message has room. */
export function nestNotices(due: readonly Notice[]): Notice[] {
  const notices = new Map<string, Notice>();
  for (const notice of due) {
    const { event, about } = notice;
    const parent = notices.get(about.cause ?? '');
    const merged = parent && { ...parent, consequences: [...(parent.consequences ?? []), about] };
    if (merged?.event === event && chatBody(merged).length <= NESTED_MAX) notices.set(merged.about.id, merged);
    else notices.set(about.id, notice);
  }
  return [...notices.values()];
}

export function afterSending(all: readonly Tracked[], { event, about, consequences = [] }: Notice): Tracked[] {
  const sent = new Set([about, ...consequences].map(({ id }) => id));
  return all.flatMap((one): Tracked | [] => {
    if (!sent.has(one.id)) return one;
    return event === 'resolved' ? [] : { ...one, state: 'sent' };
  });
}

type NoticeFormat = 'json' | 'slack' | 'discord';
const DISCORD_LENGTH_MAX = 2_000;
/** Leaves room for the title. */
const NESTED_MAX = DISCORD_LENGTH_MAX - 300;

/** Each of Discord's two URLs accepts only one format, so `configured` does not apply to them. */
export function noticeFormat(webhook: string, configured: string | undefined): NoticeFormat {
  if (/^https:\/\/(\w+\.)?discord(app)?\.com\/api\//.test(webhook))
    return /\/slack\/?(\?|$)/.test(webhook) ? 'slack' : 'discord';

  const isSlack = configured === undefined ? webhook.startsWith('https://hooks.slack.com/') : configured === 'slack';
  return isSlack ? 'slack' : 'json';
}

/** Slack reads `<!channel>` and links in any text, and a message can quote a container's output. */
const escapeSlack = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

function chatBody({ event, about, consequences = [] }: Notice): string {
  const lines = [about.message];
  if (event === 'problem' && about.cause !== undefined) lines.push(`Caused by: ${about.cause}`);
  if (event === 'problem') lines.push(`Run: ${about.command}`);
  return [...lines, ...consequences.map(({ id, message }) => `- ${message} (${id})`)].join('\n');
}

/** The body of the webhook request. */
export function noticeDocument(notice: Notice, cluster: string, format: NoticeFormat): object {
  const { event, about } = notice;
  const { id, severity = 'warning', subject = null, message, command, cause, since, endedAt } = about;
  if (format !== 'json') {
    const title = { problem: 'Problem', resolved: 'Resolved', test: 'Test' }[event];
    const text = `${title} in cluster ${cluster} (${id})\n${chatBody(notice)}`;
    if (format === 'discord') return { content: text.slice(0, DISCORD_LENGTH_MAX), allowed_mentions: { parse: [] } };
    return { text: escapeSlack(text), mrkdwn: false };
  }
  const resolvedAt = event === 'resolved' && endedAt !== null ? new Date(endedAt).toISOString() : null;
  return {
    event,
    cluster,
    id,
    severity,
    subject,
    message,
    command,
    cause,
    since: new Date(since).toISOString(),
    resolvedAt,
  };
}
