/** Helpers for assertions on thrown errors. */
import { type BeltError, isBeltError } from '../src/errors.ts';

/** Returns the `BeltError` that `action` throws. Rethrows other errors, and throws if `action` succeeds. */
export function caught(action: () => unknown): BeltError {
  try {
    action();
  } catch (error) {
    if (isBeltError(error)) return error;
    throw error;
  }
  throw new Error('nothing was thrown');
}

/** Returns the result of `action` as text, or `code: message` if it throws. */
export function thrownText(action: () => unknown): string {
  try {
    return String(action());
  } catch (error) {
    return `${(error as BeltError).code}: ${(error as BeltError).message}`;
  }
}
