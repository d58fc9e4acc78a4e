import { BeltError } from '../../../src/errors.ts';
import { reasonOf } from '../../../src/swarm/client/engine-call.ts';

/** Throws what belt's client makes of an error response. */
export function fail(status, message) {
  const reason = reasonOf(message);
  throw new BeltError('engine', `Docker reported: ${message}`, { reason, retryable: status >= 500 });
}
