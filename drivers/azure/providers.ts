/**
 * Registers resource providers. A new subscription has none, and the JavaScript SDKs do not register them. A provider
 * works in a region as soon as it is registered there, which can be long before its state is `Registered`.
 */
import type { Pace } from '../../src/concurrency/clock.ts';
import { pollUntil } from '../../src/concurrency/poll.ts';
import { BeltError, failureIn } from '../../src/errors.ts';
import { REGISTER_PROVIDERS, UnregisteredProvider } from './errors.ts';

export const REGISTRATION_MS = 600_000;

/** Explains a refused registration. Returns other errors unchanged. */
export function registrationError(thrown: unknown, namespace: string): BeltError {
  const cause = failureIn(thrown);
  if (cause.reason !== 'AuthorizationFailed') return cause;
  const message = `The Azure subscription is not registered for ${namespace}, and this role is not allowed to register it`;
  return new BeltError('driver_auth', message, { cause, hint: REGISTER_PROVIDERS });
}

/** Repeats a write until its region knows of the registration. Throws `timeout`. */
export async function onceRegistered<T>(write: () => Promise<T>, pace: Pace, signal: AbortSignal): Promise<T> {
  const attempt = (): Promise<T | UnregisteredProvider> =>
    write().catch((error: unknown) => (error instanceof UnregisteredProvider ? error : Promise.reject(error)));
  const isDone = (result: unknown): boolean => !(result instanceof UnregisteredProvider);

  const result = await pollUntil(attempt, isDone, { forMs: REGISTRATION_MS, pace }, signal);
  if (!(result instanceof UnregisteredProvider)) return result;
  throw new BeltError('timeout', `Timed out registering ${result.namespace} with Azure`, { hint: REGISTER_PROVIDERS });
}
