/** `--progress json` reports progress as JSON lines, for programs that run belt. */
import type { Report } from '../../machines/progress.ts';
import { cutShort, endOf, type TaskProgress } from './task-end.ts';

/** One event for the start, progress or end of a task. */
export interface TaskLine {
  readonly event: 'begin' | 'progress' | 'end';
  /** The task's stable name, such as `create`. */
  readonly code: string;
  /** A human-readable title, which may change in any release. */
  readonly title: string;
  readonly done: number;
  readonly failed: number;
  /** Null when it is not known. */
  readonly total: number | null;
  readonly note: string;
  /** The time since the task started. */
  readonly ms: number;
}

/** The minimum interval between a task's progress events, in ms. */
const LINE_EVERY_MS = 500;

/** Runs `act` and writes a start event, throttled progress events and an end event. Rejects if `act` does. */
export async function runWithEvents<T>(
  { code, title, total, write }: Pick<TaskLine, 'code' | 'title' | 'total'> & { write: (line: TaskLine) => void },
  act: (report: Report) => Promise<T>,
): Promise<T> {
  let standing: TaskProgress = { done: 0, failed: 0, total, note: '' };
  const startMs = performance.now();
  let lastMs = startMs;
  const say = (event: TaskLine['event']): void =>
    write({ event, code, title, ...standing, ms: Math.round(performance.now() - startMs) });
  say('begin');
  try {
    const result = await act((change) => {
      Object.assign(standing, change);
      if (performance.now() - lastMs < LINE_EVERY_MS) return;
      lastMs = performance.now();
      say('progress');
    });
    standing = endOf(standing, result);
    return result;
  } catch (error) {
    standing = cutShort(standing, error);
    throw error;
  } finally {
    say('end');
  }
}
