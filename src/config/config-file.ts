/** One YAML file of configuration, checked key by key with the line of each mistake. */
import * as v from 'valibot';
import { isCollection, isMap, isNode, isScalar, type Pair, type YAMLMap } from 'yaml';

import { keyOf, readYaml, toData } from '../input/yaml.ts';
import { RESERVED } from '../range/names.ts';
import { closest } from '../input/closest.ts';
import { innermost, complaint, configError, type ConfigProblem, strayIn } from './config-problem.ts';
import { type DriverBlock, TOP_LEVEL } from './top-level-keys.ts';
import { currentName } from './variables.ts';
import { exceededLimit } from './size-limits.ts';
import { isUnset, typedValue } from './typed-values.ts';

export interface ConfigFile {
  /** As shown in messages. */
  readonly name: string;
  readonly content: string;
  /** Keys at the top that another program reads. */
  readonly foreign?: readonly string[];
  /** Whether messages name the column too. */
  readonly columns?: boolean;
  /** Completes a key's value before it is checked, for defaults that depend on other keys. */
  readonly withDefaults?: (key: string, value: unknown) => unknown;
}

export interface ConfigValue {
  /** The driver's block it stands in, null at the top. */
  readonly block: string | null;
  readonly key: string;
  readonly value: unknown;
  readonly place: string;
}

type Schemas = Readonly<Record<string, v.GenericSchema>>;

/** A driver's block that stands in the file, with keys or without. */
export interface Named {
  readonly block: string;
  readonly place: string;
}

/** The values of the file that are right, the blocks that it names, and everything that is wrong with the rest. */
export function readConfigFile(
  file: ConfigFile,
  top: Schemas,
  drivers: readonly DriverBlock[],
): { values: ConfigValue[]; named: Named[]; problems: ConfigProblem[] } {
  const { map, problems, at } = readKeys(file);
  if (map === null) return { values: [], named: [], problems };
  const reader = new KeyReader(file, drivers, driverIn(map, drivers), at);
  reader.visit(map, null, top);
  return { values: reader.values, named: reader.named, problems: reader.problems };
}

/** The text that was parsed last. Each step of an operation reads the settings again. */
let parsed: { readonly content: string; readonly yaml: ReturnType<typeof readYaml> } | undefined;

/** The top-level keys of a file. `map` is null when the file is empty or invalid. */
function readKeys(file: ConfigFile) {
  if (parsed?.content !== file.content) parsed = { content: file.content, yaml: readYaml(file.content) };
  const { root, position, ...read } = parsed.yaml;
  const at = (offset: number | undefined): string => {
    const { line, col } = position(offset ?? 0);
    return `${file.name}:${line}${file.columns === true ? `:${col}` : ''}`;
  };
  const errors = [...read.problems, ...read.warnings];
  const stray = strayIn(file.content, errors.length > 0);
  const isEmpty = root === null || (isScalar(root) && root.source === '');
  if (!isEmpty && !isMap(root) && errors.length === 0)
    errors.push({ offset: 0, message: 'must be a YAML mapping, such as driver: local' });
  const found = stray === null ? errors : [{ offset: stray.at, message: stray.message }];
  const problems: ConfigProblem[] = found.map(({ offset, message }) => ({ place: at(offset), message }));
  return { map: problems.length === 0 && isMap(root) ? root : null, problems, at };
}

/** The data of a file, not checked against any schema. Throws `config` when the file is not a YAML map. */
export function configData(file: ConfigFile, scalar?: Parameters<typeof toData>[1]): Record<string, unknown> {
  const { map, problems } = readKeys(file);
  if (problems.length > 0) throw configError(problems);
  return (toData(map, scalar) ?? {}) as Record<string, unknown>;
}

/** Reads a file key by key. */
class KeyReader {
  readonly values: ConfigValue[] = [];
  readonly named: Named[] = [];
  readonly problems: ConfigProblem[] = [];
  readonly #file: ConfigFile;
  readonly #blocks: Readonly<Record<string, Schemas>>;
  readonly #driver: unknown;
  readonly #at: (offset: number | undefined) => string;

  constructor(
    file: ConfigFile,
    drivers: readonly DriverBlock[],
    driver: unknown,
    at: (offset: number | undefined) => string,
  ) {
    this.#file = file;
    this.#blocks = Object.fromEntries(drivers.map(({ name, schema }) => [name, schema.entries as Schemas]));
    this.#driver = driver;
    this.#at = at;
  }

  visit(map: YAMLMap, block: string | null, schemas: Schemas): void {
    for (const pair of map.items as Pair[]) {
      const written = keyOf(pair);
      const key = Object.hasOwn(schemas, written) ? written : currentName(written);
      const place = this.#at(isScalar(pair.key) ? pair.key.range?.[0] : undefined);
      // A place for what is written once and merged into several blocks.
      const isForeign = written.startsWith('x-') || this.#file.foreign?.includes(written) === true;
      const inner = block === null ? this.#blocks[key] : undefined;
      if (block === null && isForeign) continue;
      else if (inner !== undefined) this.#enter(pair, key, inner, place);
      else this.#take(pair, { block, key, place }, schemas);
    }
  }

  /** A driver's block. */
  #enter(pair: Pair, key: string, inner: Schemas, place: string): void {
    this.named.push({ block: key, place });
    const { value } = pair;
    if (isMap(value)) this.visit(value as YAMLMap, key, inner);
    else if (!(isScalar(value) && value.value === null))
      this.problems.push({ place, message: `${key}: must be a mapping` });
  }

  #take(pair: Pair, { block, key, place }: Omit<ConfigValue, 'value'>, schemas: Schemas): void {
    const wrong = (message: string): void => void this.problems.push({ place, message });
    const [owner, known] = ownerOf(block, key, schemas, this.#blocks, this.#driver);
    if (owner.length > 1)
      return wrong(`${key}: ambiguous key: use ${owner.map((one) => `${one}.${key}`).join(' or ')}`);
    const schema = owner.length === 1 ? known : undefined;
    if (schema === undefined) {
      const keys = [...Object.keys(schemas), ...(block === null ? Object.keys(this.#blocks) : [])];
      return wrong(`${block === null ? '' : `${block}.`}${key}: ${noSuchKey(key, keys)}`);
    }
    if (isUnset(schema, pair.value)) return;
    const plain = toData(pair.value);
    const tooLarge = exceededLimit(key, plain);
    if (tooLarge !== null) return wrong(`${key}: ${tooLarge}`);
    if (/\$\{?[A-Z_]+\}?/.test(JSON.stringify(plain, withoutText) ?? ''))
      return wrong(noVariables(owner[0] ?? null, key));
    const typed = typedValue(schema, pair.value, key);
    const value = this.#file.withDefaults?.(key, typed) ?? typed;
    const entry = { block: owner[0] ?? null, key, value, place };
    const read = checked(schema, entry, (path) => this.#at(offsetOf(pair.value, path)));
    if (Array.isArray(read)) this.problems.push(...read);
    else this.values.push(read);
  }
}

/** Where a key stands that the schemas would pass over, such as a group called `prototype`; null where none does. */
function reservedIn(value: unknown): string[] | null {
  if (typeof value !== 'object' || value === null) return null;
  for (const [key, inner] of Object.entries(value)) {
    const below = RESERVED.has(key) || key === '__proto__' ? [] : reservedIn(inner);
    if (below !== null) return [key, ...below];
  }
  return null;
}

/** The entry as the schema makes it, or what is wrong with it, each mistake at the line where it stands. */
function checked(
  schema: v.GenericSchema,
  entry: ConfigValue,
  placeOf: (path: readonly unknown[]) => string,
): ConfigValue | ConfigProblem[] {
  const lost = reservedIn(entry.value);
  if (lost !== null) {
    const message = `${[entry.key, ...lost].join('.')}: this name is reserved`;
    return [{ place: placeOf(lost), message }];
  }
  const result = v.safeParse(schema, entry.value);
  if (result.success) return { ...entry, value: result.output };
  const { block, key, place } = entry;
  return result.issues.flatMap(innermost).map((issue) => ({
    place: issue.path === undefined ? place : placeOf(issue.path.map((item) => item.key)),
    message: `${[block, key, v.getDotPath(issue)].filter((part) => part !== null).join('.')}: ${complaint(key, issue)}`,
  }));
}

/**
 * The driver that the file is about: keys below `digitalocean:` that lost their indentation, as the book prints them,
 * are meant for it.
 */
function driverIn(contents: YAMLMap, drivers: readonly DriverBlock[]): unknown {
  const named = drivers.filter(({ name }) => contents.has(name));
  return contents.get('driver') ?? (named.length === 1 ? named[0]?.name : undefined);
}

/** Where the part of a value stands that a path leads to, or the nearest around it. */
function offsetOf(value: unknown, path: readonly unknown[]): number | undefined {
  const inner = isCollection(value) ? value.getIn(path, true) : undefined;
  if (isNode(inner)) return inner.range?.[0];
  return path.length > 0 ? offsetOf(value, path.slice(0, -1)) : isNode(value) ? value.range?.[0] : undefined;
}

/** The inline files and scripts of groups may use variables, which the machine expands. */
function withoutText(key: string, value: unknown): unknown {
  return (key === 'run' || key === 'content') && typeof value === 'string' ? undefined : value;
}

/** `${NAME}` in a file is no value: what stands in the environment is read from there. */
function noVariables(block: string | null, key: string): string {
  if (block === null && !Object.hasOwn(TOP_LEVEL, key)) return `${key}: variables are not expanded in this file`;

  const variable = `BELT_${block === null ? '' : `${block}_`}${key}`.toUpperCase();
  return `${key}: variables are not expanded in this file. Remove the key and set $${variable} instead.`;
}

/**
 * Whose key it is: of the block it stands in; at the top the top level's own, else that of the one block that has it,
 * or of the file's own `driver`. Several owners: the block has to be named.
 */
function ownerOf(
  block: string | null,
  key: string,
  schemas: Schemas,
  blocks: Readonly<Record<string, Schemas>>,
  driver: unknown,
): [owner: (string | null)[], schema: v.GenericSchema | undefined] {
  if (block !== null || Object.hasOwn(schemas, key))
    return [[block], Object.hasOwn(schemas, key) ? schemas[key] : undefined];
  const all = Object.keys(blocks).filter((name) => Object.hasOwn(blocks[name] ?? {}, key));
  const owners = all.filter((name) => all.length === 1 || !all.includes(String(driver)) || name === driver);
  return owners.length === 0 ? [[null], undefined] : [owners, blocks[owners[0] ?? '']?.[key]];
}

/** Parses one value from a variable or after a key. Text that is not valid YAML is returned as it is. */
export function parseYaml(text: string): unknown {
  const { root, problems } = readYaml(text);
  return problems.length > 0 ? text : toData(root);
}

/** An unknown key, with the one that may have been meant. */
function noSuchKey(key: string, known: readonly string[]): string {
  const near = closest(key, known);
  return `unknown key${near === null ? '' : `. Did you mean ${near}?`}`;
}
