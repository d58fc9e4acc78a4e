/** Decides whether a recorded address now belongs to another machine, because clouds reuse addresses. Pure. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../network/reach.ts';
import { isCreatedAfter } from '../../machines/identity.ts';

/** The clouds' lists. A remembered machine that a cloud does not list has the status `unknown`. */
interface Listing {
  readonly machines: readonly Machine[];
  readonly missing: readonly Machine[];
  readonly down: readonly unknown[];
}

/** Returns true only if the lists show that the machine no longer exists, or no longer has the address `host`. */
export function hasVacatedAddress({ machines, missing, down }: Listing, name: string, host: string): boolean {
  if (missing.some((one) => one.name === name)) return true;
  const machine = machines.find((one) => one.name === name);
  // The `generic` driver does not list the hosts that a colleague has added.
  if (machine === undefined) return down.length === 0 && machines.every(({ driver }) => !usesOwnServers(driver));
  return machine.status !== 'unknown' && ![machine.publicIpv4, machine.privateIpv4, machine.hostName].includes(host);
}

/** Identifies an SSH server. A private address is unique only within its network. */
const sshEndpointOf = (machine: Machine): string =>
  [operatorAddress(machine), machine.sshPort, machine.publicIpv4 === null ? machine.network : ''].join(' ');

/** Returns a function that finds a machine among `machines` that was created later and has the same SSH address. */
export function newerAtAddress(machines: readonly Machine[]): (machine: Machine) => Machine | undefined {
  const byEndpoint = Map.groupBy(machines, sshEndpointOf);
  return (machine) =>
    byEndpoint
      .get(sshEndpointOf(machine))
      ?.find((other) => other.name !== machine.name && isCreatedAfter(other, machine));
}
