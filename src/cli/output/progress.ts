/** Progress that tells the truth: how many are done and failed, what is being waited for, how long it has taken. */
import { setTimeout as delay } from 'node:timers/promises';

import { monotonicMs } from '../../concurrency/clock.ts';
import type { Progress, Report } from '../../machines/progress.ts';
import { printableLine } from './printable.ts';
import { abortedProgress, finalProgress, type TaskProgress } from './task-end.ts';

export interface ProgressOptions {
  readonly title: string;
  readonly total: number | null;
  readonly silent: boolean;
  /** The terminal that is redrawn; null: lines are written now and then. */
  readonly live: LiveTerminal | null;
  readonly write: (line: string) => void;
  /** Nothing is shown of what ends sooner, milliseconds; 0 shows everything, a second where left out. */
  readonly showAfterMs?: number | undefined;
  /** A queue of finished steps. On a terminal each is taken from it and stays on the screen. */
  readonly finished?: string[];
}

/** What is redrawn. */
export interface LiveTerminal {
  write(text: string): unknown;
  readonly columns?: number | undefined;
}

const SHOW_AFTER_MS = 1_000;
/** Between two lines on a pipe, and between two that say nothing new but the time, milliseconds. */
const LINE_EVERY_MS = 5_000;
const SAME_EVERY_MS = 60_000;
/** Between two redraws on a terminal, milliseconds. */
const REDRAW_EVERY_MS = 200;
/** The columns of the spinner and listr2's margin, and the width of a terminal that reports none. */
const SPINNER_COLUMNS = 4;
const COLUMNS = 80;

/** Formats progress as `Title: 12/100, 1 failed, note (1m03s)`. */
export function progressText(title: string, standing: Readonly<TaskProgress>, elapsedMs: number): string {
  const counted =
    standing.total === null ? (standing.done > 0 ? [`${standing.done}`] : []) : [`${standing.done}/${standing.total}`];
  const failed = standing.failed > 0 ? [`${standing.failed} failed`] : [];
  const note = standing.note === '' ? [] : [printableLine(standing.note)];
  const details = [...counted, ...failed, ...note].join(', ');
  const seconds = Math.round(elapsedMs / 1000);
  const elapsed =
    seconds < 60 ? `${seconds}s` : `${Math.floor(seconds / 60)}m${String(seconds % 60).padStart(2, '0')}s`;
  return `${title.charAt(0).toUpperCase()}${title.slice(1)}${details === '' ? '' : `: ${details}`} (${elapsed})`;
}

/** Runs `act` with progress shown as `options` say; the last line is how it ended. Rejects as `act` does. */
export async function runWithProgress<T>(options: ProgressOptions, act: (report: Report) => Promise<T>): Promise<T> {
  let standing: TaskProgress = { done: 0, failed: 0, total: options.total, note: '' };
  const report = (event: Progress): void => void Object.assign(standing, event);
  if (options.silent) return act(report);
  const startMs = monotonicMs();
  const text = (): string => progressText(options.title, standing, monotonicMs() - startMs);
  const running = act(report).then(
    (result) => {
      standing = finalProgress(standing, result);
      return result;
    },
    (error: unknown) => {
      standing = abortedProgress(standing, error);
      throw error;
    },
  );
  const { showAfterMs = SHOW_AFTER_MS } = options;
  if (showAfterMs > 0 && !(await isLate(running, showAfterMs))) return running;
  if (options.live !== null) {
    const { live, finished = [] } = options;
    return withSpinner(live, running, text, (shown) =>
      showLive(live, running, shown, () => standing.failed > 0, finished),
    );
  }
  let said = { what: '', atMs: 0, line: '' };
  const say = (): void => {
    said = { what: JSON.stringify(standing), atMs: monotonicMs(), line: text() };
    options.write(said.line);
  };
  say();
  const ticker = setInterval(() => {
    if (JSON.stringify(standing) !== said.what || monotonicMs() - said.atMs >= SAME_EVERY_MS) say();
  }, LINE_EVERY_MS);
  try {
    return await running;
  } finally {
    clearInterval(ticker);
    if (text() !== said.line) say();
  }
}

interface Spinner {
  /** The texts of the other tasks, oldest first. */
  readonly guests: Set<() => string>;
  readonly ended: Promise<unknown>;
}

const SPINNERS = new WeakMap<LiveTerminal, Spinner>();

/** A terminal can redraw only one spinner. Another task appears in that spinner's line, and takes over if it ends first. */
async function withSpinner<T>(
  terminal: LiveTerminal,
  running: Promise<T>,
  text: () => string,
  show: (text: () => string) => Promise<T>,
): Promise<T> {
  for (let host = SPINNERS.get(terminal); host !== undefined; host = SPINNERS.get(terminal)) {
    host.guests.add(text);
    const isOver = await Promise.race([Promise.allSettled([running]).then(() => true), host.ended.then(() => false)]);
    host.guests.delete(text);
    if (isOver) return running;
  }

  const guests = new Set<() => string>();
  let isRunning = true;
  void Promise.allSettled([running]).then(() => {
    isRunning = false;
  });
  const newest = (): string => ((isRunning && [...guests].at(-1)) || text)();
  const shown = show(newest).finally(() => SPINNERS.delete(terminal));
  SPINNERS.set(terminal, { guests, ended: Promise.allSettled([shown]) });
  return shown;
}

function isLate(running: Promise<unknown>, ms: number): Promise<boolean> {
  const over = running.then(
    () => false,
    () => false,
  );
  return Promise.race([over, new Promise<true>((resolve) => setTimeout(() => resolve(true), ms).unref())]);
}

/** The text in one line of the terminal: a line that wraps could not be drawn over. */
function within(text: string, { columns }: LiveTerminal): string {
  const room = (columns || COLUMNS) - SPINNER_COLUMNS;
  return text.length <= room ? text : `${text.slice(0, Math.max(0, room - 1))}…`;
}

/**
 * A spinner with the text, redrawn by listr2 on stderr (stdout is for results); it stays as one line when all is over,
 * ticked where nothing failed.
 */
async function showLive<T>(
  terminal: LiveTerminal,
  running: Promise<T>,
  text: () => string,
  failed: () => boolean,
  finished: string[],
): Promise<T> {
  const { Listr, ListrLogger, ProcessOutput } = await import('listr2');
  let isOver = false;
  const over = running.then(
    () => false,
    () => true,
  );
  // Each finished step ends one spinner, which leaves its line behind, and the next spinner starts below it.
  const follow = async (_: unknown, task: { title: string }): Promise<void> => {
    let threw: boolean | null = null;
    while (threw === null && finished.length === 0) {
      task.title = within(text(), terminal);
      threw = await Promise.race([over, delay(REDRAW_EVERY_MS, null, { ref: false })]);
    }
    const step = finished.shift();
    isOver = step === undefined;
    task.title = step === undefined ? text() : printableLine(step);
    if (isOver && (threw === true || failed())) throw new Error('some failed');
  };
  const logger = new ListrLogger({ processOutput: new ProcessOutput(terminal as never, terminal as never) });
  while (!isOver) {
    const tasks = new Listr([{ title: within(text(), terminal), task: follow }], {
      forceTTY: true,
      registerSignalListeners: false,
      rendererOptions: { logger, showErrorMessage: false },
    });
    // Only the last spinner fails on purpose. Restarting after any other error would loop forever.
    const isDrawn = await tasks.run().then(
      () => true,
      () => false,
    );
    if (!isDrawn) break;
  }
  return running;
}
