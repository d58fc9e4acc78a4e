/** Looking again and again, and never without an end. */
import { currentTracer, waitingFor } from './trace.ts';
import { type BeltError, type ErrorCode, isBeltError } from '../errors.ts';
import { monotonicMs, type Pace, realPace } from './clock.ts';

/**
 * Milliseconds from look number `poll` (from 0) at `machines` machines to the next: short at first, because small
 * things are done in a moment, and never longer than `slowestMs`; for many it begins later, since their lists are many
 * pages.
 */
export function pollDelayMs(poll: number, machines: number, slowestMs = machines > 1000 ? 20_000 : 5_000): number {
  return Math.min(slowestMs, Math.round(250 * Math.max(1, machines / 100) * 1.5 ** poll));
}

export interface Looks {
  /** The time limit, ms. */
  readonly forMs: number;
  /** The interval, ms. By default it grows, as suits a cloud's API. */
  readonly everyMs?: number;
  readonly pace?: Pace | undefined;
}

let pauses = 0;

/** Changes whenever a poll in this process is about to repeat. A cache must drop the answers from before that. */
export const pollEpoch = (): number => pauses;

/** The pause between two attempts of a poll. The next attempt gets no cached answers. */
export async function pausePoll(ms: number, signal: AbortSignal, pace: Pick<Pace, 'sleep'> = realPace): Promise<void> {
  await waitingFor('the next poll', pace.sleep(ms, signal));
  pauses += 1;
}

/** Repeats `look` until `isDone` accepts its result or the time is up. Returns the last result in either case. */
export async function pollUntil<T>(
  look: () => T | Promise<T>,
  isDone: (seen: T) => boolean,
  { forMs, everyMs, pace }: Looks,
  signal: AbortSignal,
): Promise<T> {
  const now = (): number => pace?.now() ?? monotonicMs();
  const end = now() + forMs;
  for (let poll = 0; ; poll += 1) {
    const seen = await look();
    if (isDone(seen)) return seen;
    if (now() >= end) {
      if (forMs > 0) currentTracer()?.timeout(`Polling gave up after ${Math.round(forMs / 100) / 10}s`);
      return seen;
    }
    await pausePoll(everyMs ?? pollDelayMs(poll, 1), signal, pace);
  }
}

/** The first result of `look` that is not null. Returns null if the time is up. */
export function lookFor<T>(look: () => Promise<T | null>, looks: Looks, signal: AbortSignal): Promise<T | null> {
  return pollUntil(look, (found) => found !== null, looks, signal);
}

/** Repeats `act` while it fails with the code `when`, or with an error that `when` accepts. Throws the last failure. */
export async function whileFailing<T>(
  when: ErrorCode | ((error: BeltError) => boolean | Promise<boolean>),
  act: () => T | Promise<T>,
  looks: Looks,
  signal: AbortSignal,
): Promise<T> {
  const attempt = async (): Promise<{ readonly value: T } | BeltError> => {
    try {
      return { value: await act() };
    } catch (error) {
      if (isBeltError(error) && (typeof when === 'string' ? error.code === when : await when(error))) return error;
      throw error;
    }
  };
  const last = await pollUntil(attempt, (result) => !isBeltError(result), looks, signal);
  if (isBeltError(last)) throw last;
  return last.value;
}
