/** Helpers for assertions on thrown errors. */
import { type BeltError, isBeltError } from '../src/errors.ts';

/** Returns the `BeltError` that `act` throws. Rethrows other errors, and throws if `act` succeeds. */
export function caught(act: () => unknown): BeltError {
  try {
    act();
  } catch (error) {
    if (isBeltError(error)) return error;
    throw error;
  }
  throw new Error('nothing was thrown');
}

/** Returns the result of `act` as text, or `code: message` if it throws. */
export function told(act: () => unknown): string {
  try {
    return String(act());
  } catch (error) {
    return `${(error as BeltError).code}: ${(error as BeltError).message}`;
  }
}
