/** Classifies every configuration key and every file in a cluster's folder. Only facts are stored in the cluster. */
import type { CLUSTER_KEYS } from './cluster-file.ts';
import type { TopLevelKey } from './top-level-keys.ts';

/** A credential proves who you are, a preference belongs to this computer, and a fact describes the cluster. */
export type SettingClass = 'credential' | 'preference' | 'fact';
type Classes<Key extends string = string> = Readonly<Record<Key, SettingClass>>;

const all = <const Key extends string>(kind: SettingClass, keys: readonly Key[]): Classes<Key> =>
  Object.fromEntries(keys.map((key) => [key, kind])) as Classes<Key>;

const CLOUD = {
  ...all('fact', ['region', 'image', 'ssh_user']),
  ...all('fact', ['allow_from', 'open', 'open_from', 'open_on', 'data_path_port']),
};
const CLOUD_BLOCK = { ...CLOUD, ...all('fact', ['firewall', 'public_addresses']) };

interface ClassTable {
  readonly top: Classes<TopLevelKey>;
  readonly clusterFile: Classes<keyof typeof CLUSTER_KEYS>;
  readonly drivers: Readonly<Record<string, Classes>>;
  readonly files: Classes;
}

export const CLASSES: ClassTable = {
  top: {
    ...CLOUD,
    ...all('fact', ['protected', 'trust', 'driver', 'ssh_key_fingerprint', 'ssh_keys', 'cloud_init', 'rename_hosts']),
    ...all('fact', ['engine', 'engine_version', 'engine_config', 'engine_install_url', 'certificate_lifetime', 'raft']),
    ...all('fact', ['network', 'members_from', 'member_addresses', 'peered_networks', 'machine_proxy', 'nfs']),
    ...all('fact', ['advertise_address', 'listen_address', 'data_path_address', 'default_address_pool']),
    ...all('preference', ['ssh_proxy', 'concurrency', 'ask_above_machines', 'ask_above_price', 'hook_timeout']),
    install_at_boot: 'fact',
    disk_failover: 'fact',
    restic_mirror: 'fact',
    restic_file: 'preference',
    notify: 'credential',
  },
  clusterFile: {
    cluster: 'preference',
    ...all('fact', [
      'groups',
      'limits',
      'load_balancers',
      'backup',
      'proxy',
      'dns',
      'logs',
      'prepare',
      'store',
      'members',
    ]),
  },
  drivers: {
    local: all('preference', ['home', 'ssh_port', 'portable']),
    docker: { ...all('fact', ['subnet']), ...all('preference', ['host', 'image_from', 'share_socket']) },
    digitalocean: {
      ...CLOUD_BLOCK,
      ...all('fact', ['ssh_key_fingerprint', 'monitoring', 'ipv6', 'api_url']),
      ...all('preference', ['calls_per_hour', 'calls_per_minute', 'concurrency']),
      token: 'credential',
    },
    ec2: {
      ...CLOUD_BLOCK,
      ...all('fact', ['regions', 'ssh_key_fingerprint', 'subnet', 'security_groups', 'disk_gb', 'instance_profile']),
      ...all('fact', ['metadata_hop_limit', 'cpu_credits', 'free_plan', 'fallback_zones', 'fallback_types']),
      ...all('fact', ['whole_batches', 'endpoint', 'manager_instance_profile']),
      ...all('credential', ['access_key_id', 'secret_access_key', 'session_token']),
      limit_scale: 'preference',
    },
    azure: {
      ...CLOUD_BLOCK,
      ...all('fact', ['subscription_id', 'machine_identity', 'scale_set_from', 'fallback_types']),
      ...all('fact', ['endpoint', 'authority_host', 'manager_identity', 'disk_gb', 'disk_type']),
      ...all('preference', ['limit_scale', 'ca_file']),
      ...all('credential', ['tenant_id', 'client_id', 'client_secret', 'managed_identity']),
    },
    openstack: {
      ...CLOUD_BLOCK,
      ...all('fact', ['regions', 'ssh_key_fingerprint', 'network', 'external_network', 'dns', 'security_groups']),
      ...all('fact', ['disk_gb', 'config_drive', 'spread', 'price']),
      ...all('preference', ['cloud', 'clouds_file', 'interface', 'cacert', 'calls_per_second', 'concurrency']),
      // Keystone's address and scope are part of a login, and must not be mixed with another operator's.
      ...all('credential', ['auth_url', 'auth_type', 'auth_token', 'username', 'user_id', 'password']),
      ...all('credential', ['user_domain_name', 'user_domain_id', 'project_name', 'project_id']),
      ...all('credential', ['project_domain_name', 'project_domain_id', 'application_credential_id']),
      ...all('credential', ['application_credential_name', 'application_credential_secret']),
    },
    hetzner: {
      ...CLOUD_BLOCK,
      ...all('fact', ['spread', 'fallback_types', 'ipv6', 'api_url']),
      ...all('preference', ['calls_per_hour', 'concurrency']),
      token: 'credential',
    },
    generic: {
      ...all('fact', ['hosts', 'network', 'ssh_user']),
      ...all('preference', ['home', 'timeout', 'concurrency', 'identity_file']),
    },
  },
  files: {
    ...all('credential', ['ca.crt', 'ca.key', 'operator.crt', 'operator.key', 'ssh_key', 'ssh_key.pub', 'backup.key']),
    ...all('credential', ['retired-cas.json', 'docker', 'before-import', 'store.key', 'unrecorded.crt']),
    ...all('fact', ['config.yml', 'facts.json', 'trust-keys', 'state.json', 'agents.json', 'inventory.json']),
    ...all('fact', ['restore.json', 'deferred.json', 'store.json']),
    ...all('preference', ['lock', 'ssh_config', 'backups', 'backups.json', 'backup-destination.json']),
    ...all('preference', ['volume-backups.json', 'adoption.json', 'secret-digests.json', 'own-address', 'journal']),
  },
};

/** The class of `region` or `ec2.region`. Undefined for a plugin's key, which may be a secret and so stays local. */
export function classOfKey(key: string): SettingClass | undefined {
  const [first = '', second, ...more] = key.split('.');
  const classes: Classes | undefined = second === undefined ? CLASSES.top : CLASSES.drivers[first];
  const name = second ?? first;
  return more.length === 0 && classes !== undefined && Object.hasOwn(classes, name) ? classes[name] : undefined;
}
