/** The top-level configuration keys, and the interface that describes a driver's block. */
import { hash } from 'node:crypto';
import * as v from 'valibot';

import { durationMs } from '../input/duration.ts';
import { hasEffect, isConfidential } from '../machines/option-effects.ts';
import { SshUser } from '../machines/user-option.ts';
import { EngineConfig } from './engine-keys.ts';
import { NETWORK_KEYS } from './network-keys.ts';
import { Notify } from './notify-keys.ts';

const Name = v.pipe(v.string(), v.minLength(1, 'must not be empty'));
const Region = v.pipe(
  v.string(),
  v.regex(
    /^[A-Za-z0-9][A-Za-z0-9_.-]*(\/[A-Za-z0-9-]+)?(,[A-Za-z0-9][A-Za-z0-9_.-]*(\/[A-Za-z0-9-]+)?)*$/,
    'must be regions such as sgp1 or sgp1,nyc3',
  ),
);

/** Formats a public key with its fingerprint, like `ssh-keygen -l`. The key's comment alone proves nothing. */
function keyName(line: string): string {
  const [type = '', blob = '', ...comment] = line.split(' ');
  const digest = hash('sha256', Buffer.from(blob, 'base64'), 'base64').replace(/=+$/, '');
  return `${type} SHA256:${digest}${comment.length === 0 ? '' : ` (${comment.join(' ')})`}`;
}

const HOUR_MS = 3_600_000;

function withinLifetimes(text: string): boolean {
  const ms = durationMs(text);
  return ms >= HOUR_MS && ms <= 90 * 24 * HOUR_MS;
}

/** Top-level keys. A driver's block can override `region`, `image`, `ssh_user` and `ssh_key_fingerprint`. */
export const TOP_LEVEL = {
  ...NETWORK_KEYS,
  driver: Name,
  region: Region,
  image: Name,
  ssh_user: SshUser,
  ssh_key_fingerprint: Name,
  /** Public keys that may log in, in addition to the cluster's key. */
  ssh_keys: v.pipe(
    v.array(
      v.pipe(v.string(), v.regex(/^(ssh-|ecdsa-|sk-)\S+ [A-Za-z0-9+/=]+( .*)?$/, 'must be an OpenSSH public key')),
    ),
    hasEffect({
      first: 'tell',
      does: 'grants root access on every machine to',
      show: (line) => keyName(String(line)),
    }),
  ),
  /** The number of machines to work on concurrently over SSH. */
  concurrency: v.pipe(
    v.number(),
    v.integer(),
    v.minValue(1, 'must be 1 to 1000'),
    v.maxValue(1000, 'must be 1 to 1000'),
  ),
  /** The distribution's Docker Engine (the default, if the machine supports one), Docker's own packages, or none. */
  engine: v.picklist(['docker', 'docker-ce', 'none'], 'must be docker, docker-ce or none'),
  /** The version of the engine's packages, or the VERSION of the script below. */
  engine_version: v.pipe(v.string(), v.regex(/^[A-Za-z0-9.+:~-]{1,64}$/, 'must be a version such as 20.10.24+dfsg1-1')),
  /** Keys of daemon.json for the machines' engines. */
  engine_config: EngineConfig,
  /** Whether new machines install Docker and Node.js at their first boot. Default: true. */
  install_at_boot: v.boolean(),
  /** Whether the generic driver renames hosts after their machines. By default, hosts keep their names. */
  rename_hosts: v.boolean(),
  /** A script that installs Docker Engine instead of the machine's package manager. */
  engine_install_url: v.pipe(
    v.string(),
    v.regex(/^https?:\/\/[^\s'"]+$/, 'must be an http or https URL'),
    v.check(isConfidential, 'must start with https://, because the script runs as root'),
    hasEffect({ first: 'tell', does: 'installs Docker Engine as root with the script' }),
  ),
  /** Other sources of the pinned restic. Its checksum is fixed, so neither has to be trusted. */
  restic_mirror: v.pipe(
    v.string(),
    v.check((text) => /^https?:\/\/[^\s?#]+$/.test(text) && URL.canParse(text), 'must be an http or https URL'),
  ),
  restic_file: v.pipe(Name, hasEffect({ first: 'tell', does: 'installs the pinned restic from' })),
  /** A cloud-init file for new machines, relative to the project directory. */
  cloud_init: v.pipe(Name, hasEffect({ first: 'tell', does: 'configures new machines as root with' })),
  /** Prevents belt from destroying any part of the cluster. */
  protected: v.boolean(),
  /** `create` asks for confirmation above this number of machines, or this hourly price in the cloud's currency. */
  ask_above_machines: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(10_000)),
  ask_above_price: v.pipe(v.number(), v.minValue(0)),
  /** How long a node must be unreachable before the controller moves its cloud disks. */
  disk_failover: v.pipe(
    v.string(),
    v.check((text) => text === 'off' || durationMs(text) >= 10_000, 'must be off, or a duration of at least 10s'),
  ),
  /** How long each program in `.belt/hooks` may take. */
  hook_timeout: v.pipe(
    v.string(),
    v.check(
      (text) => durationMs(text) > 0 && durationMs(text) <= 7 * 24 * HOUR_MS,
      'must be a duration such as 30s or 5m, up to 7d',
    ),
  ),
  /** The images that deployments verify with cosign, and the public keys that must have signed them. */
  trust: v.array(v.strictObject({ images: Name, key: Name })),
  notify: Notify,
  /** The lifetime of node certificates, which are renewed halfway. Bootstrap passes it to the managers. */
  certificate_lifetime: v.pipe(
    v.string(),
    v.check((text) => withinLifetimes(text), 'must be 1h to 90d, such as 12h or 30d'),
  ),
  /** Overrides of Raft's limits. Bootstrap passes them to the agents. Names and ranges are validated elsewhere. */
  raft: v.array(
    v.pipe(v.string(), v.regex(/^[a-z][A-Za-z]{0,40}=\d{1,12}$/, 'must be NAME=NUMBER such as electionMsMin=300')),
  ),
} as const;
export type TopLevelKey = keyof typeof TOP_LEVEL;

/** Whether `.belt.yml` or a cluster file has a top-level key of this name, which no driver's block can then have. */
export function isReservedKey(name: string): boolean {
  return Object.hasOwn(TOP_LEVEL, name) || ['cluster', 'groups', 'limits'].includes(name) || name in Object.prototype;
}

/** A driver's configuration block: the schema from `drivers/<name>/options.ts` and its usual environment variables. */
export interface DriverBlock {
  readonly name: string;
  readonly schema: v.StrictObjectSchema<v.ObjectEntries, undefined>;
  readonly environment: Readonly<Record<string, readonly string[]>>;
}
