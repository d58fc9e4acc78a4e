/**
 * Sizes as people write them (`512mb`, `8192MB`, `16gb`) → a type that the cloud has. Everything that is no amount of
 * memory is a native type name and passes through unchanged. Pure.
 */
import { BeltError, isBeltError, cmd } from '../errors.ts';
import { closest } from '../input/closest.ts';
import type { Machine, MachineType, OrderedMachine } from '../machines/machine.ts';
import { regionsOffering } from './searched-regions.ts';

const MEMORY = /^(\d+(?:\.\d+)?)\s*(m|mb|mi|mib|g|gb|gi|gib|t|tb|ti|tib)$/i;

/** MB in one of each unit, by its first letter. */
const UNIT_MB: Readonly<Record<string, number>> = { m: 1, g: 1024, t: 1024 * 1024 };

/** More memory than any machine has, MB: beyond it a size is a slip of the finger. */
const MEMORY_MAX_MB = 64 * 1024 * 1024;

/** The smallest first; of one size first those whose names begin with `cheap`, so that a plain size means them. */
export const bySize = (types: readonly MachineType[], cheap: string): MachineType[] =>
  types.toSorted(
    (a, b) =>
      a.memoryMb - b.memoryMb ||
      Number(b.name.startsWith(cheap)) - Number(a.name.startsWith(cheap)) ||
      a.vcpus - b.vcpus ||
      a.name.localeCompare(b.name),
  );

/**
 * The amount of memory that `size` asks for, MB (1 GB = 1024 MB); null when it is a native type name. Throws `usage`
 * for nothing, or too much.
 */
export function memoryOfSize(size: string): number | null {
  const match = MEMORY.exec(size.trim());
  if (match === null) return null;
  const memoryMb = Math.ceil(Number(match[1]) * (UNIT_MB[match[2]?.[0]?.toLowerCase() ?? ''] ?? 1));
  if (memoryMb < 1 || memoryMb > MEMORY_MAX_MB)
    throw new BeltError('usage', `Invalid size '${size}'`, {
      hint: "Use a memory size such as 512mb, 8192MB or 16gb, or one of the cloud's instance types.",
    });
  return memoryMb;
}

const soldOutIn = ({ soldOutIn: all = [] }: MachineType, regions: readonly string[]): string[] =>
  regions.filter((region) => all.includes(region));

/**
 * Orders the types that are large enough: open to the account, x86, in stock, general-purpose, and then the cheapest.
 * Without prices, the least memory and the fewest vCPUs decide, and then the driver's order.
 */
function compareTypes(a: MachineType, b: MachineType, regions: readonly string[]): number {
  return (
    Number(a.isClosed ?? false) - Number(b.isClosed ?? false) ||
    Number(a.isArm ?? false) - Number(b.isArm ?? false) ||
    Number(soldOutIn(a, regions).length > 0) - Number(soldOutIn(b, regions).length > 0) ||
    Number(a.isSpecial ?? false) - Number(b.isSpecial ?? false) ||
    (a.pricePerHour ?? Number.MAX_VALUE) - (b.pricePerHour ?? Number.MAX_VALUE) ||
    a.memoryMb - b.memoryMb ||
    a.vcpus - b.vcpus
  );
}

/** A warning if `size` is sold out in `regions`, or means a dearer type because the usual one is. */
export function stockWarning(types: readonly MachineType[], size: string, regions: readonly string[]): string | null {
  const usual = resolveSize(
    types.map((type) => ({ ...type, soldOutIn: [] })),
    size,
    regions,
  ).type;
  const where = types.flatMap((type) => (type.name === usual ? soldOutIn(type, regions) : []));
  if (where.length === 0) return null;
  const { type } = resolveSize(types, size, regions);
  return `${usual} is sold out in ${where.join(', ')}${type === usual ? '' : `, so new machines of size ${size} are ${type}`}`;
}

/** The zones of these machines in which the account cannot launch the type. */
export function closedZonesFor(type: MachineType | undefined, machines: readonly OrderedMachine[]): string[] {
  return [...new Set(type?.closedZones)].filter((one) =>
    machines.some(({ region, zone }) => zone !== null && one === `${region}/${zone}`),
  );
}

/** The types that `region` offers; all, when region is null. */
export function offered(types: readonly MachineType[], region: string | null): MachineType[] {
  return types.filter((type) => region === null || type.regions === null || type.regions.includes(region));
}

/**
 * Whether a native name that is not among the types may be one all the same: lists of most clouds leave out families
 * that are old, or of another architecture, and bare metal; one with regions is whole. All types of a cloud are written
 * alike, `t3.micro` or `Standard_B1s`; none begins with a digit.
 */
function mayBeType(size: string, types: readonly MachineType[]): boolean {
  const marks = (name: string): string => name.replace(/[^._-]/g, '');
  const family = /^[^.]+\.(?!metal)/.exec(size)?.[0];
  const isMissing = family !== undefined && types.some(({ name }) => name.startsWith(family));
  if (types.length === 0) return true;
  if (isMissing || /^\d/.test(size) || regionsOffering(types) !== null) return false;
  return types.some(({ name }) => marks(name) === marks(size) && !/^\d/.test(name));
}

/** The type with its highest price in `regions`, if its price depends on the region. */
export function pricedIn(type: MachineType, regions: readonly string[]): MachineType {
  const prices = regions.flatMap((region) => type.regionPrices?.[region] ?? []);
  return prices.length === 0 ? type : { ...type, pricePerHour: Math.max(...prices) };
}

/** What a size came out as. */
export interface ResolvedSize {
  readonly type: string;
  /** Null where a native name is not among the types that are known. */
  readonly memoryMb: number | null;
  readonly pricePerHour: number | null;
}

function nativeType(types: readonly MachineType[], name: string): ResolvedSize {
  const named = types.find((type) => type.name === name);
  if (named !== undefined || mayBeType(name, types))
    return { type: name, memoryMb: named?.memoryMb ?? null, pricePerHour: named?.pricePerHour ?? null };
  const names = types.map((type) => type.name);
  throw new BeltError('usage', `Unknown size '${name}': not a memory size or an available instance type`, {
    hint: cmd`belt sizes`,
    slip: { typed: name, meant: closest(name, names) ?? undefined },
  });
}

/**
 * The cheapest type that satisfies `size` in every one of `regions` (none: anywhere). A native name may pass though the
 * list does not have it: the cloud has the last word. Throws `usage` for what is none, `driver_capacity` when nothing
 * is large enough.
 */
export function resolveSize(listed: readonly MachineType[], size: string, regions: readonly string[]): ResolvedSize {
  const types = listed.map((type) => pricedIn(type, regions));
  const memoryMb = memoryOfSize(size);
  if (memoryMb === null) return nativeType(types, size);
  // A plugin need not list its sizes. Its cloud then interprets the name.
  if (types.length === 0) return { type: size, memoryMb: null, pricePerHour: null };
  const everywhere = types.filter((type) => regions.every((region) => offered([type], region).length === 1));
  const best = everywhere.filter((type) => type.memoryMb >= memoryMb).sort((a, b) => compareTypes(a, b, regions))[0];
  if (best !== undefined) return { type: best.name, memoryMb: best.memoryMb, pricePerHour: best.pricePerHour };
  throw tooSmall(everywhere, size, memoryMb, regions.length === 0 ? '' : ` in ${regions.join(', ')}`);
}

/** Resolves the new size of existing machines, whose disks boot on one architecture only. Throws `usage` otherwise. */
export function resolveResize(
  types: readonly MachineType[],
  size: string,
  machines: readonly Pick<Machine, 'name' | 'size' | 'region'>[],
): ResolvedSize {
  const isArm = new Map(types.map((type) => [type.name, type.isArm === true]));
  const known = machines.filter((machine) => isArm.has(machine.size));
  const staysArm = memoryOfSize(size) !== null && known.some((machine) => isArm.get(machine.size));
  const regions = [...new Set(machines.map(({ region }) => region))];
  const resolved = resolveSize(staysArm ? types.filter((type) => type.isArm) : types, size, regions);
  const other = known.find((machine) => isArm.get(resolved.type) === !isArm.get(machine.size));
  if (other === undefined) return resolved;
  throw new BeltError(
    'usage',
    `Cannot resize ${other.name} from ${other.size} to ${resolved.type}, which has another CPU architecture`,
    {
      machine: other.name,
      hint: { commands: [cmd`belt sizes`], text: 'Resize Arm and x86 machines separately, or create new machines.' },
    },
  );
}

/**
 * Why `size` is no longer available in `regions`; null when it may be. `isListed`: `types` would include a type of this
 * name if the cloud offered it.
 */
export function whyWithdrawn(
  types: readonly MachineType[],
  size: string,
  regions: readonly string[],
  isListed: boolean,
): string | null {
  const reason = `size ${size} is no longer offered in ${regions.join(', ')}`;
  if (memoryOfSize(size) !== null) return canResolve(types, size, regions) ? null : reason;
  const named = types.filter(({ name }) => name.toLowerCase() === size.toLowerCase());
  if (named.length === 0) return isListed || !canResolve(types, size, regions) ? reason : null;
  return regions.some((region) => offered(named, region).length > 0) ? null : reason;
}

function canResolve(types: readonly MachineType[], size: string, regions: readonly string[]): boolean {
  try {
    resolveSize(types, size, regions);
    return true;
  } catch (error) {
    if (isBeltError(error)) return false;
    throw error;
  }
}

/** Why none of `types` is large enough. */
function tooSmall(types: readonly MachineType[], size: string, memoryMb: number, where: string): BeltError {
  const most = Math.max(0, ...types.map((type) => type.memoryMb));
  // Hosts that exist already are of one type, whatever they have.
  if (most === 0 && types[0] !== undefined)
    return new BeltError(
      'driver_capacity',
      `The memory of the machines${where} is unknown, so the only valid size is '${types[0].name}'`,
      {
        hint: cmd`belt sizes`,
        slip: { typed: size, meant: types[0].name },
      },
    );
  return new BeltError(
    'driver_capacity',
    `No instance type${where} has ${memoryMb} MB of memory. The largest has ${most} MB.`,
    {
      hint: cmd`belt sizes`,
    },
  );
}

/**
 * Prices an hour of interruptible machines now, by `region/type`, the dearest of a region's zones; what the cloud does
 * not tell is left out.
 */
export type SpotPrices = (
  types: readonly string[],
  regions: readonly string[],
  signal: AbortSignal,
) => Promise<ReadonlyMap<string, number>>;
