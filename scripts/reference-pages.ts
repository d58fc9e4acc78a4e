/** Generates the configuration reference and the table of error codes. */
import { readFileSync } from 'node:fs';

import { parse } from 'yaml';

import { driverBlocks } from '../drivers/registry.ts';
import { CLASSES, classOfKey } from '../src/config/classes.ts';
import { ERROR_CODES } from '../src/errors.ts';
import { exampleDescriptions } from './schemas.ts';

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
    capitalized(meaning),
    String(exit),
    retryable ? 'yes' : 'no',
    advice.get(code) ?? 'TODO',
  ]);
  const headings = ['Code', 'Meaning', 'Exit code', 'Retryable', 'What to do'];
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

/** Describes one key. Long examples, and those of switches, are left to `.belt.yml.example`. */
function keyItem(key: string, { description, default: fallback }: Schema, example: unknown, kind = 'fact'): string {
  const parts = [
    kind === 'fact' ? `- ${code(key)}:` : `- ${code(key)} (${kind}):`,
    prose(description).replace(/[^.]$/, '$&.'),
  ];
  const isUseful = example !== undefined && typeof example !== 'boolean' && code(example).length <= 32;

  if (fallback !== undefined) parts.push(`Default: ${code(fallback)}`);
  else if (isUseful) parts.push(`Example: ${code(example)}`);
  return parts.join(' ');
}

/** Lists the keys of a block. Those that only override a top-level key share one item. */
function keyList(properties: Schema['properties'] = {}, examples: Values = {}, prefix = ''): string[] {
  const all = Object.entries(properties);
  const overrides = all.filter(([, { description }]) => description === OVERRIDE).map(([key]) => code(key));
  const items = all
    .filter(([, { description }]) => description !== OVERRIDE)
    .map(([key, schema]) => keyItem(key, schema, examples[key], classOfKey(prefix + key) ?? undefined));

  if (overrides.length > 0) items.push(`- ${overrides.join(', ')}: Override the top-level keys.`);
  return [...items, ''];
}

function classSentences(classes: Readonly<Record<string, string>>): string {
  return [...Map.groupBy(Object.keys(classes), (key) => classes[key])]
    .map(([kind, keys]) => `Class ${kind}: ${keys.map(code).join(', ')}.`)
    .join(' ');
}

/** Picks the first form of a key that has several, and does the same for the keys inside. */
function mappingForm(schema: Schema): Schema {
  const { properties } = schema.anyOf?.[0] ?? schema;
  if (properties === undefined) return schema;
  return { properties: Object.fromEntries(Object.entries(properties).map(([key, one]) => [key, mappingForm(one)])) };
}

function nestedItems({ properties = {} }: Schema, prefix: string): string[] {
  return Object.entries(properties).flatMap(([key, schema]) =>
    schema.properties === undefined
      ? keyItem(prefix + key, schema, undefined)
      : nestedItems(schema, `${prefix}${key}.`),
  );
}

const CONFIGURATION_INTRO = `# Configuration

belt reads each key from the first of these sources that sets it:

1. Flags
2. Environment variables: \`BELT_REGION\` for \`region\`, \`BELT_EC2_REGION\` for \`ec2.region\`, and those listed below
3. \`.belt/CLUSTER/config.yml\`, which \`belt cluster update KEY=VALUE\` edits
4. \`.belt.yml\` in the current directory or a parent

A key without a class below is a \`fact\`. It is [stored in the cluster](../guides/sharing.md#shared-settings), whose value replaces an unedited
one in these files. A \`credential\` or \`preference\` stays on your computer.

\`belt cluster config\` shows the effective values and their sources. \`.belt.yml.example\` in the package has an example
of every key. belt asks once before it sends credentials to an address from a file; \`belt cluster config --trust\`
approves such values in advance.

This page is generated from the schemas by \`npm run build:reference\`.

## Other environment variables

| Variable | Effect |
| --- | --- |
| \`BELT_CLUSTER\`, \`BELT_HOST\`, \`BELT_DEBUG\` | Like \`--cluster\`, \`--host\` and \`--debug\` |
| \`BELT_BACKUP_*\` | The [backup store](backups.md#destinations) |
| \`BELT_CA_PASSPHRASE\` | Encrypts the CA key of a new cluster, and decrypts it afterwards |
| \`BELT_CONTROLLER\` | Set for hooks that the controller runs on a manager: that manager's name |
| \`BELT_IDENTITY\` | Your secret age key for a [store](../guides/sharing.md) and for exports (default: \`~/.config/belt/identity\`) |
| \`BELT_OPERATOR\` | The name in your operator certificate |
| \`BELT_ADDRESS_ECHO\` | A URL that returns your address, for \`allow_from=me\` |
| \`BELT_PAGER\` | The pager for long lists, instead of \`PAGER\`. An empty value disables it. |
| \`BELT_TOKEN\` | A [deploy token](../guides/ci.md) |
| \`BELT_UPDATE_NOTICE\` | \`no\` disables the check for new releases |
`;

/** Generates configuration.md from the JSON Schemas of `.belt.yml` and `belt.cluster.yml`. */
export async function configurationPage(schemaTexts: readonly string[]): Promise<string> {
  const schemas = schemaTexts.map((text) => JSON.parse(text) as Required<Schema> & { title: string });
  const keysOf = (file: string) => schemas.find(({ title }) => title === file)?.properties ?? {};
  const [
    keys,
    {
      cluster = {},
      groups = {},
      limits = {},
      prepare = {},
      backup = {},
      proxy = {},
      dns = {},
      logs = {},
      load_balancers: balancers = {},
    },
  ] = [keysOf('.belt.yml'), keysOf('belt.cluster.yml')];
  const example = read('.belt.yml.example');
  const values = parse(example.replaceAll(/^# \S.*$|^#/gm, '')) as Values;
  const descriptions = exampleDescriptions(example);
  const drivers = (await driverBlocks()).map(({ name }) => name);
  // A block inserted below another driver's comment takes that comment, which leaves the other driver without one.
  const undescribed = drivers.filter((name) => !descriptions.has(name));
  if (undescribed.length > 0) throw new Error(`.belt.yml.example has no comment above ${undescribed.join(', ')}`);
  const hosts = /^# {2}hosts:\n(?:# {4}.*\n)+/m.exec(example)?.[0].replaceAll(/^# {2}/gm, '') ?? '';
  return [
    CONFIGURATION_INTRO,
    '## Top-level keys\n',
    ...keyList(Object.fromEntries(Object.entries(keys).filter(([key]) => !drivers.includes(key))), values),
    ...drivers.flatMap((name) => [
      `## ${name}\n`,
      `${descriptions.get(name)}\n`,
      ...keyList(keys[name]?.properties, values[name] as Values, `${name}.`),
      ...(name === 'generic' ? [`\`\`\`yaml\n${hosts}\`\`\`\n`] : []),
    ]),
    '## Cluster file\n',
    'A [cluster file](../guides/cluster-file.md) accepts the keys above, except secrets, and these:\n',
    ...nestedItems(
      {
        properties: {
          cluster,
          limits,
          prepare,
          backup: mappingForm(backup),
          proxy,
          dns: mappingForm(dns),
          logs: mappingForm(logs),
        },
      },
      '',
    ),
    '\n`backup: off` ends the schedule, and `limits: {}` removes the limits.\n',
    `${classSentences(CLASSES.clusterFile)}\n`,
    'Each entry under `groups` accepts:\n',
    ...nestedItems(groups.additionalProperties ?? {}, ''),
    '',
    'Each entry under [`load_balancers`](../guides/networking.md#load-balancers) accepts:\n',
    ...nestedItems(balancers.additionalProperties ?? {}, ''),
    '',
  ].join('\n');
}
