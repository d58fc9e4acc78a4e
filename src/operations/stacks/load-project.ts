/** Reads a Compose project with what the cluster stores for its stack: the variables, and the choice of files. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import {
  type Answers,
  EMPTY_STORE,
  hasValues,
  type StackStore,
  type Values,
  valuesOf,
} from '../../planning/variables/store.ts';
import { isDotEnv, readersOf, usageOf, type VariableUsage } from '../../planning/variables/usage.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { probeName, readEnvFiles } from './compose-probe.ts';
import { readComposeSources } from './compose-sources.ts';
import { checkStackName, completeRequest, findComposeFiles, type LoadedProject, readCompose } from './read-compose.ts';
import { type ComposeRequest, projectFolder } from './run-compose.ts';
import { refuseUnsafeValues, storedComposeFiles } from './stored-paths.ts';

export interface LoadOptions {
  /** Null if there is no cluster to ask. */
  readonly storeOf: (stack: string) => Promise<StackStore | null>;
  /** `--override` or `--no-override`. */
  readonly override?: boolean | undefined;
  /** Whether belt may ask about an override file. */
  readonly asks: boolean;
}

export interface StackProject {
  readonly loaded: LoadedProject;
  readonly store: StackStore;
  /** The answers that this command was given. */
  readonly answers: Answers;
  readonly usage: VariableUsage;
  /** The variables of `--env-file`, if the stack has stored ones. */
  readonly given: Values;
  /** What was read, for the plan. */
  readonly sources: readonly string[];
}

const absolute = ({ ports }: WorkspaceView, files: readonly string[]): string[] =>
  files.map((file) => (file === '-' ? file : path.resolve(ports.cwd, file)));

const shown = ({ ports }: WorkspaceView, file: string): string =>
  file === '-' ? 'stdin' : path.relative(ports.cwd, path.resolve(ports.cwd, file));

/** The project may be unreadable only because this computer has no `.env`, so its name is found separately. */
async function stackNameOf(
  ws: WorkspaceView,
  request: ComposeRequest,
  local: LoadedProject | BeltError,
): Promise<string> {
  if (!isBeltError(local)) return local.project.name;
  if (request.name !== undefined) return request.name;

  const found = await findComposeFiles(ws, request).catch(failureIn);
  if (isBeltError(found) || found.files.length === 0) throw local;
  const files = absolute(ws, found.files);
  const { name, unparsed } = await readComposeSources(files, projectFolder(ws.ports.cwd, found.files), request.stdin);
  const probed = unparsed.length > 0 ? local : await probeName(ws, request, name).catch(failureIn);
  if (isBeltError(probed)) throw local;
  return checkStackName(probed);
}

/** The name of the stack in the working directory. */
export async function projectName(ws: WorkspaceView): Promise<string> {
  const request = { name: undefined, files: [], envFiles: [], profiles: [] };
  return stackNameOf(ws, request, await readCompose(ws, request).catch(failureIn));
}

/** Without an answer, the file is used, because scripts rely on that. */
async function askOverride(
  ws: WorkspaceView,
  file: string,
  { asks }: Pick<LoadOptions, 'asks'>,
): Promise<boolean | undefined> {
  const message = `Found ${shown(ws, file)}, which usually has settings for development. Deploy it too? (Recommended: no)`;
  const answer = asks ? await ws.listener.choose?.({ code: 'override_file', message, default: false }) : null;
  if (answer != null) return answer;

  ws.tell(
    'stack_warning',
    `The stack includes ${shown(ws, file)}. If that file is for development, deploy once with --no-override. Otherwise, deploy once with --override.`,
  );
  return undefined;
}

/** Whether the files require a variable that has no value. */
const lacksVariable = ({ mentioned }: VariableUsage, values: Values): boolean =>
  [...mentioned].some(([name, { isOptional }]) => !isOptional && !values.has(name));

/** Adds to a `config` error that the local `.env` was not read. */
export function withStoredHint(stack: string, error: unknown): unknown {
  if (!isBeltError(error, 'config')) return error;
  const message = `${error.message}\nStack ${stack} uses its stored variables instead of .env.`;
  return new BeltError('config', message, { cause: error, hint: cmd`belt stack env ls --stack ${stack}` });
}

/** Throws `config` if Compose rejects the project, or if a stored value selects something outside it. */
export async function loadProject(
  ws: WorkspaceView,
  compose: ComposeRequest,
  options: LoadOptions,
): Promise<StackProject> {
  const request = await completeRequest(ws, compose);
  const [local, localFiles] = await Promise.all([
    readCompose(ws, request).catch(failureIn),
    findComposeFiles(ws, request).catch(failureIn),
  ]);
  if (isBeltError(local, 'interrupted')) throw local;
  const stack = await stackNameOf(ws, request, local);
  const stored = await options.storeOf(stack);
  const store = stored ?? EMPTY_STORE;

  const given = hasValues(store) ? await readEnvFiles(ws, request.envFiles, valuesOf(store)) : new Map();
  const base = withVariables(
    ws,
    isBeltError(local) ? request : { ...request, files: local.request.files },
    store,
    given,
  );
  const isSame = base.stored === undefined && base.files.length === request.files.length;
  const found = isSame ? localFiles : await findComposeFiles(ws, base);
  if (isBeltError(found)) throw isBeltError(local) ? local : found;

  const isOpen = (options.override ?? store.answers.override) === undefined;
  const answer =
    found.override !== null && isOpen
      ? await askOverride(ws, found.override, { asks: options.asks && stored !== null })
      : options.override;
  const usesOverride = answer ?? store.answers.override;
  const files = found.files.filter((file) => file !== found.override || usesOverride !== false);

  const folder = projectFolder(ws.ports.cwd, files);
  const written = await readComposeSources(absolute(ws, files), folder, request.stdin);
  const usage = usageOf(written.sources);
  const chosen = { ...base, name: stack, files, stored: base.stored && { ...base.stored, folder } };
  const envFiles = localEnvFiles(usage, chosen);
  const read = [...files, ...written.linked].map((file) => shown(ws, file));
  const sources = [
    ...new Set([...read, ...variableSources(ws, chosen, folder), ...envFiles.map((file) => shown(ws, file))]),
  ];
  const facts = { store, answers: { override: answer }, usage, given, sources };

  if (chosen.stored !== undefined) {
    warnOfLocalEnvFiles(ws, envFiles);
    await refuseUnsafeValues(ws, chosen, { ...facts, folder, unparsed: written.unparsed });
    const loaded = await readCompose(ws, chosen).catch(failureIn);
    if (!isBeltError(loaded)) return { ...facts, loaded };

    // A project that also fails with the local .env, although no variable is missing, has another fault.
    throw isBeltError(local) && !lacksVariable(usage, chosen.stored.values) ? loaded : withStoredHint(stack, loaded);
  }

  warnOfSharedDotEnv(ws, request, usage, folder);
  const loaded = files.length < found.files.length ? await readCompose(ws, chosen) : local;
  if (isBeltError(loaded)) throw loaded;
  return { ...facts, loaded };
}

/** The request with the stored variables in place of `.env`. Those of `--env-file` win. */
function withVariables(ws: WorkspaceView, request: ComposeRequest, store: StackStore, given: Values): ComposeRequest {
  if (!hasValues(store)) return request;

  const values = new Map([...valuesOf(store), ...given]);
  const folder = projectFolder(ws.ports.cwd, request.files);
  const isChosen = request.files.length > 0 || Boolean(ws.ports.env['COMPOSE_FILE']);
  const files = isChosen ? request.files : storedComposeFiles(values, folder);
  return { ...request, files, stored: { folder, values } };
}

function variableSources(ws: WorkspaceView, { stored, envFiles }: ComposeRequest, folder: string): string[] {
  const files = envFiles.map((file) => shown(ws, file));
  if (stored !== undefined) return ["the stack's stored variables", ...files];

  const dotEnv = path.join(folder, '.env');
  return files.length === 0 && existsSync(dotEnv) ? [shown(ws, dotEnv)] : files;
}

/** The files in `env_file` that come from this computer. */
function localEnvFiles({ services }: VariableUsage, { stored }: ComposeRequest): string[] {
  const files = new Set([...services.values()].flatMap(({ envFiles }) => envFiles.map(({ file }) => file)));
  return [...files].filter((file) => existsSync(file) && (stored === undefined || !isDotEnv(file, stored.folder)));
}

/** A file such as `backend/.env` or `.env.local` usually differs between checkouts. */
function warnOfLocalEnvFiles(ws: WorkspaceView, files: readonly string[]): void {
  const names = files
    .filter((file) => /^\.env(\..*local|\.dev.*)?$/.test(path.basename(file)))
    .map((file) => shown(ws, file));
  if (names.length > 0)
    ws.tell(
      'stack_warning',
      `The stored variables replace only the project's .env, so services still get this computer's ${names.join(', ')}`,
    );
}

/** `--env-file` replaces `.env` only for interpolation. */
function warnOfSharedDotEnv(
  ws: WorkspaceView,
  { envFiles }: ComposeRequest,
  usage: VariableUsage,
  folder: string,
): void {
  const readers = readersOf(usage, folder);
  const isNamed = absolute(ws, envFiles).some((file) => isDotEnv(file, folder));
  if (envFiles.length === 0 || isNamed || readers.length === 0) return;

  ws.tell(
    'stack_warning',
    `--env-file does not replace the env_file of ${readers.join(', ')}, which still reads .env. To give the stack its own variables, see: belt stack env --help`,
  );
}
