/** Changes of a configuration file by `KEY=VALUE`; comments and order of the file stay. */
import type * as v from 'valibot';

import { BeltError } from '../errors.ts';
import { editYaml } from '../input/yaml-edit.ts';
import { configData, parseYaml } from './config-file.ts';
import { closest } from '../input/closest.ts';
import { suggestDriver } from './driver-names.ts';
import { configError, type ConfigProblem, isSecretKey } from './config-problem.ts';
import { coerce } from './settings.ts';
import { currentName } from './variables.ts';
import { type DriverBlock, TOP_LEVEL } from './top-level-keys.ts';
import { requireUsablePatterns } from './trust-patterns.ts';

/**
 * `content` with the assignments made. Keys are `region` or `ec2.region`; `KEY=` removes one. A key that several
 * drivers have is that of `driver` where the file names none. Throws `usage` for what is no assignment, and `config`
 * with every key and value that is wrong, or when `content` itself, which errors call `name`, cannot be read.
 */
export function editConfig(
  content: string,
  assignments: readonly string[],
  blocks: readonly DriverBlock[],
  driver = '',
  name = 'config.yml',
): string {
  const draft = { name, content };
  configData(draft);
  const problems = assignments.flatMap((assignment) => {
    const equals = assignment.indexOf('=');
    if (equals < 1)
      throw new BeltError('usage', `Invalid ${shown(assignment)}: expected KEY=VALUE, such as region=sgp1`);
    const key = currentName(assignment.slice(0, equals));
    const text = assignment.slice(equals + 1);
    const path = fullPath(key, String(configData(draft)['driver'] ?? driver), blocks);
    const its = { assignment, key, text, path };
    return [...assign(draft, its, blocks), ...driverProblems(its, blocks)];
  });
  if (problems.length > 0) throw configError(problems);
  return draft.content;
}

/** The drivers in whose blocks the assignments set a key; `driver` as for {@link editConfig}, which has taken them. */
export function blocksSet(assignments: readonly string[], blocks: readonly DriverBlock[], driver: string): string[] {
  const data = configData({ name: 'config.yml', content: editConfig('', assignments, blocks, driver) });
  return blocks.map(({ name }) => name).filter((name) => Object.hasOwn(data, name));
}

interface Assignment {
  /** As it was typed. */
  readonly assignment: string;
  readonly key: string;
  readonly text: string;
  /** Where the value stands in the file. */
  readonly path: readonly string[];
}

/** Writes a value, or takes the key out where the text is empty. Returns what is wrong. */
function assign(draft: { content: string }, its: Assignment, blocks: readonly DriverBlock[]): ConfigProblem[] {
  const { assignment, key, text, path } = its;
  const schema = schemaOf(path, blocks);
  if (schema === null) return [unknownKey(its, blocks)];
  if (text === '') {
    draft.content = editYaml(draft.content, path, undefined);
    return [];
  }
  const result = coerce(key, schema, text, parseYaml);
  // What a secret is, is not repeated.
  if (!result.ok) return [{ place: isSecretKey(key) ? key : assignment, message: result.message }];
  if (key === 'trust') requireUsablePatterns(result.value, 'Invalid value');
  draft.content = editYaml(draft.content, path, result.value);
  return [];
}

/** The value of a key that is mistyped may be a secret, and is not repeated. */
function unknownKey({ assignment, key, text }: Assignment, blocks: readonly DriverBlock[]): ConfigProblem {
  const owners = ownersOf(key, blocks);
  if (owners.length > 1)
    return { place: key, message: `ambiguous key: use ${owners.map((owner) => `${owner}.${key}`).join(' or ')}` };
  const near = nearKey(key, blocks);
  const message = `unknown key '${key}'${near === null ? '' : `. Did you mean ${near}?`}`;
  const isShown = near !== null && !isSecretKey(near) && !isSecretKey(key);
  return { place: key, message, slip: isShown ? { typed: assignment, meant: `${near}=${text}` } : undefined };
}

function driverProblems({ assignment, key, text }: Assignment, blocks: readonly DriverBlock[]): ConfigProblem[] {
  const names = blocks.map((block) => block.name);
  if (key !== 'driver' || text === '' || names.includes(text)) return [];
  const meant = suggestDriver(text, names);
  const message = `unknown driver '${text}'. Available drivers: ${names.join(', ')}`;
  const slip = meant === undefined ? undefined : { typed: assignment, meant: `driver=${meant}` };
  return [{ place: assignment, message, slip }];
}

/** The key that a misspelt one may have meant. */
function nearKey(key: string, blocks: readonly DriverBlock[]): string | null {
  const inBlocks = blocks.flatMap(({ name, schema }) => Object.keys(schema.entries).map((entry) => `${name}.${entry}`));
  return closest(key, [...Object.keys(TOP_LEVEL), ...inBlocks]);
}

/** The drivers whose blocks have this key. */
function ownersOf(key: string, blocks: readonly DriverBlock[]): string[] {
  return blocks.filter(({ schema }) => Object.hasOwn(schema.entries, key)).map(({ name }) => name);
}

/** A driver's key may be written without its block where only one has it, or where it is the driver in force. */
export function fullPath(key: string, driver: string, blocks: readonly DriverBlock[]): string[] {
  const path = key.split('.');
  if (path.length > 1 || Object.hasOwn(TOP_LEVEL, key)) return path;
  const owners = ownersOf(key, blocks);
  if (owners.includes(driver)) return [driver, key];
  return owners.length === 1 ? [owners[0] ?? '', key] : path;
}

/** A word that is short enough to be a key and no secret, as it was given. */
function shown(word: string): string {
  return word.length <= 24 ? `argument '${word}'` : 'argument';
}

function schemaOf(path: readonly string[], blocks: readonly DriverBlock[]): v.GenericSchema | null {
  const [first = '', second, ...more] = path;
  if (more.length > 0) return null;
  if (second === undefined) return Object.hasOwn(TOP_LEVEL, first) ? TOP_LEVEL[first as keyof typeof TOP_LEVEL] : null;
  const entries: v.ObjectEntries | undefined =
    first === 'notify' ? TOP_LEVEL.notify.entries : blocks.find((block) => block.name === first)?.schema.entries;
  return entries !== undefined && Object.hasOwn(entries, second) ? (entries[second] as v.GenericSchema) : null;
}
