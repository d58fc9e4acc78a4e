/** Describes why an agent cannot perform its role. `belt swarm status` prints the text. */
import { asBeltError } from '../../errors.ts';

/** Returns why `machine` cannot act as a manager, with a recovery command if its or the others' files are damaged. */
export function describeRoleFailure(error: unknown, machine: string): string {
  const { code, message, reason } = asBeltError(error);
  if (reason === 'others_went_back')
    return `${message}. To recover these entries, run belt swarm rebuild --from ${machine} --force. To discard them, run belt swarm replace ${machine} ${machine}`;
  return code === 'log_corrupt' || code === 'state_damaged'
    ? `${message}. If the other managers have quorum, recreate this one: belt swarm replace ${machine} ${machine}`
    : message;
}
