/** Runs Docker Compose on a project, and reads what it prints. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { ComposeProject } from '../../planning/stacks/compose.ts';
import { findComposeFolder } from '../../state/find-home.ts';
import type { Ports, WorkspaceView } from '../../workspace/workspace.ts';
import { type DockerRun, type DockerRunOptions, OUTPUT_MAX, runDocker } from '../engines/run-docker.ts';
import { mirrorProject, type StoredVariables } from './project-mirror.ts';
import { describeEnvError, withoutValues } from '../../planning/variables/env-errors.ts';
import { readText } from './compose-sources.ts';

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
  readonly stored?: StoredVariables | undefined;
}

/** Runs `docker compose` on the project. */
export async function runCompose(
  { ports }: Pick<WorkspaceView, 'ports'>,
  { name, files, envFiles, profiles, stdin = '', overrides, stored }: ComposeRequest,
  args: readonly string[],
  options?: DockerRunOptions,
): Promise<DockerRun> {
  using mirror = stored === undefined ? null : mirrorProject(stored);
  using additions = writeOverrides(overrides?.texts ?? []);
  const flags = (flag: string, values: readonly string[]): string[] => values.map((value) => `--${flag}=${value}`);
  const project = [
    ...flags('project-name', name === undefined ? [] : [name]),
    ...flags('file', [...(overrides?.base ?? files), ...additions.files]),
    ...(mirror?.flags ?? flags('env-file', envFiles)),
    ...flags('profile', profiles),
  ];
  const run = (env: Ports['env']): Promise<DockerRun> =>
    runDocker({ ...ports, env }, ['compose', ...project, ...args], { input: stdin, ...options });
  // Without `await`, the overrides would be removed before Compose reads them.
  if (mirror === null) return await run(ports.env);

  const shell = Object.entries(ports.env).filter(([variable]) => !stored?.hidden?.includes(variable));
  // `${PWD}/.env` must find the stored variables too.
  const { code, stdout, stderr } = await run({ ...Object.fromEntries(shell), PWD: path.join(mirror.root, ports.cwd) });
  return { code, stdout: stdout.replaceAll(mirror.root, ''), stderr: stderr.replaceAll(mirror.root, '') };
}

/** Has Compose read the `.env` in `folder` for a project on stdin. Stored variables bring their own folder. */
export const folderFlags = ({ stored }: Pick<ComposeRequest, 'stored'>, folder: string): string[] =>
  stored === undefined ? [`--project-directory=${folder}`] : [];

function writeOverrides(texts: readonly string[]): Disposable & { readonly files: readonly string[] } {
  if (texts.length === 0) return { files: [], [Symbol.dispose]: () => undefined };

  const folder = mkdtempSync(path.join(tmpdir(), 'belt-'));
  const files = texts.map((text, at) => {
    const file = path.join(folder, `${at}.yaml`);
    writeFileSync(file, text);
    return file;
  });
  return { files, [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
}

export function parseProject(text: string): ComposeProject {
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

/** The folder of the first file, or the nearest one with a default file, as Compose finds it. */
export function projectFolder(cwd: string, [first]: readonly string[]): string {
  return first === undefined ? (findComposeFolder(cwd) ?? cwd) : path.dirname(path.resolve(cwd, first));
}

/** The lines that Compose printed, without its log prefixes. */
export function messagesIn(stderr: string): string[] {
  const lines = stderr
    .split('\n')
    .map((line) => /\bmsg="(.*)"$/.exec(line)?.[1]?.replaceAll('\\"', '"') ?? line.trim());
  return [...new Set(lines)].filter((line) => line !== '');
}

/** The error for an env file that Compose has rejected, or null. Compose's own message quotes the file. */
function envFileError(stderr: string, stored: StoredVariables | undefined): BeltError | null {
  const [, file = ''] = /failed to (?:read|load) (\/.{1,1000}?): /.exec(stderr) ?? [];
  const message = describeEnvError(
    stderr,
    file || 'an env file',
    stored?.files?.get(file)?.forCompose ?? readText(file),
  );
  return message === null ? null : new BeltError('config', message, { hint: 'Correct the file.' });
}

export async function composeError(
  ws: WorkspaceView,
  { stderr }: DockerRun,
  { stored }: Pick<ComposeRequest, 'stored'>,
): Promise<BeltError> {
  if ((await runDocker(ws.ports, ['compose', 'version'])).code !== 0)
    return new BeltError('config', 'This command requires Docker Compose 2 or newer, which is not installed', {
      hint: 'Install the docker-compose package (Debian 13), docker-compose-v2 (Ubuntu), or see https://docs.docker.com/compose/install/linux/',
    });
  const unreadable = envFileError(stderr, stored);
  if (unreadable !== null) return unreadable;

  const lines = messagesIn(withoutValues(stderr, stored?.values ?? new Map())).slice(-10);
  if (/no configuration file provided/.test(stderr))
    return new BeltError('config', 'No compose.yaml found in this or a parent directory', {
      hint: { commands: [cmd`belt stack init hello`], text: 'Specify a file with -c, or start from a template.' },
    });
  return new BeltError('config', `Docker Compose rejected the project: ${lines.join('\n  ')}`, {
    hint: cmd`belt stack config --help`,
  });
}
