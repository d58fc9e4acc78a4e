/** Which lines a command asks for. */
import { BeltError } from '../../errors.ts';
import { quotation } from '../../hint.ts';
import { durationMs } from '../../input/duration.ts';
import { warnOfDuration } from '../../workspace/duration.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { EARLIEST, LATEST, type LogLine, logTime } from './log-line.ts';

export interface LogQuery {
  readonly since: string;
  /** Lines at this time are excluded. */
  readonly until: string;
  readonly grep: RegExp | null;
  /** The number of lines from the end of each log, or null for all. */
  readonly lines: number | null;
}

export const ALL_LINES: LogQuery = { since: EARLIEST, until: LATEST, grep: null, lines: null };

const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.(\d{1,9}))?)?)(?: ?(Z|[+-]\d\d:?\d\d))?)?$/;

/** `20260301`, with an optional time such as `1430`. As seconds, such a number would be more than seven months. */
const COMPACT_DATE = /^(20\d\d)(\d\d)(\d\d)(?:(\d\d)(\d\d)(\d\d)?)?$/;

/** Seconds since 1970 with an optional fraction, as Docker takes them, or milliseconds. Null for other text. */
function unixTime(text: string): string | null {
  if (/^\d{13}$/.test(text)) return logTime(Number(text));
  const [, seconds, fraction = ''] = /^(\d{10})(?:\.(\d{1,9}))?$/.exec(text) ?? [];
  return seconds === undefined ? null : `${logTime(Number(seconds) * 1000).slice(0, 20)}${fraction.padEnd(9, '0')}Z`;
}

/** The date in its usual form, if the text is a valid compact one. Otherwise the text itself. */
function expandDate(text: string): string {
  const [, year, month, day, hour = '00', minute = '00', second = '00'] = COMPACT_DATE.exec(text) ?? [];
  const date = `${year}-${month}-${day}T${hour}:${minute}:${second}`;
  return new Date(`${date}Z`).toJSON()?.startsWith(date) ? date : text;
}

const isDuration = (text: string): boolean => unixTime(text) === null && durationMs(expandDate(text)) > 0;

/** Parses a duration before `now`, or a date. As in Docker, a date without a zone is local. Throws `usage`. */
export function parseLogTime(text: string, flag: string, now: number): string {
  if (isDuration(text)) return logTime(now - durationMs(text));
  const unix = unixTime(text);
  if (unix !== null) return unix;

  const [, day = '', clock = '00:00', fraction = '', zone = ''] = DATE.exec(expandDate(text)) ?? [];
  const ms = Date.parse(`${day}T${clock}${zone}`);
  // Date.parse accepts February 30.
  if (ms < Date.parse(LATEST) && new Date(day).toJSON()?.startsWith(day))
    return `${logTime(ms).slice(0, 20)}${fraction.padEnd(9, '0')}Z`;
  throw new BeltError('usage', `Invalid duration or date ${quotation(text)} for --${flag}`, {
    hint: 'Use a value such as 10m, 2d, 2026-03-01 or 2026-03-01T14:30Z.',
  });
}

function parsePattern(pattern: string): RegExp {
  try {
    return new RegExp(pattern);
  } catch (cause) {
    throw new BeltError('usage', `Invalid regular expression ${quotation(pattern)} for --grep`, { cause });
  }
}

export type SearchFlags = { readonly [Flag in 'since' | 'until' | 'grep']?: string | undefined };

/** Throws `usage`. */
export function parseLogQuery(flags: SearchFlags, now: number): LogQuery {
  const since = flags.since === undefined ? EARLIEST : parseLogTime(flags.since, 'since', now);
  const until = flags.until === undefined ? LATEST : parseLogTime(flags.until, 'until', now);
  if (since >= until) throw new BeltError('usage', '--since must be earlier than --until');
  return { since, until, grep: flags.grep === undefined ? null : parsePattern(flags.grep), lines: null };
}

/** {@link parseLogQuery}, with a warning about a duration that looks like a year or a month. */
export function readLogQuery(ws: Pick<WorkspaceView, 'tell' | 'ports'>, flags: SearchFlags): LogQuery {
  for (const flag of ['since', 'until'] as const) {
    const text = flags[flag] ?? '';
    if (isDuration(text) && !/^\d{1,3}$/.test(text)) warnOfDuration(ws, `--${flag}`, text);
  }
  return parseLogQuery(flags, ws.ports.now());
}

export const isSearch = ({ since, until, grep }: SearchFlags): boolean => (since ?? until ?? grep) !== undefined;

/** A gap matches every pattern, because the missing lines might. */
export function matches({ since, until, grep }: LogQuery, line: LogLine): boolean {
  if (line.time >= until || (line.until ?? line.time) < since) return false;
  return grep === null || line.stream === 'gap' || grep.test(line.text);
}
