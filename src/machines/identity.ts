/**
 * The one rule for whether two records describe the same machine. Names, addresses and some clouds' IDs are reused, so
 * host keys, agent keys and copies of data belong to this identity. Pure.
 */
import { usesOwnServers } from './driver-traits.ts';
import { type Machine, machineKey, SPEC_TAG } from './machine.ts';

export type MachineIdentity = Pick<Machine, 'driver' | 'id' | 'createdAt' | 'tags'>;

/** An Azure ID contains only the VM's name. A host's ID is its address, and a group can release and reclaim the host. */
const reusesId = ({ driver, tags }: MachineIdentity): boolean =>
  driver === 'azure' || (usesOwnServers(driver) && SPEC_TAG in tags);

/**
 * Tells apart the machines that have had one ID: the creation time, ms since 1970. Null if the ID is unique, or if the
 * cloud has not reported the time.
 */
export function incarnationOf(machine: MachineIdentity): number | null {
  return reusesId(machine) ? Date.parse(machine.createdAt ?? '') || null : null;
}

export function isSameMachine(a: MachineIdentity | undefined, b: MachineIdentity | undefined): boolean {
  if (a === undefined || b === undefined || a.id !== b.id || a.driver !== b.driver) return false;

  const first = incarnationOf(a);
  const second = incarnationOf(b);
  return first === null || second === null || first === second;
}

/** The identity as text. It includes the creation time, so a host that is added again gets a new one. */
export const machineUid = (machine: MachineIdentity): string => `${machineKey(machine)} ${machine.createdAt}`;

/** False if either creation time is unknown. */
export const isCreatedAfter = (a: MachineIdentity, b: MachineIdentity): boolean =>
  Date.parse(a.createdAt ?? '') > Date.parse(b.createdAt ?? '');
