/** The user's own OpenSSH files, as far as a login needs them: `~/.ssh/config` and `~/.ssh/known_hosts`. */
import { spawnSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { fitsPattern, HostConfig, fitsPatterns } from './config-text.ts';

/** How the user logs in to a host. */
export interface UserLogin {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** The host's keys that the user knows, as OpenSSH lines. */
  readonly hostKeys: readonly string[];
  /** The socket of an ssh-agent; null: none. */
  readonly agent: string | null;
  /** Absolute paths of private keys. */
  readonly identityFiles: readonly string[];
  /** Only these keys, none that the agent holds besides. */
  readonly identitiesOnly: boolean;
  /** Hosts to go through, the nearest first, each `[USER@]HOST[:PORT]`. */
  readonly jumps: readonly string[];
  /** A program of the user's that leads there, in place of a connection; null: none. */
  readonly command: string | null;
}

/** How a jump was written before there was `ProxyJump`. */
const JUMP_BY_SSH = /^(?:\S*\/)?ssh (?:-q )?(?:-W "?\[?%h\]?:%p"? ([^-\s]\S*)|([^-\s]\S*) -W "?\[?%h\]?:%p"?)$/;

/** Files that `Include` may lead to, in all. */
const INCLUDES_MAX = 100;
/** What a command of `Match exec` may take, ms. */
const EXEC_MS = 30_000;

type Env = Readonly<Record<string, string | undefined>>;

/** Text of a file; empty where it cannot be read. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

/**
 * Reads `[USER@]HOST[:PORT]`; null for anything else. An IPv6 host stands in brackets. Neither name holds what has a
 * shell run anything: `Match exec` puts them into a command.
 */
function readTarget(text: string): { host: string; given: Record<string, string> } | null {
  const [, user, ipv6, named, port] =
    /^(?:(\w[\w.@+:#\\-]*)@)?(?:\[([\w:][\w:.%-]*)\]|(\w[\w.+-]*))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = ipv6 ?? named;
  if (host === undefined) return null;
  return { host, given: { ...(user === undefined ? {} : { user }), ...(port === undefined ? {} : { port }) } };
}

/** What `~/.ssh/config` says about a target; null for a text that is none. */
function configOf(target: string, home: string, env: Env): HostConfig | null {
  const asked = readTarget(target);
  if (asked === null) return null;
  let left = INCLUDES_MAX;
  return new HostConfig(textOf(path.join(home, '.ssh', 'config')), {
    ...asked,
    home,
    env,
    localUser: env['USER'] || 'root',
    include: (pattern) =>
      globSync(path.resolve(home, '.ssh', pattern.replace(/^~\//, '../')))
        .sort()
        .map((file) => (left-- > 0 ? textOf(file) : '')),
    succeeds: (command) =>
      spawnSync(command, { shell: env['SHELL'] || true, env, stdio: 'ignore', timeout: EXEC_MS }).status === 0,
  });
}

/** How the user of the folder `home` logs in to `target`; what the target itself says comes first. */
export function loginOf(target: string, home: string, env: Env): UserLogin | null {
  const config = configOf(target, home, env);
  if (config === null) return null;
  const { host, port, user } = config;
  const command = config.one('proxycommand') ?? 'none';
  const bySsh = JUMP_BY_SSH.exec(command.replaceAll(/\s+/g, ' '))
    ?.slice(1)
    .find((word) => word !== undefined);
  const way = bySsh ?? config.one('proxyjump') ?? 'none';
  return {
    host,
    port,
    user,
    hostKeys: hostKeysOf(config),
    agent: agentOf(config, env),
    identityFiles: filesOf(config, 'identityfile', ['~/.ssh/id_ed25519', '~/.ssh/id_ecdsa', '~/.ssh/id_rsa']),
    identitiesOnly: config.one('identitiesonly')?.toLowerCase() === 'yes',
    jumps: way.toLowerCase() === 'none' ? [] : way.split(',').map((text) => text.replace(/^ssh:\/\//, '')),
    command: bySsh !== undefined || command.toLowerCase() === 'none' ? null : command,
  };
}

/** The files that `key` names, else the usual ones. */
const filesOf = (config: HostConfig, key: string, usual: readonly string[]): string[] =>
  (config.one(key) === undefined ? usual : config.all(key)).map((word) => path.resolve(config.expand(word)));

/** belt takes no key unseen: who has ssh remember none can still put one into the usual file. */
function hostKeysOf(config: HostConfig): string[] {
  const usual = '~/.ssh/known_hosts';
  const remembersNone = /^(\/dev\/null|none)$/.test(config.all('userknownhostsfile').join(' '));
  const files = [
    ...(remembersNone ? [config.expand(usual)] : filesOf(config, 'userknownhostsfile', [usual])),
    ...filesOf(config, 'globalknownhostsfile', ['/etc/ssh/ssh_known_hosts']),
  ];
  const alias = config.one('hostkeyalias');
  return alias === undefined ? readKnownKeys(files, config.host, config.port) : readKnownKeys(files, alias, 22);
}

/** `IdentityAgent` names a socket, a variable that does, or `none`. */
function agentOf(config: HostConfig, env: Env): string | null {
  const word = config.one('identityagent') ?? 'SSH_AUTH_SOCK';
  if (/^(SSH_AUTH_SOCK|\$\w+)$/.test(word)) return env[word.replace('$', '')] || null;
  return word === 'none' ? null : config.expand(word);
}

/** The keys of a host in the text of `known_hosts` (sshd(8)), hashed names among them, as OpenSSH lines. */
export function knownKeys(text: string, host: string, port: number): string[] {
  const name = port === 22 ? host : `[${host}]:${port}`;
  return text.split('\n').flatMap((line) => {
    const [names = '', type, key] = line.trim().split(/\s+/);
    if (names.startsWith('#') || names.startsWith('@') || type === undefined || key === undefined) return [];
    return fitsPatterns(names.split(','), name, isNamed) ? [`${type} ${key}`] : [];
  });
}

function isNamed(entry: string, name: string): boolean {
  const [, salt, hash] = /^\|1\|([^|]+)\|(.+)$/.exec(entry) ?? [];
  if (salt === undefined) return fitsPattern(entry, name);
  return createHmac('sha1', Buffer.from(salt, 'base64')).update(name).digest('base64') === hash;
}

/** The host's keys in these files. As with ssh a host that is known by its name alone is known by any port. */
export function readKnownKeys(files: readonly string[], host: string, port: number): string[] {
  const keys = files.flatMap((file) => knownKeys(textOf(file), host, port));
  return keys.length > 0 || port === 22 ? keys : readKnownKeys(files, host, 22);
}
