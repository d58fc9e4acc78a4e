/**
 * Finds what in a user's cloud-config would lock belt out of the machine, or keep it from becoming a node. Pure.
 *
 * Commands can do anything, so this only recognizes the usual forms, and accepts a file when in doubt. The first
 * bootstrap then proves the login on the machine itself (`swarm/client/first-boot.ts`).
 */
import { matchesSshPattern } from '../../input/wildcards.ts';
import { isPrivate, overlaps, parseCidr } from '../../net/cidr.ts';
import { ALGORITHMS } from '../../ssh/algorithms.ts';
import {
  BAN_TOOLS,
  type Conflict,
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
import { findTypos } from './typos.ts';

/** The user that belt logs in as. Null for the image's default user, whose name belt learns later. */
type Login = string | null;

const IMAGE_USERS = ['ubuntu', 'admin', 'debian', 'ec2-user', 'rocky', 'almalinux', 'fedora', 'centos', 'cloud-user'];

/** `operators` has the addresses that belt logs in from. It is empty if they are unknown. */
export function findConflicts(config: Mapping, login: Login, operators: readonly string[]): Conflict[] {
  const closed = closedLogin(config, login);
  return [
    ...findTypos(config),
    ...(closed.length > 0 ? closed : unusableLogin(config, login)),
    ...sshdConflicts(config),
    ...firewallConflicts(config, operators),
    ...engineConflicts(config),
    ...powerConflicts(config),
  ];
}

/** Whether one of sshd's patterns may match. A shell variable can have any value. */
function mayMatch(pattern: string, name: string): boolean {
  return /[$`]/.test(pattern) || matchesSshPattern(pattern, name);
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
    if (isTrue(config['disable_root'])) causes.push([['disable_root'], 'this setting']);
  }
  if (login === null && typeof renamed === 'string' && !IMAGE_USERS.includes(renamed))
    causes.push([['user' in config ? 'user' : 'system_info'], 'another default user']);

  const [[key] = [], setting] = causes.find(([keys]) => keys.length > 0) ?? [];
  if (key === undefined) return [];

  const problem = `${setting} disables SSH login for ${login ?? "the image's default user"}, which belt logs in as`;
  if (entryOf(config, login) !== undefined && login !== 'root')
    return [{ key, problem, remedy: `Admit ${login} in ${setting}, or set ssh_user to another user` }];

  const sshUser = otherLogin(config, login);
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
  if (installsShell(config, entry) && BAN_TOOLS.test(JSON.stringify(config)))
    found.push({
      key: 'users',
      problem: `sshd rejects ${login} until its shell is installed, and waiting for that could get you banned`,
      remedy: 'Set shell: /bin/bash, and change it with chsh in runcmd',
    });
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

function installsShell(config: Mapping, entry: Mapping | undefined): boolean {
  const shell = String(entry?.['shell']).split('/').at(-1);
  return shell !== 'bash' && listOf(config['packages']).flat().includes(shell);
}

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

/** Whether a rule of ufw admits only a public address that no operator has. A private one may be a bastion's. */
function excludesOperators(rule: string, operators: readonly string[]): boolean {
  const text = /\bfrom\s+([\d./]+)(\s|$)/.exec(rule)?.[1] ?? '';
  const source = parseCidr(text);
  if (source === null || operators.length === 0 || isPrivate(text.replace(/\/.*/, ''))) return false;
  return operators.map(parseCidr).every((operator) => operator !== null && !overlaps(source, operator));
}

function firewallConflicts(config: Mapping, operators: readonly string[]): Conflict[] {
  const commands = commandsOf(config);
  const files = writtenFiles(config);
  const lines = commands.flatMap(({ text }) => text.split(/[\n;]|&&/));
  const problem = 'without a rule for SSH';

  const enabler = commands.find(({ text }) => /\bufw\s+(--force\s+|-f\s+)?enable\b/.test(text));
  const mayAdmit = (line: string): boolean =>
    /\bufw\b.*\b(allow|limit)\b/.test(line) && (SSH_PORT.test(line) || /\$|incoming|\bfrom\b(?!.*\bport\b)/.test(line));
  if (enabler !== undefined && !files.some(({ path }) => path.startsWith('/etc/ufw/'))) {
    const { key } = enabler;
    const rules = lines.filter(mayAdmit);
    if (rules.length === 0)
      return [{ key, problem: `ufw is enabled ${problem}`, remedy: 'Run ufw allow 22/tcp first' }];
    if (rules.every((rule) => excludesOperators(rule, operators)))
      return [{ key, problem: 'ufw admits SSH from no address in allow_from', remedy: 'Run ufw allow 22/tcp instead' }];
  }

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
