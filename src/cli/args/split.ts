/**
 * Which command a line is, and what of the line belt reads at all. Done before yargs sees anything, because what
 * follows `docker`, `ssh NAME` and `exec … --` belongs to another program, `--help`, `--host` and `-p` among it. Pure.
 */
import { BeltError } from '../../errors.ts';
import type { CommandEntry } from './command.ts';
import { valuedFlags } from './global-options.ts';
import { unknownCommand } from './suggest-command.ts';
import { isTypographic, toAscii } from './typographic.ts';
import { DESTRUCTIVE } from '../../hint.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';
import { DOCKER_SPELLINGS } from './docker-spellings.ts';

export interface SplitLine<Entry extends CommandEntry> {
  /** Null: no command was named (`belt`, `belt --help`, `belt --version`). */
  readonly entry: Entry | null;
  /** A group of commands was named without its second word (`belt cluster`). */
  readonly group: string | null;
  /** Belt's own words, the command's name left out. */
  readonly own: readonly string[];
  /** Untouched. */
  readonly rest: readonly string[];
}

const VALUED = new Set(valuedFlags());

/** Splits a command line. Throws `usage` for a command that does not exist, and for marks of print in belt's words. */
export function splitLine<Entry extends CommandEntry>(
  argv: readonly string[],
  entries: readonly Entry[],
): SplitLine<Entry> {
  const first = argv[nextWord(argv, 0) ?? argv.length] ?? '';
  const line = isTypographic(first) ? null : split(argv, entries);
  const word = line === null ? first : line.own.find(isTypographic);
  if (line !== null && word === undefined) return line;
  const typed = argv.map((one, at) => (argv.slice(0, at).includes('--') ? one : toAscii(one)));
  const { entry } = split(typed, entries);
  throw new BeltError('usage', `'${word}' starts with a typographic dash or quote. Use the plain ASCII character.`, {
    hint: verbatim([
      'belt',
      ...(entry !== null && DESTRUCTIVE.has(entry.path) ? [...entry.path.split(' '), '--help'] : typed),
    ]),
  });
}

function split<Entry extends CommandEntry>(argv: readonly string[], entries: readonly Entry[]): SplitLine<Entry> {
  const first = nextWord(argv, 0);
  if (first === null) return { entry: null, group: null, own: argv, rest: [] };
  const word = argv[first] ?? '';
  if (word === 'help') return splitHelp([...argv.slice(0, first), ...argv.slice(first + 1)], entries);
  if (word === 'version')
    return {
      entry: null,
      group: null,
      own: [...argv.slice(0, first), ...argv.slice(first + 1), '--version'],
      rest: [],
    };
  const before = argv.slice(0, first);
  const single = entries.find((entry) => entry.path === word);
  const group = entries.filter((entry) => entry.path.startsWith(`${word} `));
  const second = nextWord(argv, first + 1);
  const spelled = second === null ? undefined : DOCKER_SPELLINGS.get(`${word} ${argv[second]}`);
  const alias = entries.find(({ path }) => path === spelled);
  if (alias !== undefined && second !== null)
    return cut(alias, [...before, ...argv.slice(first + 1, second)], argv.slice(second + 1));
  // `snapshot` is a command, and `snapshot ls` another.
  if (single !== undefined && !group.some(({ path }) => second !== null && path === `${word} ${argv[second]}`))
    return cut(single, before, argv.slice(first + 1));
  if (word === 'node' && second !== null)
    throw unknownCommand([word, argv[second] ?? ''], argv.slice(second + 1), entries);
  if (group.length === 0 && word !== 'node') throw unknownCommand([word], argv.slice(first + 1), entries);
  if (second === null) return { entry: null, group: word, own: [...before, ...argv.slice(first + 1)], rest: [] };
  const entry = group.find((candidate) => candidate.path === `${word} ${argv[second]}`);
  if (entry === undefined) throw unknownCommand([word, argv[second] ?? ''], argv.slice(second + 1), group);
  return cut(entry, [...before, ...argv.slice(first + 1, second)], argv.slice(second + 1));
}

/** The index of the next word that is no flag and no flag's value, null when there is none. */
function nextWord(argv: readonly string[], from: number): number | null {
  for (let at = from; at < argv.length; at += 1) {
    const token = argv[at] ?? '';
    if (token === '--') return null;
    if (VALUED.has(token)) at += 1;
    else if (!token.startsWith('-') || token === '-') return at;
  }
  return null;
}

function cut<Entry extends CommandEntry>(
  entry: Entry,
  before: readonly string[],
  after: readonly string[],
): SplitLine<Entry> {
  const none = { entry, group: null };
  if (entry.rest === 'all') return { ...none, own: before, rest: after };
  if (entry.rest === 'after-name') {
    const name = nextWord(after, 0);
    const end = name === null ? after.length : name + 1;
    // `ssh NAME -- COMMAND`, as OpenSSH reads it.
    const rest = after[end] === '--' ? after.slice(end + 1) : after.slice(end);
    return { ...none, own: [...before, ...after.slice(0, end)], rest };
  }
  if (entry.rest === 'after-dashes') {
    const dashes = after.indexOf('--');
    if (dashes >= 0) return { ...none, own: [...before, ...after.slice(0, dashes)], rest: after.slice(dashes + 1) };
  }
  return { ...none, own: [...before, ...after], rest: [] };
}

/** `belt help [COMMAND…]` is `belt [COMMAND…] --help`, also in the line for a mistyped one. */
function splitHelp<Entry extends CommandEntry>(argv: readonly string[], entries: readonly Entry[]): SplitLine<Entry> {
  const line = split([...argv, '--help'], entries);
  return { ...line, own: [...line.own, '--help'], rest: [] };
}
