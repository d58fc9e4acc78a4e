/**
 * Reads credentials from the block's keys (openrc variables), or from a `clouds.yaml` entry and the adjacent
 * `secure.yaml`. Variables fill in missing values. A `secure.yaml` in another directory is ignored, so a password is
 * never sent to an address from another user's file.
 */
import { existsSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { BeltError, cmd, type HintInput } from '../../src/errors.ts';
import type { Problem } from '../../src/provision/driver.ts';
import { isConfidential } from '../../src/machines/option-effects.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import type { Login } from './identity.ts';
import { ENVIRONMENT, LOGIN_KEYS, type OpenStackOptions } from './options.ts';
import { readUserText } from '../../src/files/user-text.ts';
import { booleanOf } from '../../src/input/spellings.ts';
import { readYaml, textOf, toData } from '../../src/input/yaml.ts';
import { completeLogin, type LoginKey, type LoginKeys } from './login-keys.ts';

/** OpenStack installers' name for the first region. Used if neither the options nor `clouds.yaml` specify one. */
const DEFAULT_REGION = 'RegionOne';
const FILES = ['clouds.yaml', 'clouds.yml', 'clouds.json'];
const SECURE_FILES = ['secure.yaml', 'secure.yml', 'secure.json'];

/** Connection settings. `login` is null if a value is missing, and the problems list which. */
export interface Access {
  readonly login: Login | null;
  readonly region: string;
  readonly interface: string;
  /** Certificates (PEM) to trust besides the system's. */
  readonly ca: string | undefined;
  readonly problems: readonly Problem[];
}

const AuthEntry = v.record(v.string(), v.unknown());
const CloudEntry = v.looseObject({
  auth: v.optional(AuthEntry, {}),
  auth_type: v.optional(v.string()),
  region_name: v.optional(v.string()),
  interface: v.optional(v.string()),
  endpoint_type: v.optional(v.string()),
  cacert: v.optional(v.string()),
  verify: v.optional(v.unknown()),
  profile: v.optional(v.unknown()),
  identity_api_version: v.optional(v.union([v.string(), v.number()])),
});
type CloudEntry = v.InferOutput<typeof CloudEntry>;

function reportMissing(missing: readonly LoginKey[], entry: Entry | undefined, report: Report): void {
  const variables = askFor(...missing.map((key) => ENVIRONMENT[key][0]));
  const text = entry === undefined ? undefined : `Set the environment variables, or add the keys to ${entry.place}.`;
  report(missing[0] ?? '', `The credentials are missing ${missing.join(', ')}`, { commands: [variables], text });
}

/** Reads the options and the files they reference, collecting all problems. */
export function readAccess(options: OpenStackOptions): Access {
  const problems: Problem[] = [];
  const problem: Report = (key, message, hint) => void problems.push({ key, message, hint });
  const isFromFile = options.cloud !== undefined || options.auth_url === undefined;
  const entry = isFromFile ? readEntry(options, problem) : undefined;
  const keys = entry === undefined ? options : completeLogin(keysOf(entry.cloud, problem), options);
  const before = problems.length;
  const missing: LoginKey[] = [];
  const requireKey = (...names: readonly LoginKey[]): string => {
    const value = names.map((name) => keys[name]).find((one) => one !== undefined);
    if (value === undefined) missing.push(...names.slice(0, 1));
    return value ?? '';
  };
  const login = isFromFile && entry === undefined ? null : loginOf(keys, requireKey, problem);
  if (missing.length > 0) reportMissing(missing, entry, problem);
  const cacert =
    options.cacert ?? (entry?.cloud.cacert === undefined ? undefined : inFolder(entry.folder, entry.cloud.cacert));
  const endpointInterface = options.interface ?? entry?.cloud.interface ?? entry?.cloud.endpoint_type ?? 'public';
  return {
    login: problems.length > before ? null : login,
    region: options.region ?? entry?.cloud.region_name ?? DEFAULT_REGION,
    // Old files use `publicURL`.
    interface: endpointInterface.replace(/URL$/, ''),
    ca: cacert === undefined ? undefined : readCertificates(cacert, problem),
    problems,
  };
}

/** Defaults the region to the one in `clouds.yaml`, because machine placement depends on it. */
export async function withRegion(options: OpenStackOptions): Promise<OpenStackOptions> {
  return options.region === undefined ? { ...options, region: readAccess(options).region } : options;
}

type Report = (key: string, message: string, hint: HintInput) => void;

const LOGIN_HINT: HintInput = {
  commands: [askFor('OS_AUTH_URL', 'OS_USERNAME', 'OS_PASSWORD', 'OS_PROJECT_NAME')],
  text: 'You can download clouds.yaml or an openrc file from API Access in Horizon.',
};

interface Entry {
  readonly cloud: CloudEntry;
  readonly folder: string;
  /** Where to add missing values, for messages. */
  readonly place: string;
}

/** Returns the first of these files that exists. */
function firstExisting(files: readonly string[]): { readonly file: string; readonly text: string } | undefined {
  for (const file of files) {
    const text = readIfExists(file);
    if (text !== null) return { file, text };
  }
  return undefined;
}

function reportNoFile({ clouds_file: named, cloud }: OpenStackOptions, report: Report): void {
  const localFile = named === undefined && FILES.find((file) => existsSync(file));
  if (localFile)
    report(
      'clouds_file',
      `${localFile} in the current directory is only used if you specify it`,
      cmd`export OS_CLIENT_CONFIG_FILE=${localFile}`,
    );
  else if (cloud === undefined) report('auth_url', 'No OpenStack cloud is configured', LOGIN_HINT);
  else report('cloud', `Cannot load cloud '${cloud}': ${named ?? 'clouds.yaml'} not found`, LOGIN_HINT);
}

/** `name` is the requested cloud. */
function reportNoCloud(name: string | undefined, names: readonly string[], file: string, report: Report): void {
  const available = `${file} defines ${names.join(', ') || 'no clouds'}`;
  // The user runs the command as printed, so only suggest a shell-safe name.
  const safeName = names.find((one) => /^[A-Za-z0-9_][A-Za-z0-9_.-]*$/.test(one));
  const message = name === undefined ? `No cloud selected: ${available}` : `Cloud '${name}' not found: ${available}`;
  report('cloud', message, safeName === undefined ? LOGIN_HINT : cmd`export OS_CLOUD=${safeName}`);
}

/** Unlike other clients, belt skips the current directory, which may hold another user's project. */
function defaultFiles(): string[] {
  const home = path.join(process.env['XDG_CONFIG_HOME'] || path.join(homedir(), '.config'), 'openstack');
  return [home, '/etc/openstack'].flatMap((folder) => FILES.map((file) => path.join(folder, file)));
}

const isSameDirectory = (one: string, other: string): boolean =>
  path.dirname(realpathSync(one)) === path.dirname(realpathSync(other));

function readEntry(options: OpenStackOptions, report: Report): Entry | undefined {
  const { clouds_file: file } = options;
  const found = firstExisting(file === undefined ? defaultFiles() : [inFolder(process.cwd(), file)]);
  if (found === undefined) return void reportNoFile(options, report);
  const folder = path.dirname(found.file);
  const clouds = cloudsIn(found.file, found.text, report);
  const secure = firstExisting(SECURE_FILES.map((file) => path.join(folder, file)));
  const secrets = secure === undefined ? {} : cloudsIn(secure.file, secure.text, report);
  if (secure !== undefined && !isSameDirectory(secure.file, found.file)) {
    // A symlink in a project directory could expose the passwords of the user's own clouds.
    const message = `${secure.file} is a symlink to a file outside the directory of ${found.file}`;
    return void report('clouds_file', message, 'Replace the symlink with a copy of the file.');
  }
  const names = Object.keys(clouds);
  const name = options.cloud ?? (names.length === 1 ? names[0] : undefined);
  if (name === undefined || !Object.hasOwn(clouds, name)) return void reportNoCloud(name, names, found.file, report);
  const read = v.safeParse(CloudEntry, inRegion(mergeDeep(clouds[name], secrets[name]), options.region));
  if (read.success) return { cloud: read.output, folder, place: `clouds.${name}.auth in ${found.file}` };
  const [issue] = read.issues;
  const message = `${found.file}: ${name}.${v.getDotPath(issue) ?? ''}: ${issue.message}`;
  return void report('cloud', message, 'Compare the file with the clouds.yaml from Horizon.');
}

const Regions = v.looseObject({
  region_name: v.optional(v.string()),
  regions: v.array(v.union([v.string(), v.object({ name: v.string(), values: v.optional(AuthEntry) })])),
});

/** Applies an entry's `regions`: the first is the default, and the chosen one may override settings in `values`. */
function inRegion(entry: unknown, chosen: string | undefined): unknown {
  if (!v.is(Regions, entry)) return entry;
  const regions = entry.regions.map((one) => (typeof one === 'string' ? { name: one, values: {} } : one));
  const name = chosen ?? entry.region_name ?? regions[0]?.name;
  return mergeDeep(entry, { ...regions.find((one) => one.name === name)?.values, region_name: name });
}

function cloudsIn(file: string, text: string, report: Report): Record<string, unknown> {
  const { root, problems, position } = readYaml(text);
  // Values are kept as typed: a password such as 012345 is not a number.
  const read = toData(root, (leaf) => (leaf.value === null ? undefined : textOf(leaf))) as { clouds?: unknown } | null;
  if (typeof read?.clouds === 'object' && read.clouds !== null) return read.clouds as Record<string, unknown>;
  const [first] = problems;
  const reason =
    first === undefined ? " has no 'clouds' key" : `:${position(first.offset).line}: invalid YAML: ${first.message}`;
  report('clouds_file', `${file}${reason}`, 'Compare the file with the clouds.yaml from Horizon.');
  return {};
}

function mergeDeep(base: unknown, override: unknown): unknown {
  const isBlock = (value: unknown): value is Record<string, unknown> =>
    typeof value === 'object' && value !== null && !Array.isArray(value);
  if (!isBlock(base) || !isBlock(override)) return override === undefined ? base : override;
  const keys = new Set([...Object.keys(base), ...Object.keys(override)]);
  return Object.fromEntries([...keys].map((key) => [key, mergeDeep(base[key], override[key])]));
}

/** Returns an entry's login keys and reports unsupported settings. */
function keysOf(cloud: CloudEntry, report: Report): LoginKeys {
  if (booleanOf(String(cloud.verify)) === false)
    report(
      'cacert',
      'verify: false is not allowed, because it could expose your password',
      "Remove verify and set cacert to the cloud's CA certificate.",
    );
  if (cloud.profile !== undefined)
    report('cloud', 'Vendor profiles are not supported', "Replace profile with the cloud's auth_url.");
  if (cloud.identity_api_version !== undefined && !String(cloud.identity_api_version).startsWith('3'))
    report(
      'cloud',
      `The Keystone API version must be 3, not ${cloud.identity_api_version}`,
      'Set identity_api_version: 3.',
    );
  // Some files put login keys next to `auth:`.
  const given: Record<string, unknown> = { ...cloud, ...cloud.auth, auth_token: cloud.auth['token'] };
  const domain = (owner: string): object =>
    `${owner}_domain_name` in given || `${owner}_domain_id` in given
      ? {}
      : {
          [`${owner}_domain_name`]: given['domain_name'] ?? given['default_domain_name'],
          [`${owner}_domain_id`]: given['domain_id'] ?? given['default_domain_id'] ?? given['default_domain'],
        };
  const oldNames = { project_name: given['tenant_name'], project_id: given['tenant_id'] };
  const all: Record<string, unknown> = { ...oldNames, ...domain('user'), ...domain('project'), ...given };
  return Object.fromEntries(
    Object.keys(LOGIN_KEYS).flatMap((key) =>
      typeof all[key] === 'string' || typeof all[key] === 'number' ? [[key, String(all[key])]] : [],
    ),
  );
}

function domainOf(keys: LoginKeys, owner: 'user' | 'project'): object {
  const [name, id] = [keys[`${owner}_domain_name`], keys[`${owner}_domain_id`]];
  return id === undefined && name !== undefined ? { name } : { id: id ?? 'default' };
}

/** Returns the Keystone v3 URL, whichever version was configured. */
const keystoneV3Url = (url: string): string => `${url.replace(/\/+$/, '').replace(/\/v[23](\.0)?$/, '')}/v3`;

/** Builds the token request. `requireKey` returns the first key that is set, and records missing keys. */
function loginOf(keys: LoginKeys, requireKey: (...names: readonly LoginKey[]) => string, report: Report): Login {
  const authUrl = keystoneV3Url(requireKey('auth_url'));
  if (keys.auth_url !== undefined && !isConfidential(authUrl)) {
    const message = `${keys.auth_url} is not encrypted and would expose your password`;
    report('auth_url', message, 'Use an https:// URL.');
  }
  const user = (): object => userOf(keys, requireKey);
  const type =
    keys.auth_type ?? (keys.application_credential_secret === undefined ? 'password' : 'v3applicationcredential');
  if (type === 'v3applicationcredential') {
    const secret = requireKey('application_credential_secret');
    const { application_credential_id: id, application_credential_name: name } = keys;
    const isNamed = id === undefined && name !== undefined;
    const credential = isNamed ? { name, user: user() } : { id: requireKey('application_credential_id') };
    // The credential includes the project, so Keystone rejects an explicit scope.
    const identity = { methods: ['application_credential'], application_credential: { ...credential, secret } };
    return { authUrl, auth: { identity } };
  }
  const identity = type.endsWith('token')
    ? { methods: ['token'], token: { id: requireKey('auth_token') } }
    : { methods: ['password'], password: { user: { ...user(), password: requireKey('password') } } };
  return { authUrl, auth: { identity, scope: { project: projectOf(keys, requireKey) } } };
}

function userOf(keys: LoginKeys, requireKey: (...names: readonly LoginKey[]) => string): object {
  const { user_id: id } = keys;
  return id === undefined ? { name: requireKey('username', 'user_id'), domain: domainOf(keys, 'user') } : { id };
}

function projectOf(keys: LoginKeys, requireKey: (...names: readonly LoginKey[]) => string): object {
  const { project_id: id } = keys;
  return id === undefined
    ? { name: requireKey('project_name', 'project_id'), domain: domainOf(keys, 'project') }
    : { id };
}

function readCertificates(file: string, report: Report): string | undefined {
  const text = readIfExists(file);
  if (text?.includes('-----BEGIN CERTIFICATE-----') === true) return text;
  report(
    'cacert',
    `${file} ${text === null ? 'not found' : 'contains no PEM certificate'}`,
    "Set cacert to the cloud's CA certificate.",
  );
  return undefined;
}

const inFolder = (folder: string, file: string): string => path.resolve(folder, file.replace(/^~(?=\/)/, homedir()));

/** Returns null if the file does not exist. Throws `config` if it cannot be read. */
function readIfExists(file: string): string | null {
  try {
    return readUserText(file);
  } catch (error) {
    if (error instanceof BeltError) throw error;
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw new BeltError('config', `Failed to read ${file}: ${code}`, { hint: cmd`ls -l ${file}` });
  }
}
