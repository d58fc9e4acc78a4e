/** Has Compose evaluate templates and env files in a made-up project, so that belt needs no parser of its own. */
import { statSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { type ComposeProject, type ComposeService, unescaped } from '../../planning/stacks/compose.ts';
import type { StoredFile, Values } from '../../planning/variables/store.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import {
  type ComposeRequest,
  composeError,
  folderFlags,
  parseProject,
  projectFolder,
  runCompose,
} from './run-compose.ts';
import { describeEnvError } from '../../planning/variables/env-errors.ts';
import { misreadings, type Reading } from '../../planning/variables/misreadings.ts';
import { readText } from './compose-sources.ts';
import { dependentsOf, type EnvText } from '../../planning/variables/statements.ts';

interface Probe {
  readonly project: ComposeProject;
  readonly environment: Values;
  readonly stderr: string;
}

interface ProbeOptions {
  /** Without `flag`, Compose names the project as it would name the real one. */
  readonly name?: { readonly flag?: string; readonly template?: string | undefined };
  readonly explain?: (stderr: string) => BeltError | null;
}

/** The probe has the variables of `request`. */
async function probe(
  ws: WorkspaceView,
  { files, envFiles, stored }: Pick<ComposeRequest, 'files' | 'envFiles' | 'stored'>,
  service: object,
  { name = { flag: 'probe' }, explain }: ProbeOptions = {},
): Promise<Probe> {
  const stdin = JSON.stringify({ name: name.template, services: { probe: { image: 'probe', ...service } } });
  const folder = folderFlags({ stored }, projectFolder(ws.ports.cwd, files));
  const request = { name: name.flag, files: ['-'], envFiles, profiles: [], stdin, stored };
  const run = await runCompose(ws, request, [...folder, 'config', '--format=json']);
  if (run.code !== 0) throw explain?.(run.stderr) ?? (await composeError(ws, run, request));

  const project = parseProject(run.stdout);
  const entries = Object.entries(project.services['probe']?.environment ?? {});
  const environment = new Map(entries.flatMap(([key, value]) => (value === null ? [] : [[key, unescaped(value)]])));
  return { project, environment, stderr: run.stderr };
}

/** The values of those variables that are set. `config --environment` is newer, and ambiguous for several lines. */
export async function readVariables(
  ws: WorkspaceView,
  request: ComposeRequest,
  names: readonly string[],
): Promise<Readonly<Record<string, string>>> {
  if (names.length === 0) return {};
  return Object.fromEntries((await probe(ws, request, { environment: [...new Set(names)] })).environment);
}

export async function interpolate(
  ws: WorkspaceView,
  request: ComposeRequest,
  templates: readonly string[],
): Promise<string[]> {
  if (templates.length === 0) return [];
  const { environment } = await probe(ws, request, {
    environment: Object.fromEntries(templates.map((template, at) => [`T${at}`, template])),
  });
  return templates.map((_template, at) => environment.get(`T${at}`) ?? '');
}

/** The name of a project that Compose cannot read as a whole. `template` is the `name` in its files. */
export async function probeName(ws: WorkspaceView, request: ComposeRequest, template?: string): Promise<string> {
  return (await probe(ws, request, {}, { name: { template } })).project.name;
}

/** Reads env files. They may refer to the shell's variables and to `base`, but not to a `.env`. Throws `config`. */
export async function readEnvFiles(
  ws: WorkspaceView,
  files: readonly string[],
  base: Values,
  { isUsed }: Pick<Reading, 'isUsed'> = {},
): Promise<Values> {
  if (files.length === 0) return new Map();
  const paths = files.map((file) => path.resolve(ws.ports.cwd, file));
  for (const file of paths)
    if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
      throw new BeltError('config', `Env file ${file} not found`, { hint: cmd`ls -l ${file}` });

  const request = { files: [], envFiles: [], stored: { folder: path.sep, values: base } };
  const { environment, stderr } = await probe(ws, request, {
    env_file: paths.map((file) => file.replaceAll('$', '$$$$')),
  });
  const reading = {
    unset: unsetIn(stderr),
    hasInvalidText: [...environment.values()].join().includes('\ufffd'),
    isUsed,
  };
  refuseMisreadings(
    paths.flatMap((file) => misreadings(path.relative(ws.ports.cwd, file), { text: readText(file) }, reading)),
  );
  return environment;
}

/** The variables that Compose has replaced with an empty string. Its log escapes the quotes. */
export const unsetIn = (stderr: string): string[] =>
  [...stderr.matchAll(/"(\w+)\\?" variable is not set/g)].flatMap(([, name]) => name ?? []);

/** Throws `config` unless there are none. */
export function refuseMisreadings(problems: readonly string[]): void {
  if (problems.length === 0) return;
  throw new BeltError('config', [...new Set(problems)].join('\n'), { hint: 'Nothing was changed.' });
}

/** Text from the cluster must not read this computer's variables, so Docker only gets those that find its programs. */
function withoutShell(ws: WorkspaceView): WorkspaceView {
  const kept = Object.entries(ws.ports.env).filter(([name]) =>
    /^(PATH|HOME|DOCKER_CONFIG|(DY)?LD_LIBRARY_PATH)$/.test(name),
  );
  return ws.with({}, { env: Object.fromEntries(kept) });
}

/** Settings of a service as Compose reads them with only these variables. */
export async function evaluateSettings(
  ws: WorkspaceView,
  settings: object,
  values: Values,
): Promise<ComposeService | undefined> {
  const request = { files: [], envFiles: [], stored: { folder: path.sep, values } };
  return (await probe(withoutShell(ws), request, settings)).project.services['probe'];
}

/** The values of an env file that can refer to `base`, but not to the shell. Throws `config` without any value. */
export async function evaluateEnvText(
  ws: WorkspaceView,
  file: EnvText & { readonly path: string },
  base: Values,
  { onUnset }: { readonly onUnset?: 'warn' | 'refuse' } = {},
): Promise<Values> {
  const { text, isRaw } = file;
  const files = new Map([['/probe.env', { forCompose: text, text }]]);
  const explain = (stderr: string): BeltError | null => {
    const other = stderr.includes('probe.env') ? `Failed to read ${file.path}: it is not a valid env file` : null;
    const message = describeEnvError(stderr, file.path, text) ?? other;
    return message === null
      ? null
      : new BeltError('config', message, { hint: 'Correct the file. Nothing was changed.' });
  };

  const request = { files: [], envFiles: [], stored: { folder: path.sep, values: base, files } };
  const service = { env_file: [isRaw ? { path: 'probe.env', format: 'raw' } : 'probe.env'] };
  const { environment, stderr } = await probe(withoutShell(ws), request, service, { explain });
  const problems = misreadings(file.path, file, { unset: unsetIn(stderr), hasInvalidText: false });
  if (onUnset === 'refuse') refuseMisreadings(problems);
  if (onUnset === 'warn') for (const problem of problems) ws.tell('stack_warning', problem);
  return environment;
}

/** The new values of the file's variables that depend on `changed`. Null for one that no longer has a value. */
export async function evaluateDependents(
  ws: WorkspaceView,
  file: StoredFile,
  base: Values,
  changed: Iterable<string>,
): Promise<Map<string, string | null>> {
  const dependents = dependentsOf(file, changed);
  if (dependents.size === 0) return new Map();

  const values = await evaluateEnvText(ws, file, base);
  return new Map([...dependents].map((name) => [name, values.get(name) ?? null]));
}
