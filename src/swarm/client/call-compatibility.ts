/** Distinguishes an invalid call from one that managers reject because they run another release. */
import { BeltError, isBeltError } from '../../errors.ts';
import type { ClusterCall } from './agent-client.ts';

/** Throws `usage` for a `bad_request` if this release rejects the parameters too. Loads the call table only then. */
export async function requireValidParams(refusal: unknown, call: ClusterCall, params: unknown): Promise<void> {
  if (!isBeltError(refusal, 'bad_request')) return;
  const { CALLS } = await import('../../swarm-agent/protocol/calls.ts');
  const { checked } = await import('../../swarm-agent/protocol/wire.ts');
  try {
    checked(CALLS[call].params, params, call);
  } catch (cause) {
    throw isBeltError(cause) ? new BeltError('usage', cause.message, { cause }) : cause;
  }
}
