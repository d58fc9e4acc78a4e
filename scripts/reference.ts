/**
 * `npm run build:reference` writes the generated files: the reference pages, the JSON Schemas, and snapshots of belt's
 * output at four terminal widths. A test checks that they are up to date. The build writes the man page.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { COMMAND_GROUPS } from '../src/cli/commands.ts';
import { ERROR_CODES, EXIT } from '../src/errors.ts';
import type { CommandEntry } from '../src/cli/args/command.ts';
import { GLOBAL_OPTIONS } from '../src/cli/args/global-options.ts';
import { type HelpRow, optionRows } from '../src/cli/args/help.ts';
import { LIST } from '../src/cli/views/list.ts';
import { capitalized, configurationPage, errorsPage } from './reference-pages.ts';
import { schemaTexts } from './schemas.ts';
import { composePage } from './compose-page.ts';
import { labelsPage } from './labels-page.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

interface CommandDoc {
  readonly path: string;
  readonly usage: string;
  readonly summary: string;
  readonly flags: readonly HelpRow[];
  readonly examples: readonly string[];
}

async function describeCommand(entry: CommandEntry): Promise<CommandDoc> {
  const { command } = await entry.load();
  return {
    path: entry.path,
    usage: `belt ${entry.path} ${entry.synopsis}`.trim(),
    summary: entry.summary,
    flags: optionRows(command.options),
    examples: command.examples ?? [],
  };
}

async function describeAllCommands(): Promise<readonly (readonly [title: string, commands: readonly CommandDoc[]])[]> {
  const groups: [string, CommandDoc[]][] = [];
  for (const { title, entries } of COMMAND_GROUPS) {
    const commands: CommandDoc[] = [];
    for (const entry of entries) commands.push(await describeCommand(entry));
    groups.push([title, commands]);
  }
  return groups;
}

const globalOptionRows = (): HelpRow[] => optionRows(GLOBAL_OPTIONS);

/** An option that means the same in this many commands is described only once. */
const SHARED_FROM = 3;

const optionList = (flags: readonly HelpRow[]): string[] =>
  flags.length === 0 ? [] : [...flags.map(([flag, description]) => `- \`${flag}\`: ${description}`), ''];

/** Options that give something up. Each command states what that is. */
const CONSENT = /--(force|allow-|accept-|overwrite|dissolve|revert|without-)/;

/** Returns the most frequent meaning of each repeated option. A command describes any other meaning itself. */
function sharedOptions(commands: readonly CommandDoc[]): HelpRow[] {
  const rows = commands.flatMap(({ flags }) => flags).filter(([flag]) => !CONSENT.test(flag));
  const repeated = [...Map.groupBy(rows, String).values()].filter((same) => same.length >= SHARED_FROM);
  const rarestFirst = repeated.toSorted((a, b) => a.length - b.length).flatMap((same) => same.slice(0, 1));
  return [...new Map(rarestFirst)].toSorted(([a], [b]) => a.localeCompare(b, 'en'));
}

function commandSection(
  { path: name, usage, summary, flags, examples }: CommandDoc,
  shared: readonly HelpRow[],
): string[] {
  const listFlags = optionRows(LIST).map(String);
  const isList = listFlags.every((flag) => flags.map(String).includes(flag));
  const others = flags.filter((flag) => !(isList && listFlags.includes(String(flag))));
  const isShared = (flag: HelpRow): boolean => shared.map(String).includes(String(flag));

  const accepted = others.filter(isShared).map(([flag]) => `\`${/--\S+/.exec(flag)?.[0]}\``);
  if (isList) accepted.push('[list options](#list-options)');

  const sentences = [`${capitalized(summary)}.`];
  if (usage !== `belt ${name}`) sentences.push(`Arguments: \`${usage.slice(`belt ${name} `.length)}\`.`);
  if (accepted.length > 0) sentences.push(`Accepts ${accepted.join(', ')}.`);

  return [
    `### belt ${name}\n`,
    `${sentences.join(' ')}\n`,
    ...optionList(others.filter((flag) => !isShared(flag))),
    ...(examples.length === 0 ? [] : ['```sh', ...examples, '```\n']),
  ];
}

async function commandsPage(): Promise<string> {
  const groups = await describeAllCommands();
  const listFlags = optionRows(LIST).map(String);
  const shared = sharedOptions(groups.flatMap(([, commands]) => commands)).filter(
    (flag) => !listFlags.includes(String(flag)),
  );

  return [
    '# Commands\n',
    "A RANGE is a quoted [range or selector](../getting-started.md#ranges-and-selectors), such as `'node[1:10]'`.",
    'Options without a description are [shared](#shared-options).',
    "This page is generated from belt's help by `npm run build:reference`.\n",
    '## Global options\n',
    ...optionList(globalOptionRows()),
    '## List options\n',
    ...optionList(optionRows(LIST)),
    '## Shared options\n',
    ...optionList(shared),
    ...groups.flatMap(([title, commands]) => [
      `## ${title}\n`,
      ...commands.flatMap((command) => commandSection(command, shared)),
    ]),
  ].join('\n');
}

/** Generates the man page `belt(1)`. */
export async function manPage(version: string): Promise<string> {
  const escapeRoff = (text: string): string =>
    text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll("'", '\\(aq').replace(/^\./, '\\&.');
  const flags = (all: readonly HelpRow[]): string[] =>
    all.flatMap(([typed, help]) => ['.TP', `\\fB${escapeRoff(typed)}\\fR`, escapeRoff(help)]);
  const groups = (await describeAllCommands()).flatMap(([title, commands]) => [
    `.SH ${JSON.stringify(title.toUpperCase())}`,
    ...commands.flatMap(({ usage, summary, flags: commandFlags, examples }) => [
      `.SS "${escapeRoff(usage)}"`,
      escapeRoff(summary),
      ...flags(commandFlags),
      ...(examples.length === 0
        ? []
        : ['.PP', '.nf', ...examples.map((example) => `    ${escapeRoff(example)}`), '.fi']),
    ]),
  ]);
  const exits = Object.entries(EXIT).map(([name, status]) => {
    const codes = Object.entries(ERROR_CODES).filter(([, { exit }]) => exit === status);
    return [
      '.TP',
      String(status),
      escapeRoff(codes.length === 0 ? name : codes.map(([, { meaning }]) => meaning).join('; ')),
    ];
  });
  return `${[
    `.TH BELT 1 "" "belt ${version}" "belt"`,
    '.SH NAME',
    'belt \\- create and operate Docker Swarm clusters',
    '.SH SYNOPSIS',
    '.B belt',
    '[\\fIOPTION\\fR...] \\fICOMMAND\\fR [\\fIARG\\fR...]',
    '.SH GLOBAL OPTIONS',
    ...flags(globalOptionRows()),
    ...groups,
    '.SH EXIT STATUS',
    ...exits.flat(),
    '.SH FILES',
    ...flags([
      ['.belt.yml', "the project's configuration"],
      ['.belt/CLUSTER/', 'a cluster: its configuration, machines, keys and certificate authority'],
      ['belt.cluster.yml', 'a declared cluster'],
    ]),
  ].join('\n')}\n`;
}

/** Terminal widths, in columns. */
const WIDTHS = [40, 60, 100, 200] as const;
const SAMPLE_COMMANDS = [
  ['--help'],
  ['create', '--help'],
  ['ls'],
  ['topology', '5/3'],
  ['rm', 'gone', 'nobody'],
] as const;

/** Captures the output of some commands at each width. */
async function screens(): Promise<Record<string, string>> {
  const { stage } = await import('../test/cli/line.ts');
  using fixture = stage();
  await fixture.belt('create', '512mb', 'mg[0:1]', 'a-longer-name', '--region', 'sgp1,nyc3');
  const generated: Record<string, string> = {};
  for (const columns of WIDTHS) {
    fixture.terminal = { isTTY: true, columns };
    fixture.screen = fixture.terminal;
    const shown: string[] = [];
    for (const args of SAMPLE_COMMANDS) {
      const { stdout, stderr } = await fixture.belt(...args);
      shown.push(`$ belt ${args.join(' ')}\n${stdout}${stderr}`);
    }
    generated[`test/cli/output/screens/${columns}.txt`] = shown.join('\n');
  }
  return generated;
}

/** Returns the text of each generated file, by its path in the repository. */
export async function generatedFiles(): Promise<Record<string, string>> {
  const schemas = await schemaTexts();
  return {
    ...Object.fromEntries(Object.entries(schemas).map(([file, text]) => [path.relative(root, file), text])),
    'docs/reference/commands.md': await commandsPage(),
    'docs/reference/configuration.md': await configurationPage(Object.values(schemas)),
    'docs/reference/compose.md': composePage(),
    'docs/reference/labels.md': labelsPage(),
    'docs/reference/errors.md': errorsPage(),
    ...(await screens()),
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  for (const [file, text] of Object.entries(await generatedFiles())) {
    mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    writeFileSync(path.join(root, file), text);
  }
