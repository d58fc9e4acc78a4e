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
import { type CommandDoc, commandsPage } from './commands-page.ts';
import { configurationPage, errorsPage } from './reference-pages.ts';
import { schemaTexts } from './schemas.ts';
import { composePage } from './compose-page.ts';
import { labelsPage } from './labels-page.ts';

const root = fileURLToPath(new URL('..', import.meta.url));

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
    'docs/reference/commands.md': commandsPage(await describeAllCommands()),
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
