/** Each declared key, together with its case. */
import { CLASSES } from '../../../src/config/classes.ts';
import { CASES } from './cases.ts';

export const ONLY_NEW = 'only applies to new machines';

function rowsOf(table, declarations, cases, block = null) {
  return Object.entries(declarations).map(([name, declared]) => ({
    table,
    block,
    name,
    key: block === null ? name : `${block}.${name}`,
    reach: declared.reach ?? declared,
    ...cases?.[name],
  }));
}

export const ROWS = [
  ...['top', 'clusterFile', 'group', 'plugin', 'host'].flatMap((table) => rowsOf(table, CLASSES[table], CASES[table])),
  ...Object.entries(CLASSES.drivers).flatMap(([block, keys]) => rowsOf('drivers', keys, CASES.drivers[block], block)),
];
export const rowsOn = (...beds) => ROWS.filter(({ bed }) => beds.includes(bed));
