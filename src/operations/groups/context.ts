/** The context of an operation on groups: the desired state, the cloud's sizes and prices, and the group state. */
import { createHash } from 'node:crypto';

import type { Command } from '../../hint.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { type Group, defaultMachineLimit, ownersOf, toGroup } from '../../planning/groups/group.ts';
import { distinctRegions } from '../../planning/groups/regions.ts';
import { type GroupEntry, type Limits, namesOf } from '../../planning/groups/specification.ts';
import type { DesiredState } from '../../planning/groups/observed-state.ts';
import { clusterExists } from '../../state/cluster.ts';
import type { ConfigValue } from '../../config/config-file.ts';
import { configError } from '../../config/config-problem.ts';
import { topInForce } from '../../config/settings.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import type { Driver } from '../../provision/driver.ts';
import { type ResolvedSize, resolveSize } from '../../provision/sizes.ts';
import { ensureCaughtUp } from '../../workspace/catch-up.ts';
import { Mistakes } from '../../workspace/hints/problems.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type Asked, readAsk } from '../machines/create-request.ts';
import { pricesOf, unknownPrice } from '../machines/create-cost.ts';
import { GroupState, everDeclared } from './group-state.ts';
import { readDeclared, type Declared, type Edit } from './declared.ts';
import { warnOfWithdrawn, wasApplied } from './withdrawn.ts';
import type { DeclaredBalancers } from '../../planning/load-balancers/model.ts';
import { requireBalancers, resolveEntries } from '../load-balancers/declared.ts';
import type { FileClaim } from '../../config/consent.ts';
import { setupIdentity, setupOf } from '../../planning/groups/setup-specification.ts';
import { PLAIN_MARK } from '../../planning/groups/setup-state.ts';
import { setupClaims, withInlineSetup, backupClaims } from './setup-files.ts';
import type { BackupEntry } from '../../planning/backups/specification.ts';
import { learnShared } from '../../workspace/shared-state.ts';
import { sizesOn } from '../../planning/groups/providers.ts';

export interface GroupContext {
  readonly ws: Workspace;
  readonly desired: DesiredState;
  /** The create request of each group, with one machine per region. Removed groups have none. */
  readonly requests: ReadonlyMap<string, Asked>;
  readonly groupState: GroupState;
  /** The minimum engine version, or null for any. */
  readonly engineVersion: string | null;
  /** The declaration from the file and the configuration, or from the group state if there is no file. */
  readonly declared: { readonly groups: Readonly<Record<string, GroupEntry>>; readonly limits: Limits };
  /** The load balancers of the file. Empty if there is no file. */
  readonly loadBalancers: DeclaredBalancers;
  /** The backup schedule of the file. */
  readonly backup?: BackupEntry | undefined;
  /** Keys that the file sets in the cluster's configuration. */
  readonly config: readonly ConfigValue[];
  /** The cluster file as this command edited it. It is not written yet. */
  readonly edited: Declared['edited'];
  /** The changed setups of the file, which require consent before they are stored or run. */
  readonly claims?: readonly FileClaim[];
}

/** Returns the line and column of a group in its file. */
type PlaceOf = (group: string) => string;

/** Reads the cluster file. Throws `config` or `usage` with all its errors, `no_quorum`, and driver errors. */
export async function openContext(ws: Workspace, file?: string, edit?: Edit): Promise<GroupContext> {
  const declared = await readDeclared(ws, file, edit);
  const groups = withInlineSetup(declared);
  const groupState = await readGroupState(declared.ws);
  const { driver } = await declared.ws.settings();
  if (Object.keys(declared.loadBalancers).length > 0) await requireBalancers(declared.ws, driver);
  const context = await buildContext(declared.ws, groups, declared.limits, groupState, declared.placeOf);
  return {
    ...context,
    loadBalancers: resolveEntries(declared.loadBalancers, context.declared.groups, driver),
    backup: declared.backup,
    config: declared.config,
    edited: declared.edited,
    claims: [...setupClaims(declared, groups, groupState.current.groups), ...backupClaims(declared)],
  };
}

/** Reads the declaration that was last applied, by any operator. */
export async function openAppliedContext(ws: Workspace): Promise<GroupContext> {
  const groupState = await readGroupState(ws);
  const { groups, limits } = groupState.current;
  if (Object.keys(groups).length === 0)
    throw new BeltError('failed', `Cluster ${ws.clusterName} has no groups because no cluster file has been applied`, {
      hint: cmd`belt apply`,
    });
  return { ...(await buildContext(ws, groups, limits, groupState)), loadBalancers: {}, config: [], edited: null };
}

async function readGroupState(ws: Workspace): Promise<GroupState> {
  if (!clusterExists(ws.home, ws.clusterName)) return new GroupState();
  await ensureCaughtUp(ws);
  if (!(await hasSwarm(ws))) return new GroupState();
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const state = await GroupState.read(swarm);
    if (ws.choice.leased !== true) await learnShared(ws, swarm);
    return state;
  });
}

async function buildContext(
  ws: Workspace,
  entries: Readonly<Record<string, GroupEntry>>,
  limits: Limits,
  groupState: GroupState,
  placeOf: PlaceOf | null = null,
): Promise<Omit<GroupContext, 'loadBalancers' | 'config' | 'edited'>> {
  const settings = await ws.settings();
  const options = await ws.driverOptions(settings.driver, settings);
  const installsPackages = settings.top.engine_install_url === undefined;
  const region = topInForce(settings, settings.driver, 'region') ?? options['region'] ?? settings.driver;
  const home = distinctRegions(String(region).split(','));
  const before = everDeclared(groupState.current);
  const owned = new Set(Object.entries(entries).flatMap(([name, entry]) => namesOf(name, entry)));
  const requests = new Map<string, Asked>();
  const groups: Group[] = [];
  const mistakes = new Mistakes();
  // Use the stored defaults: a controller's own configuration may be outdated, and would undo the last apply.
  const isWhole = placeOf === null && groupState.current.isWhole;
  const whole: Record<string, GroupEntry> = {};
  for (const [name, entry] of Object.entries(entries)) {
    const { spot, topology } = entry;
    const [size = ''] = sizesOn(entry, settings.driver);
    const parts = topology === undefined ? undefined : parseTopology(topology).layout.length;
    const regions = entry.regions === undefined ? home.slice(0, parts) : [entry.regions].flat();
    const configured = entry.image ?? (isWhole ? undefined : topInForce(settings, settings.driver, 'image'));
    const image = configured === undefined ? undefined : String(configured);
    whole[name] = { ...entry, regions, image };
    const args = { size, spot, image, region: regions.join(), timeout: '10m', ranges: [`m[1:${regions.length}]`] };
    const allowWithdrawn = placeOf === null || wasApplied(groupState.current, name, entry, image);
    const asked = await mistakes.later(() =>
      readAsk(ws, args, { allowWithdrawn }).catch((error: unknown) => throwWithPosition(error, ws, name, placeOf)),
    );
    if (asked === undefined) continue;
    requests.set(name, asked);
    const made = {
      regions: asked.ask.machines.map(({ region, zone }) => (zone === null ? region : `${region}/${zone}`)),
      mark: markOf([asked.driver.name, size, image ?? null, spot], entry),
      pricePerHour: await highestPrice(ws, asked.driver, asked.size, entry.spot, asked.ask.machines),
      withdrawn: asked.withdrawn,
      capacity:
        asked.vcpus && asked.size.memoryMb
          ? { cpus: asked.vcpus, memoryBytes: asked.size.memoryMb * 2 ** 20, architecture: 'x86_64' as const }
          : null,
      unlabels: Object.keys(before[name]?.labels ?? {}).filter((label) => !Object.hasOwn(entry.labels, label)),
      outdated: namesOf(name, before[name] ?? entry).filter((one) => !owned.has(one)),
    };
    const group = mistakes.of(() => toGroup(name, { ...entry, regions: made.regions }, made));
    if (group === undefined) continue;
    if (placeOf !== null) mistakes.of(() => requireRegions(group, placeOf));
    if (placeOf !== null && limits.price !== undefined) mistakes.of(() => requirePrice(group, asked, placeOf));
    groups.push(group);
  }
  mistakes.throwAll();
  warnOfWithdrawn(ws, groups);
  const removed = Object.entries(before).filter(([name]) => !Object.hasOwn(entries, name));
  const owners = ownersOf(groups);
  const [one] = requests.values();
  for (const [name, entry] of removed) {
    const pricePerHour = one === undefined ? null : await lastPrice(ws, one.driver, entry);
    groups.push(emptied(toGroup(name, entry, { regions: [], mark: '', unlabels: [], pricePerHour }), owners));
  }
  return {
    ws,
    desired: {
      groups,
      ...limitsOf(limits, groups, Object.fromEntries(removed)),
    },
    requests,
    groupState,
    engineVersion: installsPackages ? String(settings.top.engine_version?.value ?? '') || null : null,
    declared: { groups: whole, limits },
  };
}

function limitsOf(
  limits: Limits,
  groups: readonly Group[],
  removed: Record<string, GroupEntry>,
): Omit<DesiredState, 'groups'> {
  return {
    machinesMax: limits.machines ?? defaultMachineLimit(groups, removed),
    priceMax: typeof limits.price === 'number' ? limits.price : null,
    priceLimits: typeof limits.price === 'object' ? limits.price : undefined,
    hasMachineLimit: limits.machines !== undefined,
  };
}

/** The highest hourly price of one machine across the regions, or null if it is unknown. */
async function highestPrice(
  ws: Workspace,
  { name }: Driver,
  size: ResolvedSize,
  spot: boolean,
  places: readonly { readonly region: string }[],
): Promise<number | null> {
  const regions = places.map(({ region }) => region);
  const priceOf = await pricesOf(ws, name, spot, [size], regions);
  const prices = regions.map((region) => priceOf(size, region));
  return prices.includes(null) ? null : Math.max(0, ...prices.map(Number));
}

/** The hourly price for a removed group, whose machines cost money until they are destroyed. */
async function lastPrice(ws: Workspace, driver: Driver, { size, spot, regions = '' }: GroupEntry) {
  const places = [regions].flat().map((place) => ({ region: place.split('/')[0] ?? '' }));
  const types = await driver.types(ws.signal);
  try {
    return await highestPrice(
      ws,
      driver,
      resolveSize(types, sizesOn({ size }, driver.name)[0] ?? '', []),
      spot,
      places,
    );
  } catch (error) {
    // The cloud may no longer offer the size.
    if (isBeltError(error) && !ws.signal.aborted) return null;
    throw error;
  }
}

/** A removed group. If it was only renamed, its machines belong to the new group and are left out. */
const emptied = (group: Group, owners: ReadonlyMap<string, Group>): Group => {
  const names = group.names.filter((name) => !owners.has(name));
  return {
    ...group,
    role: group.role === 'none' ? 'none' : 'worker',
    count: 0,
    autoscale: null,
    layout: null,
    regions: [],
    names,
  };
};

/** Throws `config` if the group has fewer regions than its topology requires, or two that overlap. */
function requireRegions({ name, count, regions, layout }: Group, placeOf: PlaceOf): void {
  const [places, parts] = [distinctRegions(regions).length, layout?.length ?? 0];
  if (places === regions.length && parts <= places) return;
  const why =
    places < regions.length
      ? `two of ${regions.join(', ')} are the same location`
      : `the topology requires ${parts} regions, but the group has only ${regions.join(', ')}. List more regions, or set topology: ${count}/${places}`;
  throw configError([{ place: placeOf(name), message: `groups.${name}.regions: ${why}` }]);
}

/** Throws `config` if the price of the group's machines is unknown, so that a price limit cannot be enforced. */
function requirePrice({ name, pricePerHour }: Group, { driver, size, withdrawn }: Asked, placeOf: PlaceOf): void {
  if (pricePerHour !== null || withdrawn !== undefined || unknownPrice(driver.name) === '') return;
  const why = `limits.price cannot be enforced because ${driver.name} reports no price for ${size.type}. Use limits.machines instead.`;
  throw configError([{ place: placeOf(name), message: `groups.${name}: ${why}` }]);
}

/**
 * Adds the group's position in the file to errors about its size, image or region. Suggested configuration changes are
 * pointed at the declared cluster, which may not exist yet.
 */
function throwWithPosition(error: unknown, ws: Workspace, group: string, placeOf: PlaceOf | null): never {
  if (placeOf === null || !isBeltError(error)) throw error;
  if (['usage', 'driver_capacity'].includes(error.code))
    throw new BeltError('config', `${placeOf(group)}: groups.${group}: ${error.message}`, { hint: error.hint });
  const name = ws.clusterName;
  const isUpdate = (command: Command): boolean => command.slice(0, 3).join(' ') === 'belt cluster update';
  const commands = error.hint?.commands ?? [];
  if (!commands.some(isUpdate)) throw error;
  const named = (command: Command): Command =>
    clusterExists(ws.home, name)
      ? cmd`belt cluster update --cluster ${name} ${command.slice(3)}`
      : cmd`belt cluster new ${name} && ${command}`;
  const hint = { ...error.hint, commands: commands.map((one) => (isUpdate(one) ? named(one) : one)) };
  throw new BeltError(error.code, error.message, { hint: { ...hint, verbatim: true }, cause: error });
}

/** The hash of a machine specification, in a form that every cloud accepts as a tag value. */
function markOf(machine: readonly unknown[], entry: GroupEntry): string {
  const setup = setupOf(entry);
  // A group without a setup keeps the hash that earlier releases gave it.
  const parts = setup === null ? machine : [...machine, setupIdentity(setup)];
  const hash = createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 12);
  return entry.role === 'none' ? PLAIN_MARK + hash : hash;
}
