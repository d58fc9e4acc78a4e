/** The hourly prices of a cluster's machines. */
import type { Machine } from '../../../machines/machine.ts';
import { pricedIn } from '../../../provision/sizes.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { pricesOf } from '../../orders/create-cost.ts';

/** Prices by {@link priceKey}. Unknown prices are left out. */
export type Prices = ReadonlyMap<string, number>;

export const priceKey = ({ driver, region, size, spot = false }: Machine): string =>
  `${driver} ${region} ${size} ${spot}`;

/** Rejects with the driver's error, for example without cloud credentials. */
export async function readPrices(ws: WorkspaceView, machines: readonly Machine[]): Promise<Prices> {
  const prices = new Map<string, number>();
  for (const [driver, own] of Map.groupBy(machines, (machine) => machine.driver)) {
    const types = await (await ws.driver(driver)).types(ws.signal);
    for (const [spot, alike] of Map.groupBy(own, (machine) => machine.spot === true)) {
      const kinds = [...new Map(alike.map((machine) => [priceKey(machine), machine]))].map(([key, machine]) => {
        const type = types.find(({ name }) => name === machine.size);
        const pricePerHour = type === undefined ? null : pricedIn(type, [machine.region]).pricePerHour;
        return { key, region: machine.region, type: machine.size, memoryMb: machine.memoryMb, pricePerHour };
      });
      const regions = kinds.map(({ region }) => region);
      const priceOf = await pricesOf(ws, driver, spot, kinds, regions);
      for (const kind of kinds) {
        const price = priceOf(kind, kind.region);
        if (price !== null) prices.set(kind.key, price);
      }
    }
  }
  return prices;
}
