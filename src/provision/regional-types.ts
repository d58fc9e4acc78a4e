/** Lists the machine types of a cloud whose regions each have their own list. */
import { askEach } from '../concurrency/fan-out.ts';
import type { MachineType } from '../machines/machine.ts';
import { firstAnswer } from './outages.ts';

const REGIONS_AT_ONCE = 8;

type TypeList<T> = (region: string) => Promise<readonly T[]>;

/** Returns a driver's `types`, which asks each region once. `usual` are asked if no requested region lists a type. */
export function regionalTypes<T extends MachineType>(
  usual: readonly string[],
  list: (region: string, signal: AbortSignal) => Promise<T[]>,
): (signal: AbortSignal, regions?: readonly string[]) => Promise<T[]> {
  const tables = new Map<string, T[]>();
  return async (signal, regions = []) => {
    const listOnce = async (region: string): Promise<T[]> => {
      const table = tables.get(region) ?? (await list(region, signal));
      tables.set(region, table);
      return table;
    };
    const common = await commonTypes(regions, listOnce);
    const types = common.length > 0 ? common : await firstAnswer(usual, listOnce);

    const [home = ''] = usual;
    const isFixed = tables.has(home) && regions.every((region) => region === home);
    return isFixed ? types : types.map((type) => ({ ...type, dependsOnRegions: true }));
  };
}

/**
 * The types of the first region that lists any. A type that another region lacks or has closed is closed, so that an
 * amount of memory resolves to a type that all of them offer. A region that fails only fails its own machines later.
 */
async function commonTypes<T extends MachineType>(regions: readonly string[], list: TypeList<T>): Promise<T[]> {
  const { found } = await askEach(regions, REGIONS_AT_ONCE, async (region) => [[region, await list(region)] as const]);
  const tables = new Map(found);
  const [first = [], ...others] = regions.map((region) => tables.get(region) ?? []).filter(({ length }) => length > 0);
  const open = others.map((table) => new Set(table.filter(({ isClosed }) => !isClosed).map(({ name }) => name)));
  const zoned = Map.groupBy(
    [first, ...others].flat().filter(({ closedZones }) => closedZones !== undefined),
    ({ name }) => name,
  );
  const withZones = (type: T): T => {
    const closedZones = zoned.get(type.name)?.flatMap((one) => one.closedZones ?? []);
    return closedZones === undefined ? type : { ...type, closedZones };
  };
  return first
    .map(withZones)
    .map((type) => (open.every((names) => names.has(type.name)) ? type : { ...type, isClosed: true }));
}
