/** Validates a `create` request. Reports all local errors before calling a cloud, and the rest before creating. */
import { DRIVERS } from '../../../drivers/registry.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { clusterExists } from '../../state/cluster.ts';
import { type Settings, topInForce } from '../../config/settings.ts';
import type { CreateAsk } from '../../provision/create-plan.ts';
import type { MachineType, OrderedMachine } from '../../machines/machine.ts';
import type { Driver, Problem } from '../../provision/driver.ts';
import { regionsOffering, unknownRegion, unsearchedRegionProblems } from '../../provision/searched-regions.ts';
import {
  closedZonesFor,
  memoryOfSize,
  type ResolvedSize,
  resolveSize,
  stockWarning,
  whyWithdrawn,
} from '../../provision/sizes.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { forExplicitImage, ProblemCollector } from '../../workspace/hints/problems.ts';
import { readRanges } from '../../workspace/ranges.ts';
import { placeMachines } from './place-machines.ts';
import { imageOf } from './snapshots.ts';
import { corrected, verbatim } from '../../workspace/hints/command-line.ts';
import { likelyRanges, refuseSplitRegions, requireSize } from './suggest-ranges.ts';
import { refuseSameNameCluster } from './same-name-cluster.ts';

interface CreateArgs {
  readonly size: string;
  readonly ranges: readonly string[];
  readonly region?: string | undefined;
  readonly topology?: string | undefined;
  readonly image?: string | undefined;
  readonly timeout: string;
  readonly spot: boolean;
}

export interface ResolvedRequest {
  readonly names: readonly string[];
  readonly timeoutMs: number;
  readonly driver: Driver;
  readonly settings: Settings;
  readonly options: Readonly<Record<string, unknown>>;
  readonly size: ResolvedSize;
  /** The vCPUs per machine, or null for an unknown type. */
  readonly vcpus: number | null;
  /** Undefined for an unknown type. */
  readonly isArm?: boolean | undefined;
  readonly rejectsSnapshots?: boolean | undefined;
  readonly ask: CreateAsk;
  /** Use a prepared image in place of `ask.image` where there is one. Such a request is never rolled back. */
  readonly usesPrepared?: boolean | undefined;
  /** A relocation places its order in an earlier phase, so resuming that order is no sign of an interruption. */
  readonly mayBeOrdered?: boolean | undefined;
  /** The requested amount of memory, MB. Null when the size is a type name. */
  readonly minMemoryMb?: number | null;
  /** Whether the type that a memory size resolves to depends on the cloud's stock. */
  readonly followsStock?: boolean;
  /** Why the size or the image is unavailable. `ask` must not be ordered then. */
  readonly withdrawn?: string | undefined;
}

/** Throws `usage` or `config` with all problems, or `driver_*` if the cloud is unreachable or has no match. */
export async function resolveCreateRequest(ctx: WorkspaceView, args: CreateArgs): Promise<ResolvedRequest> {
  const [requested] = await resolveCreateRequests(
    ctx,
    { ...args, driver: undefined, willOrder: true },
    [args.size],
    [],
  );
  return requested as ResolvedRequest;
}

/**
 * As {@link resolveCreateRequest}, with one request for each size. The cloud may have withdrawn the `applied` sizes,
 * and if there are any, the image.
 */
export async function resolveCreateRequests(
  ctx: WorkspaceView,
  args: Omit<CreateArgs, 'size'> & { readonly driver: string | undefined; readonly willOrder?: boolean },
  sizes: readonly string[],
  applied: readonly string[],
): Promise<ResolvedRequest[]> {
  const allowWithdrawn = applied.length > 0;
  // Check this first, because it changes the meaning of the other arguments.
  refuseSplitRegions(ctx.choice.typed ?? []);
  const errors = new ProblemCollector();
  const names = errors.collect(() => readRanges(ctx, args.ranges)) ?? [];
  const timeoutMs = errors.collect(() => parseDuration(args.timeout, 'timeout')) ?? 0;
  const topology = errors.collect(() => (args.topology === undefined ? null : parseTopology(args.topology))) ?? null;
  for (const size of sizes) {
    errors.collect(() => memoryOfSize(size));
    errors.collect(() => requireSize(size, args.ranges, ctx.choice.typed));
  }
  for (const { name, range } of likelyRanges(names))
    ctx.tell('likely_range', `${name} is the name of a single machine. To create several, use '${range}'.`);
  const settings = await errors.collectAsync(() => ctx.settings());
  if (args.driver === undefined) errors.collect(() => settings && requireChosenDriver(ctx, settings, names));
  const driver = settings === undefined ? undefined : await errors.collectAsync(() => ctx.driver(args.driver));
  const options =
    settings && driver ? await errors.collectAsync(() => ctx.driverOptions(driver.name, settings)) : undefined;
  if (settings === undefined || driver === undefined || options === undefined) {
    errors.throwAll();
    throw new Error('assertion failed: a failed validation throws');
  }
  const machines =
    errors.collect(() => {
      const given =
        args.region ?? String(topInForce(settings, driver.name, 'region') ?? options['region'] ?? driver.name);
      const places = readRegions(ctx, driver.name, given);
      const typed = ctx.choice.typed ?? [];
      const placement = { names, regions: places, driver: driver.name, topology, ranges: args.ranges, typed };
      return placeMachines(placement).map((assigned, at) => toOrderedMachine(names[at] ?? '', assigned));
    }) ?? [];
  if (args.spot && DRIVERS[driver.name]?.hasSpot !== true)
    ctx.tell('no_spot', `Ignoring --spot, because ${driver.name} does not offer spot instances`);
  errors.add(driver.name, unsearchedRegionProblems(driver.name, options, machines));
  errors.add(driver.name, await offlineProblems(driver));
  errors.throwAll();
  const { name } = driver;
  const regions = [...new Set(machines.map(({ region }) => region))];
  const defaultImage = topInForce(settings, name, 'image') ?? null;
  const image = args.image ?? defaultImage;
  const withdrawn: string[] = [];
  const types = await ctx.during('look', `querying ${name}`, null, async () => {
    if (args.willOrder && !ctx.choice.dryRun) await (await ctx.beside(name, 'activation'))?.(regions, ctx.signal);
    const found = await cloudProblems(ctx, driver, image, regions);
    const problems = image === defaultImage ? found : found.map(forExplicitImage);
    const tolerated = problems.filter(({ key }) => allowWithdrawn && key === 'image');
    withdrawn.push(...tolerated.map(({ message }) => message));
    errors.add(
      name,
      problems.filter((problem) => !tolerated.includes(problem)),
    );
    errors.throwAll();
    return (await driver.types(ctx.signal, regions)).map((type) =>
      (args.spot && type.isOnDemandOnly) || closedZonesFor(type, machines).length > 0
        ? { ...type, isClosed: true }
        : type,
    );
  });
  refuseSplitRegions(ctx.choice.typed ?? [], regionsOffering(types) ?? []);
  await refuseUnknownRegions(ctx, name, options, types, machines);
  await refuseSameNameCluster(ctx, driver);
  const resolved = sizes.map((wanted) => {
    const isListed = regions.every((one) => one === options['region']) && DRIVERS[name]?.listsType?.(wanted) === true;
    const noSize = applied.includes(wanted) ? whyWithdrawn(types, wanted, regions, isListed) : null;
    // Every existing host has the size `any`, even if all of them declare their memory.
    if (name === 'generic' && wanted === 'any')
      return { wanted, noSize: null, size: { type: wanted, memoryMb: 0, pricePerHour: null } };
    if (noSize !== null) return { wanted, noSize, size: { type: wanted, memoryMb: null, pricePerHour: null } };
    const size = resolveSize(types, wanted, regions);
    if (!applied.includes(wanted)) refuseClosedZones(types, size, machines);
    const stock = stockWarning(types, wanted, regions);
    if (stock !== null) ctx.tell('sold_out', stock);
    return { wanted, noSize, size };
  });
  const native = await imageOf(ctx, name, image, machines).catch((error: unknown) => {
    if (!allowWithdrawn || !isBeltError(error, 'failed')) throw error;
    withdrawn.push(error.message);
    return image;
  });
  const followsStock = types.some(
    (type) => type.soldOutIn !== undefined || type.dependsOnRegions || closedZonesFor(type, machines).length > 0,
  );
  const shared = { names, timeoutMs, driver, settings, options, followsStock };
  return resolved.map(({ wanted, noSize, size }) => {
    const type = types.find((one) => one.name === size.type);
    return {
      ...shared,
      ask: { driver: name, machines, type: size.type, memoryMb: size.memoryMb, image: native, spot: args.spot },
      size,
      vcpus: type?.vcpus ?? null,
      isArm: type && type.isArm === true,
      rejectsSnapshots: type?.rejectsSnapshots,
      minMemoryMb: memoryOfSize(wanted),
      withdrawn: withdrawn.concat(noSize ?? []).join('; ') || undefined,
    };
  });
}

function refuseClosedZones(
  types: readonly MachineType[],
  { type }: ResolvedSize,
  machines: readonly OrderedMachine[],
): void {
  const listed = types.find(({ name }) => name === type);
  const zones = closedZonesFor(listed, machines);
  if (zones.length > 0)
    throw new BeltError('driver_capacity', `Size ${type} is not available to this account in ${zones.join(', ')}`, {
      hint: { commands: [cmd`belt sizes`], text: 'Use another size or zone, or specify the region without a zone.' },
    });
}

async function cloudProblems(
  ctx: WorkspaceView,
  driver: Driver,
  image: string | null,
  regions: readonly string[],
): Promise<Problem[]> {
  if (image?.includes('@') !== true) return driver.validate(ctx.signal, image ?? undefined, regions);
  // A snapshot is looked up later among the cluster's snapshots. The driver's image is not used in that case.
  return (await driver.validate(ctx.signal, undefined, regions)).filter(({ key }) => key !== 'image');
}

/** Throws `usage` if no driver is named and all machines use a non-default one, which new ones might not reach. */
function requireChosenDriver(ctx: WorkspaceView, { driver, top }: Settings, names: readonly string[]): void {
  // A declared cluster may not exist yet.
  if (top.driver !== undefined || !clusterExists(ctx.home, ctx.clusterName)) return;
  const { machines } = ctx.cluster().state;
  const [existingDriver = driver, ...others] = new Set(Object.values(machines).map((machine) => machine.driver));
  const hasNewNames = names.some((name) => machines[name] === undefined);
  if (!hasNewNames || [existingDriver, ...others].includes(driver)) return;
  throw new BeltError(
    'usage',
    `No driver is configured, and the existing machines use ${[existingDriver, ...others].join(', ')}`,
    {
      hint: cmd`belt -d ${existingDriver} ${ctx.choice.typed ?? ['create', '--help']}`,
    },
  );
}

/** Returns the problems that need no API call. With an aborted signal, a driver runs only its local checks. */
async function offlineProblems(driver: Driver): Promise<readonly Problem[]> {
  try {
    return await driver.validate(AbortSignal.abort());
  } catch {
    return [];
  }
}

/** Splits a list such as `sgp1,nyc3/a`, and prefixes a bare zone with its region. Throws `usage`. */
function readRegions(ctx: WorkspaceView, driver: string, text: string): string[] {
  const parts = text.split(',').map((part) => part.trim());
  const invalid = parts.find((part) => !/^[A-Za-z0-9][A-Za-z0-9_.-]*(\/[A-Za-z0-9-]+)?$/.test(part));
  const suggestion = parts.filter((part) => part !== invalid && part !== '').join();
  if (invalid !== undefined)
    throw new BeltError('usage', `Invalid region '${invalid}'. Use a list such as --region sgp1,nyc3.`, {
      hint: verbatim(
        (suggestion === '' ? null : corrected(ctx.choice.typed ?? [], text, suggestion)) ?? cmd`belt create --help`,
      ),
    });
  const regionOf = DRIVERS[driver]?.regionOfZone;
  return parts.map((part) => {
    const region = regionOf?.(part) ?? null;
    return region === null ? part : `${region}/${part}`;
  });
}

function toOrderedMachine(name: string, assigned: string): OrderedMachine {
  const [region = '', zone] = assigned.split('/');
  return { name, region, zone: zone ?? null };
}

/** A `config` error that a cluster file reports at the group's regions. */
export class UnknownRegion extends BeltError {}

/** Throws `config` for a region that the cloud does not have. */
async function refuseUnknownRegions(
  ctx: WorkspaceView,
  driver: string,
  options: Readonly<Record<string, unknown>>,
  types: readonly MachineType[],
  machines: readonly OrderedMachine[],
): Promise<void> {
  const requested = [...new Set(machines.map(({ region }) => region))];
  const defaultRegion = String(options['region'] ?? '');
  // The driver has just validated the configured region.
  const unverified = requested.filter((region) => region !== defaultRegion);
  const known =
    regionsOffering(types) ??
    (unverified.length === 0 ? null : await (await ctx.beside(driver, 'regions'))?.(ctx.signal)) ??
    null;
  const invalid = known === null || known.length === 0 ? null : unknownRegion(requested, known);
  if (known === null || invalid === null) return;
  const suggestion = invalid.suggestion ?? (known.includes(defaultRegion) ? defaultRegion : (known[0] ?? ''));
  throw new UnknownRegion(
    'config',
    `Unknown region ${invalid.region} on ${driver}.${invalid.suggestion === null ? '' : ` Did you mean ${invalid.suggestion}?`} Available regions: ${known.join(', ')}`,
    {
      hint: verbatim(
        corrected(ctx.choice.typed ?? [], invalid.region, suggestion) ?? cmd`belt cluster update region=${suggestion}`,
      ),
    },
  );
}
