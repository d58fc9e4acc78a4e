/** Lists the machine types and prices that sizes resolve to on a driver. */
import { topInForce } from '../../config/settings.ts';
import { BeltError, cmd } from '../../errors.ts';
import { type ResolvedSize, resolveSize, stockWarning } from '../../provision/sizes.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { pricesOf } from '../orders/create-cost.ts';

const COMMON = ['512mb', '1gb', '2gb', '4gb', '8gb', '16gb', '32gb', '64gb', '128gb'];

export interface SizeRow extends ResolvedSize {
  /** The size as requested. */
  readonly size: string;
  readonly driver: string;
}

/** Lists the type and highest price in `regions` of `size`, or of common sizes. Throws `driver_capacity`, `config`. */
export async function listSizes(
  ws: WorkspaceView,
  size: string | undefined,
  regions: readonly string[],
  spot: boolean,
): Promise<SizeRow[]> {
  const driver = await ws.driver();
  const types = await driver.types(ws.signal, regions);
  const settings = await ws.settings();
  const options = await ws.driverOptions(driver.name, settings);
  // Where types and prices differ by region, the list shows what a create in the configured regions would get.
  const isRegional = regions.length === 0 && types.some(({ regionPrices }) => regionPrices !== undefined);
  const searchRegions = isRegional
    ? String(topInForce(settings, driver.name, 'region') ?? options['region']).split(',')
    : regions;
  const resolve = (requested: string): SizeRow => {
    const resolved = resolveSize(types, requested, searchRegions);
    if (resolved.memoryMb === null)
      throw new BeltError('config', `Unknown size '${requested}' on ${driver.name}`, {
        hint: { commands: [cmd`belt sizes`], text: 'Specify an amount of memory such as 512mb or 8gb.' },
      });
    const stock = stockWarning(types, requested, searchRegions);
    if (stock !== null) ws.tell('sold_out', stock);
    // Hosts that exist already may have any memory.
    return { size: requested, driver: driver.name, ...resolved, memoryMb: resolved.memoryMb || null };
  };
  const commonRows = size === undefined ? COMMON.flatMap((one) => orNone(() => resolve(one))) : [resolve(size)];
  const rows = commonRows.length > 0 ? commonRows : types.map(({ name }) => resolve(name));
  const priceRegions = regions.length > 0 ? regions : [String(options['region'] ?? '')];
  const priceOf = await pricesOf(ws, driver.name, spot, rows, priceRegions);
  return rows.map((row) => {
    const prices = priceRegions.map((region) => priceOf(row, region));
    return { ...row, pricePerHour: prices.includes(null) ? null : Math.max(...prices.map(Number)) };
  });
}

/** Skips a common size if the cloud has no type that is large enough. */
function orNone<T>(read: () => T): T[] {
  try {
    return [read()];
  } catch {
    return [];
  }
}
