/** Describes the settings that have no effect on existing machines, or none at all. Pure. */
import { CLASSES, classOfKey, declarationOf, isBuiltInDriver, reachOf } from '../../config/classes.ts';
import type { Reach } from '../../config/reach.ts';
import { inForce, type Settings } from '../../config/settings.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import type { HostEntry } from '../../planning/adoption/host-entry.ts';
import { HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { compressNames } from '../../range/compress.ts';
import { endpointOf } from '../../workspace/inventory/follow-settings.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';

type HostKey = keyof typeof CLASSES.host;
type Host = HostEntry & Partial<Record<HostKey, unknown>>;

const REPLACE_ADVICE = 'To change one of them, recreate it: belt swarm replace NAME NAME';

export interface ClusterSettings {
  readonly settings: Settings;
  /** The drivers of the machines and groups, and the one for new machines. */
  readonly drivers: readonly string[];
  /** The machines that exist, and will stay. */
  readonly machines: readonly Pick<Machine, 'name' | 'driver' | 'id'>[];
}

/** The driver whose block has the key. Null for a top-level key, also for one such as `notify.format`. */
function blockOf(key: string): string | null {
  const [first = ''] = key.split('.');
  return declarationOf(first) === undefined ? first : null;
}

function usesKey(driver: string, key: string): boolean {
  const block = blockOf(key);
  if (block !== null) return block === driver;
  return declarationOf(key)?.drivers?.includes(isBuiltInDriver(driver) ? driver : 'plugin') ?? true;
}

/** With `firewall: false`, a cloud gets no rules, so a key that only sets rules does nothing there. */
function lacksFirewall(settings: Settings, driver: string, key: string): boolean {
  const { kind, via } = reachOf(key);
  return kind === 'applied' && via?.join() === 'rules' && inForce(settings, driver, 'firewall')?.value === false;
}

/**
 * Reports those of `keys` that none of the cluster's drivers uses. Credentials are left out, because an operator sets
 * them before a driver's first machine.
 */
export function unusedKeyNotices(keys: readonly string[], { settings, drivers }: ClusterSettings): string[] {
  const notices = keys.flatMap((key) => {
    const users = drivers.filter((driver) => usesKey(driver, key));
    if (classOfKey(key) === 'credential' || users.some((driver) => !lacksFirewall(settings, driver, key))) return [];
    if (users.length > 0) return `${key} has no effect, because ${users[0]}.firewall is false`;

    const block = blockOf(key);
    if (block !== null) return `The ${block} block has no effect, because the cluster only uses ${drivers.join(', ')}`;
    return `${key} has no effect, because the cluster's drivers (${drivers.join(', ')}) do not use it`;
  });
  return [...new Set(notices)];
}

export const isAllowFrom = (key: string): boolean => key.split('.').at(-1) === 'allow_from';

/** A notice if `allow_from` is set and the cluster has own servers, whose SSH port belt never filters. */
export function ownServerNotices({ settings, drivers }: ClusterSettings): string[] {
  if (settings.top.allow_from === undefined || !drivers.some(usesOwnServers)) return [];
  return [
    'allow_from does not protect your own servers. belt never filters SSH or its ports 2376 and 2378 there, so restrict them in your own firewall.',
  ];
}

/** Says that `subject` leaves the machines with these names as they are. */
export function newMachinesNotice(subject: string, { advice }: Reach, names: readonly string[]): string {
  return `${subject} only applies to new machines, not to ${compressNames(names)}. ${advice ?? REPLACE_ADVICE}`;
}

/** Reports those of the changed `keys` whose reach is one of `kinds`, if a machine that uses them exists. */
export function unchangedMachineNotices(
  keys: readonly string[],
  { machines }: ClusterSettings,
  kinds: readonly ('new' | 'fixed' | 'replaces')[],
): string[] {
  return keys.flatMap((key) => {
    const reach = reachOf(key);
    const names = machines.filter(({ driver }) => usesKey(driver, key)).map(({ name }) => name);
    if (names.length === 0 || !kinds.some((kind) => kind === reach.kind)) return [];

    if (reach.kind === 'new') return newMachinesNotice(key, reach, names);
    if (reach.kind === 'fixed') return `${key} only applies to a new swarm. Docker cannot change it in a running one.`;
    return `${key} does not change existing machines. The next belt apply replaces those of groups that inherit it.`;
  });
}

const hostsIn = ({ blocks }: Settings): readonly Host[] =>
  (blocks[HOSTS_DRIVER]?.['hosts']?.value as Host[] | undefined) ?? [];

/** Reports the changed keys of hosts that are machines already, unless belt applies them by itself. */
export function hostNotices(before: Settings, { settings, machines }: ClusterSettings): string[] {
  const changes = machines
    .filter(({ driver }) => usesOwnServers(driver))
    .flatMap(({ name, id }) => {
      const entryIn = (hosts: readonly Host[]): Host | undefined =>
        hosts.find((host) => endpointOf(host) === id) ?? hosts.find((host) => host.name === name);
      const was = entryIn(hostsIn(before));
      const becomes = entryIn(hostsIn(settings));
      if (was === undefined || becomes === undefined) return [];

      const keys = Object.keys(CLASSES.host) as HostKey[];
      const isOwnName = (key: string): boolean => key === 'name' && (becomes.name ?? name) === name;
      return keys.filter((key) => was[key] !== becomes[key] && !isOwnName(key)).map((key) => ({ key, name }));
    });

  return [...Map.groupBy(changes, ({ key }) => key)].flatMap(([key, same]) => {
    const reach: Reach = CLASSES.host[key];
    const names = same.map(({ name }) => name);
    if (reach.kind === 'new') return newMachinesNotice(`A host's ${key}`, reach, names);
    if (reach.kind !== 'command') return [];

    const range = compressNames(names);
    const commands = `${reach.command} && ${beltCommand(['bootstrap', range])}`;
    return `The agent on ${range} keeps the former ${key} until you run: ${commands}`;
  });
}
