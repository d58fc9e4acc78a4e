/** The one rule for how a caller reaches a machine. Pure. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { type Peerings, placeOf } from './place.ts';
import { operatorAddress, reach } from './reach.ts';

const LOOPBACK = '127.0.0.1';

/** The last host of `ssh_proxy`. */
export interface FarEnd {
  /** Null for a bastion that is not a machine of the cluster. */
  readonly machine: Machine | null;
  /** Whether `ssh_proxy` is a machine's name. Only the other machines are then behind it. */
  readonly isNamed: boolean;
}

/** A deploy token is an operator too. The far end of a tunnel dials as the controller on that machine would. */
export type Caller =
  | { readonly kind: 'operator'; readonly tunnel: FarEnd | null }
  | { readonly kind: 'controller' | 'agent'; readonly machine: Machine };

export interface Route {
  /** The address that the caller dials, or the far end of its tunnel. Null if the machine has none. */
  readonly host: string | null;
  readonly isTunneled: boolean;
  /** Whether the machine that dials is the target. */
  readonly isItself: boolean;
}

export function routeTo(caller: Caller, target: Machine, peerings: Peerings): Route {
  if (caller.kind === 'agent')
    return {
      host: memberAddress(caller.machine, target, peerings),
      isTunneled: false,
      isItself: isSameMachine(caller.machine, target),
    };
  if (caller.kind !== 'operator') return routeFrom(caller.machine, target, peerings);

  const { tunnel } = caller;
  const direct = { host: operatorAddress(target), isTunneled: false, isItself: false };
  if (tunnel === null || !isBehind(tunnel, target)) return direct;
  return { ...(tunnel.machine === null ? direct : routeFrom(tunnel.machine, target, peerings)), isTunneled: true };
}

/** A cloud's firewall admits operators to a public address. belt does not know the firewall of an existing host. */
function isBehind({ machine, isNamed }: FarEnd, target: Machine): boolean {
  if (isNamed && isSameMachine(machine ?? undefined, target)) return false;
  return target.publicIpv4 === null || usesOwnServers(target.driver);
}

/** NAT routers often drop connections from a machine to its own public address. Simulated machines keep their own. */
export const ownHost = (listed: string | null): string => (listed?.startsWith('127.') ? listed : LOOPBACK);

/** How a process with an operator's rights connects from one machine to another. */
function routeFrom(from: Machine, target: Machine, peerings: Peerings): Route {
  const listed = operatorAddress(target);
  if (isSameMachine(from, target)) return { host: ownHost(listed), isTunneled: false, isItself: true };

  // belt's cloud firewalls admit the managers to SSH and Docker's API by their public addresses.
  const host = usesOwnServers(target.driver) ? memberAddress(from, target, peerings) : listed;
  return { host: host ?? listed, isTunneled: false, isItself: false };
}

function memberAddress(from: Machine, target: Machine, peerings: Peerings): string | null {
  const found = reach(placeOf(from, 'worker', true), placeOf(target, 'manager', true), peerings);
  return found.via === null ? null : found.address;
}

/**
 * The existing host whose SSH server is at this endpoint. Its ID is the endpoint at which it was adopted. The login, and
 * then the agent's certificate, prove that it is that machine.
 */
export function machineAt(machines: readonly Machine[], host: string, port: number): Machine | undefined {
  const hosts = machines.filter(({ driver }) => usesOwnServers(driver));
  return (
    hosts.find(({ id }) => id === joinHostPort(host, port)) ??
    hosts.find((one) => operatorAddress(one) === host && one.sshPort === port)
  );
}
