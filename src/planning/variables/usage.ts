/** Finds where Compose files use variables, before any interpolation. Pure. */
import path from 'node:path';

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
}

export interface VariableUsage {
  /** Every variable that the files mention, and whether each mention has a default. */
  readonly mentioned: ReadonlyMap<string, { readonly isOptional: boolean }>;
  readonly services: ReadonlyMap<string, ServiceUsage>;
  readonly references: readonly LocalReference[];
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

export const variablesIn = (template: string): string[] => mentionsIn(template).map(({ name }) => name);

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

/** Later sources override earlier ones. */
export function usageOf(sources: readonly ComposeSource[]): VariableUsage {
  const services = new Map<string, ServiceUsage>();
  const bases = new Map<string, string>();
  const templates = sources.flatMap(({ data }) => textsOf(data));
  for (const { data, folder } of sources) {
    for (const [name, value] of Object.entries(fieldsOf(fieldsOf(data)['services']))) {
      const service = fieldsOf(value);
      const own = { environment: new Map(environmentOf(service)), envFiles: envFilesOf(service, folder) };
      services.set(name, mergeUsage(services.get(name), own));
      templates.push(...own.environment.values());
      const { service: base = service['extends'] } = fieldsOf(service['extends']);
      if (typeof base === 'string') bases.set(name, base);
    }
    for (const kind of ['secrets', 'configs'])
      for (const object of Object.values(fieldsOf(fieldsOf(data)[kind])))
        templates.push(...textsOf(fieldsOf(object)['environment']).map((name) => `\${${name}}`));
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
  };
}

const mergeUsage = (first: ServiceUsage | undefined, second: ServiceUsage | undefined): ServiceUsage => ({
  environment: new Map([...(first?.environment ?? []), ...(second?.environment ?? [])]),
  envFiles: [...(first?.envFiles ?? []), ...(second?.envFiles ?? [])],
});

/** Whether `file` is the `.env` in the project's `folder`, or above it, as for `-c deploy/compose.yaml`. */
export const isDotEnv = (file: string, folder: string): boolean =>
  path.basename(file) === '.env' && path.join(folder, path.sep).startsWith(path.join(path.dirname(file), path.sep));

/** The services that have the project's `.env` in their `env_file`. */
export const readersOf = ({ services }: VariableUsage, folder: string): string[] =>
  [...services].filter(([, { envFiles }]) => envFiles.some(({ file }) => isDotEnv(file, folder))).map(([name]) => name);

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
