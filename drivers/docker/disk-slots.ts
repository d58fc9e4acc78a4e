/**
 * The loop devices that a machine may open. A container's device rules are fixed when it is created, so each machine
 * gets its own device numbers in advance, far above those that the host assigns. Pure.
 */
import { hash as computeHash } from 'node:crypto';

export const DISKS_PER_MACHINE = 8;
/** Minor numbers have 20 bits. */
const MINORS = { first: 2 ** 16, end: 2 ** 20 } as const;

export interface DiskSlots {
  /** Distinguishes two machines that happen to get the same numbers. */
  readonly owner: string;
  readonly minors: readonly number[];
}

export function diskSlots(orderId: string, machine: string): DiskSlots {
  const hash = computeHash('sha256', `${orderId}/${machine}`, 'buffer');
  const ranges = (MINORS.end - MINORS.first) / DISKS_PER_MACHINE;
  const first = MINORS.first + (hash.readUInt32BE() % ranges) * DISKS_PER_MACHINE;
  return {
    owner: hash.toString('hex', 0, 12),
    minors: Array.from({ length: DISKS_PER_MACHINE }, (_, slot) => first + slot),
  };
}

export const deviceRules = ({ minors }: DiskSlots): string[] => minors.map((minor) => `b 7:${minor} rwm`);

/** The variable by which `link-disks` in the machine image recognizes the machine's disks. */
export const ownerVariable = ({ owner }: DiskSlots): string => `DISK_OWNER=${owner}`;
