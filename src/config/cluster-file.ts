/** `belt.cluster.yml`: the desired groups, and non-secret `.belt.yml` keys that `belt apply` stores in the cluster. */
import * as v from 'valibot';
import { Document, isMap, isNode } from 'yaml';

import { BeltError, cmd } from '../errors.ts';
import { defaultNames, type GroupEntry, Groups, Limits } from '../planning/groups/specification.ts';
import type { BalancerEntries } from '../planning/load-balancers/specification.ts';
import { keepSpelling, readYaml, toData } from '../input/yaml.ts';
import { editYaml, valueAt } from '../input/yaml-edit.ts';
import { parseTopology } from '../planning/topology/parse.ts';
import { closest } from '../input/closest.ts';
import { configData, type ConfigFile, type ConfigValue, readConfigFile } from './config-file.ts';
import { configError, type ConfigProblem, isSecretKey, withoutSecrets } from './config-problem.ts';
import { CLUSTER_FILE, CLUSTER_NAME } from '../state/find-home.ts';
import { hostSizeDefaults } from './host-sizes.ts';
import { unfilledValues } from './fill-in.ts';
import { isUnset } from './typed-values.ts';
import { variableName } from './variables.ts';
import { type DriverBlock, TOP_LEVEL } from './top-level-keys.ts';
import { SECTION_KEYS, SECTIONS, type SectionKey, type Sections } from './sections.ts';

/** The keys that a cluster file accepts in addition to those of `.belt.yml`. */
export const CLUSTER_KEYS = {
  cluster: v.pipe(
    v.string(),
    v.regex(CLUSTER_NAME, 'must be up to 40 lower-case letters, digits and hyphens'),
    v.description('Name of the cluster (default: the current cluster)'),
  ),
  groups: Groups,
  limits: Limits,
  ...SECTIONS,
} as const;

export interface Declaration {
  /** The cluster's name, or null for the current cluster. */
  readonly cluster: string | null;
  readonly groups: Readonly<Record<string, GroupEntry>>;
  /** Undefined if the file omits the key, which keeps the cluster's value. */
  readonly limits: Limits | undefined;
  readonly sections: Sections;
  /** The values to store in the cluster's configuration. */
  readonly config: readonly ConfigValue[];
}

/** Returns the file as a source of settings, ignoring the keys that are specific to cluster files. */
export function configOf(file: ConfigFile): ConfigFile {
  return { ...file, foreign: Object.keys(CLUSTER_KEYS) };
}

/** Returns the cluster name in a file, even if the file is otherwise invalid. Undefined if it specifies none. */
export function clusterNamedIn(content: string): string | undefined {
  const name = valueAt(toData(readYaml(content).root, keepSpelling), ['cluster']);
  // A file with a syntax error still names its cluster.
  return name === undefined || name === null ? /^cluster: *['"]?([a-z0-9-]+)/m.exec(content)?.[1] : String(name);
}

/** An INI section, the group of all hosts, or one of Ansible's variables. */
const INVENTORY = /^(\[[\w-]+(:\w+)?\]|"?all"?:)\s*$|\bansible_(host|user|port)\b/m;

/** Parses a cluster file. Throws `config` with all problems, each with its line and column. */
export function readClusterFile(file: ConfigFile, blocks: readonly DriverBlock[]): Declaration {
  const unfilled = unfilledValues(file);
  if (unfilled.length > 0) throw configError(unfilled);
  if (INVENTORY.test(file.content) && !hasGroupsKey(file))
    throw new BeltError('config', `${file.name} is an Ansible inventory, not a cluster file`, {
      hint: cmd`belt init --inventory ${file.name}`,
    });

  const withColumns = { ...file, columns: true, withDefaults: hostSizeDefaults(file) };
  const keys = { ...TOP_LEVEL, ...CLUSTER_KEYS, ...sectionSchemas(file) };
  const { values, problems } = readConfigFile(withColumns, keys, blocks);
  const topLevelValue = (key: string): unknown =>
    values.find((value) => value.block === null && value.key === key)?.value;
  const config = values.filter(({ block, key }) => block !== null || !Object.hasOwn(CLUSTER_KEYS, key));
  const all = [...problems.map(withSuggestion), ...config.flatMap(secretProblem)];
  const groups = topLevelValue('groups') as Declaration['groups'] | undefined;
  if (groups === undefined && isParsed(file) && !hasGroupsKey(file) && !problems.some(isAboutLimit))
    all.push({ place: `${file.name}:1:1`, message: 'groups is required. Run belt init to write an example file.' });
  const sections: Sections = Object.fromEntries(SECTION_KEYS.map((key) => [key, topLevelValue(key)]));
  if (groups !== undefined) all.push(...unknownGroups(file, sections.load_balancers ?? {}, groups));
  if (all.length > 0) throw configError(all.toSorted((a, b) => offsetOf(a) - offsetOf(b)));
  return {
    cluster: (topLevelValue('cluster') as string | undefined) ?? null,
    groups: groups ?? {},
    limits: topLevelValue('limits') as Limits | undefined,
    sections,
    config,
  };
}

const isParsed = ({ content }: ConfigFile): boolean => readYaml(content).problems.length === 0;

/** Whether the file has the key, whatever its value. */
function hasGroupsKey({ content }: ConfigFile): boolean {
  const { root } = readYaml(content);
  if (isMap(root) && root.has('groups')) return !isUnset(Groups, root.get('groups', true));
  // A file with a syntax error may have no usable tree.
  return /^['"]?groups['"]?\s*:/m.test(content);
}

/** A union with `off` would hide which key of a mapping is wrong, so it only applies to a section that is off. */
function sectionSchemas({ content }: ConfigFile): Record<string, v.GenericSchema> {
  const text = content.replace(/#.*/g, '');
  const isOff = (key: string): boolean => new RegExp(`\\b${key}['"]?\\s*:\\s*['"]?(off|false|no)\\b`, 'i').test(text);
  return Object.fromEntries(
    Object.entries(SECTIONS).map(([key, schema]) => [
      key,
      'options' in schema && !isOff(key) ? schema.options[0] : schema,
    ]),
  );
}

function unknownGroups(file: ConfigFile, balancers: BalancerEntries, entries: Declaration['groups']): ConfigProblem[] {
  const groups = Object.keys(entries).filter((name) => entries[name]?.role !== 'none');
  const rejectionReason = (group: string): string =>
    Object.hasOwn(entries, group) ? 'has role none, so it runs no tasks' : 'not found';
  return Object.entries(balancers)
    .filter(([, { group }]) => !groups.includes(group))
    .map(([name, { group }]) => ({
      place: placeOfKey(file, ['load_balancers', name, 'group']),
      message: `load_balancers.${name}.group: group ${group} ${rejectionReason(group)} (available: ${groups.join(', ')})`,
    }));
}

const isAboutLimit = ({ message }: ConfigProblem): boolean => message.includes('exceeds the limit');

/** Returns the position of a key, such as `belt.cluster.yml:6:3`, or that of its parent if the file omits the key. */
export function placeOfKey({ name, content }: ConfigFile, path: readonly string[]): string {
  const { root, position } = readYaml(content);
  const node = isMap(root) ? root.getIn(path, true) : undefined;
  if (!isNode(node) && path.length > 1) return placeOfKey({ name, content }, path.slice(0, -1));
  const { line, col } = position((isNode(node) ? node.range?.[0] : null) ?? 0);
  return `${name}:${line}:${col}`;
}

/** Combines a problem's line and column into a sort key. */
function offsetOf({ place }: ConfigProblem): number {
  const [column = 0, line = 0] = place.split(':').reverse().map(Number);
  return line * 100_000 + column;
}

/** Rejects secrets, because the file may be committed to a repository. */
function secretProblem({ block, key, place, value }: ConfigValue): ConfigProblem[] {
  if (block === null && key === 'notify' && typeof value === 'object')
    return Object.keys(value ?? {}).flatMap((inner) => secretProblem({ block: key, key: inner, place, value: null }));
  if (!isSecretKey(key)) return [];
  return [
    {
      place,
      message: `${key}: secrets are not allowed in this file. Set $${variableName(key, block ?? undefined)} instead.`,
    },
  ];
}

const GROUP_KEYS =
  'role topology count autoscale min max cpu memory down_after driver size regions names image prepare spot labels spread move_volumes packages files setup setup_timeout source content mode owner run update heal canary parallel surge healthy_for on_failure after budget breaker machines price';

/** Every key that a schema accepts, at any depth. */
function keysIn(schema: unknown): string[] {
  if (typeof schema !== 'object' || schema === null) return [];
  const { entries, value, wrapped, item, options, pipe } = schema as Record<string, object | undefined>;
  const inner = [Object.values(entries ?? {}), value, wrapped, item, options, pipe].flat();
  return [...Object.keys(entries ?? {}), ...inner.flatMap(keysIn)];
}

/** Adds a suggestion to an unknown-key error. */
function withSuggestion(problem: ConfigProblem): ConfigProblem {
  const [, section = '', key = ''] = /^(\w+)\..*?([^.]+): unknown key$/.exec(problem.message) ?? [];
  if (!Object.hasOwn(CLUSTER_KEYS, section)) return problem;
  if (/^\d+$/.test(key))
    return { ...problem, message: `${problem.message}. Write numbers without a comma, as in 2.5 or 1000.` };

  const known = Object.hasOwn(SECTIONS, section) ? keysIn(SECTIONS[section as SectionKey]) : GROUP_KEYS.split(' ');
  const match = closest(key, [...new Set(known)]);
  return match === null ? problem : { ...problem, message: `${problem.message}. Did you mean ${match}?` };
}

/** Formats a declaration as a cluster file with all defaults filled in. */
export function formatDeclaration(declaration: Omit<Declaration, 'cluster'> & { readonly cluster: string }): string {
  const { cluster, groups, limits = {}, sections, config } = declaration;
  const document = new Document({ cluster });
  for (const { block, key, value } of config) document.setIn(block === null ? [key] : [block, key], value);
  if (Object.keys(limits).length > 0) document.set('limits', limits);
  const named = Object.entries(groups).map(([name, entry]) => [name, { names: defaultNames(name, entry), ...entry }]);
  document.set('groups', document.createNode(Object.fromEntries(named)));
  for (const key of SECTION_KEYS)
    if (sections[key] === true || Object.keys(sections[key] ?? {}).length > 0)
      document.set(key, document.createNode(sections[key]));
  return document.toString({ lineWidth: 120 });
}

/** Changes group sizes and preserves the rest of the file. Throws `usage` for an unknown group. */
export function scaled(content: string, sizes: Readonly<Record<string, string>>): string {
  return Object.entries(sizes).reduce((text, [group, size]) => {
    const [key, value] = /\D/.test(size) ? ['topology', size] : ['count', Number(size)];
    const entry = groupIn(text, group);
    if (valueAt(entry, [key]) === undefined) throw wrongSizeKindError(entry, group, size);
    return editYaml(text, ['groups', group, key], value);
  }, content);
}

/** A group with its merged keys. Undefined when the file has no such group. */
const groupIn = (content: string, group: string): unknown =>
  valueAt(configData({ name: CLUSTER_FILE, content }), ['groups', group]);

/** Builds the error for the wrong kind of size, and suggests a topology for managers or a count for workers. */
function wrongSizeKindError(entry: unknown, group: string, size: string): BeltError {
  const [key, other] = /\D/.test(size) ? (['topology', 'count'] as const) : (['count', 'topology'] as const);
  if (valueAt(entry, ['autoscale']) !== undefined)
    return new BeltError('usage', `Group ${group} scales automatically`, {
      hint: 'Change autoscale.min or autoscale.max in the cluster file, and apply it.',
    });
  const currentSize = valueAt(entry, [other]);
  if (currentSize === undefined)
    return new BeltError('usage', `Group ${group} has no ${key} in the cluster file`, {
      hint: cmd`belt group ls`,
    });
  const datacenters = other === 'count' ? 0 : Math.min(Number(size), parseTopology(String(currentSize)).layout.length);
  const suggestion = other === 'count' ? size.replace(/\D.*/, '') : `${size}/${datacenters}`;
  return new BeltError('usage', `The size of group ${group} must be a ${other}`, {
    hint: cmd`belt group scale ${group}=${suggestion}`,
  });
}

/** Removes groups from the file and preserves other comments. Throws `usage` for an unknown group. */
export function withoutGroups(content: string, names: readonly string[]): string {
  const missing = names.find((name) => groupIn(content, name) === undefined);
  if (missing !== undefined) throw groupNotFound(missing);
  // An alias follows its anchor, so removing from the end frees the anchors in time.
  const order = (name: string): number =>
    offsetOf({ place: placeOfKey({ name: '', content }, ['groups', name]), message: '' });
  return names
    .toSorted((a, b) => order(b) - order(a))
    .reduce((text, name) => editYaml(text, ['groups', name], undefined), content);
}

/** The machine settings of a group that a rollback reverts. */
export const MACHINE_SETTINGS = ['driver', 'size', 'image', 'spot', 'regions'] as const;

const textOf = (value: unknown): string =>
  typeof value === 'object' && !Array.isArray(value) ? JSON.stringify(value) : String(value);

/** Reverts a group's machine settings in the file to those of `before`. Throws `usage` for an unknown group. */
export function rolledBack(
  content: string,
  name: string,
  before: GroupEntry,
  others: readonly (keyof GroupEntry)[] = [],
): string {
  const currentEntry = groupIn(content, name);
  if (currentEntry === undefined) throw groupNotFound(name);
  const isSame = (key: (typeof MACHINE_SETTINGS)[number]): boolean =>
    textOf(valueAt(currentEntry, [key]) ?? (key === 'spot' ? false : undefined)) === textOf(before[key]);
  return [...MACHINE_SETTINGS.filter((key) => !isSame(key)), ...others].reduce(
    (text, key) => editYaml(text, ['groups', name, key], before[key]),
    content,
  );
}

function groupNotFound(name: string): BeltError {
  return new BeltError('usage', `Group ${name} not found in the cluster file`, { hint: cmd`belt group ls` });
}

export interface ConfigChange {
  /** `region`, `ec2.disk_gb`. */
  readonly key: string;
  /** Undefined if the key is not set. Secrets appear as `(set)`, here and in `becomes`. */
  readonly was: unknown;
  readonly becomes: unknown;
}

/** Merges the declared values into the cluster's configuration and lists the changes. Preserves comments. */
export function declaredConfig(
  content: string,
  values: readonly ConfigValue[],
): { readonly content: string; readonly changes: readonly ConfigChange[] } {
  const current = configData({ name: 'config.yml', content });
  let edited = content;
  const changes: ConfigChange[] = [];
  for (const { block, key, value } of values) {
    const path = block === null ? [key] : [block, key];
    const was = valueAt(current, path);
    if (JSON.stringify(was) === JSON.stringify(value)) continue;
    const shown = (one: unknown): unknown => withoutSecrets(key, one, '(set)');
    changes.push({ key: path.join('.'), was: shown(was), becomes: shown(value) });
    edited = editYaml(edited, path, value);
  }
  return { content: edited, changes };
}
