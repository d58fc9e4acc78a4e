/** Prints what `belt init --inventory` has chosen, and why. */
import { joinHostPort } from '../../net/addresses.ts';
import type { InventoryImport } from '../../operations/cluster-file/import-inventory.ts';
import type { NamedHost } from '../../planning/adoption/host-entry.ts';

type Row = readonly [name: string, text: string];

function section(title: string, rows: readonly Row[]): string[] {
  const width = rows.reduce((widest, [name]) => Math.max(widest, name.length), 0);
  return rows.length === 0 ? [] : [`${title}:`, ...rows.map(([name, text]) => `  ${name.padEnd(width)}  ${text}`)];
}

const loginRow = ({ name, user, address, port }: NamedHost): Row => [
  name,
  (user === undefined ? '' : `${user}@`) + (port === undefined ? address : joinHostPort(address, port)),
];

export const describeImport = ({ managers, workers, leftOut }: InventoryImport['imported']): string[] => [
  ...section(`Managers (${managers.reason})`, managers.hosts.map(loginRow)),
  ...section(`Workers (${workers.reason})`, workers.hosts.map(loginRow)),
  ...section(
    'Left out (to add a group, pass --worker-group)',
    leftOut.map(({ name, reason }) => [name, reason]),
  ),
];
