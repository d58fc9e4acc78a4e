/** `--progress json` reports progress as JSON lines, for programs that run belt. */
import type { Report } from '../../machines/progress.ts';
import { abortedProgress, finalProgress, type TaskProgress } from './task-end.ts';

/** One event for the start, progress or end of a task. */
export interface TaskEvent {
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
const EVENT_INTERVAL_MS = 500;

/** Runs `action` and writes a start event, throttled progress events and an end event. Rejects if `action` does. */
export async function runWithEvents<T>(
  { code, title, total, write }: Pick<TaskEvent, 'code' | 'title' | 'total'> & { write: (line: TaskEvent) => void },
  action: (report: Report) => Promise<T>,
): Promise<T> {
  let progress: TaskProgress = { done: 0, failed: 0, total, note: '' };
  const startMs = performance.now();
  let lastMs = startMs;
  const emit = (event: TaskEvent['event']): void =>
    write({ event, code, title, ...progress, ms: Math.round(performance.now() - startMs) });
  let delayed: NodeJS.Timeout | undefined;
  const emitProgress = (): void => {
    clearTimeout(delayed);
    delayed = undefined;
    lastMs = performance.now();
    emit('progress');
  };

  emit('begin');
  try {
    const result = await action((change) => {
      Object.assign(progress, change);
      const waitMs = lastMs + EVENT_INTERVAL_MS - performance.now();
      if (waitMs <= 0) emitProgress();
      // The last change before a long wait names what is awaited, so it must not be dropped.
      else delayed ??= setTimeout(emitProgress, waitMs).unref();
    });
    progress = finalProgress(progress, result);
    return result;
  } catch (error) {
    progress = abortedProgress(progress, error);
    throw error;
  } finally {
    clearTimeout(delayed);
    emit('end');
  }
}
