/** Finds where Compose files use variables, before any interpolation. Pure. */
import path from 'node:path';

import { mapValues } from '../stacks/compose.ts';
import type { Values } from './store.ts';

/** A Compose file as it is written. `folder` is the base of its relative paths. */
export interface ComposeSource {
  readonly folder: string;
  readonly data: unknown;
}

/** A setting that makes Compose or belt read or run something on the operator's computer. */
export interface LocalReference {
  readonly key: string;
  readonly template: string;
  readonly folder: string;
  /** `mount`: an absolute path is on the nodes. `fixed`: a program or a further Compose file. */
  readonly kind: 'path' | 'mount' | 'fixed';
}

export interface ServiceUsage {
  /** The template of each key of `environment`. */
  readonly environment: ReadonlyMap<string, string>;
  readonly envFiles: readonly { readonly file: string; readonly isRaw: boolean }[];
  /** The template of each container label. */
  readonly labels: ReadonlyMap<string, string>;
  /** The other settings, as each file writes them. */
  readonly settings: readonly Fields[];
}

/** A file that the project reads. */
export interface FileUse {
  /** An absolute path, in which `*` stands for a variable. */
  readonly pattern: string;
  /** `content`: a mount, secret or config. `include`: the variables of an included project. */
  readonly kind: 'env' | 'raw' | 'content' | 'include';
}

export interface VariableUsage {
  /** Every variable that the files mention, and whether each mention has a default. */
  readonly mentioned: ReadonlyMap<string, { readonly isOptional: boolean }>;
  readonly services: ReadonlyMap<string, ServiceUsage>;
  readonly references: readonly LocalReference[];
  readonly files: readonly FileUse[];
  /** The template of each secret's and config's content, by a key such as `secrets.password`. */
  readonly contents: ReadonlyMap<string, string>;
  /** The build contexts on this computer, with their Dockerfiles. */
  readonly builds: readonly { readonly context: string; readonly dockerfile: string }[];
}

type Fields = Readonly<Record<string, unknown>>;

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const fieldsOf = (value: unknown): Fields => (isFields(value) ? value : {});
const listOf = (value: unknown): unknown[] => (value == null ? [] : [value].flat());

/** Every string in `value`. */
function textsOf(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsOf) : [];
}

function mentionsIn(template: string): { readonly name: string; readonly isOptional: boolean }[] {
  return [...template.matchAll(/\$\$|\$([a-z_]\w*)|\$\{([a-z_]\w*)(:?[-+])?/gi)].flatMap(
    ([, bare, braced, fallback]) => {
      const name = bare ?? braced;
      return name === undefined ? [] : [{ name, isOptional: fallback !== undefined }];
    },
  );
}

/** The variables in a template, or in any setting. */
export const variablesIn = (setting: unknown): string[] =>
  textsOf(setting)
    .flatMap(mentionsIn)
    .map(({ name }) => name);

/** The variables that a template uses without a default. */
export const requiredIn = (template: string): string[] =>
  mentionsIn(template).flatMap(({ name, isOptional }) => (isOptional ? [] : name));

/** A key without a value takes the variable of that name. */
function environmentOf({ environment }: Fields): [string, string][] {
  const entries = Array.isArray(environment)
    ? environment.map((entry) => /^([^=]*)(?:=(.*))?$/s.exec(String(entry))?.slice(1) ?? [])
    : Object.entries(fieldsOf(environment));
  return entries.map(([key, value]) => [String(key), value == null ? `\${${key}-}` : String(value)]);
}

function envFilesOf(service: Fields, folder: string): ServiceUsage['envFiles'] {
  return listOf(service['env_file']).map((entry) => {
    const { path: written = entry, format } = fieldsOf(entry);
    const file = String(written)
      .replace(/^\$\{?PWD\}?/, folder)
      .replaceAll(/\$\{\w+:?-([^}]*)\}/g, '$1');
    return { file: path.resolve(folder, file), isRaw: format === 'raw' };
  });
}

/** The files that a source includes or extends, if their names have no variables. */
export function linkedFiles({ data, folder }: ComposeSource): string[] {
  const { include, services } = fieldsOf(data);
  const included = listOf(include).flatMap((entry) => textsOf(isFields(entry) ? entry['path'] : entry));
  const extended = Object.values(fieldsOf(services)).flatMap((service) =>
    textsOf(fieldsOf(fieldsOf(service)['extends'])['file']),
  );
  return [...included, ...extended].filter((file) => !/[$:]/.test(file)).map((file) => path.resolve(folder, file));
}

function referencesOf({ data, folder }: ComposeSource): LocalReference[] {
  const found: LocalReference[] = [];
  const add = (kind: LocalReference['kind'], key: string, ...values: unknown[]): void => {
    for (const template of textsOf(values)) found.push({ key, template, folder, kind });
  };

  const project = fieldsOf(data);
  add('fixed', 'include', project['include']);
  for (const [name, value] of Object.entries(fieldsOf(project['services']))) {
    const { build, env_file, label_file, volumes, provider, extends: base } = fieldsOf(value);
    const { context = isFields(build) ? null : build, dockerfile, additional_contexts, ssh } = fieldsOf(build);
    const caches = textsOf([fieldsOf(build)['cache_from'], fieldsOf(build)['cache_to']]);
    const mounts = listOf(volumes).map((mount) => (isFields(mount) ? mount['source'] : mount));
    add('path', `services.${name}.build`, context, dockerfile, additional_contexts);
    add('fixed', `services.${name}.build`, ssh);
    add('mount', `services.${name}.build`, caches);
    add('path', `services.${name}.env_file`, env_file, label_file);
    add('mount', `services.${name}.volumes`, mounts);
    add('fixed', `services.${name}`, provider, fieldsOf(base)['file']);
  }
  for (const kind of ['secrets', 'configs', 'volumes'])
    for (const [name, value] of Object.entries(fieldsOf(project[kind]))) {
      const { file, driver, driver_opts: options } = fieldsOf(value);
      add('path', `${kind}.${name}.file`, file);
      if (kind === 'secrets') add('fixed', `secrets.${name}`, driver, options);
      if (kind === 'volumes') add('mount', `volumes.${name}`, fieldsOf(options)['device']);
    }
  return found.filter(({ template }) => variablesIn(template).length > 0);
}

function fileUsesOf({ data, folder }: ComposeSource): FileUse[] {
  const found: FileUse[] = [];
  const add = (kind: FileUse['kind'], written: unknown): void => {
    for (const text of textsOf(written)) {
      const relative = text.replace(/^\$\{?PWD\}?/, '.');
      // A path that is nothing but a variable would match every file, so only its default counts.
      const [pattern = ''] = relative
        .replace(/^\$\{\w+:?-([^}]*)\}(?=:|$)/, '$1')
        .replaceAll(/\$\{[^}]*\}|\$\w+/g, '*')
        .split(':');
      if (/\w/.test(pattern) && !/^[/~]/.test(pattern)) found.push({ kind, pattern: path.resolve(folder, pattern) });
    }
  };

  const project = fieldsOf(data);
  for (const entry of listOf(project['include'])) {
    const { path: included = entry, env_file, project_directory } = fieldsOf(entry);
    add('include', env_file ?? `${project_directory ?? path.dirname(textsOf(included)[0] ?? '')}/.env`);
  }
  for (const service of Object.values(fieldsOf(project['services'])).map(fieldsOf)) {
    for (const entry of [...listOf(service['env_file']), ...listOf(service['label_file'])])
      add(fieldsOf(entry)['format'] === 'raw' ? 'raw' : 'env', fieldsOf(entry)['path'] ?? entry);
    for (const mount of listOf(service['volumes'])) add('content', isFields(mount) ? mount['source'] : mount);
  }
  for (const kind of ['secrets', 'configs'])
    for (const object of Object.values(fieldsOf(project[kind]))) add('content', fieldsOf(object)['file']);
  return found;
}

/** How the project reads the file at an absolute path. A mounted directory includes its files. */
export function usesOfFile({ files }: Pick<VariableUsage, 'files'>, file: string): FileUse['kind'][] {
  const matches = ({ pattern, kind }: FileUse): boolean => {
    const source = pattern.replaceAll(/[^\w*/]/g, '\\$&').replaceAll(/\*+/g, '[^/]*');
    return new RegExp(`^${source}${kind === 'content' ? '(/|$)' : '$'}`).test(file);
  };
  return files.filter(matches).map(({ kind }) => kind);
}

function buildsOf({ data, folder }: ComposeSource): VariableUsage['builds'] {
  return Object.values(fieldsOf(fieldsOf(data)['services'])).flatMap((service) => {
    const { build } = fieldsOf(service);
    if (build == null) return [];

    const { context = isFields(build) ? '.' : build, dockerfile = 'Dockerfile', additional_contexts } = fieldsOf(build);
    return textsOf([context, additional_contexts]).map((written) => ({
      context: path.resolve(folder, written.replace(/^[\w-]+=/, '').replace(/^\$.*/, '.')),
      dockerfile: String(dockerfile),
    }));
  });
}

function contentsOf({ data }: ComposeSource): [string, string][] {
  return ['secrets', 'configs'].flatMap((kind) =>
    Object.entries(fieldsOf(fieldsOf(data)[kind])).flatMap(([key, object]) => {
      const { environment, content } = fieldsOf(object);
      const templates = textsOf(typeof environment === 'string' ? `\${${environment}}` : content);
      return templates.map((template): [string, string] => [`${kind}.${key}`, template]);
    }),
  );
}

function serviceUsageOf(service: Fields, folder: string): ServiceUsage {
  const { environment: _environment, labels, ...settings } = service;
  // Like `environment`, these take the variable of a key that has no value.
  const passed = [{ environment: fieldsOf(service['build'])['args'] }, ...listOf(service['pre_start']).map(fieldsOf)];
  return {
    environment: new Map(environmentOf(service)),
    envFiles: envFilesOf(service, folder),
    labels: new Map(environmentOf({ environment: labels }).filter(([key, value]) => value !== `\${${key}-}`)),
    settings: [{ ...settings, passed: passed.flatMap(environmentOf) }],
  };
}

/** The source with the known values in the paths of its env files. */
function withEnvPaths({ data, folder }: ComposeSource, values: Values): ComposeSource {
  const resolve = (entry: unknown): unknown => {
    if (isFields(entry)) return { ...entry, path: resolve(entry['path']) };
    return String(entry).replaceAll(
      /\$\{(\w+)(?::?[-?][^}]*)?\}|\$(\w+)/g,
      (whole, braced: string | undefined, bare: string) => {
        const name = braced ?? bare;
        return (name !== 'PWD' && values.get(name)) || whole;
      },
    );
  };

  const services = mapValues(fieldsOf(fieldsOf(data)['services']), (service) => ({
    ...fieldsOf(service),
    env_file: listOf(fieldsOf(service)['env_file']).map(resolve),
  }));
  return { folder, data: { ...fieldsOf(data), services } };
}

/** Later sources override earlier ones. `values` can select an env file, as in `env_file: ${ENV_FILE:-.env}`. */
export function usageOf(sources: readonly ComposeSource[], values: Values = new Map()): VariableUsage {
  const resolved = sources.map((source) => withEnvPaths(source, values));
  const services = new Map<string, ServiceUsage>();
  const bases = new Map<string, string>();
  const contents = new Map(sources.flatMap(contentsOf));
  const templates = [...sources.flatMap(({ data }) => textsOf(data)), ...contents.values()];
  for (const { data, folder } of resolved) {
    for (const [name, value] of Object.entries(fieldsOf(fieldsOf(data)['services']))) {
      const service = fieldsOf(value);
      const own = serviceUsageOf(service, folder);
      services.set(name, mergeUsage(services.get(name), own));
      templates.push(...own.environment.values(), ...textsOf(own.settings));
      const { service: base = service['extends'] } = fieldsOf(service['extends']);
      if (typeof base === 'string') bases.set(name, base);
    }
  }

  const inherited = (name: string, seen: readonly string[]): ServiceUsage => {
    const base = bases.get(name);
    const below = base === undefined || seen.includes(base) ? undefined : inherited(base, [...seen, base]);
    return mergeUsage(below, services.get(name));
  };
  const mentions = Map.groupBy(templates.flatMap(mentionsIn), ({ name }) => name);
  return {
    mentioned: new Map([...mentions].map(([name, all]) => [name, { isOptional: all.every((one) => one.isOptional) }])),
    services: new Map([...services.keys()].map((name) => [name, inherited(name, [name])])),
    references: sources.flatMap(referencesOf),
    files: resolved.flatMap(fileUsesOf),
    contents,
    builds: sources.flatMap(buildsOf),
  };
}

const mergeUsage = (first: ServiceUsage | undefined, second: ServiceUsage | undefined): ServiceUsage => ({
  environment: new Map([...(first?.environment ?? []), ...(second?.environment ?? [])]),
  envFiles: [...(first?.envFiles ?? []), ...(second?.envFiles ?? [])],
  labels: new Map([...(first?.labels ?? []), ...(second?.labels ?? [])]),
  settings: [...(first?.settings ?? []), ...(second?.settings ?? [])],
});

/** Whether `file` is the `.env` in the project's `folder`, or above it, as for `-c deploy/compose.yaml`. */
export const isDotEnv = (file: string, folder: string): boolean =>
  path.basename(file) === '.env' && path.join(folder, path.sep).startsWith(path.join(path.dirname(file), path.sep));

/** The services that have the project's `.env` in their `env_file`. */
export const readersOf = ({ services }: VariableUsage, folder: string): string[] =>
  [...services].filter(([, { envFiles }]) => envFiles.some(({ file }) => isDotEnv(file, folder))).map(([name]) => name);

/** Whether the value of a field, such as `command` or `environment.TZ`, comes from a variable or an env file. */
export function dependsOnVariables({ services }: VariableUsage, service: string, field: string): boolean {
  const own = services.get(service);
  if (own === undefined) return false;

  const [setting = '', ...rest] = field.split('.');
  const key = rest.join('.');
  if (setting === 'environment' && !own.environment.has(key)) return own.envFiles.length > 0;
  if (setting === 'environment' || setting === 'labels') return variablesIn(own[setting].get(key)).length > 0;

  const written = own.settings.flatMap((one) =>
    listOf(setting === 'deploy' ? fieldsOf(one[setting])[rest[0] ?? ''] : one[setting]),
  );
  return variablesIn(written.filter((one) => setting !== 'volumes' || textsOf(one).join().includes(key))).length > 0;
}

/** The paths on the operator's computer that a reference selects, once its template has become `value`. */
export function selectedPaths({ kind, folder, key }: LocalReference, value: string): string[] {
  if (kind === 'path') {
    // An additional context is written as NAME=PATH. A URL has Docker contact another host, or run git.
    const written = value.replace(/^[\w-]+=/, '');
    if (/^(service:|docker-image:)/.test(written)) return [];
    return [/^~|[:@]/.test(written) ? path.sep : path.resolve(folder, written)];
  }

  const isCache = key.endsWith('.build');
  const paths = isCache ? [...value.matchAll(/\b(?:src|dest)=([^,]*)/gi)].map(([, one = '']) => one) : [value];
  return paths.flatMap((one) => {
    const [source = ''] = one.split(':');
    if (source.startsWith('~')) return [path.sep];
    return path.isAbsolute(source) && !isCache ? [] : [path.resolve(folder, source)];
  });
}
