/** Reports an expired time limit as `timeout`. The code below a signal only sees that the signal was aborted. */
import { BeltError, type BeltErrorDetails, isBeltError } from '../errors.ts';
import { within } from './clock.ts';

export interface TimeLimit extends Pick<BeltErrorDetails, 'machine' | 'hint'> {
  readonly ms: number;
  /** For the error message: `upgrade Docker Engine on mg0`. */
  readonly action: string;
}

/** Runs `act` with a signal that aborts with `stop` or at the limit. Throws `timeout` if the limit has ended it. */
export async function withTimeLimit<T>(
  { ms, action, ...details }: TimeLimit,
  stop: AbortSignal,
  act: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const signal = within(ms, stop);
  try {
    return await act(signal);
  } catch (cause) {
    if (stop.aborted || !signal.aborted) throw cause;
    const limit = ms >= 120_000 ? `${Math.round(ms / 60_000)}m` : `${ms / 1000}s`;
    throw new BeltError('timeout', `Timed out after ${limit} while trying to ${action}`, { ...details, cause });
  }
}

function expiryBehind(error: unknown): Error | null {
  if (!(error instanceof Error)) return null;
  return error.name === 'TimeoutError' ? error : expiryBehind(error.cause);
}

/** Turns an `interrupted` error into `timeout` if a time limit has caused it. Returns anything else unchanged. */
export function asTimeout(error: unknown): unknown {
  if (!isBeltError(error, 'interrupted')) return error;

  const expiry = expiryBehind(error);
  if (expiry === null) return error;
  const { machine, hint } = error;
  const where = machine === undefined ? '' : ` on ${machine}`;
  return new BeltError('timeout', `A step did not finish${where}: ${expiry.message}`, { machine, hint, cause: error });
}
