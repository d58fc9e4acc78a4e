/**
 * Declares every configuration key: where its value is stored, and how a change reaches existing machines. It also
 * classifies the files in a cluster's folder. Only facts are stored in the cluster.
 */
import type { GroupEntry } from '../planning/groups/specification.ts';
import type { CLUSTER_KEYS } from './cluster-file.ts';
import { APPLIED, BOOTSTRAP, FIXED, LOGIN, NEW, NONE, type Reach, REPLACES, RULES } from './reach.ts';
import type { TopLevelKey } from './top-level-keys.ts';

/** A credential proves who you are, a preference belongs to this computer, and a fact describes the cluster. */
export type SettingClass = 'credential' | 'preference' | 'fact';

export interface KeyDeclaration {
  readonly class: SettingClass;
  readonly reach: Reach;
  /** The only drivers that use a top-level key. `plugin` stands for every driver that is not built in. */
  readonly drivers?: readonly string[] | undefined;
}

type Declarations<Key extends string = string> = Readonly<Record<Key, KeyDeclaration>>;

function each<const Key extends string, Value>(keys: readonly Key[], value: Value): Readonly<Record<Key, Value>> {
  return Object.fromEntries(keys.map((key) => [key, value])) as Record<Key, Value>;
}

const facts = <const Key extends string>(
  reach: Reach,
  keys: readonly Key[],
  drivers?: readonly string[],
): Declarations<Key> => each(keys, { class: 'fact', reach, drivers });

const preferences = <const Key extends string>(reach: Reach, keys: readonly Key[]): Declarations<Key> =>
  each(keys, { class: 'preference', reach });

const credentials = <const Key extends string>(keys: readonly Key[]): Declarations<Key> =>
  each(keys, { class: 'credential', reach: NONE });

const classed = (kind: SettingClass, names: readonly string[]): Readonly<Record<string, SettingClass>> =>
  each(names, kind);

const CLOUDS = ['digitalocean', 'ec2', 'azure', 'openstack', 'hetzner'];
const WITH_USER_DATA = [...CLOUDS, 'docker', 'plugin'];
const WITH_ENGINE = [...WITH_USER_DATA, 'generic'];
const CREATING = [...WITH_USER_DATA, 'local'];

const RULES_AND_BOOTSTRAP: Reach = { ...BOOTSTRAP, via: ['rules', 'bootstrap'] };
const OVERLAY_PORT: Reach = { ...FIXED, via: ['rules'] };
const HOST_ADDRESS: Reach = { kind: 'command', command: 'belt network apply' };
const UPGRADE = 'belt swarm upgrade --help';
const ACCOUNT_KEY: Reach = {
  ...NEW,
  via: ['keys'],
  advice: 'belt removes the former key from them. To add the new one there, list it in ssh_keys.',
};
const NEW_NETWORK: Reach = {
  ...NEW,
  advice: 'A network that belt has already created stays as it is, also for the machines that join it later.',
};
const FIREWALL: Reach = {
  ...NEW,
  advice: "With false, their firewall stays, but is no longer updated. With true, check them in the cloud's console.",
};

const CLOUD_BLOCK = {
  ...facts(REPLACES, ['region']),
  ...facts(LOGIN, ['ssh_user']),
  ...facts(RULES, ['allow_from', 'open', 'open_from', 'open_on']),
  ...facts(OVERLAY_PORT, ['data_path_port']),
  ...facts(FIREWALL, ['firewall']),
  // Unlike the top-level key, this image is no part of a group's specification.
  ...facts(NEW, ['image', 'public_addresses']),
};

interface ClassTable {
  readonly top: Declarations<TopLevelKey>;
  readonly clusterFile: Declarations<keyof typeof CLUSTER_KEYS>;
  readonly group: Readonly<Record<keyof GroupEntry, Reach>>;
  /** This layer cannot import the drivers. `drivers/registry.ts` compiles only if each of their keys is here. */
  readonly drivers: Readonly<Record<string, Declarations>>;
  /** The block that every plugin has. */
  readonly plugin: Readonly<Record<string, Reach>>;
  /** The keys of an entry of `generic.hosts`. */
  readonly host: Readonly<Record<string, Reach>>;
  readonly files: Readonly<Record<string, SettingClass>>;
}

export const CLASSES = {
  top: {
    ...facts(REPLACES, ['driver', 'region']),
    ...facts(REPLACES, ['image'], CREATING),
    ...facts(LOGIN, ['ssh_user'], [...CLOUDS, 'generic', 'plugin']),
    ...facts({ ...APPLIED, via: ['keys'] }, ['ssh_keys']),
    ...facts(ACCOUNT_KEY, ['ssh_key_fingerprint'], ['digitalocean', 'ec2', 'openstack']),
    ...facts(NEW, ['cloud_init', 'install_at_boot'], WITH_USER_DATA),
    ...facts(NEW, ['engine_install_url'], WITH_ENGINE),
    // An engine keeps the addresses with which it joined, and belt can only read the advertised one back.
    ...facts(NEW, ['listen_address', 'data_path_address']),
    ...facts(RULES, ['allow_from', 'open', 'open_from', 'open_on', 'members_from'], CLOUDS),
    ...facts(RULES, ['member_addresses'], [...CLOUDS, 'generic']),
    ...facts(RULES_AND_BOOTSTRAP, ['peered_networks', 'nfs']),
    ...facts(BOOTSTRAP, ['certificate_lifetime', 'raft', 'machine_proxy']),
    ...facts(BOOTSTRAP, ['engine_config'], WITH_ENGINE),
    ...facts(BOOTSTRAP, ['rename_hosts'], ['generic']),
    ...facts({ ...APPLIED, command: UPGRADE }, ['engine_version'], WITH_ENGINE),
    ...facts({ kind: 'command', command: UPGRADE }, ['engine']),
    ...facts({ kind: 'command', command: 'belt network migrate --help' }, ['network']),
    ...facts({ kind: 'command', via: ['bootstrap'], command: 'belt doctor --fix' }, ['advertise_address']),
    ...facts(OVERLAY_PORT, ['data_path_port']),
    ...facts(FIXED, ['default_address_pool']),
    ...facts(NONE, ['protected', 'trust', 'disk_failover', 'restic_mirror']),
    ...preferences(NONE, ['ssh_proxy', 'concurrency', 'ask_above_machines', 'ask_above_price']),
    ...preferences(NONE, ['hook_timeout', 'restic_file']),
    notify: { class: 'credential', reach: { ...NONE, command: 'belt notify enable' } },
  },
  clusterFile: {
    ...preferences(NONE, ['cluster']),
    ...facts(APPLIED, ['groups']),
    ...facts(NEW, ['prepare']),
    ...facts(NONE, ['limits', 'load_balancers', 'backup', 'proxy', 'dns', 'logs', 'store', 'members']),
  },
  group: {
    ...each(['role', 'topology', 'count', 'autoscale', 'labels'], APPLIED),
    ...each(['driver', 'size', 'regions', 'names', 'image', 'spot', 'packages', 'files', 'setup'], REPLACES),
    ...each(['prepare', 'spread'], NEW),
    ...each(['move_volumes', 'setup_timeout', 'update', 'heal'], NONE),
  },
  drivers: {
    local: { ...preferences(NONE, ['home']), ...preferences(NEW, ['ssh_port', 'portable']) },
    docker: {
      ...facts(NEW_NETWORK, ['subnet']),
      ...preferences(NEW, ['share_socket']),
      ...preferences(NONE, ['host', 'image_from']),
    },
    digitalocean: {
      ...CLOUD_BLOCK,
      ...facts(ACCOUNT_KEY, ['ssh_key_fingerprint']),
      ...facts(NEW, ['monitoring', 'ipv6']),
      ...facts(NONE, ['api_url']),
      ...preferences(NONE, ['calls_per_hour', 'calls_per_minute', 'concurrency']),
      ...credentials(['token']),
    },
    ec2: {
      ...CLOUD_BLOCK,
      ...facts(ACCOUNT_KEY, ['ssh_key_fingerprint']),
      ...facts(NEW, ['subnet', 'security_groups', 'disk_gb', 'instance_profile', 'manager_instance_profile']),
      ...facts(NEW, ['metadata_hop_limit', 'cpu_credits', 'free_plan', 'fallback_zones', 'fallback_types']),
      ...facts(NEW, ['whole_batches']),
      ...facts(NONE, ['regions', 'endpoint']),
      ...preferences(NONE, ['limit_scale']),
      ...credentials(['access_key_id', 'secret_access_key', 'session_token']),
    },
    azure: {
      ...CLOUD_BLOCK,
      ...facts(NEW, ['machine_identity', 'manager_identity', 'scale_set_from', 'fallback_types']),
      ...facts(NEW, ['disk_gb', 'disk_type']),
      ...facts(NONE, ['subscription_id', 'endpoint', 'authority_host']),
      ...preferences(NONE, ['limit_scale', 'ca_file']),
      ...credentials(['tenant_id', 'client_id', 'client_secret', 'managed_identity']),
    },
    openstack: {
      ...CLOUD_BLOCK,
      ...facts(ACCOUNT_KEY, ['ssh_key_fingerprint']),
      ...facts(NEW, ['network', 'external_network', 'security_groups', 'disk_gb', 'config_drive', 'spread']),
      ...facts(NEW_NETWORK, ['dns']),
      ...facts(NONE, ['regions', 'price']),
      ...preferences(NONE, ['cloud', 'clouds_file', 'interface', 'cacert', 'calls_per_second', 'concurrency']),
      // Keystone's address and scope are part of a login, and must not be mixed with another operator's.
      ...credentials(['auth_url', 'auth_type', 'auth_token', 'username', 'user_id', 'password']),
      ...credentials(['user_domain_name', 'user_domain_id', 'project_name', 'project_id']),
      ...credentials(['project_domain_name', 'project_domain_id', 'application_credential_id']),
      ...credentials(['application_credential_name', 'application_credential_secret']),
    },
    hetzner: {
      ...CLOUD_BLOCK,
      ...facts(NEW, ['spread', 'fallback_types', 'ipv6']),
      ...facts(NONE, ['api_url']),
      ...preferences(NONE, ['calls_per_hour', 'concurrency']),
      ...credentials(['token']),
    },
    generic: {
      ...facts({ ...APPLIED, via: ['login'] }, ['hosts']),
      ...facts(RULES_AND_BOOTSTRAP, ['network']),
      ...facts(LOGIN, ['ssh_user']),
      ...preferences(NONE, ['home', 'timeout', 'concurrency', 'identity_file']),
    },
  },
  plugin: { region: REPLACES, image: NEW, ssh_user: LOGIN, timeout: NONE, options: NEW },
  host: {
    ...each(['user', 'port'], LOGIN),
    ...each(['address', 'private_address', 'network'], HOST_ADDRESS),
    region: REPLACES,
    name: { ...NEW, advice: 'To rename a machine, remove its host from the cluster and add it again.' },
    memory_mb: { ...NEW, advice: 'It only selects a free host by its size.' },
    host_key: { ...NEW, advice: 'To replace a pinned key, run belt bootstrap --accept-new-host-key.' },
  },
  files: {
    ...classed('credential', [
      'ca.crt',
      'ca.key',
      'operator.crt',
      'operator.key',
      'ssh_key',
      'ssh_key.pub',
      'backup.key',
    ]),
    ...classed('credential', ['retired-cas.json', 'docker', 'before-import', 'store.key', 'unrecorded.crt']),
    ...classed('fact', ['config.yml', 'facts.json', 'trust-keys', 'state.json', 'agents.json', 'inventory.json']),
    ...classed('fact', ['restore.json', 'deferred.json', 'store.json']),
    ...classed('preference', ['lock', 'ssh_config', 'backups', 'backups.json', 'backup-destination.json']),
    ...classed('preference', ['volume-backups.json', 'adoption.json', 'secret-digests.json', 'own-address', 'journal']),
  },
} satisfies ClassTable;

type Blocks = typeof CLASSES.drivers & Pick<typeof CLASSES, 'plugin' | 'host'>;

/** The declared keys of each driver's block, and of a host. */
export type DeclaredKeys = { readonly [Name in keyof Blocks]: keyof Blocks[Name] };

function ownValue<T>(table: Readonly<Record<string, T>> | undefined, key: string): T | undefined {
  return table !== undefined && Object.hasOwn(table, key) ? table[key] : undefined;
}

export const isBuiltInDriver = (name: string): boolean => Object.hasOwn(CLASSES.drivers, name);

/** The declaration of `region` or `ec2.region`. Undefined for a plugin's key. */
export function declarationOf(key: string): KeyDeclaration | undefined {
  const [first = '', second, ...more] = key.split('.');
  if (more.length > 0) return undefined;

  const table: ClassTable = CLASSES;
  return second === undefined ? ownValue(table.top, first) : ownValue(ownValue(table.drivers, first), second);
}

/** Undefined for a plugin's key, which may be a secret and so stays local. */
export const classOfKey = (key: string): SettingClass | undefined => declarationOf(key)?.class;

/** How a change of the key reaches existing machines. Also accepts a plugin's key, and one such as `notify.format`. */
export function reachOf(key: string): Reach {
  const [first = '', second = ''] = key.split('.');
  const declared = declarationOf(key) ?? declarationOf(first);
  return declared?.reach ?? ownValue(CLASSES.plugin, second) ?? NONE;
}
