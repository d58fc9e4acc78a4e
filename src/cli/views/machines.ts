/** Machines as `create` and `ls` show them. */
import type { Machine } from '../../machines/machine.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { fieldsOf, minuteOf } from '../output/document.ts';
import type { Context } from '../command-context.ts';
import { type ListFlags, type ListShape, showList } from './list.ts';

// biome-ignore format: the fields that scripts may use, in their order
const FIELDS = [
  'name', 'driver', 'id', 'status', 'publicIpv4', 'privateIpv4', 'network', 'sshPort', 'sshUser', 'memoryMb', 'region',
  'datacenter', 'image', 'size', 'createdAt', 'tags',
] as const satisfies readonly (keyof Machine)[];

const SHAPE: ListShape<Machine> = {
  document: (machine) => fieldsOf(machine, ...FIELDS),
  columns: {
    NAME: ({ name }) => name,
    IPv4: (machine) => operatorAddress(machine),
    MEMORY: { figure: ({ memoryMb }) => memoryMb },
    REGION: ({ region }) => region,
    IMAGE: ({ image }) => image,
    STATUS: ({ status }) => status,
  },
  wide: {
    'PRIVATE IPv4': ({ privateIpv4 }) => privateIpv4,
    DRIVER: ({ driver }) => driver,
    SIZE: ({ size }) => size,
    DATACENTER: ({ datacenter }) => datacenter,
    CREATED: ({ createdAt }) => createdAt && minuteOf(createdAt),
    ID: ({ id }) => id,
  },
};

/** Prints a table, or a document with the fields that scripts may use. */
export function showMachines(ctx: Context, machines: readonly Machine[], flags: ListFlags = {}): Promise<void> {
  return showList(ctx, flags, machines, SHAPE);
}
