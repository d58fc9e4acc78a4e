/** Refuses settings of a cluster file that contradict each other, the configuration or the running swarm. */
import { currencyOf, DRIVERS, driverNames, findDriver, isBilled } from '../../../drivers/registry.ts';
import { type ConfigProblem, configError } from '../../config/config-problem.ts';
import { unknownDriver } from '../../config/driver-names.ts';
import { inForce, type Settings } from '../../config/settings.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Group } from '../../planning/groups/group.ts';
import type { DesiredState } from '../../planning/groups/observed-state.ts';
import { isAffordable } from '../../planning/groups/prices.ts';
import {
  declaredDrivers,
  driverIn,
  groupDrivers,
  HOSTS_DRIVER,
  imageOn,
  namesDriver,
  sizesOn,
} from '../../planning/groups/providers.ts';
import { distinctRegions } from '../../planning/groups/regions.ts';
import { countOf, type GroupEntry } from '../../planning/groups/specification.ts';
import { clusterFiles } from '../../state/cluster.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { Declared } from '../declaration/declared.ts';
import { orderable, type Supply } from './offers.ts';
import type { Conflict } from '../declaration/declared.ts';

function refuse({ placeOf }: Declared, conflicts: readonly Conflict[]): void {
  const problems = conflicts.map(
    ([path, why]): ConfigProblem => ({ place: placeOf(path), message: `${path}: ${why}` }),
  );
  if (problems.length > 0) throw configError(problems);
}

function* groupConflicts({ ws }: Declared, settings: Settings, at: string, entry: GroupEntry): Generator<Conflict> {
  const { env } = ws.ports;
  const drivers = groupDrivers(entry, settings.driver);
  const unknown = drivers.filter((driver) => findDriver(driver, env) === undefined);
  for (const driver of unknown)
    yield [`${at}.${driver === entry.driver ? 'driver' : 'regions'}`, unknownDriver(driver, driverNames(env)).message];
  if (unknown.length > 0) return;
  const { size, image, spot } = entry;
  const all = drivers.join(', ');
  if (settings.driverSource === 'default' && groupDrivers(entry, '').includes('') && ws.choice.drivers?.some(isBilled))
    yield [at, 'driver is required, because other machines are in a cloud and no driver is configured'];
  const named = {
    size: Array.isArray(size) ? size.flatMap((one) => driverIn(one) ?? []) : [],
    image: typeof image === 'object' ? Object.keys(image) : [],
  };
  for (const [key, those] of Object.entries(named))
    for (const driver of new Set(those))
      if (!drivers.includes(driver)) yield [`${at}.${key}`, `${driver} is not a driver of this group (${all})`];
  for (const driver of drivers)
    if (sizesOn(entry, driver).length === 0) yield [`${at}.size`, `lists no size for ${driver}`];
  if (!namesDriver(entry)) return;
  if (drivers.length > 1 && image !== undefined && typeof image !== 'object')
    yield [`${at}.image`, `must be a mapping such as { ${drivers[0]}: ${image} }, because the group uses ${all}`];
  else if (
    drivers.includes(HOSTS_DRIVER) &&
    settings.driver !== HOSTS_DRIVER &&
    imageOn(entry, HOSTS_DRIVER) !== undefined
  )
    yield [`${at}.image`, 'is not allowed for existing hosts'];
  if (spot && !drivers.some((driver) => DRIVERS[driver]?.hasSpot))
    yield [`${at}.spot`, `spot instances are not available on ${all}`];
}

function* limitConflicts({ groups, limits = {} }: Declared, settings: Settings): Generator<Conflict> {
  const entries = Object.values(groups);
  const min = entries.reduce((sum, entry) => sum + countOf(entry), 0);
  if (entries.some(({ autoscale }) => autoscale !== undefined) && min > (limits.machines ?? min))
    yield ['limits.machines', `is ${limits.machines}, but the groups require at least ${min} machines`];
  const { price } = limits;
  const currencies = [...new Set(declaredDrivers(groups, settings.driver).filter(isBilled).map(currencyOf))];
  if (typeof price === 'number' && currencies.length > 1)
    yield [
      'limits.price',
      `requires a limit for each currency, such as { ${currencies.map((one) => `${one}: ${price}`).join(', ')} }`,
    ];
  const missing = typeof price === 'object' ? currencies.filter((currency) => price[currency] === undefined) : [];
  if (missing.length > 0) yield ['limits.price', `has no limit for ${missing.join(', ')}`];
}

function* hostConflicts({ groups }: Declared, settings: Settings): Generator<Conflict> {
  const hosts = inForce(settings, HOSTS_DRIVER, 'hosts')?.value;
  const listed = Array.isArray(hosts) ? hosts.length : 0;
  let required = 0;
  for (const [name, entry] of Object.entries(groups)) {
    if (groupDrivers(entry, '').join() !== HOSTS_DRIVER) continue;
    required += countOf(entry);
    if (required > listed)
      yield [`groups.${name}`, `the groups require ${required} existing hosts, but generic.hosts lists ${listed}`];
  }
}

/** The drivers of the nodes, if their engines can only reach each other over the mesh. Otherwise empty. */
export function meshedDrivers({ groups }: Declared, { driver, top }: Settings): string[] {
  const nodes = Object.fromEntries(Object.entries(groups).filter(([, { role }]) => role !== 'none'));
  // Machines of the local driver have no engine.
  const drivers = declaredDrivers(nodes, driver).filter((one) => one !== 'local');
  return drivers.length < 2 || top.engine?.value === 'none' || top.peered_networks !== undefined ? [] : drivers;
}

/** Throws `config` with every contradiction that can be found without calling a provider. */
export function refuseContradictions(file: Declared, settings: Settings, others: readonly Conflict[]): void {
  refuse(file, [
    ...Object.entries(file.groups).flatMap(([name, entry]) => [
      ...groupConflicts(file, settings, `groups.${name}`, entry),
    ]),
    ...limitConflicts(file, settings),
    ...hostConflicts(file, settings),
    ...others,
  ]);
}

/** Throws `config` if the nodes require the mesh, but the swarm has or would get a private network. */
export function refusePrivateNetwork(file: Declared, settings: Settings): void {
  const drivers = meshedDrivers(file, settings);
  if (drivers.length === 0) return;
  const { network } = agentCache(clusterFiles(file.ws.home, file.ws.clusterName));
  const why = `nodes on ${drivers.join(', ')} cannot reach each other by private address`;
  if (network === 'private')
    throw new BeltError('config', `${file.placeOf('groups')}: groups: ${why}, and the swarm has no mesh`, {
      hint: cmd`belt network migrate mesh`,
    });
  if (network === null && settings.top.network?.value === 'private')
    throw configError([
      { place: settings.top.network.source, message: `network: ${why}. Use mesh, or set peered_networks.` },
    ]);
}

function* supplyConflicts({ limits }: Declared, group: Group, supplies: readonly Supply[]): Generator<Conflict> {
  const { name, count, regions, layout } = group;
  const [places, parts] = [distinctRegions(regions).length, layout?.length ?? 0];
  if (places < regions.length) yield [`groups.${name}.regions`, `two of ${regions.join(', ')} are the same location`];
  else if (parts > places)
    yield [
      `groups.${name}.regions`,
      `the topology requires ${parts} regions, but the group has only ${regions.join(', ')}. List more regions, or set topology: ${count}/${places}`,
    ];
  for (const { driver, offers, perHour } of supplies) {
    const types = orderable(offers).map(({ asked }) => asked.size.type);
    if (limits?.price !== undefined && perHour === null && types.length > 0 && isBilled(driver))
      yield [
        `groups.${name}`,
        `limits.price cannot be enforced because ${driver} reports no price for ${types.join(' or ')}. Use limits.machines instead.`,
      ];
  }
  const asks = orderable(supplies.flatMap(({ offers }) => offers)).filter(({ driver }) => driver !== HOSTS_DRIVER);
  const [arm, x86] = [true, false].map((isArm) => asks.find(({ asked }) => asked.isArm === isArm)?.asked.size.type);
  if (arm !== undefined && x86 !== undefined)
    yield [`groups.${name}.size`, `mixes architectures: ${arm} is Arm and ${x86} is x86. Use a group for each.`];
}

/** Throws `config` if the group's regions, prices or sizes are unusable as its providers report them. */
export function refuseUnusable(file: Declared, group: Group, supplies: readonly Supply[]): void {
  refuse(file, [...supplyConflicts(file, group, supplies)]);
}

/** Throws `config` if `limits.price` does not allow the minimum of a group that scales itself. */
export function refuseUnaffordable(file: Declared, desired: DesiredState): void {
  if (desired.groups.some(({ autoscale }) => autoscale !== null) && !isAffordable(desired, ({ count }) => count))
    refuse(file, [['limits.price', 'is lower than the price of the groups at their minimum size']]);
}
