/** Generates the configuration reference and the table of error codes. */
import { readFileSync } from 'node:fs';

import { parse } from 'yaml';

import { driverBlocks } from '../drivers/registry.ts';
import { CLASSES, classOfKey, declarationOf, reachOf } from '../src/config/classes.ts';
import type { Reach } from '../src/config/reach.ts';
import { ERROR_CODES } from '../src/errors.ts';
import { CONFIG_KEYS, exampleDescriptions } from './schemas.ts';

const read = (file: string): string => readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Returns the lines of a Markdown table and a blank line, or nothing if there are no rows. */
export function table(headings: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return rows.length === 0 ? [] : [line(headings), line(headings.map(() => '---')), ...rows.map(line), ''];
}

/** Updates the table that ends errors.md. Its last column is written by hand and kept; a new code gets TODO there. */
export function errorsPage(): string {
  const page = read('docs/reference/errors.md');
  const advice = new Map([...page.matchAll(/^\| `(\w+)` \|.* \| (.+) \|$/gm)].map(([, code, text]) => [code, text]));
  const rows = Object.entries(ERROR_CODES).map(([code, { meaning, exit, retryable }]) => [
    `\`${code}\``,
    retryable ? `${exit}, retryable` : String(exit),
    capitalized(meaning),
    advice.get(code) ?? 'TODO',
  ]);
  const headings = ['Code', 'Exit code', 'Meaning', 'What to do'];
  return page.slice(0, page.indexOf('| Code |')) + table(headings, rows).join('\n');
}

interface Schema {
  readonly description?: string;
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly anyOf?: readonly Schema[];
  readonly additionalProperties?: Schema;
}
type Values = Readonly<Record<string, unknown>>;

const code = (value: unknown): string => `\`${typeof value === 'string' ? value : JSON.stringify(value)}\``;
const prose = (text = ''): string => text.replaceAll(/\$([A-Z][A-Z0-9_]+)/g, '`$1`');

const OVERRIDE = 'Overrides the top-level key for this driver.';

/** A default says more than an example, and a credential or a switch needs none. */
function showsExample(description: string, example: unknown, kind: string): boolean {
  if (example === undefined || typeof example === 'boolean' || kind !== 'fact') return false;
  return !/default|such as| or auto/i.test(description) && code(example) !== '`[]`' && code(example).length <= 32;
}

/** The mark of each kind of reach, and its meaning. */
const REACHES: Readonly<Record<Exclude<Reach['kind'], 'none'>, readonly [mark: string, meaning: string]>> = {
  applied: [
    'applied',
    '`belt apply` changes existing machines in place. `belt cluster update` does that too, or prints the command.',
  ],
  command: ['by command', 'Existing machines require a further command, which belt prints.'],
  replaces: [
    'replaces',
    "`belt apply` replaces those machines of a group that no longer match. A group's own key wins.",
  ],
  new: [
    'new machines',
    'Existing machines stay as they are. `belt plan`, `belt apply` and `belt cluster update` warn about that.',
  ],
  fixed: ['new swarm', 'A running swarm cannot change it.'],
};

const marksOf = ({ kind }: Reach): string[] => (kind === 'none' ? [] : [REACHES[kind][0]]);

/** The marks of a top-level key or a driver's key. */
function keyMarks(key: string): string[] {
  const kind = classOfKey(key) ?? 'fact';
  return [...(kind === 'fact' ? [] : [kind]), ...marksOf(reachOf(key))];
}

const marked = (key: string, marks: readonly string[]): string =>
  marks.length === 0 ? code(key) : `${code(key)} (${marks.join(', ')})`;

/** Names the built-in drivers that use a key, or those that do not if they are fewer. */
function driversNote(key: string): string[] {
  const users = declarationOf(key)?.drivers?.filter((name) => name !== 'plugin');
  if (users === undefined) return [];

  const others = Object.keys(CLASSES.drivers).filter((name) => !users.includes(name));
  return [others.length < users.length ? `Not used by ${others.join(', ')}.` : `Only used by ${users.join(', ')}.`];
}

interface KeyFacts {
  readonly marks: readonly string[];
  readonly example?: unknown;
  readonly kind?: string | undefined;
  readonly notes?: readonly string[];
}

function keyItem(key: string, { description, default: fallback }: Schema, facts: KeyFacts): string {
  const { marks, example, kind = 'fact', notes = [] } = facts;
  const parts = [`- ${marked(key, marks)}:`, prose(description).replace(/[^.]$/, '$&.'), ...notes];

  if (fallback !== undefined) parts.push(`Default: ${code(fallback)}`);
  else if (showsExample(description ?? '', example, kind)) parts.push(`Example: ${code(example)}`);
  return parts.join(' ');
}

/** A description that only repeats the key's name and lists its variables. */
const ONLY_VARIABLES = /^[^.(,:]+ (\([$\w, ]+\))\.$/;

function keyItems(properties: Schema['properties'] = {}, examples: Values = {}, prefix = ''): string[] {
  const items: string[] = [];
  const credentials: string[] = [];
  for (const [key, schema] of Object.entries(properties)) {
    const kind = classOfKey(prefix + key);
    const variables = ONLY_VARIABLES.exec(schema.description ?? '')?.[1];
    if (kind === 'credential' && variables !== undefined) credentials.push(`${code(key)} ${prose(variables)}`);
    else if (schema.description !== OVERRIDE) {
      const facts = { marks: keyMarks(prefix + key), example: examples[key], kind, notes: driversNote(prefix + key) };
      items.push(keyItem(key, schema, facts));
    }
  }

  if (credentials.length > 0) items.push(`- Credentials: ${credentials.join(', ')}`);
  return items;
}

/** Lists the drivers' blocks. A key that means the same in several blocks is described once, before them. */
function driverSections(drivers: readonly string[], keys: Required<Schema>['properties'], values: Values): string[] {
  const descriptions = exampleDescriptions(CONFIG_KEYS);
  // A block inserted below another driver's comment takes that comment, which leaves the other driver without one.
  const undescribed = drivers.filter((name) => !descriptions.has(name));
  if (undescribed.length > 0) throw new Error(`config-keys.yml has no comment above ${undescribed.join(', ')}`);

  const itemsOf = (name: string): string[] => keyItems(keys[name]?.properties, values[name] as Values, `${name}.`);
  const driversWith = (item: string): string[] => drivers.filter((name) => itemsOf(name).includes(item));
  const isCommon = (item: string): boolean => driversWith(item).length > 1 && !/^- `(ssh_user|image)`/.test(item);
  const common = [...new Set(drivers.flatMap(itemsOf))].filter(isCommon);

  const overrides = drivers.flatMap((name) =>
    Object.entries(keys[name]?.properties ?? {}).flatMap(([key, one]) => (one.description === OVERRIDE ? key : [])),
  );
  return [
    '## Keys of several drivers\n',
    `A cloud's block can override ${[...new Set(overrides)].map(code).join(', ')}.\n`,
    ...common.map((item) => `${item} (${driversWith(item).join(', ')})`),
    '',
    ...drivers.flatMap((name) => [
      `## ${name}\n`,
      `${descriptions.get(name)}\n`,
      ...itemsOf(name).filter((item) => !isCommon(item)),
      '',
    ]),
  ];
}

/** Picks the first form of a key that has several, and does the same for the keys inside. */
function mappingForm(schema: Schema): Schema {
  const { properties } = schema.anyOf?.[0] ?? schema;
  if (properties === undefined) return schema;
  return { properties: Object.fromEntries(Object.entries(properties).map(([key, one]) => [key, mappingForm(one)])) };
}

/** `reaches` has the outermost keys. The keys inside one share its reach. */
function nestedItems({ properties = {} }: Schema, reaches: Readonly<Record<string, Reach>>, prefix = ''): string[] {
  return Object.entries(properties).flatMap(([key, schema]) => {
    if (schema.properties !== undefined) return nestedItems(schema, reaches, `${prefix}${key}.`);

    const reach = reaches[(prefix + key).split('.')[0] ?? ''];
    return keyItem(prefix + key, schema, { marks: reach === undefined ? [] : marksOf(reach) });
  });
}

const CONFIGURATION_INTRO = `# Configuration

belt reads each key from the first of these sources that sets it. \`belt cluster config\` shows the result.

1. Flags
2. Environment variables: \`BELT_REGION\` for \`region\`, \`BELT_EC2_REGION\` for \`ec2.region\`, and those listed below
3. \`.belt/CLUSTER/config.yml\`, which \`belt cluster update KEY=VALUE\` edits
4. \`.belt.yml\` in the current directory or a parent

A key that is marked as a credential or preference stays on your computer. Any other is
[stored in the cluster](../guides/access.md), whose value replaces an unedited one in these files. belt asks once before
it sends credentials to an address from a file, which \`belt cluster config --trust\` approves in advance.

## Changes and existing machines

A key's mark says how a new value reaches the machines that exist already. A key without one of these marks sets nothing
on a machine.

${table(['Mark', 'Meaning'], Object.values(REACHES)).join('\n')}
belt warns about a key or block that none of the cluster's drivers uses, without changing the exit code. Because
\`.belt.yml\` may serve several clusters, only \`belt cluster config\` warns about the keys there.

## Other environment variables

- \`BELT_CLUSTER\`, \`BELT_HOST\`, \`BELT_DEBUG\`: Like \`--cluster\`, \`--host\` and \`--debug\`.
- \`BELT_BACKUP_*\`: The [backup store](../guides/backups.md).
- \`BELT_CA_PASSPHRASE\`: Encrypts the CA key of a new cluster, and decrypts it afterwards.
- \`BELT_CONTROLLER\`: The manager's name, in hooks that the controller runs.
- \`BELT_IDENTITY\`: Your secret age key for a store and for exports (default: \`~/.config/belt/identity\`).
- \`BELT_OPERATOR\`: The name in your operator certificate.
- \`BELT_ADDRESS_ECHO\`: A URL that returns your address, for \`allow_from=me\`.
- \`BELT_PAGER\`: The pager for long lists, instead of \`PAGER\`. An empty value disables it.
- \`BELT_TOKEN\`: A [deploy token](../guides/ci.md).
- \`BELT_UPDATE_NOTICE\`: \`no\` disables the check for new releases.
`;

const CLUSTER_FILE_KEYS = ['cluster', 'store', 'members', 'limits', 'prepare', 'backup', 'proxy', 'dns', 'logs'];

function clusterFileSection(keys: Required<Schema>['properties']): string[] {
  const properties = Object.fromEntries(CLUSTER_FILE_KEYS.map((key) => [key, mappingForm(keys[key] ?? {})]));
  const reaches = Object.fromEntries(Object.entries(CLASSES.clusterFile).map(([key, { reach }]) => [key, reach]));
  const entryItems = (key: string, own: Readonly<Record<string, Reach>> = {}): string[] => [
    ...nestedItems(keys[key]?.additionalProperties ?? {}, own),
    '',
  ];
  return [
    '## Cluster file\n',
    'A [cluster file](../guides/cluster-file.md) accepts the keys above, except secrets, and these:\n',
    ...nestedItems({ properties }, reaches),
    '\n`backup: off` ends the schedule, and `limits: {}` removes the limits. Each entry under `groups` accepts:\n',
    ...entryItems('groups', CLASSES.group),
    'Each entry under [`load_balancers`](../guides/network.md#load-balancers) accepts:\n',
    ...entryItems('load_balancers'),
  ];
}

/** Generates configuration.md from the JSON Schemas of `.belt.yml` and `belt.cluster.yml`. */
export async function configurationPage(schemaTexts: readonly string[]): Promise<string> {
  const schemas = schemaTexts.map((text) => JSON.parse(text) as Required<Schema> & { title: string });
  const keysOf = (file: string) => schemas.find(({ title }) => title === file)?.properties ?? {};
  const keys = keysOf('.belt.yml');

  const values = parse(CONFIG_KEYS.replaceAll(/^# \S.*$|^#/gm, '')) as Values;
  const drivers = (await driverBlocks()).map(({ name }) => name);
  const hosts = /^# {2}hosts:\n(?:# {4}.*\n)+/m.exec(CONFIG_KEYS)?.[0].replaceAll(/^# {2}/gm, '') ?? '';
  return [
    CONFIGURATION_INTRO,
    '## Top-level keys\n',
    ...keyItems(Object.fromEntries(Object.entries(keys).filter(([key]) => !drivers.includes(key))), values),
    '',
    ...driverSections(drivers, keys, values),
    'An entry of `generic.hosts` has one of these forms:\n',
    `\`\`\`yaml\n${hosts}\`\`\`\n`,
    `The keys of a host: ${Object.entries(CLASSES.host)
      .map(([key, reach]) => marked(key, marksOf(reach)))
      .join(', ')}.\n`,
    ...clusterFileSection(keysOf('belt.cluster.yml')),
  ].join('\n');
}
