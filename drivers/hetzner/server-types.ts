/** Server types as machine types. Pure. */
import type { MachineType } from '../../src/machines/machine.ts';
import type { ServerType } from './schemas.ts';

/** The locations that have not withdrawn the type. */
function offering({ locations }: ServerType, nowMs: number): ServerType['locations'] {
  return locations.filter(
    ({ deprecation }) => deprecation == null || Date.parse(deprecation.unavailable_after) > nowMs,
  );
}

/** A type that is only sold out stays in the list. Prices exclude VAT, and `pricePerHour` is the price in `home`. */
export function machineTypes(types: readonly ServerType[], home: string, nowMs: number): MachineType[] {
  return types
    .map((type) => {
      const prices = Object.fromEntries(type.prices.map(({ location, price_hourly }) => [location, price_hourly.net]));
      return {
        name: type.name,
        memoryMb: Math.round(type.memory * 1024),
        vcpus: type.cores,
        pricePerHour: prices[home] ?? (type.prices.length === 0 ? null : Math.max(...Object.values(prices))),
        regionPrices: prices,
        regions: offering(type, nowMs).map(({ name }) => name),
        soldOutIn: offering(type, nowMs).flatMap(({ name, available }) => (available ? [] : name)),
        isArm: type.architecture !== 'x86',
        isSpecial: type.cpu_type === 'dedicated',
      };
    })
    .filter(({ regions }) => regions.length > 0)
    .sort((a, b) => a.memoryMb - b.memoryMb || (a.pricePerHour ?? 0) - (b.pricePerHour ?? 0));
}

/** What to order instead of a type that is sold out in `region`. Null if nothing is in stock. */
export function alternatives(types: readonly ServerType[], name: string, region: string, nowMs: number): string | null {
  const wanted = types.find((type) => type.name === name);
  if (wanted === undefined) return null;
  const stocked = (type: ServerType): string[] =>
    offering(type, nowMs).flatMap((location) => (location.available ? [location.name] : []));
  const others = types
    .filter((type) => type !== wanted && type.architecture === wanted.architecture && type.memory >= wanted.memory)
    .filter((type) => stocked(type).includes(region))
    .sort((a, b) => Number(a.cpu_type === 'dedicated') - Number(b.cpu_type === 'dedicated') || a.memory - b.memory)
    .slice(0, 3);
  const elsewhere = stocked(wanted).filter((location) => location !== region);
  const choices = [
    ...(others.length > 0 ? [`${others.map((type) => type.name).join(', ')} in ${region}`] : []),
    ...(elsewhere.length > 0 ? [`${name} in ${elsewhere.join(', ')}`] : []),
  ];
  return choices.length === 0 ? null : `In stock now: ${choices.join('; ')}.`;
}
