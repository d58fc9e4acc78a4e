/** Generates docs/reference/commands.md from belt's help. Each option is described once, and each command has one example. */
import { GLOBAL_OPTIONS } from '../src/cli/args/global-options.ts';
import { type HelpRow, optionRows } from '../src/cli/args/help.ts';
import { LIST } from '../src/cli/views/list.ts';
import { capitalized } from './reference-pages.ts';

export interface CommandDoc {
  readonly path: string;
  readonly usage: string;
  readonly summary: string;
  readonly flags: readonly HelpRow[];
  readonly examples: readonly string[];
}

interface OptionSet {
  readonly title: string;
  readonly flags: readonly HelpRow[];
}

/** An option that means the same in this many commands is described before the commands. */
const SHARED_FROM = 3;
const STORE_FLAGS = /^--(identity|endpoint|region|store-key)\b/;

const nameOf = ([flag]: HelpRow): string => `\`${/--\S+/.exec(flag)?.[0]}\``;
const has = (flags: readonly HelpRow[], flag: HelpRow): boolean => flags.map(String).includes(String(flag));

const optionList = (flags: readonly HelpRow[]): string[] =>
  flags.length === 0 ? [] : [...flags.map(([flag, description]) => `- \`${flag}\`: ${description}`), ''];

/** Returns the most frequent meaning of each repeated option. A command describes any other meaning itself. */
function sharedOptions(rows: readonly HelpRow[]): HelpRow[] {
  const repeated = [...Map.groupBy(rows, String).values()].filter((same) => same.length >= SHARED_FROM);
  const rarestFirst = repeated.toSorted((a, b) => a.length - b.length).flatMap((same) => same.slice(0, 1));
  return [...new Map(rarestFirst)].toSorted(([a], [b]) => a.localeCompare(b, 'en'));
}

/** Splits a command's options into the sets that it accepts whole, and the rest. */
function splitOptions(flags: readonly HelpRow[], sets: readonly OptionSet[]): { whole: OptionSet[]; rest: HelpRow[] } {
  const whole = sets.filter((set) => set.flags.every((flag) => has(flags, flag)));
  return { whole, rest: flags.filter((flag) => !whole.some((set) => has(set.flags, flag))) };
}

const aliasTarget = ({ summary }: CommandDoc): string | undefined =>
  /\((?:alias of|short for) (.+)\)$/.exec(summary)?.[1];

/** The help's first example that shows more than the command's name. */
function exampleOf({ path, examples }: CommandDoc): string | undefined {
  return examples.find((line) => line.includes(`belt ${path}`) && line !== `belt ${path}`);
}

interface Page {
  readonly commands: readonly CommandDoc[];
  readonly sets: readonly OptionSet[];
  readonly shared: readonly HelpRow[];
}

function commandSection(command: CommandDoc, { commands, sets, shared }: Page): string[] {
  const { whole, rest } = splitOptions(command.flags, sets);
  const accepted = [...rest.filter((flag) => has(shared, flag)).map(nameOf), ...whole.map(({ title }) => title)];
  const byOwner = Map.groupBy(
    rest.filter((flag) => !has(shared, flag)),
    (flag) => commands.find(({ flags }) => has(splitOptions(flags, sets).rest, flag)),
  );

  const sentences = [`${capitalized(command.summary)}.`];
  if (accepted.length > 0) sentences.push(`Accepts ${accepted.join(', ')}.`);
  for (const [owner, flags] of byOwner)
    if (owner !== command) sentences.push(`Like \`${owner?.path}\`: ${flags.map(nameOf).join(', ')}.`);

  const example = exampleOf(command);
  return [
    `### ${command.usage.slice('belt '.length)}\n`,
    `${sentences.join(' ')}\n`,
    ...optionList(byOwner.get(command) ?? []),
    ...(example === undefined ? [] : ['```sh', example, '```\n']),
  ];
}

export function commandsPage(groups: readonly (readonly [title: string, commands: readonly CommandDoc[]])[]): string {
  const all = groups.flatMap(([, entries]) => entries);
  const commands = all.filter((command) => aliasTarget(command) === undefined);
  const aliases = all.filter((command) => !commands.includes(command));

  const storeFlags = all.find(({ path }) => path === 'backup ls')?.flags.filter(([flag]) => STORE_FLAGS.test(flag));
  const sets = [
    { title: 'list options', flags: optionRows(LIST) },
    { title: 'store options', flags: storeFlags ?? [] },
  ];
  const shared = sharedOptions(commands.flatMap(({ flags }) => splitOptions(flags, sets).rest));

  return [
    '# Commands\n',
    "A RANGE is a quoted [range or selector](../getting-started.md#ranges-and-selectors), such as `'node[1:10]'`.",
    'What a command "accepts" is described in the sections on options. `belt COMMAND --help` has more examples.\n',
    ...aliases.map((alias) => `- \`belt ${alias.path}\` is an alias of \`belt ${aliasTarget(alias)}\`.`),
    '\n## Global options\n',
    ...optionList(optionRows(GLOBAL_OPTIONS)),
    ...sets.flatMap(({ title, flags }) => [`## ${capitalized(title)}\n`, ...optionList(flags)]),
    '## Shared options\n',
    ...optionList(shared),
    ...groups.flatMap(([title, entries]) => [
      `## ${title}\n`,
      ...entries
        .filter((command) => commands.includes(command))
        .flatMap((command) => commandSection(command, { commands, sets, shared })),
    ]),
  ].join('\n');
}
