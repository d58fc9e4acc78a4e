/** Reads a Compose project with Docker Compose itself. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { type ComposeProject, unescaped } from '../../planning/stacks/compose.ts';
import {
  boundDevice,
  CONTENT_BYTES_MAX,
  type ConvertOptions,
  type LocalFile,
  type LocalFiles,
} from '../../planning/stacks/convert.ts';
import { COMPOSE_FILES } from '../../state/find-home.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { DockerRun } from '../engines/run-docker.ts';
import { screenLocalFiles } from '../keys/stack-files.ts';
import { readVariables, unsetIn } from './compose-probe.ts';
import {
  type ComposeRequest,
  composeError,
  messagesIn,
  parseProject,
  projectFolder,
  runCompose,
} from './run-compose.ts';

export interface LoadedProject
  extends Pick<ConvertOptions, 'read' | 'isLocal' | 'variables' | 'outputs' | 'directories'> {
  readonly folder: string;
  readonly request: ComposeRequest;
  readonly project: ComposeProject;
  /** Compose's own warnings, such as unset variables. */
  readonly warnings: readonly string[];
  /** The variables that the Compose files use, and that Compose has replaced with an empty string. */
  readonly unset: readonly string[];
  /** Also those that only env files use. Such a name may be a part of a password. */
  readonly allUnset: readonly string[];
  /** The reasons not to deploy that only the files themselves show, and Compose's output does not. */
  readonly refusals?: readonly string[];
}

/** It is part of the names of services and release records. */
const STACK_NAME = /^[a-z0-9]([a-z0-9_-]{0,38}[a-z0-9])?$/;
const FOLDER_FILES_MAX = 32;
const STDIN_BYTES_MAX = 16 * 1024 * 1024;
/** In Compose's order of preference. */
const OVERRIDE_FILES = [
  'compose.override.yml',
  'compose.override.yaml',
  'docker-compose.override.yml',
  'docker-compose.override.yaml',
];
/** The usual names for `docker stack deploy`, which has no default. */
const STACK_FILES = ['docker-stack.yml', 'docker-stack.yaml', 'stack.yml', 'stack.yaml'];

export function checkStackName(name: string): string {
  if (STACK_NAME.test(name)) return name;
  throw new BeltError('usage', `Invalid stack name '${name}'`, {
    hint: 'Specify a NAME of up to 40 lower-case letters, digits, "-" and "_".',
  });
}

export interface ProjectFiles {
  readonly files: readonly string[];
  /** The file among them that Compose adds only because of its name. */
  readonly override: string | null;
}

/** The files that Compose reads for the request. */
export async function findComposeFiles(ws: WorkspaceView, request: ComposeRequest): Promise<ProjectFiles> {
  if (request.files.length > 0) return { files: request.files, override: null };
  const { COMPOSE_FILE: listed, COMPOSE_PATH_SEPARATOR: separator } = await readVariables(ws, request, [
    'COMPOSE_FILE',
    'COMPOSE_PATH_SEPARATOR',
  ]);
  if (listed) return { files: listed.split(separator || path.delimiter), override: null };

  const folder = projectFolder(ws.ports.cwd, []);
  const find = (names: readonly string[]): string | undefined =>
    names.map((name) => path.join(folder, name)).find((file) => existsSync(file));
  const main = find(COMPOSE_FILES);
  const override = find(OVERRIDE_FILES);
  if (main === undefined) return { files: [], override: null };
  return override === undefined ? { files: [main], override: null } : { files: [main, override], override };
}

export const composeFiles = async (ws: WorkspaceView, request: ComposeRequest): Promise<readonly string[]> =>
  (await findComposeFiles(ws, request)).files;

/** Adds a last Compose file with this text. */
export async function withOverride(ws: WorkspaceView, request: ComposeRequest, text: string): Promise<ComposeRequest> {
  const { base = await composeFiles(ws, request), texts = [] } = request.overrides ?? {};
  return { ...request, overrides: { base, texts: [...texts, text] } };
}

/** Checks the name, and reads the file `-` once. */
export async function completeRequest({ ports }: WorkspaceView, request: ComposeRequest): Promise<ComposeRequest> {
  if (request.name !== undefined) checkStackName(request.name);
  if (!request.files.includes('-') || request.stdin !== undefined) return request;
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
  let request = await completeRequest(ws, given);
  const config = (...args: string[]): Promise<DockerRun> =>
    runCompose(ws, request, ['config', '--format=json', ...args]);
  let run = await config();
  while (run.code !== 0) {
    const next = await repaired(ws, request, run);
    if (next === null) throw await composeError(ws, run, request);
    request = next;
    run = await config();
  }
  const project = parseProject(run.stdout);
  checkStackName(project.name);
  const objects = [...Object.values(project.configs), ...Object.values(project.secrets)];
  const [written, variables, { warnings, unset }] = await Promise.all([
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
    unset,
    allUnset: unsetIn(run.stderr),
    read: (root) => readWithStored(ws, request, root),
    isLocal: (source) => !absolute.has(source) || (folder !== '/' && `${source}/`.startsWith(`${folder}/`)),
    variables,
  };
}

/** A mount, config or secret with a replaced env file gets the stored variables too. */
function readWithStored(ws: WorkspaceView, { stored }: ComposeRequest, root: string): LocalFiles {
  const replaced = [...(stored?.files ?? [])]
    .filter(([file]) => `${file}/`.startsWith(`${root}/`))
    .map(([file, { text }]) => ({
      path: path.relative(root, file),
      content: Buffer.from(text),
      executable: false,
      private: true,
    }));
  if (replaced.some((file) => file.path === '')) return replaced;

  const local = screenLocalFiles(ws.home, root, readLocalFiles(root));
  if ('problem' in local || replaced.length === 0) return local;
  // The order must not depend on whether this checkout has the files.
  return [...local.filter((file) => !replaced.some((one) => one.path === file.path)), ...replaced];
}

/** An unset "variable" that no Compose file mentions may be the rest of a password, so its name is not repeated. */
async function composeWarnings(
  ws: WorkspaceView,
  request: ComposeRequest,
  { stderr }: DockerRun,
): Promise<Pick<LoadedProject, 'warnings' | 'unset'>> {
  const lines = messagesIn(stderr).filter((line) => !/`version` is obsolete/.test(line));
  if (unsetIn(stderr).length === 0) return { warnings: lines, unset: [] };

  const files = (await composeFiles(ws, request)).map((file) => path.resolve(ws.ports.cwd, file));
  const texts = files
    .filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile())
    .map((file) => readFileSync(file, 'utf8'));
  const isMentioned = (name: string): boolean =>
    [request.stdin ?? '', ...texts].some((text) => new RegExp(`\\$\\{?${name}\\b`).test(text));

  const warningOf = (line: string): string => {
    const [name] = unsetIn(line);
    if (name === undefined) return line;
    if (!isMentioned(name))
      return 'An env file or included file has a $ that Compose reads as a variable that is not set. In an env file, put such a value in single quotes. docker compose config names the variable.';
    return request.stored === undefined ? line : `${line} The stack uses its stored variables instead of .env.`;
  };
  const unset = unsetIn(stderr).filter(isMentioned);
  return { warnings: [...new Set(lines.map(warningOf))], unset: [...new Set(unset)] };
}

/** The services of all profiles. Throws `config` if Compose rejects one of them. */
export async function allServices(ws: WorkspaceView, request: ComposeRequest): Promise<string[]> {
  const run = await runCompose(ws, { ...request, profiles: ['*'] }, ['config', '--services']);
  if (run.code !== 0) throw await composeError(ws, run, request);
  return run.stdout.split('\n');
}

const bindSources = ({ services, volumes }: ComposeProject): string[] => [
  ...Object.values(services).flatMap((service) =>
    service.volumes.filter(({ type }) => type === 'bind').map(({ source = '' }) => unescaped(source)),
  ),
  ...Object.values(volumes).flatMap((volume) => boundDevice(volume) ?? []),
];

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
      else if (!stat.isFile())
        return { problem: `${path.join(root, inner)} is not a regular file`, isFile: inner === '' };
      bytes += stat.isFile() ? stat.size : 0;
      if (pending.length > 2 * FOLDER_FILES_MAX || files.length >= FOLDER_FILES_MAX)
        return { problem: `it has more than ${FOLDER_FILES_MAX} files` };
      if (bytes > CONTENT_BYTES_MAX.config) return { problem: 'it is larger than 1,000 KB', isFile: inner === '' };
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
    if (code === 'ENOENT' && pending.length === 1) return { problem: 'it does not exist', isMissing: true };
    return { problem: `it cannot be read (${code})` };
  }
}
