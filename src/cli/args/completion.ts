/** Computes shell completions. */
import { SHELLS } from './completion-scripts.ts';
import type { CommandEntry, OptionSpecs } from './command.ts';
import { GLOBAL_OPTIONS, valuedFlags } from './global-options.ts';

interface Completion {
  readonly word: string;
  /** A description, or empty. */
  readonly summary: string;
}

/** Names from the local state. Completion never contacts a cloud. */
export interface KnownNames {
  readonly clusters: readonly string[];
  readonly drivers: readonly string[];
  /** The machines of a cluster. Null selects the current cluster. */
  machinesOf(cluster: string | null): readonly string[];
  /** Machines with the same prefix as one range: `node[1:10]`. */
  rangesOf(cluster: string | null): readonly string[];
  /** The regions of its machines. */
  regionsOf(cluster: string | null): readonly string[];
}

const SIZES = ['512mb', '1gb', '2gb', '4gb', '8gb', '16gb', '32gb'];
/** Commands whose NAME or RANGE is not an existing machine. */
const CLUSTERS: ReadonlySet<string> = new Set(['cluster use', 'cluster rm', 'use']);
const NEW_NAMES: ReadonlySet<string> = new Set(['cluster new', 'create', 'certs operator']);

/** Completes the value of a flag, or returns null if `last` is not one. */
function flagValues(
  before: readonly string[],
  last: string,
  specs: OptionSpecs,
  known: KnownNames,
): Completion[] | null {
  const [, inline = ''] = /^(--[a-z-]+=)/.exec(last) ?? [];
  const flag = nameOf(inline === '' ? (before.at(-1) ?? '') : inline.slice(0, -1), specs);
  if (flag === null || specs[flag]?.type === 'boolean') return null;
  const given = /^(host|region)$/.test(flag) ? last.slice(inline.length) : '';
  const prefix = inline + given.slice(0, given.lastIndexOf(',') + 1);
  return valuesOf(flag, specs, known, clusterIn(before)).map((value) => completion(prefix + value));
}

const flagsIn = (specs: OptionSpecs): Completion[] =>
  Object.entries(specs).map(([name, { describe = '' }]) => completion(`--${name}`, describe));

const SELECTOR_VALUES: Readonly<Record<string, readonly string[]>> = {
  role: ['manager', 'worker', 'machine'],
  availability: ['active', 'pause', 'drain'],
};

/** Completes the value of a selector such as `@role=w`. */
function selectorCompletions(word: string, known: KnownNames, cluster: string | null): Completion[] {
  const [, prefix = '', key = ''] = /^(.*@([a-z]+)=)[^@,=]*$/.exec(word) ?? [];
  const values = { ...SELECTOR_VALUES, region: known.regionsOf(cluster), driver: known.drivers };
  const keyValues = Object.entries(values).find(([name]) => name === key)?.[1] ?? [];
  return keyValues.map((value) => completion(prefix + value));
}

/** bash splits words at `=`, `:` and `@`. This joins them again. */
function rejoined(typed: readonly string[]): string[] {
  const words: string[] = [];
  for (const [at, word] of typed.entries()) {
    const continues = /^[=:]$/.test(word) || (/^[=:@]$/.test(typed[at - 1] ?? '') && word !== '');
    words.push(continues ? `${words.pop() ?? ''}${word}` : word);
  }
  return words;
}

/** Completes the last of `typed`, the arguments up to the cursor. With no result, the shell completes file names. */
export async function completionsFor(
  typed: readonly string[],
  entries: readonly CommandEntry[],
  known: KnownNames,
): Promise<Completion[]> {
  const words = rejoined(typed);
  const [whole = '', piece = ''] = [words.at(-1), typed.at(-1)];
  // bash replaces only the text after the last `=` or `:`.
  const kept = whole === piece ? 0 : Math.max(whole.lastIndexOf('='), whole.lastIndexOf(':')) + 1;
  const completions = await wholeWordCompletions(words, entries, known);
  return completions.map(({ word, summary }) => completion(word.slice(kept), summary));
}

async function wholeWordCompletions(
  words: readonly string[],
  entries: readonly CommandEntry[],
  known: KnownNames,
): Promise<Completion[]> {
  const last = words.at(-1) ?? '';
  const before = words.slice(0, -1);
  const { entry, group } = commandOf(positionalArgs(before, valuedFlags()), entries);
  // Loading a command is the slowest part of a completion, so it happens only for flags.
  const hasFlags = words.some((word) => word.startsWith('-'));
  const options = entry === null || !hasFlags ? {} : (await entry.load()).command.options;
  const specs: OptionSpecs = { ...options, ...GLOBAL_OPTIONS };
  const commandArgs = positionalArgs(before, valuedIn(specs)).slice(entry?.path.split(' ').length ?? 0);
  if (entry !== null && isPassthrough(entry, before, commandArgs)) return [];

  if (last.includes('@')) return matching(selectorCompletions(last, known, clusterIn(before)), last);
  const values = flagValues(before, last, specs, known);
  if (values !== null) return matching(values, last);
  if (last.startsWith('-')) return matching(flagsIn(specs), last);
  const second = subcommandCompletions(group, entries);
  if (entry === null) return matching(group === '' ? commandCompletions(entries) : second, last);
  // Names also occur in lists: `mg0,node1`.
  const listed = last.slice(0, last.lastIndexOf(',') + 1);
  const names = positionals(entry, commandArgs.length, known, clusterIn(before)).map((name) =>
    completion(listed + name),
  );
  return matching([...second, ...names], last);
}

const completion = (word: string, summary = ''): Completion => ({ word, summary });
const matching = (completions: readonly Completion[], prefix: string): Completion[] =>
  completions.filter(({ word }) => word.startsWith(prefix));

/** Arguments that are neither flags nor their values. */
function positionalArgs(words: readonly string[], valued: readonly string[]): string[] {
  return words.filter((word, at) => !word.startsWith('-') && !valued.includes(words[at - 1] ?? ''));
}

function valuedIn(specs: OptionSpecs): string[] {
  return Object.entries(specs).flatMap(([name, { type, alias }]) =>
    type === 'boolean' ? [] : [`--${name}`, ...[alias ?? []].flat().map(dashed)],
  );
}

/**
 * The command that the first words name, and the group of the next word: '' before the first word, 'none' after the
 * second.
 */
function commandOf(
  [...words]: readonly string[],
  entries: readonly CommandEntry[],
): { readonly entry: CommandEntry | null; readonly group: string } {
  const [first = '', second = ''] = words[0] === 'help' ? words.slice(1) : words;
  const byPath = (path: string): CommandEntry | undefined => entries.find((entry) => entry.path === path);
  return { entry: byPath(`${first} ${second}`) ?? byPath(first) ?? null, group: second === '' ? first : 'none' };
}

/** Whether the cursor is in the arguments of another program: docker, or a remote command. */
function isPassthrough({ rest }: CommandEntry, before: readonly string[], commandArgs: readonly string[]): boolean {
  return (
    rest === 'all' ||
    (rest === 'after-name' && commandArgs.length > 0) ||
    (rest === 'after-dashes' && before.includes('--'))
  );
}

/** The name of the option that a long or short flag refers to. */
function nameOf(word: string, specs: OptionSpecs): string | null {
  const matchesFlag = ([name, { alias }]: [string, OptionSpecs[string]]): boolean =>
    word === `--${name}` || [alias ?? []].flat().some((other) => word === dashed(other));
  return Object.entries(specs).find(matchesFlag)?.[0] ?? null;
}

function clusterIn(words: readonly string[]): string | null {
  const at = words.indexOf('--cluster');
  return (at < 0 ? words.find((word) => word.startsWith('--cluster='))?.slice(10) : words[at + 1]) ?? null;
}

function valuesOf(flag: string, specs: OptionSpecs, known: KnownNames, cluster: string | null): readonly string[] {
  if (flag === 'cluster') return known.clusters;
  if (flag === 'driver') return known.drivers;
  if (flag === 'host') return [...known.machinesOf(cluster), ...known.rangesOf(cluster)];
  if (flag === 'region') return known.regionsOf(cluster);
  return (specs[flag]?.choices ?? []).map(String);
}

function commandCompletions(entries: readonly CommandEntry[]): Completion[] {
  const words = new Map<string, string>();
  for (const { path, summary } of entries) {
    const [first = '', second] = path.split(' ');
    if (!words.has(first)) words.set(first, second === undefined ? summary : `${first} commands`);
  }
  return [...words].map(([word, summary]) => completion(word, summary));
}

function subcommandCompletions(group: string, entries: readonly CommandEntry[]): Completion[] {
  const subcommands = entries.filter((entry) => entry.path.startsWith(`${group} `));
  return subcommands.map(({ path, summary }) => completion(path.slice(group.length + 1), summary));
}

/** Completes the positional argument at index `at`. A list in the synopsis takes all later arguments. */
function positionals(
  { path, synopsis }: CommandEntry,
  at: number,
  known: KnownNames,
  cluster: string | null,
): readonly string[] {
  const positions = synopsis.split(' ').map((word) => word.replace(/[[\]]/g, ''));
  const list = positions.findIndex((position) => position.endsWith('…'));
  const position = (positions[list < 0 ? at : Math.min(at, list)] ?? '').replace('…', '');
  // In `FILE|latest`, only the lower-case choices are literal.
  if (position.includes('|')) return position.split('|').filter((word) => /^[a-z]/.test(word));
  if (position === 'SHELL') return SHELLS;
  if (position === 'SIZE') return SIZES;
  if (position === 'DRIVER') return known.drivers;
  if (CLUSTERS.has(path)) return known.clusters;
  if (position === 'SOURCE' || position === 'TARGET') return known.machinesOf(cluster).map((name) => `${name}:`);
  const isMachine = /^(RANGE|NAME|NODE|MANAGER|OLD|NEW)$/.test(position) && !NEW_NAMES.has(path);
  if (!isMachine) return [];
  return [...known.machinesOf(cluster), ...(position === 'RANGE' ? known.rangesOf(cluster) : [])];
}

const dashed = (name: string): string => `${name.length === 1 ? '-' : '--'}${name}`;
