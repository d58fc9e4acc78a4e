/** Looks up a machine in the data record. Pure. */
import { incarnationOf } from '../../machines/identity.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import { type DataRecord, isOnMachine } from '../volumes/copies.ts';

/** The volumes and bind mounts that a machine had as a node. belt cannot scan a machine that is unknown or a duplicate. */
export function recordedDataOn(machine: Machine, record: DataRecord): string[] {
  const host = {
    name: machine.name,
    nodeId: '',
    machine: machineKey(machine),
    incarnation: incarnationOf(machine) ?? undefined,
  };
  return [...record.values()]
    .filter(({ copies }) => copies.some((copy) => isOnMachine(copy, host)))
    .map(({ name }) => name);
}
