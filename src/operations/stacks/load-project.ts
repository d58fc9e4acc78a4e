/** Reads a Compose project with what the cluster stores for its stack: the variables, and the choice of files. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { mountRefusals } from '../../planning/variables/written-mounts.ts';
import {
  type Answers,
  allValues,
  DOT_ENV,
  storedPaths,
  EMPTY_STORE,
  hasValues,
  type StackStore,
  type Values,
  valuesOf,
} from '../../planning/variables/store.ts';
import { isDotEnv, readersOf, usageOf, type VariableUsage } from '../../planning/variables/usage.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { probeName, readEnvFiles } from './compose-probe.ts';
import { type ComposeSources, readComposeSources } from './compose-sources.ts';
import {
  checkStackName,
  completeRequest,
  findComposeFiles,
  type LoadedProject,
  type ProjectFiles,
  readCompose,
} from './read-compose.ts';
import { type ComposeRequest, projectFolder } from './run-compose.ts';
import { refuseUnsafeValues, storedComposeFiles } from './stored-paths.ts';
import { warnOfBuiltCopies } from './exposed-imports.ts';
import { refuseMisreadFiles } from './misread-files.ts';
import { askShellChoice, hideShellVariables, type ShellChoice, shellConflicts } from './shell-variables.ts';
import { type ProjectVariables, projectVariables, shellValues, wholeShell } from './project-variables.ts';

export interface LoadOptions {
  /** Null if there is no cluster to ask. */
  readonly storeOf: (stack: string) => Promise<StackStore | null>;
  /** `--override` or `--no-override`. */
  readonly override?: boolean | undefined;
  /** `--variables`. */
  readonly variables?: ShellChoice | undefined;
  /** Whether belt may ask about an override file, and about the shell's variables. */
  readonly asks: boolean;
  /** Returns the store with further variables, which the caller stores later. */
  readonly complete?: (project: WrittenProject) => Promise<StackStore>;
}

/** A project before Compose has read it. */
export interface WrittenProject {
  readonly stack: string;
  readonly store: StackStore;
  readonly usage: VariableUsage;
  readonly folder: string;
}

export interface StackProject {
  readonly loaded: LoadedProject;
  readonly store: StackStore;
  /** The revision that the cluster had. `store` is ahead of it if this command imports variables. */
  readonly readRevision: number;
  /** Null unless the stack has stored variables. */
  readonly variables: ProjectVariables | null;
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

/** Throws `config` without an answer. The file may publish a database, or have the only production settings. */
async function askOverride(ws: WorkspaceView, file: string, { asks }: Pick<LoadOptions, 'asks'>): Promise<boolean> {
  const message = `Found ${shown(ws, file)}, which usually has settings for development. Deploy it too? (Recommended: no)`;
  const answer = asks ? await ws.listener.choose?.({ code: 'override_file', message, default: false }) : null;
  if (answer != null) return answer;

  throw new BeltError('config', `Found ${shown(ws, file)}, which usually has settings for development`, {
    hint: 'Pass --no-override to leave it out, or --override to use it. A deployment by an operator stores the choice.',
  });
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

/** What Compose finds with this computer's own `.env`. */
interface Checkout {
  readonly stack: string;
  readonly request: ComposeRequest;
  readonly local: LoadedProject | BeltError;
  readonly localFiles: ProjectFiles | BeltError;
}

interface ChosenFiles extends WrittenProject, Pick<StackProject, 'answers' | 'given'> {
  readonly files: readonly string[];
  readonly written: ComposeSources;
  readonly omitsOverride: boolean;
}

async function readCheckout(ws: WorkspaceView, compose: ComposeRequest): Promise<Checkout> {
  const request = await completeRequest(ws, compose);
  const [local, localFiles] = await Promise.all([
    readCompose(ws, request).catch(failureIn),
    findComposeFiles(ws, request).catch(failureIn),
  ]);
  if (isBeltError(local, 'interrupted')) throw local;
  return { stack: await stackNameOf(ws, request, local), request, local, localFiles };
}

/** Selects the Compose files by a stored `COMPOSE_FILE`, and by the answer about the override file. */
async function chooseFiles(
  ws: WorkspaceView,
  { stack, request, local, localFiles }: Checkout,
  store: StackStore,
  options: Pick<LoadOptions, 'override' | 'asks'>,
): Promise<ChosenFiles> {
  const given = hasValues(store) ? await readEnvFiles(ws, request.envFiles, valuesOf(store)) : new Map();
  const base = withStoredFiles(
    ws,
    isBeltError(local) ? request : { ...request, files: local.request.files },
    store,
    given,
  );
  const isSame = base.stored === undefined && base.files.length === request.files.length;
  const found = isSame ? localFiles : await findComposeFiles(ws, base);
  if (isBeltError(found)) throw isBeltError(local) ? local : found;

  const isOpen = (options.override ?? store.answers.override) === undefined;
  const override =
    found.override !== null && isOpen ? await askOverride(ws, found.override, options) : options.override;
  const files = found.files.filter((file) => file !== found.override || (override ?? store.answers.override) !== false);

  const folder = projectFolder(ws.ports.cwd, files);
  const written = await readComposeSources(absolute(ws, files), folder, request.stdin);
  const omitsOverride = files.length < found.files.length;
  return {
    stack,
    store,
    given,
    files,
    folder,
    written,
    usage: usageOf(written.sources, new Map([...allValues(store), ...given, ...wholeShell(ws)])),
    answers: { override },
    omitsOverride,
  };
}

async function readWithLocal(
  ws: WorkspaceView,
  { request, local }: Checkout,
  chosen: ChosenFiles,
): Promise<LoadedProject> {
  warnOfSharedDotEnv(ws, request, chosen.usage, chosen.folder);
  if (chosen.omitsOverride) return readCompose(ws, { ...request, name: chosen.stack, files: chosen.files });
  if (isBeltError(local)) throw local;
  return local;
}

async function readWithStored(
  ws: WorkspaceView,
  checkout: Checkout,
  chosen: ChosenFiles,
  stored: ProjectVariables,
): Promise<LoadedProject> {
  const { stack, files, usage, folder, written, store } = chosen;
  const request = { ...checkout.request, name: stack, files, stored };
  const imported = store.files.flatMap(({ sources }) => sources);
  warnOfLocalEnvFiles(ws, localEnvFiles(usage, stored));
  warnOfBuiltCopies(ws, usage, folder, imported);

  await refuseUnsafeValues(ws, request, { ...chosen, values: stored.fromStore, unparsed: written.unparsed });
  const loaded = await readCompose(ws, request).catch(failureIn);
  if (!isBeltError(loaded)) return loaded;

  // A project that also fails with the local .env, although no variable is missing, has another fault.
  throw isBeltError(checkout.local) && !lacksVariable(usage, stored.values) ? loaded : withStoredHint(stack, loaded);
}

interface SettledShell {
  /** The workspace without the `hidden` variables. */
  readonly ws: WorkspaceView;
  readonly chosen: ChosenFiles;
  readonly hidden: readonly string[];
}

/** Hides the shell's variables that must not replace stored ones. Throws `usage` if nobody has decided. */
async function settleShell(current: SettledShell, checkout: Checkout, options: LoadOptions): Promise<SettledShell> {
  const names = shellConflicts(current.ws, current.chosen);
  if (names.length === 0) return current;

  const variables = options.variables ?? (await askShellChoice(current.ws, names, options));
  const winner =
    variables === 'shell' ? "the shell's value instead of the stored one" : "the stored value instead of the shell's";
  current.ws.tell('stack_note', `Using ${winner} for ${names.join(', ')}`);
  if (variables === 'shell') return current;

  // A stored COMPOSE_FILE can select other files, which read further variables.
  const ws = hideShellVariables(current.ws, names);
  const { store, answers } = current.chosen;
  const chosen = await chooseFiles(ws, checkout, store, { ...answers, asks: options.asks });
  return settleShell({ ws, chosen, hidden: [...current.hidden, ...names] }, checkout, { ...options, variables });
}

/** Throws `config` if Compose rejects the project, or if a stored value selects something outside it. */
export async function loadProject(
  outer: WorkspaceView,
  compose: ComposeRequest,
  options: LoadOptions,
): Promise<StackProject> {
  const checkout = await readCheckout(outer, compose);
  const stored = await options.storeOf(checkout.stack);
  // An unreachable cluster may have the answer and the variables. The deployment then only checks the rest, and fails.
  const isUnreachable = options.asks && stored === null;
  const override = options.override ?? (isUnreachable ? false : undefined);
  const first = await chooseFiles(outer, checkout, stored ?? EMPTY_STORE, { override, asks: options.asks });

  const store = (stored && (await options.complete?.(first))) ?? first.store;
  const completed =
    store === first.store ? first : await chooseFiles(outer, checkout, store, { ...first.answers, asks: false });
  const { ws, chosen, hidden } = await settleShell({ ws: outer, chosen: completed, hidden: [] }, checkout, options);

  const variables = hasValues(store) ? { ...(await projectVariables(ws, chosen.stack, chosen)), hidden } : null;
  const read = await (variables === null
    ? readWithLocal(ws, checkout, chosen)
    : readWithStored(ws, checkout, chosen, variables));
  const { answers, usage, given } = chosen;
  refuseMisreadFiles(ws, read, usage);

  const unset = isUnreachable ? [] : read.allUnset;
  const loaded = { ...read, refusals: mountRefusals(read.project, usage, unset) };

  const sources = sourcesOf(ws, checkout.request, chosen, variables);
  return { loaded, store, readRevision: first.store.revision, variables, answers, usage, given, sources };
}

/** The request in which the stored variables select the files, instead of `.env`. Those of `--env-file` win. */
function withStoredFiles(ws: WorkspaceView, request: ComposeRequest, store: StackStore, given: Values): ComposeRequest {
  const hasDotEnv = storedPaths(store).includes(DOT_ENV);
  if (!hasDotEnv && !allValues(store).has('COMPOSE_FILE')) return request;

  const values = new Map([...(hasDotEnv ? valuesOf(store) : allValues(store)), ...given]);
  const folder = projectFolder(ws.ports.cwd, request.files);
  const isChosen = request.files.length > 0 || Boolean(ws.ports.env['COMPOSE_FILE']);
  const files = isChosen ? request.files : storedComposeFiles(values, folder);
  return { ...request, files, stored: { folder, values } };
}

function sourcesOf(
  ws: WorkspaceView,
  { envFiles }: ComposeRequest,
  { files, written, usage, folder }: ChosenFiles,
  variables: ProjectVariables | null,
): string[] {
  const sources = [...files, ...written.linked].map((file) => shown(ws, file));
  if (variables !== null) sources.push("the stack's stored variables");

  const dotEnv = path.join(folder, DOT_ENV);
  if (envFiles.length === 0 && existsSync(dotEnv) && !variables?.files.has(dotEnv)) sources.push(shown(ws, dotEnv));
  sources.push(...[...envFiles, ...localEnvFiles(usage, variables)].map((file) => shown(ws, file)));

  for (const name of shellValues(ws, usage).keys()) sources.push(`the shell's ${name}`);
  return [...new Set(sources)];
}

/** The files in `env_file` that come from this computer. */
export function localEnvFiles({ services }: VariableUsage, variables: ProjectVariables | null): string[] {
  const files = new Set([...services.values()].flatMap(({ envFiles }) => envFiles.map(({ file }) => file)));
  return [...files].filter((file) => existsSync(file) && !variables?.files.has(file));
}

/** A file such as `backend/.env` or `.env.local` usually differs between checkouts. */
function warnOfLocalEnvFiles(ws: WorkspaceView, files: readonly string[]): void {
  const names = files
    .filter((file) => /^\.env(\..*local|\.dev.*)?$/.test(path.basename(file)))
    .map((file) => shown(ws, file));
  if (names.length > 0)
    ws.tell(
      'stack_warning',
      `Services still get this computer's ${names.join(', ')}. To store such a file too, see: belt stack env --help`,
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
