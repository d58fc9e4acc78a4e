/** Registers resource providers. A new subscription has none, and the JavaScript SDKs do not register them. */
import type { Pace } from '../../src/concurrency/clock.ts';
import { pollUntil } from '../../src/concurrency/poll.ts';
import { BeltError, failureIn } from '../../src/errors.ts';
import { REGISTER_PROVIDERS } from './errors.ts';

const TIMEOUT_MS = 600_000;

/** The calls that a registration consists of. Both return the provider's state. */
export interface ProviderCalls {
  register(): Promise<{ readonly registrationState?: string }>;
  read(): Promise<{ readonly registrationState?: string }>;
}

/** Registers a provider and waits for the result. Throws `driver_auth` if the role may not, and `timeout`. */
export async function registerProvider(
  calls: ProviderCalls,
  namespace: string,
  pace: Pace,
  signal: AbortSignal,
): Promise<void> {
  const provider = await calls.register().catch((thrown: unknown) => {
    const cause = failureIn(thrown);
    if (cause.reason !== 'AuthorizationFailed') throw cause;
    const message = `The Azure subscription is not registered for ${namespace}, and this role is not allowed to register it`;
    throw new BeltError('driver_auth', message, { cause, hint: REGISTER_PROVIDERS });
  });
  const isRegistered = ({ registrationState }: typeof provider): boolean => registrationState === 'Registered';
  if (isRegistered(provider)) return;
  if (!isRegistered(await pollUntil(calls.read, isRegistered, { forMs: TIMEOUT_MS, pace }, signal)))
    throw new BeltError('timeout', `Timed out registering ${namespace} with Azure`, { hint: REGISTER_PROVIDERS });
}
