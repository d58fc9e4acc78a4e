/**
 * The configuration in force: flags over environment over the cluster's file over the project's file. Every mistake of
 * every source is found before anything is reported, each with file and line.
 */
import * as v from 'valibot';

import type { ConfigFile, ConfigValue, Named } from './config-file.ts';
import { complaint, configError, type ConfigProblem } from './config-problem.ts';
import { FIREWALL_KEYS } from '../machines/firewall-options.ts';
import { TOP_LEVEL, type DriverBlock, type TopLevelKey } from './top-level-keys.ts';
import { variableName } from './variables.ts';
import { booleanOf, splitList } from '../input/spellings.ts';
import type { FileValue } from '../planning/facts/merge.ts';
import { exceededLimit } from './size-limits.ts';

/** One value and where it came from, for `belt cluster config` and for messages. */
export interface Sourced {
  readonly value: unknown;
  readonly source: string;
  /** It stands in a configuration file, which may be another user's. */
  readonly fromFile?: true;
  /** It is a fact from the cluster that this folder's files do not have. */
  readonly fromCluster?: true;
}

/** The values of `.belt.yml` and the cluster's `config.yml`, by keys such as `region` and `ec2.region`. */
export type FileSettings = Readonly<Record<string, FileValue>>;

/** What the cluster's facts change about the files. */
export interface FactLayer {
  /** A null value removes the key. */
  readonly overrides: Readonly<Record<string, Sourced>>;
  /** Whether a value in `belt.cluster.yml` yields to the cluster's. */
  readonly isOutdated: (key: string, value: unknown) => boolean;
}

export const dottedKey = ({ block, key }: Pick<ConfigValue, 'block' | 'key'>): string =>
  block === null ? key : `${block}.${key}`;

export interface Settings {
  /** The driver of new machines; `local` where nothing names one. */
  readonly driver: string;
  readonly driverSource: string;
  readonly top: Readonly<Partial<Record<TopLevelKey, Sourced>>>;
  /** The given keys of each driver's block, defaults not filled in. */
  readonly blocks: Readonly<Record<string, Readonly<Record<string, Sourced>>>>;
  /** Undefined if the folder has cached no facts. */
  readonly facts?: FactLayer | undefined;
}

/** The driver to use if none is configured, and what `network: auto` means. */
export interface ImpliedSettings {
  readonly driver?: string | undefined;
  readonly network?: 'mesh' | undefined;
}

/** The source of an implied setting. */
export const IMPLIED = 'the groups';

export interface SettingsSources {
  readonly implied?: ImpliedSettings | undefined;
  /** Top-level keys given on the command line. */
  readonly flags: Readonly<Partial<Record<TopLevelKey, string>>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clusterFile: ConfigFile | null;
  readonly projectFile: ConfigFile | null;
  /** A cluster file whose keys are about to become those of the cluster's file. */
  readonly declaredFile?: ConfigFile | undefined;
  readonly facts?: ((files: FileSettings) => FactLayer) | undefined;
}

const DEFAULT_DRIVER = 'local';

/**
 * `text`, the value of `key`, as `schema` wants it: the text itself, else what YAML makes of it, else a comma-separated
 * list; or what is wrong with the nearest of them.
 */
export function coerce(
  key: string,
  schema: v.GenericSchema,
  text: string,
  parseYaml: (text: string) => unknown,
): { ok: true; value: unknown } | { ok: false; message: string } {
  const tooLarge = exceededLimit(key, text);
  if (tooLarge !== null) return { ok: false, message: tooLarge };
  const direct = v.safeParse(schema, key === 'region' ? splitList(text.replace(/^\[(.*)\]$/, '$1')).join() : text);
  if (direct.success) return { ok: true, value: direct.output };
  let issue = direct.issues[0];
  for (const candidate of [booleanOf(text) ?? parseYaml(text), splitList(text)]) {
    const result = v.safeParse(schema, candidate);
    if (result.success) return { ok: true, value: result.output };
    // Of the right type and still wrong: that says more than the type.
    if (result.typed) issue = result.issues[0];
  }
  return { ok: false, message: complaint(key, issue) };
}

/**
 * `config-file.ts`, which is loaded only where something is written in YAML: its parser is a third of all the code that
 * a list needs.
 */
export type YamlReader = Pick<typeof import('./config-file.ts'), 'parseYaml' | 'readConfigFile'>;

/**
 * Reads all sources. Null where YAML has to be read and `yaml` is null. Throws `config` with every problem of every
 * source.
 */
export function resolveSettings(sources: SettingsSources, drivers: readonly DriverBlock[], yaml: YamlReader): Settings;
export function resolveSettings(
  sources: SettingsSources,
  drivers: readonly DriverBlock[],
  yaml: YamlReader | null,
): Settings | null;
export function resolveSettings(
  sources: SettingsSources,
  drivers: readonly DriverBlock[],
  yaml: YamlReader | null,
): Settings | null {
  let unread = false;
  const parseYaml = yaml?.parseYaml ?? ((text: string) => ((unread = true), text));
  const problems: ConfigProblem[] = [];
  const written: Named[] = [];
  const top: Partial<Record<string, Sourced>> = {};
  const blocks: Record<string, Record<string, Sourced>> = Object.fromEntries(
    drivers.map((driver) => [driver.name, {}]),
  );
  for (const file of [sources.projectFile, sources.clusterFile]) {
    if (file === null) continue;
    if (yaml === null) return null;
    written.push(...layFile(yaml, file, drivers, top, blocks, problems));
  }
  const facts = sources.facts?.(flatten({ top, blocks }, sources.clusterFile));
  layFacts(facts?.overrides ?? {}, drivers, top, blocks);
  if (sources.declaredFile !== undefined) {
    if (yaml === null) return null;
    written.push(...layFile(yaml, sources.declaredFile, drivers, top, blocks, problems, facts?.isOutdated));
  }
  layEnvironment(sources.env, drivers, top, blocks, problems, parseYaml);
  for (const [key, text] of Object.entries(sources.flags)) {
    if (text !== undefined)
      layText(top, key, text, TOP_LEVEL[key as TopLevelKey], `--${key.replaceAll('_', '-')}`, problems, parseYaml);
  }
  if (unread) return null;
  const { driver, network } = sources.implied ?? {};
  if (driver !== undefined) top['driver'] ??= { value: driver, source: IMPLIED };
  if (network !== undefined && (top['network']?.value ?? 'auto') === 'auto')
    top['network'] = { value: network, source: IMPLIED };
  const chosen = chooseDriver(top['driver'], written, drivers, problems);
  // These variables may be meant for a backup store, so only a cluster on EC2 requires values that suit that driver.
  const relevant = problems.filter(
    ({ place }) => chosen.driver === 'ec2' || !/^\$AWS_(ENDPOINT_URL|REGION)$/.test(place),
  );
  if (relevant.length > 0) throw configError(relevant);
  return { ...chosen, top, blocks, facts };
}

function flatten({ top, blocks }: Pick<Settings, 'top' | 'blocks'>, config: ConfigFile | null): FileSettings {
  const flat: Record<string, FileValue> = {};
  for (const [block, values] of [[null, top] as const, ...Object.entries(blocks)])
    for (const [key, { value, source }] of Object.entries(values)) {
      const origin = config !== null && source.startsWith(`${config.name}:`) ? 'config' : 'project';
      flat[dottedKey({ block, key })] = { value, origin };
    }
  return flat;
}

/** The files' own values, without flags, variables or facts. Throws `config`. */
export function fileSettings(
  { projectFile, clusterFile }: Pick<SettingsSources, 'projectFile' | 'clusterFile'>,
  drivers: readonly DriverBlock[],
  yaml: YamlReader,
): FileSettings {
  const read = { top: {}, blocks: {} };
  const problems: ConfigProblem[] = [];
  for (const file of [projectFile, clusterFile])
    if (file !== null) layFile(yaml, file, drivers, read.top, read.blocks, problems);
  if (problems.length > 0) throw configError(problems);
  return flatten(read, clusterFile);
}

/** Skips a value that this release does not accept, because an error would also block the command that corrects it. */
function layFacts(
  overrides: FactLayer['overrides'],
  drivers: readonly DriverBlock[],
  top: Partial<Record<string, Sourced>>,
  blocks: Blocks,
): void {
  const lay = (block: string | null, schemas: v.ObjectEntries, target: typeof top): void => {
    for (const [key, schema] of Object.entries(schemas)) {
      const fact = overrides[dottedKey({ block, key })];
      if (fact === undefined || exceededLimit(key, fact.value) !== null) continue;
      const parsed = v.safeParse(schema, fact.value);
      if (fact.value === null) delete target[key];
      else if (parsed.success) target[key] = { ...fact, value: parsed.output };
    }
  };
  lay(null, TOP_LEVEL, top);
  for (const { name, schema } of drivers) lay(name, schema.entries, blocks[name] ?? {});
}

/** The driver that is named, else that of the one block in a file: a variable alone selects no cloud. */
function chooseDriver(
  chosen: Sourced | undefined,
  written: readonly Named[],
  drivers: readonly DriverBlock[],
  problems: ConfigProblem[],
): Pick<Settings, 'driver' | 'driverSource'> {
  const known = drivers.map(({ name }) => name);
  if (chosen !== undefined) {
    const driver = String(chosen.value);
    // A colleague's plugin is only required by the commands that use the driver.
    if (!known.includes(driver) && chosen.fromCluster !== true)
      problems.push({
        place: chosen.source,
        message: `unknown driver '${driver}'. Available drivers: ${known.join(', ')}`,
      });
    return { driver, driverSource: chosen.source };
  }
  const [only, ...others] = new Map(written.map((one) => [one.block, one])).values();
  if (only !== undefined && others.length > 0) {
    const names = [only, ...others].map(({ block }) => block).join(' and ');
    problems.push({
      place: only.place,
      message: `the file configures ${names}, but selects no driver. Add a line such as driver: ${only.block}`,
    });
  }
  return { driver: only?.block ?? DEFAULT_DRIVER, driverSource: only?.place ?? 'default' };
}

type Blocks = Record<string, Record<string, Sourced>>;

/** Lays the file over what is there; gives the drivers' blocks that it names. */
function layFile(
  yaml: YamlReader,
  file: ConfigFile,
  drivers: readonly DriverBlock[],
  top: Partial<Record<string, Sourced>>,
  blocks: Blocks,
  problems: ConfigProblem[],
  isOutdated?: FactLayer['isOutdated'],
): readonly Named[] {
  const read = yaml.readConfigFile(file, TOP_LEVEL, drivers);
  problems.push(...read.problems);
  for (const entry of read.values) {
    if (isOutdated?.(dottedKey(entry), entry.value)) continue;
    const sourced = { value: entry.value, source: entry.place, fromFile: true as const };
    if (entry.block === null) {
      top[entry.key] = sourced;
      // A nearer file's top-level key wins over a farther file's block.
      for (const block of Object.values(blocks))
        if (block[entry.key] !== undefined && block[entry.key]?.source.startsWith(`${file.name}:`) !== true)
          delete block[entry.key];
    } else {
      (blocks[entry.block] ??= {})[entry.key] = sourced;
    }
  }
  return read.named;
}

function layEnvironment(
  env: SettingsSources['env'],
  drivers: readonly DriverBlock[],
  top: Partial<Record<string, Sourced>>,
  blocks: Blocks,
  problems: ConfigProblem[],
  parseYaml: (text: string) => unknown,
): void {
  for (const driver of drivers) {
    const block = (blocks[driver.name] ??= {});
    for (const [key, schema] of Object.entries(driver.schema.entries)) {
      const names = [variableName(key, driver.name), ...(driver.environment[key] ?? [])];
      const name = names.find((candidate) => env[candidate] !== undefined && env[candidate] !== '');
      if (name !== undefined)
        layText(block, key, (env[name] ?? '').trim(), schema as v.GenericSchema, `$${name}`, problems, parseYaml);
    }
  }
  for (const [key, schema] of Object.entries(TOP_LEVEL)) {
    const text = env[variableName(key)];
    if (text === undefined || text === '') continue;
    layText(top, key, text, schema, `$${variableName(key)}`, problems, parseYaml);
    for (const block of Object.values(blocks)) if (block[key]?.fromFile === true) delete block[key];
  }
}

function layText(
  target: Partial<Record<string, Sourced>>,
  key: string,
  text: string,
  schema: v.GenericSchema,
  source: string,
  problems: ConfigProblem[],
  parseYaml: (text: string) => unknown,
): void {
  const result = coerce(key, schema, text, parseYaml);
  if (result.ok) target[key] = { value: result.value, source };
  else problems.push({ place: source, message: `${key}: ${result.message}` });
}

/** Keys of a driver's block that the top level gives where the block does not. */
const INHERITED: readonly string[] = [
  'region',
  'image',
  'ssh_user',
  'ssh_key_fingerprint',
  ...Object.keys(FIREWALL_KEYS),
];

/** The value of a key of the driver's block that is in force: a flag's, the block's own, or the top level's. */
export function inForce(settings: Settings, driver: string, key: string): Sourced | undefined {
  const top = settings.top[key as TopLevelKey];
  const flag = top?.source.startsWith('--') === true ? top : undefined;
  return flag ?? settings.blocks[driver]?.[key] ?? (INHERITED.includes(key) ? top : undefined);
}

/**
 * The top level's `region` or `image` where that holds for the driver. A cloud's variable takes one region and no zone,
 * and is often set for other programs: it leaves a list in force that has its region.
 */
export function topInForce(settings: Settings, driver: string, key: 'region' | 'image'): string | undefined {
  const own = inForce(settings, driver, key);
  const top = settings.top[key]?.value as string | undefined;
  const isAmong = key === 'region' && top?.split(',').some((one) => one.trim().startsWith(String(own?.value)));
  return own === settings.top[key] || (isAmong === true && own?.fromFile !== true) ? top : undefined;
}

/** What wins over the cluster's file at `path` (`region`, `ec2.region`): a variable, or the driver's own key. Pure. */
export function winnerOver(settings: Settings, [first = '', second]: readonly string[]): Sourced | undefined {
  const own = second === undefined ? settings.top[first as TopLevelKey] : inForce(settings, first, second);
  if (own?.source.startsWith('$') === true) return own;
  if (second !== undefined || !INHERITED.includes(first)) return undefined;
  if (first === 'region' && topInForce(settings, settings.driver, first) !== undefined) return undefined;
  const block = settings.blocks[settings.driver]?.[first];
  return block?.fromFile === true ? { ...block, source: `${settings.driver}.${first} of ${block.source}` } : block;
}

/** What a driver is given of a value: the first of several regions, and no snapshot, which belt looks up itself. */
function forDriver(key: string, value: unknown): unknown {
  if (key === 'region') return String(value).split(/[,/]/)[0];
  return key === 'image' && String(value).includes('@') ? undefined : value;
}

/** Why `driver` cannot take this value of a top-level key; null where it can, or does not inherit the key. Pure. */
export function unfitFor(driver: DriverBlock, key: string, value: unknown): string | null {
  const schema = INHERITED.includes(key) ? driver.schema.entries[key] : undefined;
  const [issue] = schema === undefined ? [] : (v.safeParse(schema, forDriver(key, value)).issues ?? []);
  return issue === undefined ? null : `${complaint(key, issue)} (driver ${driver.name})`;
}

/** Whether a stored top-level value may be meant for the configured driver, and `driver` is an additional one. */
function isForAnotherDriver({ driver: chosen, top }: Settings, driver: string, value: Sourced): boolean {
  const isAdditional = driver !== chosen || top.driver?.source.startsWith('--') === true;
  return isAdditional && (value.fromFile === true || value.fromCluster === true);
}

/** The block of `driver` with the top-level keys that apply to it and its defaults. Throws `config`. */
export function driverOptions(settings: Settings, driver: DriverBlock): Record<string, unknown> {
  const input: Record<string, unknown> = {};
  const unfit: ConfigProblem[] = [];
  for (const key of Object.keys(driver.schema.entries)) {
    const sourced = inForce(settings, driver.name, key);
    if (sourced === undefined) continue;
    const why = sourced === settings.top[key as TopLevelKey] ? unfitFor(driver, key, sourced.value) : null;
    if (why !== null && key === 'region' && isForAnotherDriver(settings, driver.name, sourced)) continue;
    if (why !== null) unfit.push({ place: sourced.source, message: `${key}: ${why}` });
    input[key] = forDriver(key, sourced.value);
  }
  if (unfit.length > 0) throw configError(unfit);
  const result = v.safeParse(driver.schema, input);
  if (result.success) return result.output;
  throw configError(
    result.issues.map((issue) => ({
      place: `${driver.name}.${v.getDotPath(issue) ?? ''}`,
      message: complaint(v.getDotPath(issue) ?? '', issue),
    })),
  );
}
