/**
 * Finds what in a user's cloud-config would lock belt out of the machine, or keep it from becoming a node. Pure.
 *
 * Commands can do anything, so this only recognizes the usual forms, and accepts a file when in doubt. The first
 * bootstrap then proves the login on the machine itself (`swarm/client/first-boot.ts`).
 */
import { ALGORITHMS } from '../../ssh/algorithms.ts';
import {
  commandsOf,
  declaredUsers,
  defaultUserOf,
  isFalse,
  isTrue,
  listOf,
  type Mapping,
  mappingOf,
  namesIn,
  writtenFiles,
} from './cloud-config.ts';
import { sshdSettings } from './sshd-settings.ts';

export interface Conflict {
  /** The top-level key of the cloud-config. */
  readonly key: string;
  readonly problem: string;
  readonly remedy: string;
}

/** The user that belt logs in as. Null for the image's default user, whose name belt learns later. */
type Login = string | null;

const IMAGE_USERS = ['ubuntu', 'admin', 'debian', 'ec2-user', 'rocky', 'almalinux', 'fedora', 'centos', 'cloud-user'];

export function findConflicts(config: Mapping, login: Login): Conflict[] {
  const closed = closedLogin(config, login);
  return [
    ...(closed.length > 0 ? closed : unusableLogin(config, login)),
    ...sshdConflicts(config),
    ...firewallConflicts(config),
    ...engineConflicts(config),
    ...powerConflicts(config),
  ];
}

/** Whether one of sshd's patterns may match. A shell variable can have any value. */
function mayMatch(pattern: string, name: string): boolean {
  const glob = RegExp.escape(pattern).replaceAll('\\*', '.*').replaceAll('\\?', '.');
  return /[$`]/.test(pattern) || new RegExp(`^${glob}$`).test(name);
}

/** The key under which sshd gets values for the keyword, if none of them is acceptable. */
function rejectedIn(config: Mapping, keyword: string, accepts: (words: readonly string[]) => boolean): string[] {
  const settings = sshdSettings(config, keyword);
  if (settings.some(({ words }) => words.some((word) => /[$`]/.test(word)) || accepts(words))) return [];
  return settings.flatMap(({ key, isConditional }) => (isConditional ? [] : key)).slice(0, 1);
}

function closedLogin(config: Mapping, login: Login): Conflict[] {
  const names = login === null ? IMAGE_USERS : [login];
  const matches = (words: readonly string[]): boolean =>
    words.some((word) => names.some((one) => mayMatch(word.replace(/@.*/, ''), one)));
  const renamed = defaultUserOf(config)['name'];
  const causes: [keys: string[], setting: string][] = [
    [rejectedIn(config, 'AllowUsers', matches), 'AllowUsers'],
    [rejectedIn(config, 'DenyUsers', (words) => login === null || !words.includes(login)), 'DenyUsers'],
    [rejectedIn(config, 'AllowGroups', (words) => mayBeInGroups(config, login, words)), 'AllowGroups'],
  ];
  if (login === 'root') {
    const allows = ([value = '']: readonly string[]): boolean => !/^(no|forced-commands-only)$/i.test(value);
    causes.push([rejectedIn(config, 'PermitRootLogin', allows), 'PermitRootLogin']);
    if (isTrue(config['disable_root'])) causes.push([['disable_root'], 'disable_root: true']);
  }
  if (login === null && typeof renamed === 'string' && !IMAGE_USERS.includes(renamed))
    causes.push([['user' in config ? 'user' : 'system_info'], 'another default user']);

  const [[key] = [], setting] = causes.find(([keys]) => keys.length > 0) ?? [];
  if (key === undefined) return [];

  const sshUser = otherLogin(config, login);
  const problem = `${setting} closes the login of ${login ?? "the image's default user"}, which belt uses`;
  const remedy =
    sshUser === undefined
      ? 'Declare a user with passwordless sudo under users, and set ssh_user to that user'
      : `Set ssh_user: ${sshUser}`;
  return [{ key, problem, remedy }];
}

const entryOf = (config: Mapping, login: Login): Mapping | undefined =>
  declaredUsers(config).find(({ name }) => name === login);

function mayBeInGroups(config: Mapping, login: Login, groups: readonly string[]): boolean {
  const entry = entryOf(config, login);
  const mayBeAdded = 'groups' in config || commandsOf(config).some(({ text }) => /usermod|gpasswd|adduser/.test(text));
  if (login === null || mayBeAdded || (entry === undefined && login !== 'root')) return true;

  const own = [login, ...namesIn(entry?.['groups']), ...namesIn(entry?.['primary_group'])];
  return groups.some((group) => own.some((name) => mayMatch(group, name)));
}

/** The declared user that belt should log in as instead. */
function otherLogin(config: Mapping, login: Login): string | undefined {
  const users = [defaultUserOf(config), ...declaredUsers(config)].filter(({ name }) => name && name !== login);
  const user = users.find((one) => 'sudo' in one) ?? users[0];
  return user?.['name'] as string | undefined;
}

/** belt can log in, but would get no root shell. */
function unusableLogin(config: Mapping, login: Login): Conflict[] {
  const entry = entryOf(config, login);
  const commands = commandsOf(config);
  const found: Conflict[] = [];

  if (entry !== undefined && login !== 'root' && !hasSudo(config, entry))
    found.push({
      key: 'users',
      problem: `${login} cannot use sudo without a password`,
      remedy: `Add sudo: 'ALL=(ALL) NOPASSWD:ALL' to ${login}`,
    });
  if (/nologin$|false$/.test(String(entry?.['shell'])) || isTrue(entry?.['ssh_redirect_user']))
    found.push({ key: 'users', problem: `${login} has no login shell`, remedy: 'Set ssh_user to another user' });
  if (hasExpiredPassword(config, login))
    found.push({
      key: 'chpasswd' in config ? 'chpasswd' : 'password',
      problem: `the password of ${login ?? 'the default user'} expires at once, and sshd then runs no command`,
      remedy: 'Add expire: false under chpasswd',
    });
  if (login === null) return found;

  const name = RegExp.escape(login);
  const creates = new RegExp(`\\b(useradd|adduser)\\b[^\\n;&|]*\\s${name}(?=\\s+-|\\s*($|[;&|]))`, 'm');
  const creator = commands.find(({ key, text }) => key !== 'bootcmd' && creates.test(text));
  if (creator !== undefined && entry === undefined && login !== 'root')
    found.push({
      key: creator.key,
      problem: `${login} is created after sshd has started, so belt's logins would be rejected until then`,
      remedy: `Declare ${login} under users instead`,
    });

  const overwrites = new RegExp(`(?<!>)>\\s*["']?${RegExp.escape(authorizedKeysOf(login))}\\b`);
  const overwriter = commands.find(({ key, text }) => key !== 'bootcmd' && overwrites.test(text));
  if (overwriter !== undefined)
    found.push({
      key: overwriter.key,
      problem: `a command overwrites ${authorizedKeysOf(login)}, which has the cluster's key`,
      remedy: 'Append to the file with >>',
    });
  return found;
}

export const authorizedKeysOf = (login: string): string =>
  `${login === 'root' ? '/root' : `/home/${login}`}/.ssh/authorized_keys`;

/** An entry with the name of the default user inherits its sudo rule. */
function hasSudo(config: Mapping, entry: Mapping): boolean {
  const texts = [...listOf(entry['sudo']), ...[...writtenFiles(config), ...commandsOf(config)].map(({ text }) => text)];
  const isDefault = [...IMAGE_USERS, defaultUserOf(config)['name']].includes(entry['name']);
  return texts.some((text) => String(text).includes('NOPASSWD')) || (isDefault && !('sudo' in entry));
}

/** cloud-init expires the passwords that `chpasswd` and `password` set, unless the file says otherwise. */
function hasExpiredPassword(config: Mapping, login: Login): boolean {
  const { expire, users, list } = mappingOf(config['chpasswd']);
  if (isFalse(expire)) return false;

  const listed = listOf(list).flatMap((lines) => String(lines).split('\n'));
  const names = [...listOf(users).map((user) => mappingOf(user)['name']), ...listed.map((one) => one.split(':')[0])];
  const isDefault = entryOf(config, login) === undefined;
  return names.includes(login) || ('password' in config && isDefault && names.length === 0);
}

function sshdConflicts(config: Mapping): Conflict[] {
  const offers =
    (ours: readonly string[]) =>
    (words: readonly string[]): boolean =>
      /^[-+^]/.test(words[0] ?? '') || words.some((word) => ours.some((one) => mayMatch(word, one)));
  const algorithm = (keyword: string, ours: readonly string[]) =>
    [keyword, offers(ours), 'has no algorithm that belt supports', `Add ${ours[0]} to it`] as const;

  const rules = [
    [
      'Port',
      (words: readonly string[]) => words.includes('22') || !/^\d+$/.test(words[0] ?? ''),
      'moves sshd away from port 22, which belt uses',
      "Remove it, or add Port 22. The cloud's firewall admits only allow_from to that port",
    ],
    [
      'PubkeyAuthentication',
      ([value]: readonly string[]) => value !== 'no',
      'disables SSH keys, which belt uses',
      'Set it to yes',
    ],
    [
      'AuthenticationMethods',
      (words: readonly string[]) => words.every((word) => word === 'publickey' || word === 'any'),
      'requires more than an SSH key',
      "Exempt belt's login in a Match User block with AuthenticationMethods publickey",
    ],
    [
      'AuthorizedKeysFile',
      (words: readonly string[]) => words.some((word) => word.includes('.ssh')),
      "leaves out the file that has the cluster's key",
      'Add .ssh/authorized_keys to it',
    ],
    algorithm('KexAlgorithms', ALGORITHMS.kex),
    algorithm('Ciphers', ALGORITHMS.cipher),
    algorithm('HostKeyAlgorithms', ['ssh-ed25519']),
    algorithm('PubkeyAcceptedAlgorithms', ['ssh-ed25519']),
  ] as const;

  return rules.flatMap(([keyword, accepts, problem, remedy]) =>
    rejectedIn(config, keyword, accepts).map((key) => ({ key, problem: `${keyword} ${problem}`, remedy })),
  );
}

const SSH_PORT = /\b(22|ssh|openssh)\b/i;

function firewallConflicts(config: Mapping): Conflict[] {
  const commands = commandsOf(config);
  const files = writtenFiles(config);
  const lines = commands.flatMap(({ text }) => text.split(/[\n;]|&&/));
  const problem = 'without a rule for SSH';

  const enabler = commands.find(({ text }) => /\bufw\s+(--force\s+|-f\s+)?enable\b/.test(text));
  const mayAdmit = (line: string): boolean =>
    /\bufw\b.*\b(allow|limit)\b/.test(line) && (SSH_PORT.test(line) || /\$|incoming|\bfrom\b(?!.*\bport\b)/.test(line));
  if (enabler !== undefined && !lines.some(mayAdmit) && !files.some(({ path }) => path.startsWith('/etc/ufw/')))
    return [{ key: enabler.key, problem: `ufw is enabled ${problem}`, remedy: 'Run ufw allow 22/tcp first' }];

  const ruleset = files.find(({ path }) => path === '/etc/nftables.conf')?.text ?? '';
  if (/hook input[^}]*policy drop/.test(ruleset) && !SSH_PORT.test(ruleset) && !/include|saddr|\$/.test(ruleset))
    return [{ key: 'write_files', problem: `nftables drops input ${problem}`, remedy: 'Add tcp dport 22 accept' }];
  return [];
}

function engineConflicts(config: Mapping): Conflict[] {
  const commands = commandsOf(config);
  const found: Conflict[] = [];

  const joiner = commands.find(({ text }) => /\bdocker swarm (init|join)\s/.test(`${text} `));
  if (joiner !== undefined)
    found.push({
      key: joiner.key,
      problem: 'a command puts Docker into another swarm',
      remedy: 'Remove it, because belt joins the machine',
    });

  const daemon = [
    ...writtenFiles(config).filter(({ path }) => path === '/etc/docker/daemon.json'),
    ...commands.filter(({ text }) => text.includes('daemon.json')),
  ].find(({ text }) => /live-restore\\?"\s*:\s*true/.test(text));
  if (daemon !== undefined)
    found.push({
      key: daemon.key,
      problem: 'daemon.json enables live-restore, which is incompatible with swarm mode',
      remedy: 'Remove live-restore',
    });
  return found;
}

function powerConflicts(config: Mapping): Conflict[] {
  const { mode, condition } = mappingOf(config['power_state']);
  if ((mode !== 'poweroff' && mode !== 'halt') || isFalse(condition)) return [];
  return [{ key: 'power_state', problem: 'the machine powers itself off', remedy: 'Use mode: reboot' }];
}
