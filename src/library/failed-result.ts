/** A function rejects where its command fails. The error's `result` has what the call would have resolved with. */
import { BeltError, type Outcome } from '../errors.ts';
import { outcomeError } from '../machines/outcome-error.ts';

/** Throws `failure` with `result`, unless it is null. */
export function requireSuccess<Result>(result: Result, failure: BeltError | null): Result {
  if (failure === null) return result;

  const { code, message, machine, hint, reason, retryable, cause } = failure;
  throw new BeltError(code, message, { machine, hint, reason, retryable, cause, result });
}

const isOutcome = (value: unknown): value is Outcome<unknown> =>
  typeof value === 'object' && value !== null && 'ok' in value && 'name' in value;

/** The `failure` of a result, or the error for the failed items in a list of outcomes. */
export function failureOf(result: unknown): BeltError | null {
  if (Array.isArray(result)) return outcomeError(result.filter(isOutcome), 'changed');

  const failure = typeof result === 'object' && result !== null && 'failure' in result ? result.failure : null;
  return failure instanceof BeltError ? failure : null;
}
