/** Merges logs in order of time, with only the current batch of each in memory. */
import { chunk } from 'es-toolkit/array';

import { eachOf } from '../../concurrency/fan-out.ts';
import { type BeltError, failureIn } from '../../errors.ts';
import { compareText, LATEST, type LineBatches, type LogLine } from './log-line.ts';
import { type LogQuery, matches } from './log-query.ts';

/** A stretch of one log. Parts may overlap, and a line that several contain is returned once. */
export interface LogPart {
  readonly id: string;
  /** No line is earlier than `first`, or later than `last`. */
  readonly first: string;
  readonly last: string;
  read(): LineBatches;
  /** The other parts continue after a failure. */
  onError(error: BeltError): void;
}

export type OnLines = (lines: readonly LogLine[]) => Promise<void> | void;

const CONCURRENCY = 50;
/** How many parts are opened before they are required, to hide the latency of a store. */
const READ_AHEAD = 8;
/** A shorter log is read at once, which frees its connection. */
const BATCH_LINES = 200;

function inOrder(lines: LogLine[]): LogLine[] {
  const compare = (a: LogLine, b: LogLine): number =>
    compareText(a.time, b.time) || compareText(a.id, b.id) || compareText(a.until ?? '', b.until ?? '');
  return lines.sort(compare).filter((line, at) => at === 0 || compare(line, lines[at - 1] as LogLine) !== 0);
}

async function* matching(part: LogPart, query: LogQuery): AsyncGenerator<LogLine[], void> {
  let batch: LogLine[] = [];
  try {
    for await (const lines of part.read()) {
      for (const line of lines) if (matches(query, line)) batch.push(line);
      if ((lines.at(-1)?.time ?? '') >= query.until) break;
      if (batch.length < BATCH_LINES) continue;
      yield batch;
      batch = [];
    }
  } catch (error) {
    part.onError(failureIn(error));
  }
  if (batch.length > 0) yield batch;
}

interface OpenPart {
  readonly batches: AsyncGenerator<LogLine[], void>;
  lines: LogLine[];
}

/** Every open part has returned all its lines up to this time. */
function horizonOf(open: Iterable<OpenPart>): string {
  let horizon = LATEST;
  for (const { lines } of open) {
    const time = lines.at(-1)?.time ?? LATEST;
    if (time < horizon) horizon = time;
  }
  return horizon;
}

function takeUpTo(time: string, lines: LogLine[]): LogLine[] {
  const end = lines.findIndex((line) => line.time > time);
  return lines.splice(0, end < 0 ? lines.length : end);
}

async function mergeAll(parts: readonly LogPart[], query: LogQuery, onLines: OnLines): Promise<void> {
  const waiting = parts.toSorted((a, b) => compareText(b.first, a.first));
  const open = new Set<OpenPart>();
  const refill = async (part: OpenPart): Promise<void> => {
    part.lines = (await part.batches.next()).value ?? [];
    if (part.lines.length === 0) open.delete(part);
  };

  try {
    while (open.size + waiting.length > 0) {
      await eachOf(
        [...open].filter(({ lines }) => lines.length === 0),
        refill,
        CONCURRENCY,
      );

      const horizon = horizonOf(open);
      const next = waiting.at(-1);
      if (next === undefined || next.first > horizon) {
        await onLines(inOrder([...open].flatMap(({ lines }) => takeUpTo(horizon, lines))));
        continue;
      }

      const simultaneous = waiting.length - 1 - waiting.findLastIndex(({ first }) => first !== next.first);
      for (const part of waiting.splice(-Math.max(READ_AHEAD, simultaneous)))
        open.add({ batches: matching(part, query), lines: [] });
    }
  } finally {
    for (const { batches } of open) await batches.return();
  }
}

const withoutGaps = (lines: readonly LogLine[]): LogLine[] => lines.filter(({ stream }) => stream !== 'gap');

/** The last `count` lines, and the gaps after the line before them. A gap takes no line's place. */
function tailOf(lines: LogLine[], count: number): LogLine[] {
  const omitted = withoutGaps(lines).at(-count - 1);
  return omitted === undefined ? lines : lines.slice(lines.indexOf(omitted) + 1);
}

/** The last `count` lines of one log. Older parts are read only if the newer ones have too few. */
async function lastLines(parts: readonly LogPart[], query: LogQuery, count: number): Promise<LogLine[]> {
  let kept: LogLine[] = [];
  for (const part of parts.toSorted((a, b) => compareText(b.last, a.last))) {
    if (withoutGaps(kept).length === count && part.last < (kept[0]?.time ?? '')) break;
    for await (const lines of matching(part, query)) kept = tailOf(inOrder(kept.concat(lines)), count);
  }
  return kept;
}

/** Passes on the matching lines. Returns the number of logs that have more than `query.lines`. */
export async function mergeLogs(parts: readonly LogPart[], query: LogQuery, onLines: OnLines): Promise<number> {
  const count = query.lines;
  if (count === null) return mergeAll(parts, query, onLines).then(() => 0);

  const tails: LogLine[][] = [];
  const readTail = async (log: readonly LogPart[]) => tails.push(await lastLines(log, query, count + 1));
  await eachOf([...Map.groupBy(parts, ({ id }) => id).values()], readTail, CONCURRENCY);

  const lines = inOrder(tails.flatMap((tail) => tailOf(tail, count)));
  for (const batch of chunk(lines, BATCH_LINES)) await onLines(batch);
  return tails.filter((tail) => withoutGaps(tail).length > count).length;
}
