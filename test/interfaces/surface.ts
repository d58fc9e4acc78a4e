/** Lists the public interfaces of a checkout of belt, one entry per line. Works on released checkouts too. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import path from 'node:path';

/** Imports the first of these files that the checkout has. */
export async function load(root, ...files) {
  const file = files.map((name) => path.join(root, name)).find(existsSync);
  return file === undefined ? {} : import(file);
}

function flags(owner, options = {}) {
  return Object.entries(options).flatMap(([name, { alias = [], choices = [], type }]) => [
    `flag ${owner} --${name} (${type === 'boolean' ? 'switch' : 'value'})`,
    ...[alias].flat().map((short) => `flag ${owner} -${short} (--${name})`),
    ...choices.map((choice) => `flag ${owner} --${name}=${choice}`),
  ]);
}

/** The keys and enumerated values that a valibot schema accepts. */
function keys(at, schema) {
  if (schema.wrapped) return keys(at, schema.wrapped);
  if (schema.type === 'picklist') return schema.options.map((option) => `${at}=${option}`);
  if (schema.type === 'union') return schema.options.flatMap((option) => keys(at, option));
  if (schema.type === 'lazy') return keys(at, schema.getter({}));
  if (schema.type === 'array') return keys(`${at}[]`, schema.item);
  if (schema.type === 'record') return keys(`${at}.*`, schema.value);
  return entries(`${at}.`, schema.entries ?? {});
}

const entries = (prefix, schemas) =>
  Object.entries(schemas).flatMap(([key, schema]) => [prefix + key, ...keys(prefix + key, schema)]);

/** The metric names that are written out in the modules that report them. */
function metrics(root) {
  const texts = globSync('src/**/metrics/*.ts', { cwd: root }).map((file) =>
    readFileSync(path.join(root, file), 'utf8'),
  );
  return [...texts.join('').matchAll(/'((?:belt|container|node)_\w+)'/g)].map(([, name]) => `metric ${name}`);
}

/** Commands, flags, codes, configuration keys, variables, metrics and library exports. */
export async function declaredSurface(root) {
  const { ALL_COMMANDS } = await load(root, 'src/cli/commands.ts');
  const { GLOBAL_OPTIONS } = await load(
    root,
    'src/cli/args/global-options.ts',
    'src/line/global-options.ts',
    'src/cli/global-options.ts',
  );
  const { ERROR_CODES, EXIT } = await load(root, 'src/errors.ts');
  const { EVENTS } = await load(root, 'src/workspace/listener.ts');
  const { TOP_LEVEL } = await load(root, 'src/config/top-level-keys.ts', 'src/inventory/top-level-keys.ts');
  const { CLUSTER_KEYS = {} } = await load(root, 'src/config/cluster-file.ts', 'src/inventory/cluster-file.ts');
  const blocks = await (await load(root, 'drivers/registry.ts')).driverBlocks();
  const found = flags('*', GLOBAL_OPTIONS);
  for (const entry of ALL_COMMANDS)
    found.push(`command ${entry.path}`, ...flags(entry.path, (await entry.load()).command.options));
  const library = readFileSync(path.join(root, 'src/library.ts'), 'utf8');
  const lists = [...library.matchAll(/^export (?:type )?\{([^}]+)\}/gm)].flatMap(([, names]) => names.split(','));
  const types = [...library.matchAll(/^export (?:interface|type) (\w+)/gm)].map(([, name]) => name);
  return [
    ...found,
    ...metrics(root),
    ...Object.entries(EXIT).map(([name, status]) => `exit ${name}=${status}`),
    ...Object.entries(ERROR_CODES).map(([code, { exit }]) => `error ${code} (exit ${exit})`),
    ...Object.keys(EVENTS).map((code) => `event ${code}`),
    ...entries('config ', TOP_LEVEL),
    ...entries('cluster-file ', CLUSTER_KEYS),
    ...blocks.flatMap(({ name, schema, environment }) => [
      ...entries(`config ${name}.`, schema.entries),
      ...Object.entries(environment).flatMap(([key, names]) => names.map((one) => `variable ${one} (${name}.${key})`)),
    ]),
    ...Object.keys(await load(root, 'src/library.ts')).map((name) => `export ${name}`),
    ...[...lists, ...types].flatMap((text) => /(\w+)\s*$/.exec(text)?.[1] ?? []).map((name) => `name ${name}`),
  ];
}

export const isRecorded = (file) => existsSync(new URL(`released/${file}`, import.meta.url));

/** The recorded interfaces of a release. */
export const recorded = (file) =>
  readFileSync(new URL(`released/${file}`, import.meta.url), 'utf8')
    .split('\n')
    .filter((line) => line !== '');

export const RELEASES = ['2e1f4e6b', '623212b7', '078ddfa0', 'd74d8bfe', '73b2d3bc', 'b617b9f8', '6212358b'];
