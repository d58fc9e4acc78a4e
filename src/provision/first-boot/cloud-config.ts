/** The parts of a user's cloud-config that decide how belt reaches the machine. Pure. */

/** A YAML mapping in which every scalar is a string. */
export type Mapping = Readonly<Record<string, unknown>>;

/** A text that the first boot runs or writes, with the top-level key that has it. */
export interface Source {
  readonly key: string;
  readonly text: string;
}

export interface WrittenFile extends Source {
  readonly path: string;
}

export interface Conflict {
  /** The top-level key of the cloud-config. */
  readonly key: string;
  readonly problem: string;
  readonly remedy: string;
}

/** Tools that ban an address after a few rejected logins. */
export const BAN_TOOLS = /fail2ban|sshguard|crowdsec/i;

export const mappingOf = (value: unknown): Mapping =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Mapping) : {};

export const listOf = (value: unknown): readonly unknown[] => (value == null ? [] : [value].flat());

export const isTrue = (value: unknown): boolean => /^(true|yes|on|1)$/i.test(String(value));
export const isFalse = (value: unknown): boolean => /^(false|no|off|0)$/i.test(String(value));

/** A comma-separated string is a list too. */
export const namesIn = (value: unknown): string[] =>
  listOf(value).flatMap((item) => (typeof item === 'string' ? item.split(',').map((name) => name.trim()) : []));

/** Compressed files count as empty. */
export function writtenFiles(config: Mapping): WrittenFile[] {
  return listOf(config['write_files']).map((item) => {
    const { path, content = '', encoding = '' } = mappingOf(item);
    const text = /64/.test(String(encoding)) ? Buffer.from(String(content), 'base64').toString() : String(content);
    return { key: 'write_files', path: String(path), text: /^gz/i.test(String(encoding)) ? '' : text };
  });
}

function commandText(command: unknown): string {
  if (!Array.isArray(command)) return String(command);
  return command.map((word) => (/\s/.test(word) ? `'${word}'` : word)).join(' ');
}

/** The boot's commands, and the scripts that it writes and names in a command. Comment lines are left out. */
export function commandsOf(config: Mapping): Source[] {
  const commands = ['bootcmd', 'runcmd'].flatMap((key) =>
    listOf(config[key]).map((command) => ({ key, text: commandText(command) })),
  );
  const scripts = writtenFiles(config).filter(
    ({ path, text }) => text.startsWith('#!') && commands.some((command) => command.text.includes(path)),
  );
  return [...commands, ...scripts].map(({ key, text }) => ({ key, text: text.replaceAll(/^\s*#.*/gm, '') }));
}

/** The entry that replaces the image's default user, if the file has one. */
export function defaultUserOf(config: Mapping): Mapping {
  const { user } = config;
  const legacy = mappingOf(mappingOf(config['system_info'])['default_user']);
  return { ...legacy, ...(typeof user === 'string' ? { name: user } : mappingOf(user)) };
}

export const declaredUsers = (config: Mapping): Mapping[] =>
  listOf(config['users'])
    .map(mappingOf)
    .filter(({ name }) => typeof name === 'string');
