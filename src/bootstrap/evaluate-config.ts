/** Decides how to update a host's /etc/docker/daemon.json. Pure. */
import { cmd, type HintInput } from '../errors.ts';
import type { Command } from '../hint.ts';
import { isDeepStrictEqual } from 'node:util';

import { breaksOnReload } from './engine-issues.ts';
import { compareEngines } from './engine-numbers.ts';
import type { EngineFacts, HostFacts } from './host-facts.ts';
import type { EngineSpec } from './desired-state.ts';
import { logDefaults } from './log-defaults.ts';
import { alwaysAdmitsLoopback, INSECURE_REGISTRIES, withLoopbackRegistries } from './loopback-registries.ts';
import { recordManagedKeys, withoutRemovedKeys } from './managed-keys.ts';

export type ConfigVerdict =
  | { readonly do: 'keep' }
  /** `keys` are the changed keys. `method` applies them to the engine, and is `start` if that can wait for its start. */
  | {
      readonly do: 'write';
      readonly text: string;
      readonly keys: readonly string[];
      /** The new content of daemon.json.belt. */
      readonly managed: Readonly<Record<string, unknown>>;
      readonly method: 'reload' | 'restart' | 'start';
      /** The keys that are not written, because they require a restart. */
      readonly waiting?: readonly string[];
    }
  /** The change requires a restart that the operator has not allowed. */
  | { readonly do: 'wait'; readonly keys: readonly string[] }
  | { readonly do: 'refuse'; readonly reason: string; readonly hint: HintInput };

/** Keys that a running engine applies without a restart (dockerd's manual, "Configuration reload behavior"). */
const RELOADABLE_KEYS: ReadonlySet<string> = new Set([
  'debug',
  'labels',
  'live-restore',
  'max-concurrent-downloads',
  'insecure-registries',
  'registry-mirrors',
]);

/** Flags of dockerd whose names differ from their keys in daemon.json. */
const FLAG_ALIASES: Readonly<Record<string, readonly string[]>> = {
  'registry-mirrors': ['--registry-mirror'],
  'insecure-registries': ['--insecure-registry'],
  'log-opts': ['--log-opt'],
  labels: ['--label'],
  'default-address-pools': ['--default-address-pool'],
  'storage-driver': ['-s'],
  debug: ['-D'],
};

/** Flags of dockerd that can select a data directory which the survey has not inspected. */
const ROOT_FLAGS = ['--config-file', '--graph', '-g'];

/** The engine's default data directory. */
export const DATA_ROOT = '/var/lib/docker';

/** Returns the data directory of the host's engine. */
export function dataRoot({ config, running }: EngineFacts): string {
  if (isSnap({ running })) return '/var/snap/docker/common/var-lib-docker';
  const configured = config === null || config === 'damaged' ? undefined : config['data-root'];
  return typeof configured === 'string' && configured.startsWith('/') ? configured : DATA_ROOT;
}

/** The host's daemon.json with `engine_config` applied. */
export function effectiveConfig({ config }: EngineFacts, spec: EngineSpec): Readonly<Record<string, unknown>> {
  return { ...(config === 'damaged' ? {} : config), ...spec.config };
}

/** Storage drivers that keep images below `data-root`. The containerd image store has other names (`overlayfs`). */
const CLASSIC_DRIVERS: readonly unknown[] = ['overlay2', 'fuse-overlayfs', 'btrfs', 'zfs', 'vfs'];

const featureOf = (config: Readonly<Record<string, unknown>>, name: string): unknown =>
  (config['features'] as Readonly<Record<string, unknown>> | null | undefined)?.[name];

/** Warns when `data-root` is set but images are stored elsewhere, as on a new installation of Docker Engine 29. */
export function imageStoreWarnings(engine: EngineFacts, config: Readonly<Record<string, unknown>>): string[] {
  const root = config['data-root'];
  if (typeof root !== 'string' || root === DATA_ROOT) return [];
  if (CLASSIC_DRIVERS.includes(config['storage-driver'] ?? engine.storageDriver)) return [];
  if (!(featureOf(config, 'containerd-snapshotter') ?? compareEngines(engine.version ?? '0', '29') >= 0)) return [];
  return [
    `Docker Engine ${engine.version} stores images and container layers in /var/lib/containerd, not in data-root. Mount the disk there too, or set storage-driver: overlay2 in engine_config`,
  ];
}

/** Whether Docker would refuse to init or join a swarm because of its firewall backend. */
function blocksSwarm({ version }: EngineFacts, config: Readonly<Record<string, unknown>>): boolean {
  if (compareEngines(version ?? '0', '29.10') >= 0) return false;
  const isAllowed = featureOf(config, 'swarm-nftables') === true && compareEngines(version ?? '29.6', '29.6') >= 0;
  return config['firewall-backend'] === 'nftables' && config['iptables'] !== false && !isAllowed;
}

/** Decides how to apply `engine_config` to a host. `mayRestart` is true if the operator requested a restart. */
export function evaluateConfig(host: HostFacts, spec: EngineSpec, asRoot: Command, mayRestart: boolean): ConfigVerdict {
  const { engine } = host;
  if (spec.kind === 'none' || isSnap(engine)) return { do: 'keep' };
  const refuse = (reason: string, hint: HintInput): ConfigVerdict => ({ do: 'refuse', reason, hint });
  const inspectCommand = cmd`${asRoot} cat /etc/docker/daemon.json`;
  if (engine.config === 'damaged') return refuse('/etc/docker/daemon.json is not valid JSON', inspectCommand);
  const current = engine.config ?? {};
  // engine_config may have changed between the machine's first boot and its first bootstrap.
  const kept = engine.isUnused ? {} : keptConfig(current, engine, spec);
  const wanted: Readonly<Record<string, unknown>> = {
    ...kept,
    ...logDefaults(host, kept, spec.config ?? {}, { mayRestart }),
    ...spec.config,
  };
  const desired = withLoopbackRegistries(wanted);
  if (current['live-restore'] === true && desired['live-restore'] !== false)
    return refuse(
      '/etc/docker/daemon.json enables live-restore, which is incompatible with swarm mode',
      cmd`belt cluster update engine_config={"live-restore":false}`,
    );
  if (blocksSwarm(engine, current))
    return refuse(
      '/etc/docker/daemon.json sets firewall-backend to nftables, which is incompatible with swarm mode',
      cmd`${asRoot} sh -c ${'sed -i s/\\"nftables\\"/\\"iptables\\"/ /etc/docker/daemon.json && systemctl try-restart docker'}`,
    );
  const keys = changedKeys(current, desired);
  if (keys.length === 0) return { do: 'keep' };
  const flags = flagsOf(engine);
  const conflicting = keys.filter((key) => isFlag(key, flags));
  if (conflicting.length > 0)
    return refuse(
      `${conflicting.join(', ')} is set both as a dockerd flag and in engine_config, so dockerd would fail to start. Remove the flag or the key`,
      cmd`systemctl cat docker.service`,
    );
  const isInstalled = engine.program !== null;
  const root = dataRoot(engine);
  const movesRoot = keys.includes('data-root') && isInstalled && (desired['data-root'] ?? DATA_ROOT) !== root;
  const isEmpty = engine.isEmpty && root === DATA_ROOT && !flags.some((flag) => ROOT_FLAGS.includes(flag));
  if (movesRoot && !isEmpty && !engine.isUnused)
    return refuse(
      `Docker stores its images, volumes and Swarm state in ${root}, and would start empty with data-root ${String(desired['data-root'])}`,
      cmd`${asRoot} du -sh ${root}`,
    );
  const method = applyMethod(engine, current, desired);
  // An empty engine has no container to interrupt, and could no longer move once it has joined.
  if (method === 'restart' && !mayRestart && !movesRoot && !engine.isUnused)
    return withoutRestart(engine, current, desired);

  const record = engine.isUnused ? {} : (engine.managed ?? {});
  const managed = spec.config === undefined ? record : recordManagedKeys(kept, record, spec.config);
  return { do: 'write', text: textOf(desired), keys, managed, method };
}

type Config = Readonly<Record<string, unknown>>;

const textOf = (config: Config): string => `${JSON.stringify(config, null, 2)}\n`;

const changedKeys = (current: Config, desired: Config): string[] =>
  Object.keys({ ...desired, ...current }).filter((key) => !isDeepStrictEqual(current[key], desired[key]));

const flagsOf = ({ running }: EngineFacts): string[] =>
  running.flatMap((daemon) => (daemon.uid === 0 ? (daemon.flags ?? []) : []));

const isFlag = (key: string, flags: readonly string[]): boolean =>
  [`--${key}`, ...(FLAG_ALIASES[key] ?? [])].some((flag) => flags.includes(flag));

/** Leaves the changes for a restart, except the loopback registries, without which no uploaded image can be pulled. */
function withoutRestart(engine: EngineFacts, current: Config, desired: Config): ConfigVerdict {
  const repaired = withLoopbackRegistries(current);
  const waiting = changedKeys(repaired, desired);
  const method = applyMethod(engine, current, repaired);
  if (repaired === current || method === 'restart') return { do: 'wait', keys: changedKeys(current, desired) };

  const managed = engine.managed ?? {};
  return { do: 'write', text: textOf(repaired), keys: [INSECURE_REGISTRIES], managed, method, waiting };
}

/** If `engine_config` is omitted as a whole, its former keys keep their values. */
function keptConfig(
  current: Readonly<Record<string, unknown>>,
  { managed }: EngineFacts,
  { config }: EngineSpec,
): Readonly<Record<string, unknown>> {
  return config === undefined ? current : withoutRemovedKeys(current, managed, config);
}

/** Returns the action that makes the engine apply the changed keys. */
function applyMethod(engine: EngineFacts, current: Config, desired: Config): 'start' | 'reload' | 'restart' {
  const { running, version } = engine;
  if (!running.some(({ uid }) => uid === 0)) return 'start';
  // The loopback registries only matter to this engine's successor.
  if (alwaysAdmitsLoopback(version) && isDeepStrictEqual(withLoopbackRegistries(current), desired)) return 'start';

  const flags = flagsOf(engine);
  const isSet = (key: string): boolean => key in current || isFlag(key, flags);
  const isReloadable = changedKeys(current, desired).every((key) => RELOADABLE_KEYS.has(key));
  return isReloadable && !breaksOnReload(version, isSet) ? 'reload' : 'restart';
}

/** A snap has a separate configuration, which snap updates overwrite. */
const isSnap = ({ running }: Pick<EngineFacts, 'running'>): boolean =>
  running.some(({ program }) => program.startsWith('/snap/'));
