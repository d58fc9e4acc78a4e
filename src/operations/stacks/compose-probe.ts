/** Has Compose evaluate templates and env files in a made-up project, so that belt needs no parser of its own. */
import { statSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { type ComposeProject, unescaped } from '../../planning/stacks/compose.ts';
import type { Values } from '../../planning/variables/store.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import {
  type ComposeRequest,
  composeError,
  folderFlags,
  parseProject,
  projectFolder,
  runCompose,
} from './run-compose.ts';

interface Probe {
  readonly project: ComposeProject;
  readonly environment: Values;
  readonly stderr: string;
}

/** The probe has the variables of `request`. Without `name`, Compose names the project as it would name the real one. */
async function probe(
  ws: WorkspaceView,
  { files, envFiles, stored }: Pick<ComposeRequest, 'files' | 'envFiles' | 'stored'>,
  service: object,
  name: { readonly flag?: string; readonly template?: string | undefined } = { flag: 'probe' },
): Promise<Probe> {
  const stdin = JSON.stringify({ name: name.template, services: { probe: { image: 'probe', ...service } } });
  const folder = folderFlags({ stored }, projectFolder(ws.ports.cwd, files));
  const request = { name: name.flag, files: ['-'], envFiles, profiles: [], stdin, stored };
  const run = await runCompose(ws, request, [...folder, 'config', '--format=json']);
  if (run.code !== 0) throw await composeError(ws, run);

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
  return (await probe(ws, request, {}, { template })).project.name;
}

/** Reads env files. They may refer to the shell's variables and to `base`, but not to a `.env`. Throws `config`. */
export async function readEnvFiles(ws: WorkspaceView, files: readonly string[], base: Values): Promise<Values> {
  if (files.length === 0) return new Map();
  const paths = files.map((file) => path.resolve(ws.ports.cwd, file));
  for (const file of paths)
    if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
      throw new BeltError('config', `Env file ${file} not found`, { hint: cmd`ls -l ${file}` });

  const request = { files: [], envFiles: [], stored: { folder: path.sep, values: base } };
  const { environment, stderr } = await probe(ws, request, {
    env_file: paths.map((file) => file.replaceAll('$', '$$$$')),
  });
  // The name of such a variable may be the rest of a password, so it is not repeated.
  if (/variable is not set/.test(stderr))
    ws.tell(
      'stack_warning',
      `${files.join(', ')} has a $ that Compose reads as a variable that is not set. Put such a value in single quotes.`,
    );
  return environment;
}
