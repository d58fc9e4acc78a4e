/**
 * Belt's own words of a line → the arguments of its command; every way to get it wrong ends in one `usage` error that
 * says how it is written.
 */
import { findDriver } from '../../../drivers/registry.ts';
import { BeltError, cmd } from '../../errors.ts';
import { closest } from '../../input/closest.ts';
import type { CommandArgs, CommandEntry, CommandSpec, OptionSpecs, Positional, PositionalSpecs } from './command.ts';
import { GLOBAL_OPTIONS, type GlobalFlags } from './global-options.ts';
import { type Command, DESTRUCTIVE, type Hint } from '../../hint.ts';
import { verbatim } from '../../workspace/hints/command-line.ts';
import { DESTRUCTIVE_FLAGS } from './suggest-command.ts';
import {
  type CorrectionHint,
  flagAsAssignment,
  refuseHabits,
  refuseHabitualArgument,
  refuseNegatedFlag,
  refuseOneDash,
  refuseTerminal,
} from './suggest-flags.ts';
import { matchArguments, reorderArguments } from './missing-arguments.ts';
import { translateDockerFlags } from './docker-spellings.ts';

export interface ParsedLine {
  readonly flags: GlobalFlags;
  readonly args: CommandArgs<PositionalSpecs, OptionSpecs>;
  readonly help: boolean;
}

async function configured(command: CommandSpec) {
  const { default: yargs } = await import('yargs');
  return yargs([])
    .scriptName('belt')
    .options({ ...command.options } as never)
    .options(GLOBAL_OPTIONS)
    .parserConfiguration({
      'parse-numbers': false,
      'parse-positional-numbers': false,
      'dot-notation': false,
      'duplicate-arguments-array': true,
      'greedy-arrays': false,
      'camel-case-expansion': true,
      'strip-aliased': true,
      'boolean-negation': true,
    })
    .version(false)
    .detectLocale(false)
    .help(false)
    .exitProcess(false)
    .showHelpOnFail(false);
}

/** Reads the words. Throws `usage`. */
export async function parseLine(
  entry: CommandEntry,
  command: CommandSpec,
  typed: readonly string[],
  rest: readonly string[],
): Promise<ParsedLine> {
  const own = translateDockerFlags(entry.path, command.options, typed);
  const plain = plainWords(own, { ...command.options, ...GLOBAL_OPTIONS });
  const path = entry.path.split(' ');
  const usage = (message: string): BeltError => {
    const { args } = matchArguments(entry.synopsis, plain);
    // Without one of the typed arguments, the command could act on another file, stack or machine.
    const keepsAll = [...own, ...rest].every((word) => word === '' || SEATED.test(word) || args.includes(word));
    const hint = trialOf(own, entry, command) ?? cmd`belt ${path} ${keepsAll ? args : ['--help']}`;
    return new BeltError('usage', message, { hint });
  };
  const afterwards = entry.rest === 'after-dashes' && rest.length > 0 ? ['--', ...rest] : rest;
  const mended: CorrectionHint = (wrong, right) =>
    verbatim(cmd`belt ${path} ${withFlag(own, wrong, right)} ${afterwards}`);
  if (own.includes('--help') || own.includes('-h')) {
    return { help: true, flags: {} as GlobalFlags, args: { rest: [] } as never };
  }
  const known = [...Object.keys(command.options), ...Object.keys(GLOBAL_OPTIONS)];
  refuseHabits(entry.path, own, known);
  const mends = DESTRUCTIVE.has(entry.path) ? null : mended;
  if (entry.path === 'exec') refuseTerminal(own, rest);
  refuseOneDash(own, { ...command.options, ...GLOBAL_OPTIONS }, usage, mends);
  refuseNegatedFlag(own, { ...command.options, ...GLOBAL_OPTIONS }, usage, mends);
  const parsed = await readFlags(command, own, usage, mends);
  checkOptions(parsed, command, known, usage, lacks(command, parsed) ? null : mends, (flag, value) =>
    flagAsAssignment(entry, command, own, flag, value),
  );
  if (parsed['host'] !== undefined && entry.path !== 'docker')
    throw usage('--host can only be used with belt docker: belt --host RANGE docker ARGS');
  const words = parsed._.map(String);
  const flags = own.filter((word) => !plain.includes(word));
  const { values, extra } = assign(entry, command.positionals, words, flags, usage);
  if (extra !== undefined) {
    refuseHabitualArgument(entry.path, extra);
    const message = `Unexpected argument '${extra}' for belt ${entry.path}`;
    const isFlag = command.options[extra]?.type === 'boolean' && !DESTRUCTIVE_FLAGS.has(extra) && mends !== null;
    throw isFlag ? new BeltError('usage', message, { hint: mended(extra, `--${extra}`) }) : usage(message);
  }
  const ordered = entry.path === 'create' ? null : reorderArguments(entry.synopsis, words);
  if (ordered !== null) {
    const message = `Wrong argument order: expected ${ordered.position}, but got '${ordered.wrong}'`;
    const hint = verbatim(cmd`belt ${path} ${ordered.args} ${flags}`);
    throw mends === null ? usage(message) : new BeltError('usage', message, { hint });
  }
  const args = { ...parsed, ...values, rest };
  return { help: false, flags: parsed as unknown as GlobalFlags, args: args as never };
}

/** What people call a run that changes nothing, here and elsewhere. */
const TRIAL = /^--(dry-?run|check|diff|simulate|what-?if)$/i;

/** A user who wants to see first is given no line that acts; null where no word of the line asks for that. */
function trialOf(own: readonly string[], { path }: CommandEntry, { options }: CommandSpec): Command | null {
  const trial = own.find((word) => TRIAL.test(word));
  if (trial === undefined || (path === 'network' && Object.hasOwn(options, trial.slice(2)))) return null;
  return path === 'apply' || path === 'keep' ? cmd`belt plan` : cmd`belt ${path.split(' ')} --help`;
}

/** Flags of neighbours for what has a place of its own in belt's lines. */
const SEATED = /^--(size|memory|names?|machines?|nodes?|range|topology)$/;

/** The words that are neither flags nor may be the value of one. */
function plainWords(own: readonly string[], specs: OptionSpecs): string[] {
  const switches = Object.entries(specs).filter(([, { type }]) => type === 'boolean');
  const alone = new Set(
    // Docker's `-q` has no value, also where belt has none.
    ['-q'].concat(
      switches.flatMap(([name, { alias = [] }]) => [
        `--${name}`,
        `--no-${name}`,
        ...[alias].flat().map((one) => `-${one}`),
      ]),
    ),
  );
  return own.filter((word, at) => {
    const before = own[at - 1] ?? '';
    const isAlone = !before.startsWith('-') || before.includes('=') || alone.has(before) || SEATED.test(before);
    return !word.startsWith('-') && isAlone;
  });
}

interface Words extends Record<string, unknown> {
  readonly _: readonly (string | number)[];
}

/** By yargs. */
async function readFlags(
  command: CommandSpec,
  own: readonly string[],
  usage: (message: string) => BeltError,
  mended: CorrectionHint | null,
): Promise<Words> {
  refuseValues(own, { ...command.options, ...GLOBAL_OPTIONS }, usage);
  const parser = (await configured(command)).fail((message, error) => {
    const flag = /^Not enough arguments following: (\S+)/.exec(message ?? '')?.[1];
    const [, option, given, choices] = /Argument: (\S+), Given: "(.*)", Choices: (.*)$/m.exec(message ?? '') ?? [];
    if (option !== undefined) {
      const said = `Invalid value '${given}' for --${option}: must be one of ${choices?.replaceAll('"', '')}`;
      const near = closest(given ?? '', choices?.replaceAll('"', '').split(', ') ?? []);
      throw near === null || mended === null
        ? usage(said)
        : new BeltError('usage', said, { hint: mended(given ?? '', near) });
    }
    throw error instanceof BeltError
      ? error
      : usage(flag === undefined ? message : `${flag.length === 1 ? '-' : '--'}${flag} requires a value`);
  });
  // yargs does not take a lone dash as the value of a repeatable flag.
  const lists = Object.entries(command.options).flatMap(([name, { array, alias = [] }]) =>
    array === true ? [`--${name}`, ...[alias].flat().map((one) => `-${one}`)] : [],
  );
  const takesDash = (at: number): boolean => lists.includes(own[at] ?? '') && own[at + 1] === '-';
  const words = own.flatMap((word, at) => (takesDash(at) ? `${word}=-` : takesDash(at - 1) ? [] : word));
  return parser.parseSync(words) as unknown as Words;
}

/** A switch with a value (`--json=maybe`) is a mistake that yargs reads as false. */
function refuseValues(own: readonly string[], specs: OptionSpecs, usage: (message: string) => BeltError): void {
  for (const word of own) {
    const name = /^--([^=]+)=/.exec(word)?.[1];
    if (name !== undefined && specs[name]?.type === 'boolean') throw usage(`--${name} does not take a value`);
  }
}

/** What neighbours call what belt has under another name; none of theirs has a value that belt would read. */
const NEIGHBOURS: Readonly<Record<string, string>> = {
  format: 'json',
  output: 'json',
  o: 'json',
  verbose: 'debug',
};

/** The words with one flag in the place of another, and of a neighbour's without its value. */
function withFlag(words: readonly string[], wrong: string, right: string): string[] {
  const isTheirs = Object.hasOwn(NEIGHBOURS, wrong.replace(/^-+/, ''));
  return words.flatMap((word, at) => {
    if (word === wrong) return right;
    if (word.startsWith(`${wrong}=`)) return isTheirs ? right : right + word.slice(wrong.length);
    return isTheirs && words[at - 1] === wrong && /json|table|yaml|wide|\{/.test(word) ? [] : word;
  });
}

/** The flag that was probably meant; never one that ends something. */
function nearFlag(name: string, known: readonly string[]): string | null {
  const harmless = known.filter((one) => !DESTRUCTIVE_FLAGS.has(one));
  return (Object.hasOwn(NEIGHBOURS, name) ? NEIGHBOURS[name] : null) ?? closest(name, harmless);
}

/** What yargs lets pass: flags that do not exist, and flags given twice or empty where one value is meant. */
function checkOptions(
  parsed: Record<string, unknown>,
  command: CommandSpec,
  known: readonly string[],
  usage: (message: string) => BeltError,
  mended: CorrectionHint | null,
  asWord: (flag: string, value: string) => Hint | null,
): void {
  const specs: OptionSpecs = { ...command.options, ...GLOBAL_OPTIONS };
  const spelled = new Set(known.flatMap((name) => [name, camel(name), ...[specs[name]?.alias ?? []].flat()]));
  for (const [name, value] of Object.entries(parsed)) {
    if (name === '_' || name === '$0') continue;
    if (!spelled.has(name)) {
      const wrong = `${name.length === 1 ? '-' : '--'}${name}`;
      const near = nearFlag(name, known);
      const hint = near === null && typeof value === 'string' ? asWord(wrong, value) : null;
      if (hint !== null) throw new BeltError('usage', `Unknown flag '${wrong}'`, { hint });
      const message = `Unknown flag '${wrong}'${near === null ? '' : `. Did you mean '--${near}'?`}`;
      if (near === null || mended === null) throw usage(message);
      throw new BeltError('usage', message, { hint: mended(wrong, `--${near}`) });
    }
    const lack = specs[name] === undefined ? null : lackOf(value, specs[name]);
    if (lack !== null) throw usage(`--${name} ${lack}`);
  }
}

/** What is wrong with a flag's value, null where nothing is. */
function lackOf(value: unknown, { type, array, requiresArg, allowsEmpty }: OptionSpecs[string]): string | null {
  if (Array.isArray(value) && type !== 'array' && array !== true) return 'can only be specified once';
  // `requiresArg: false`: a flag that may stand without its value.
  if (type === 'string' && value === '' && requiresArg !== false && allowsEmpty !== true) return 'requires a value';
  return type === 'number' && typeof value === 'number' && !Number.isFinite(value) ? 'requires a number' : null;
}

function camel(name: string): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/** Whether words are missing besides, so that the line would be wrong with its flags put right. */
function lacks({ positionals }: CommandSpec, given: Words): boolean {
  const needed = Object.values(positionals).filter((kind) => kind === 'one' || kind === 'many').length;
  return given._.length < needed;
}

/** Words to positionals, in order, and the first that is too many. Throws `usage` for one that is missing. */
function assign(
  entry: CommandEntry,
  specs: PositionalSpecs,
  words: readonly string[],
  flags: readonly string[],
  usage: (message: string) => BeltError,
): { readonly values: Readonly<Record<string, unknown>>; readonly extra: string | undefined } {
  const values: Record<string, unknown> = {};
  const called = entry.synopsis.split(' ').map((word) => word.replace(/[[\]…]/g, ''));
  const lack = (index: number): BeltError => {
    const { missing, args } = matchArguments(entry.synopsis, words);
    const at = flags.findIndex((flag) => flag === '--driver' || flag === '-d');
    const isNone = at >= 0 && findDriver(flags[at + 1] ?? '', process.env) === undefined;
    const kept = isNone ? flags.toSpliced(at, 2) : flags;
    const hint = cmd`belt ${entry.path.split(' ')} ${args} ${kept}`;
    return new BeltError('usage', `Missing argument ${missing ?? called[index]}`, { hint });
  };
  let at = 0;
  for (const [index, [name, kind]] of Object.entries(specs).entries()) {
    if (takesList(kind)) {
      values[name] = words.slice(at);
      if (kind === 'many' && at >= words.length) throw lack(index);
      at = words.length;
    } else {
      if (kind === 'one' && words[at] === undefined) throw lack(index);
      if (words[at] === '') throw usage(`${called[index]} must not be empty`);
      values[name] = words[at];
      at += 1;
    }
  }
  return { values, extra: words[at] };
}

function takesList(kind: Positional): boolean {
  return kind === 'many' || kind === 'any';
}
