/** Reads a Compose project with Docker Compose itself. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';

import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { ComposeProject, unescaped } from '../../planning/stacks/compose.ts';
import {
  boundDevice,
  CONTENT_BYTES_MAX,
  type ConvertOptions,
  type LocalFile,
  type LocalFiles,
} from '../../planning/stacks/convert.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type DockerRun, type DockerRunOptions, OUTPUT_MAX, runDocker } from '../engines/run-docker.ts';
import { screenLocalFiles } from '../keys/stack-files.ts';

export interface ComposeRequest {
  /** The stack's name. Defaults to Compose's project name. */
  readonly name: string | undefined;
  readonly files: readonly string[];
  readonly envFiles: readonly string[];
  readonly profiles: readonly string[];
  /** The content of the file `-`. Every call of Compose needs it again. */
  readonly stdin?: string;
  /** belt's own additions, which follow the project's files (`base`). */
  readonly overrides?: { readonly base: readonly string[]; readonly texts: readonly string[] };
}

export interface LoadedProject extends Pick<ConvertOptions, 'read' | 'isLocal' | 'variables' | 'outputs'> {
  readonly folder: string;
  readonly request: ComposeRequest;
  readonly project: ComposeProject;
  /** Compose's own warnings, such as unset variables. */
  readonly warnings: readonly string[];
}

/** It is part of the names of services and release records. */
const STACK_NAME = /^[a-z0-9]([a-z0-9_-]{0,38}[a-z0-9])?$/;
const FOLDER_FILES_MAX = 32;
const STDIN_BYTES_MAX = 16 * 1024 * 1024;
const DEFAULT_FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
/** The usual names for `docker stack deploy`, which has no default. */
const STACK_FILES = ['docker-stack.yml', 'docker-stack.yaml', 'stack.yml', 'stack.yaml'];

export function checkStackName(name: string): string {
  if (STACK_NAME.test(name)) return name;
  throw new BeltError('usage', `Invalid stack name '${name}'`, {
    hint: 'Specify a NAME of up to 40 lower-case letters, digits, "-" and "_".',
  });
}

/** Runs `docker compose` on the project. */
export async function runCompose(
  { ports }: Pick<WorkspaceView, 'ports'>,
  { name, files, envFiles, profiles, stdin = '', overrides }: ComposeRequest,
  args: readonly string[],
  options?: DockerRunOptions,
): Promise<DockerRun> {
  const flags = (flag: string, values: readonly string[]): string[] => values.map((value) => `--${flag}=${value}`);
  const project = [
    ...flags('project-name', name === undefined ? [] : [name]),
    ...flags('file', overrides?.base ?? files),
    ...flags('env-file', envFiles),
    ...flags('profile', profiles),
  ];
  const run = (more: readonly string[]): Promise<DockerRun> =>
    runDocker(ports, ['compose', ...project, ...flags('file', more), ...args], { input: stdin, ...options });
  if (overrides === undefined) return run([]);
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-'));
  try {
    for (const [at, text] of overrides.texts.entries()) writeFileSync(path.join(folder, `${at}.yaml`), text);
    return await run(overrides.texts.map((_text, at) => path.join(folder, `${at}.yaml`)));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The files that Compose reads for the request. */
export async function composeFiles(ws: WorkspaceView, request: ComposeRequest): Promise<readonly string[]> {
  if (request.files.length > 0) return request.files;
  const variables = await readVariables(ws, request, ['COMPOSE_FILE', 'COMPOSE_PATH_SEPARATOR']);
  if (variables['COMPOSE_FILE'])
    return variables['COMPOSE_FILE'].split(variables['COMPOSE_PATH_SEPARATOR'] || path.delimiter);
  const folder = projectFolder(ws.ports.cwd, []);
  return [DEFAULT_FILES, DEFAULT_FILES.map((name) => name.replace('.', '.override.'))].flatMap(
    (names) => names.map((name) => path.join(folder, name)).find((file) => existsSync(file)) ?? [],
  );
}

/** Adds a last Compose file with this text. */
export async function withOverride(ws: WorkspaceView, request: ComposeRequest, text: string): Promise<ComposeRequest> {
  const { base = await composeFiles(ws, request), texts = [] } = request.overrides ?? {};
  return { ...request, overrides: { base, texts: [...texts, text] } };
}

/** Has Compose look up variables for a made-up service. `config --environment` is newer, and ambiguous for several lines. */
async function readVariables(
  ws: WorkspaceView,
  { files, envFiles }: ComposeRequest,
  names: readonly string[],
): Promise<LoadedProject['variables']> {
  if (names.length === 0) return {};
  const stdin = JSON.stringify({ services: { probe: { image: 'probe', environment: [...new Set(names)] } } });
  const args = [`--project-directory=${projectFolder(ws.ports.cwd, files)}`, 'config', '--format=json'];
  const run = await runCompose(ws, { name: 'probe', files: ['-'], envFiles, profiles: [], stdin }, args);
  if (run.code !== 0) throw await composeError(ws, run);
  const { environment = {} } = parseProject(run.stdout).services['probe'] ?? {};
  return Object.fromEntries(
    Object.entries(environment).flatMap(([name, value]) => (value === null ? [] : [[name, unescaped(value)]])),
  );
}

async function completeRequest({ ports }: WorkspaceView, request: ComposeRequest): Promise<ComposeRequest> {
  if (!request.files.includes('-')) return request;
  const stdin = await ports.readStdin?.(STDIN_BYTES_MAX).catch((cause: unknown) => {
    if (!isBeltError(cause, 'usage')) throw cause;
    throw new BeltError('usage', `-c - requires a piped Compose file of at most ${STDIN_BYTES_MAX >> 20} MB`, {
      cause,
      hint: 'Put large content into the image.',
    });
  });
  return { ...request, stdin: stdin ?? '' };
}

/** A request that Compose may accept after it has rejected this one, or null. */
async function repaired(
  ws: WorkspaceView,
  request: ComposeRequest,
  { stderr }: DockerRun,
): Promise<ComposeRequest | null> {
  if (/no configuration file provided/.test(stderr)) {
    const file = STACK_FILES.find((name) => existsSync(path.join(ws.ports.cwd, name)));
    // Such a stack is rarely named after its directory, and a wrong name would start a second copy.
    if (file !== undefined && request.name === undefined)
      throw new BeltError('config', `Found ${file}, which requires the stack's name`, {
        hint: { commands: [cmd`belt stack ls`, cmd`belt deploy <stack>`] },
      });
    return file === undefined || request.files.length > 0 ? null : { ...request, files: [file] };
  }
  // Compose requires a file or a variable, even of a secret with a driver.
  const [, named] = /secret "([^"]+)" must declare either/.exec(stderr) ?? [];
  if (named === undefined || request.overrides?.texts.some((text) => text.includes(`"${named}":`))) return null;
  const lenient = await runCompose(ws, request, ['config', '--format=json', '--no-consistency']);
  if (lenient.code !== 0) return null;
  // Compose checks an unused secret too, but does not print it.
  const all = { [named]: { driver: 'exec' }, ...parseProject(lenient.stdout).secrets };
  const keys = Object.entries(all).flatMap(([key, secret]) =>
    secret.driver === 'exec' && !('file' in secret || 'environment' in secret) ? key : [],
  );
  const secrets = Object.fromEntries(keys.map((key) => [key, { file: '/dev/null' }]));
  return keys.includes(named) ? withOverride(ws, request, JSON.stringify({ secrets })) : null;
}

/** Throws `config` if Compose is missing or rejects the files. */
export async function readCompose(ws: WorkspaceView, given: ComposeRequest): Promise<LoadedProject> {
  if (given.name !== undefined) checkStackName(given.name);
  let request = await completeRequest(ws, given);
  const config = (...args: string[]): Promise<DockerRun> =>
    runCompose(ws, request, ['config', '--format=json', ...args]);
  let run = await config();
  while (run.code !== 0) {
    const next = await repaired(ws, request, run);
    if (next === null) throw await composeError(ws, run);
    request = next;
    run = await config();
  }
  const project = parseProject(run.stdout);
  checkStackName(project.name);
  const objects = [...Object.values(project.configs), ...Object.values(project.secrets)];
  const [written, variables, warnings] = await Promise.all([
    bindSources(project).length > 0 ? config('--no-path-resolution') : null,
    readVariables(
      ws,
      request,
      objects.flatMap(({ environment }) => environment ?? []),
    ),
    composeWarnings(ws, request, run),
  ]);
  // An absolute path in the file means the nodes' own file system, unless it points into the project.
  const absolute = new Set(written?.code === 0 ? bindSources(parseProject(written.stdout)) : bindSources(project));
  const folder = projectFolder(ws.ports.cwd, request.files);
  return {
    request,
    project,
    folder,
    warnings,
    read: (root) => screenLocalFiles(ws.home, root, readLocalFiles(root)),
    isLocal: (source) => !absolute.has(source) || (folder !== '/' && `${source}/`.startsWith(`${folder}/`)),
    variables,
  };
}

/** An unset "variable" that no Compose file mentions may be the rest of a password, so its name is not repeated. */
async function composeWarnings(ws: WorkspaceView, request: ComposeRequest, { stderr }: DockerRun): Promise<string[]> {
  const lines = messagesIn(stderr).filter((line) => !/`version` is obsolete/.test(line));
  const unset = (line: string): string | undefined => /"(\w+)" variable is not set/.exec(line)?.[1];
  if (!lines.some(unset)) return lines;
  const files = (await composeFiles(ws, request)).map((file) => path.resolve(ws.ports.cwd, file));
  const texts = files
    .filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile())
    .map((file) => readFileSync(file, 'utf8'));
  const isMentioned = (name: string): boolean =>
    [request.stdin ?? '', ...texts].some((text) => new RegExp(`\\$\\{?${name}\\b`).test(text));
  const general =
    'An env file or included file has a $ that Compose reads as a variable that is not set. In an env file, put such a value in single quotes. docker compose config names the variable.';
  return [
    ...new Set(lines.map((line) => (unset(line) === undefined || isMentioned(unset(line) ?? '') ? line : general))),
  ];
}

/** The services of all profiles. Throws `config` if Compose rejects one of them. */
export async function allServices(ws: WorkspaceView, request: ComposeRequest): Promise<string[]> {
  const run = await runCompose(ws, { ...request, profiles: ['*'] }, ['config', '--services']);
  if (run.code !== 0) throw await composeError(ws, run);
  return run.stdout.split('\n');
}

function parseProject(text: string): ComposeProject {
  if (text.length >= OUTPUT_MAX)
    throw new BeltError('config', `The Compose project is larger than ${OUTPUT_MAX >> 20} MB with its variables`, {
      hint: 'Put large content into the image.',
    });
  const project = v.safeParse(v.pipe(v.string(), v.parseJson(), ComposeProject), text);
  if (project.success) return project.output;
  const [issue] = project.issues;
  throw new BeltError('config', `Unexpected output of docker compose config at ${v.getDotPath(issue) ?? 'its start'}`, {
    hint: cmd`docker compose version`,
  });
}

const bindSources = ({ services, volumes }: ComposeProject): string[] => [
  ...Object.values(services).flatMap((service) =>
    service.volumes.filter(({ type }) => type === 'bind').map(({ source = '' }) => unescaped(source)),
  ),
  ...Object.values(volumes).flatMap((volume) => boundDevice(volume) ?? []),
];

/** The folder of the first file, or the nearest one with a default file, as Compose finds it. */
function projectFolder(cwd: string, [first]: readonly string[]): string {
  if (first !== undefined) return path.dirname(path.resolve(cwd, first));
  for (let folder = cwd; folder !== path.dirname(folder); folder = path.dirname(folder))
    if (DEFAULT_FILES.some((name) => existsSync(path.join(folder, name)))) return folder;
  return cwd;
}

/** The lines that Compose printed, without its log prefixes. */
export function messagesIn(stderr: string): string[] {
  const lines = stderr
    .split('\n')
    .map((line) => /\bmsg="(.*)"$/.exec(line)?.[1]?.replaceAll('\\"', '"') ?? line.trim());
  return [...new Set(lines)].filter((line) => line !== '');
}

async function composeError(ws: WorkspaceView, { stderr }: DockerRun): Promise<BeltError> {
  if ((await runDocker(ws.ports, ['compose', 'version'])).code !== 0)
    return new BeltError('config', 'This command requires Docker Compose 2 or newer, which is not installed', {
      hint: 'Install the docker-compose package (Debian 13), docker-compose-v2 (Ubuntu), or see https://docs.docker.com/compose/install/linux/',
    });
  const lines = messagesIn(stderr).slice(-10);
  if (/no configuration file provided/.test(stderr))
    return new BeltError('config', 'No compose.yaml found in this or a parent directory', {
      hint: { commands: [cmd`belt stack init hello`], text: 'Specify a file with -c, or start from a template.' },
    });
  return new BeltError('config', `Docker Compose rejected the project: ${lines.join('\n  ')}`, {
    hint: cmd`belt stack config --help`,
  });
}

/** Reads a file, or the files of a small directory. */
function readLocalFiles(root: string): LocalFiles {
  const files: LocalFile[] = [];
  const pending = [''];
  let bytes = 0;
  try {
    for (const inner of pending) {
      const stat = statSync(path.join(root, inner));
      if (stat.isDirectory())
        pending.push(
          ...readdirSync(path.join(root, inner))
            .toSorted()
            .map((name) => path.join(inner, name)),
        );
      else if (!stat.isFile()) return { problem: `${path.join(root, inner)} is not a regular file` };
      bytes += stat.isFile() ? stat.size : 0;
      if (pending.length > 2 * FOLDER_FILES_MAX || files.length >= FOLDER_FILES_MAX)
        return { problem: `it has more than ${FOLDER_FILES_MAX} files` };
      if (bytes > CONTENT_BYTES_MAX.config) return { problem: 'it is larger than 1,000 KB' };
      if (stat.isFile())
        files.push({
          path: inner,
          content: readFileSync(path.join(root, inner)),
          executable: (stat.mode & 0o100) !== 0,
          private: (stat.mode & 0o044) === 0,
        });
    }
    return files;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return { problem: code === 'ENOENT' ? 'it does not exist' : `it cannot be read (${code})` };
  }
}
