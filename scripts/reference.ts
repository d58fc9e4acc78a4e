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
import { capitalized, configurationPage, errorsPage, table } from './reference-pages.ts';
import { schemaTexts } from './schemas.ts';
import { composePage } from './compose-page.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

interface Described {
  readonly path: string;
  readonly line: string;
  readonly summary: string;
  readonly flags: readonly HelpRow[];
  readonly examples: readonly string[];
}

async function described(entry: CommandEntry): Promise<Described> {
  const { command } = await entry.load();
  return {
    path: entry.path,
    line: `belt ${entry.path} ${entry.synopsis}`.trim(),
    summary: entry.summary,
    flags: optionRows(command.options),
    examples: command.examples ?? [],
  };
}

async function allDescribed(): Promise<readonly (readonly [title: string, commands: readonly Described[]])[]> {
  const groups: [string, Described[]][] = [];
  for (const { title, entries } of COMMAND_GROUPS) {
    const commands: Described[] = [];
    for (const entry of entries.filter(({ summary }) => summary !== '')) commands.push(await described(entry));
    groups.push([title, commands]);
  }
  return groups;
}

const everywhere = (): HelpRow[] => optionRows(GLOBAL_OPTIONS);

const optionTable = (flags: readonly HelpRow[]): string[] =>
  table(
    ['Option', 'Description'],
    flags.map(([flag, description]) => [`\`${flag}\``, description]),
  );

function commandSection({ path: name, line, summary, flags, examples }: Described): string[] {
  const listFlags = optionRows(LIST).map(String);
  const isList = listFlags.every((flag) => flags.map(String).includes(flag));
  return [
    `### belt ${name}\n`,
    `${capitalized(summary)}.${isList ? ' Accepts the [list options](#list-options).' : ''}\n`,
    ...(line === `belt ${name}` ? [] : [`Usage: \`${line}\`\n`]),
    ...optionTable(flags.filter((flag) => !(isList && listFlags.includes(String(flag))))),
    ...(examples.length === 0 ? [] : ['```sh', ...examples, '```\n']),
  ];
}

async function commandsPage(): Promise<string> {
  return [
    '# Commands\n',
    "A RANGE is a quoted [range or selector](../getting-started.md#ranges-and-selectors), such as `'node[1:10]'`.",
    "This page is generated from belt's help by `npm run build:reference`.\n",
    '## Global options\n',
    ...optionTable(everywhere()),
    '## List options\n',
    ...optionTable(optionRows(LIST)),
    ...(await allDescribed()).flatMap(([title, commands]) => [`## ${title}\n`, ...commands.flatMap(commandSection)]),
  ].join('\n');
}

/** Generates the man page `belt(1)`. */
export async function manPage(version: string): Promise<string> {
  const plain = (text: string): string =>
    text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll("'", '\\(aq').replace(/^\./, '\\&.');
  const flags = (all: readonly HelpRow[]): string[] =>
    all.flatMap(([typed, help]) => ['.TP', `\\fB${plain(typed)}\\fR`, plain(help)]);
  const groups = (await allDescribed()).flatMap(([title, commands]) => [
    `.SH ${JSON.stringify(title.toUpperCase())}`,
    ...commands.flatMap(({ line, summary, flags: own, examples }) => [
      `.SS "${plain(line)}"`,
      plain(summary),
      ...flags(own),
      ...(examples.length === 0 ? [] : ['.PP', '.nf', ...examples.map((example) => `    ${plain(example)}`), '.fi']),
    ]),
  ]);
  const exits = Object.entries(EXIT).map(([name, status]) => {
    const codes = Object.entries(ERROR_CODES).filter(([, { exit }]) => exit === status);
    return [
      '.TP',
      String(status),
      plain(codes.length === 0 ? name : codes.map(([, { meaning }]) => meaning).join('; ')),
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
    ...flags(everywhere()),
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
const LINES = [['--help'], ['create', '--help'], ['ls'], ['topology', '5/3'], ['rm', 'gone', 'nobody']] as const;

/** Captures the output of some commands at each width. */
async function screens(): Promise<Record<string, string>> {
  const { stage } = await import('../test/cli/line.ts');
  using here = stage();
  await here.belt('create', '512mb', 'mg[0:1]', 'a-longer-name', '--region', 'sgp1,nyc3');
  const generated: Record<string, string> = {};
  for (const columns of WIDTHS) {
    here.terminal = { isTTY: true, columns };
    here.screen = here.terminal;
    const shown: string[] = [];
    for (const words of LINES) {
      const { stdout, stderr } = await here.belt(...words);
      shown.push(`$ belt ${words.join(' ')}\n${stdout}${stderr}`);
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
    'docs/reference/errors.md': errorsPage(),
    ...(await screens()),
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  for (const [file, text] of Object.entries(await generatedFiles())) {
    mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    writeFileSync(path.join(root, file), text);
  }
