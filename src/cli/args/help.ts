/**
 * The help of belt, of a group of commands and of a command: plain text from the table of commands and their options,
 * so that it loads nothing else.
 */
import { BeltError, cmd } from '../../errors.ts';
import type { CommandEntry, CommandGroup, CommandSpec, OptionSpecs } from './command.ts';
import { GLOBAL_OPTIONS } from './global-options.ts';
import { nodeCommands } from './docker-spellings.ts';

/** What is typed, and what it does. */
export type HelpRow = readonly [typed: string, does: string];

/** The commands that `belt --help` describes, in the order of a cluster's life. The page must fit a small terminal. */
const COMMON: Readonly<Record<string, readonly string[]>> = {
  Build: ['create', 'swarm form', 'swarm join', 'swarm adopt'],
  Declare: ['init', 'plan', 'apply'],
  Inspect: ['ls', 'swarm status', 'doctor'],
  Change: ['group scale', 'swarm upgrade'],
  Recover: ['recover', 'backup restore'],
  Destroy: ['rm', 'destroy'],
  Deploy: ['deploy'],
};

const GROUPS: readonly HelpRow[] = [
  ['stack', 'Deploy, inspect and roll back applications'],
  ['service', 'List services, read their logs and run commands in them'],
  ['domain', 'Check the HTTPS names that services get from a label, such as belt.domain=shop.example.com:3000'],
  ['image', 'Upload and prune images without a registry'],
  ['swarm', 'Manage nodes, quorum and upgrades'],
  ['backup', 'Back up and restore the cluster and its data'],
  ['group', 'Manage the machine groups of the cluster file'],
  ['controller', 'Heal machines and run schedules on the managers'],
  ['cluster', 'Create, configure, share and remove clusters'],
  ['network', 'Manage firewall rules and the WireGuard mesh'],
  ['volume', 'List, move and remove node-local data'],
  ['certs', 'Manage certificates and operator access'],
  ['snapshot', 'Manage disk snapshots'],
];

/** On terminals narrower than this, in columns, what a thing does stands below it. */
const STACKED_BELOW = 64;
/** Widest first column, as a share of the terminal. */
const FIRST_SHARE = 0.36;

/** Words of `text` in lines of at most `room`. */
function wrapped(text: string, room: number): string[] {
  const lines = [''];
  for (const word of text.split(' ')) {
    const line = lines.at(-1) ?? '';
    if (line === '') lines[lines.length - 1] = word;
    else if (line.length + 1 + word.length <= room) lines[lines.length - 1] = `${line} ${word}`;
    else lines.push(word);
  }
  return lines;
}

/** Rows in two columns; `columns`: the terminal's, null for none. */
function inColumns(rows: readonly HelpRow[], columns: number | null): string[] {
  const longest = rows.reduce((most, [typed]) => Math.max(most, typed.length), 0);
  if (columns === null) return rows.map(([typed, does]) => `  ${typed.padEnd(longest)}   ${does}`);
  if (columns < STACKED_BELOW)
    return rows.flatMap(([typed, does]) => [
      ...wrapped(typed, columns - 4).map((line, at) => `${at === 0 ? '  ' : '    '}${line}`),
      ...wrapped(does, columns - 6).map((line) => `      ${line}`),
    ]);
  const first = Math.min(longest, Math.floor(columns * FIRST_SHARE));
  return rows.flatMap(([typed, does]) => {
    const lines = wrapped(does, columns - first - 5);
    const [beside, below] = typed.length > first ? ['', lines] : [lines[0] ?? '', lines.slice(1)];
    return [`  ${typed.padEnd(first)}   ${beside}`.trimEnd(), ...below.map((line) => ' '.repeat(first + 5) + line)];
  });
}

const entryRows = (entries: readonly CommandEntry[]): HelpRow[] =>
  entries.map(({ path, synopsis, summary }) => [`${path} ${synopsis}`.trim(), summary]);

/** Each option as it is typed, with its description and default. */
export function optionRows(options: OptionSpecs): HelpRow[] {
  return Object.entries(options).flatMap(([name, option]): HelpRow[] => {
    const { type, alias, choices, default: otherwise, describe = '' } = option;
    const letter = [alias ?? []].flat().map((one) => `-${one}, `)[0] ?? '';
    if (type === 'boolean') return [[`${letter}--${otherwise === true ? '[no-]' : ''}${name}`, describe]];
    const value = choices === undefined ? (type === 'number' ? 'NUMBER' : 'VALUE') : choices.join('|');
    const hasDefault = otherwise !== undefined && otherwise !== '' && !Array.isArray(otherwise);
    return [[`${letter}--${name} ${value}`, `${describe}${hasDefault ? ` (default: ${String(otherwise)})` : ''}`]];
  });
}

const section = (title: string, rows: readonly HelpRow[], columns: number | null): string[] =>
  rows.length === 0 ? [] : ['', `${title}:`, ...inColumns(rows, columns)];

const INTRODUCTION = [
  'Usage: belt [OPTIONS] COMMAND',
  '',
  'Provision Docker Swarm clusters, recover them, and deploy Compose projects.',
];
const RANGE_ADVICE = "Select machines with a quoted range, such as 'node[1:10]' or 'mg0,node[1,3]'.";

/** What `belt --help` prints on a terminal of so many columns, null for none. */
export function mainHelp(groups: readonly CommandGroup[], columns: number | null = null): string {
  const entries = groups.flatMap((group) => group.entries);
  const rows = Object.entries(COMMON).flatMap(([task, paths]) =>
    paths.map((path, index): HelpRow => {
      const summary = entries.find((entry) => entry.path === path)?.summary ?? '';
      return [`${(index === 0 ? task : '').padEnd(8)} ${path}`, summary];
    }),
  );
  // The task column has no indentation, so that the summaries fit 80 columns.
  const table = inColumns(rows, columns === null ? null : columns + 2).map((line) => line.slice(2));
  return [
    ...INTRODUCTION,
    '',
    ...table,
    '',
    RANGE_ADVICE,
    "Run 'belt help --all' for all commands, or 'belt COMMAND --help' for one.",
  ].join('\n');
}

/** What `belt help --all` prints. */
function fullHelp(groups: readonly CommandGroup[], columns: number | null = null): string {
  return [
    ...INTRODUCTION,
    ...groups.flatMap(({ title, entries }) => section(title, entryRows(entries), columns)),
    ...section('Global options', optionRows(GLOBAL_OPTIONS), columns),
    '',
    RANGE_ADVICE,
    "Run 'belt COMMAND --help' for more information on a command.",
  ].join('\n');
}

/** What `belt cluster` prints. */
export function groupHelp(group: string, entries: readonly CommandEntry[], columns: number | null = null): string {
  const own = [...entries, ...nodeCommands(entries)].filter((entry) => entry.path.startsWith(`${group} `));
  const summary =
    group === 'node'
      ? "Docker's names for commands of belt swarm"
      : (GROUPS.find(([name]) => name === group)?.[1] ?? '');

  return [`Usage: belt ${group} COMMAND`, '', summary, ...section('Commands', entryRows(own), columns)].join('\n');
}

/** What `belt help create` prints. */
export function commandHelp(
  { path, synopsis, summary }: CommandEntry,
  { options, examples = [] }: CommandSpec,
  entries: readonly CommandEntry[],
  columns: number | null = null,
): string {
  return [
    `Usage: belt ${path} ${synopsis}`.trim(),
    '',
    summary,
    ...section('Commands', entryRows(entries.filter((entry) => entry.path.startsWith(`${path} `))), columns),
    ...section('Options', optionRows(options), columns),
    ...section('Global options', optionRows(GLOBAL_OPTIONS), columns),
    ...(examples.length === 0 ? [] : ['', 'Examples:', ...examples.map((example) => `  ${example}`)]),
  ].join('\n');
}

/** What a line prints that names no command, or a group of them alone. Throws `usage` for one that says no more. */
export function overview(
  group: string | null,
  own: readonly string[],
  groups: readonly CommandGroup[],
  columns: number | null = null,
): string {
  const isAsked = own.includes('--help') || own.includes('-h');
  const stray = own.find((word) => word !== '--json' && word !== '--debug');
  if (!isAsked && group !== null)
    throw new BeltError('usage', `belt ${group} requires a subcommand`, { hint: cmd`belt ${group} --help` });
  if (!isAsked && stray !== undefined)
    throw new BeltError('usage', `Unknown flag '${stray}'`, {
      hint: /^-+v/i.test(stray) ? cmd`belt --version` : cmd`belt --help`,
    });
  if (group === null) return own.includes('--all') ? fullHelp(groups, columns) : mainHelp(groups, columns);
  return groupHelp(
    group,
    groups.flatMap(({ entries }) => entries),
    columns,
  );
}
