/** Hints: what an operator can do about an error, as commands and text. Pure. */

/** One argument of a suggested command. A string is always quoted when it is printed. */
export type Argument =
  | string
  /** A value that the command line fills in from the current cluster, such as `range`. */
  | { readonly placeholder: string }
  /** Shell syntax that belt wrote itself, such as `&&`. It is printed without quotes. */
  | { readonly shell: string };

/** A program and its arguments. */
export type Command = readonly Argument[];

export interface Hint {
  /** Alternative commands, the most useful first. */
  readonly commands?: readonly Command[] | undefined;
  /** Advice that is not a command. It is printed after the error message and never parsed. */
  readonly text?: string | undefined;
  /** Suggests rerunning the command that failed, unless that command is destructive. */
  readonly rerun?: true | undefined;
  /** Prints the commands as they are, even destructive ones, and prefers them to a guessed correction. */
  readonly verbatim?: true | undefined;
}

/** A hint, or a shorthand for a hint with one command or with text only. */
export type HintInput = Hint | Command | string;

const isCommand = (hint: HintInput): hint is Command => Array.isArray(hint);

export function toHint(hint: HintInput): Hint {
  return typeof hint === 'string' ? { text: hint } : isCommand(hint) ? { commands: [hint] } : hint;
}

/**
 * Builds a command. Only the literal text is split into arguments, so an interpolated value always stays within one
 * argument, and an interpolated array adds its elements. In the literal text, `<range>` is a placeholder, and
 * operators and words that start with `$` or `~` are shell syntax.
 */
export function cmd(literals: TemplateStringsArray, ...values: readonly (Argument | number | Command)[]): Command {
  // NUL cannot occur in the literal text, so it marks the position of each value.
  const pending = [...values];
  return literals
    .join('\0')
    .split(/\s+/)
    .flatMap((word): Command => {
      const own = pending.splice(0, word.split('\0').length - 1);
      if (word === '\0' && typeof own[0] === 'object') return own.flat() as Command;
      if (/<[a-z-]+>/.test(word)) return [{ placeholder: word.replaceAll(/[<>\0]/g, '') }];
      if (own.length === 0 && /^(&&|[|<>])$|^"?[$~]/.test(word)) return [{ shell: word }];
      return word === '' ? [] : [word.replaceAll('\0', () => String(own.shift()))];
    });
}

/** The advice for whatever `belt recover` has a plan for. It asks before it changes anything. */
export const RECOVER: Command = ['belt', 'recover'];

/** Quotes an argument for a POSIX shell, if it needs quotes. */
export function quoted(word: string): string {
  return /^[A-Za-z0-9_@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** Marks text that is not belt's own. After a colon, the output leaves the commands in it as they are. */
export const quotation = (text: string): string => `"${text.replaceAll('"', "'")}"`;

/** Prints a command for a POSIX shell. Placeholders that were not filled in are printed in capitals. */
export function formatCommand(command: Command): string {
  const format = (one: Argument): string =>
    typeof one === 'string' ? quoted(one) : 'shell' in one ? one.shell : one.placeholder.toUpperCase();
  return command.map(format).join(' ');
}

/** Prints a hint on one line. This is the form of `next` in JSON and on the wire. */
export function formatHint(hint: HintInput): string {
  const { commands = [], rerun, text = rerun ? 'Rerun the command.' : '' } = toHint(hint);
  return [commands.map(formatCommand).join('; '), text].filter((part) => part !== '').join('; ');
}

/** Commands that destroy machines, members, data or certificates. belt never suggests one of them for a typo. */
export const DESTRUCTIVE: ReadonlySet<string> = new Set([
  ...['rm', 'kill', 'stop', 'restart', 'pause', 'resize', 'cluster rm', 'snapshot rm', 'certs rotate', 'group rm'],
  ...['stack rm', 'stack rollback', 'image prune', 'volume rm', 'volume move', 'cluster detach'],
  'destroy',
  ...[
    'backup restore',
    'backup rm',
    'backup prune',
    'certs revoke',
    'monitor rm',
    'proxy disable',
    'disk rm',
    'disk use',
  ],
  ...['leave', 'demote', 'remove', 'replace', 'restore', 'rebuild', 'upgrade'].map((verb) => `swarm ${verb}`),
]);

/** The one or two words after `belt` and its global flags that name a command. Empty for other programs. */
export function commandWords([program, ...args]: Command): string[] {
  while (typeof args[0] === 'string' && args[0].startsWith('-')) args.splice(0, 2);
  const end = args.findIndex((word) => typeof word !== 'string' || !/^[a-z][a-z-]*$/.test(word));
  return program === 'belt' ? (args.slice(0, end < 0 ? 2 : Math.min(end, 2)) as string[]) : [];
}

/**
 * Replaces a destructive command with its help, unless it is a dry run. `certs rotate` is kept unless `isUsage`,
 * because a failure names it only to finish an interrupted rotation.
 */
export function withoutDestructive(command: Command, isUsage = true): Command {
  const words = commandWords(command);
  const path = [words.join(' '), words[0] ?? ''].find((one) => DESTRUCTIVE.has(one));
  const isSafe = path === undefined || command.at(-1) === '--dry-run' || (path === 'certs rotate' && !isUsage);
  return isSafe ? command : ['belt', ...path.split(' '), '--help'];
}

/** Replaces a belt command that still has placeholders with its help. */
export function withoutPlaceholders(command: Command): Command {
  const isOpen = command[0] === 'belt' && command.some((one) => typeof one === 'object' && 'placeholder' in one);
  return isOpen ? ['belt', ...commandWords(command), '--help'] : command;
}
