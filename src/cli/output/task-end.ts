/** Derives a task's final counts from its result, which takes precedence over earlier progress reports. */
import { isBeltError, type Outcome } from '../../errors.ts';

export interface TaskProgress {
  done: number;
  failed: number;
  total: number | null;
  note: string;
}

/** Counts the outcomes in `result`. If it has none, everything except the reported failures counts as done. */
export function finalProgress(progress: Readonly<TaskProgress>, result: unknown): TaskProgress {
  const outcomes = outcomesIn(result);
  if (outcomes.length > 0) {
    const done = outcomes.filter(({ ok }) => ok).length;
    return { done, failed: outcomes.length - done, total: outcomes.length, note: '' };
  }
  // Without a known total, the reported count refers to intermediate steps.
  return { ...progress, done: progress.total === null ? 0 : progress.total - progress.failed, note: '' };
}

/** Returns the last progress of a task that threw, marked as interrupted or failed. */
export function abortedProgress(progress: Readonly<TaskProgress>, error: unknown): TaskProgress {
  return { ...progress, note: isBeltError(error, 'interrupted') ? 'interrupted' : 'failed' };
}

/** Collects the outcomes from an array result, or from the arrays in a result's fields. */
function outcomesIn(result: unknown): Outcome<unknown>[] {
  if (typeof result !== 'object' || result === null) return [];
  const lists = Array.isArray(result) ? [result as unknown[]] : Object.values(result).filter(Array.isArray);
  return lists.flat().filter(isOutcome);
}

function isOutcome(value: unknown): value is Outcome<unknown> {
  return typeof value === 'object' && value !== null && 'ok' in value && 'name' in value;
}
