/** The one place that decides who may call what; the table itself is `CALLS` (protocol/calls.ts). */
import { BeltError, cmd } from '../../errors.ts';
import type { CallSpec } from '../protocol/call-spec.ts';
import { CALLS, isCallName, type Caller, type CallName, type Plane } from '../protocol/calls.ts';

/** Who calls, as a checked certificate says. */
export interface CallerIdentity {
  readonly role: Caller;
  /** Node id, machine name or operator name; empty for `none`. */
  readonly name: string;
  /** False for a manager's certificate of a node that this agent's own record does not have as a manager. */
  readonly known?: boolean;
  /** A deploy token's encoded grant. */
  readonly grant?: string;
}

/**
 * The call of that name if `caller` may make it on a connection of that protocol. Throws `BeltError('bad_request')` for
 * a call this release does not know and `BeltError('forbidden')` where the table has no such cell.
 */
export function authorize(name: string, caller: CallerIdentity, protocol: 'call' | 'join'): CallName {
  if (!isCallName(name))
    throw new BeltError('bad_request', `This agent does not support the call ${JSON.stringify(name.slice(0, 64))}`, {
      hint: { commands: [cmd`belt bootstrap <range>`], text: 'Upgrade the agents.' },
    });
  const plane: Plane = CALLS[name].plane;
  const roles: readonly Caller[] = CALLS[name].roles;
  if ((plane === 'join') !== (protocol === 'join') || !roles.includes(caller.role)) {
    const who = caller.role === 'none' ? 'without a certificate' : `with a ${caller.role} certificate (${caller.name})`;
    throw new BeltError(
      'forbidden',
      `${name} is not allowed ${who}: it requires ${roles.map((role) => (role === 'none' ? 'the join protocol' : role)).join(' or ')}`,
    );
  }
  const spec: CallSpec = CALLS[name];
  if (caller.known === false && spec.vouched !== true) throw notKnown(caller.name);
  return name;
}

/** A certificate that outlived its node makes no manager; one that came a moment ago is known in the next. */
export function notKnown(node: string): BeltError {
  return new BeltError('forbidden', `Node ${node} is not a known manager of this cluster`, {
    retryable: true,
  });
}
