/** Reads the files of `belt stack env import`, and finds out which of the project's env files each one replaces. */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { decodeUserText, readUserText } from '../../files/user-text.ts';
import { LIMITS } from '../../input/limits.ts';
import { assignedIn, referencesIn, statementsOf } from '../../planning/variables/statements.ts';
import { DOT_ENV, type StackStore, storedPaths } from '../../planning/variables/store.ts';
import { isDotEnv, usageOf, usesOfFile, type VariableUsage } from '../../planning/variables/usage.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readEnvFiles } from './compose-probe.ts';
import { readComposeSources } from './compose-sources.ts';
import { type EnvImport, withImports } from './edit-variables.ts';
import { warnOfBuiltCopies, warnOfUnignored } from './exposed-imports.ts';
import { projectFolder } from './run-compose.ts';
import { wholeShell } from './project-variables.ts';

/** The value of `--file` in its stored form. Throws `usage`. */
export function replacedPath(file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  if (path.isAbsolute(file) || /(^|\/)\.{0,2}$/.test(file))
    throw new BeltError('usage', 'Invalid --file: expected the relative path of an env file, as in the Compose file', {
      hint: cmd`belt stack env --help`,
    });
  return path.normalize(file);
}

/** How the project reads an env file. The paths are relative to its `folder`. */
export function readingOf(
  usage: VariableUsage,
  folder: string,
  file: string,
): Pick<EnvImport, 'path' | 'isRaw' | 'follows'> {
  if (file === DOT_ENV) return { path: file, isRaw: false, follows: [] };

  const uses = usesOfFile(usage, path.resolve(folder, file)).filter((kind) => kind !== 'content');
  const earlier = [...usage.services.values()].flatMap(({ envFiles }) => {
    const listed = envFiles.map((one) => path.relative(folder, one.file));
    return listed.slice(0, Math.max(0, listed.indexOf(file)));
  });
  return { path: file, isRaw: uses.length > 0 && uses.every((kind) => kind === 'raw'), follows: [...new Set(earlier)] };
}

/** Every Compose file counts, because a later deployment can select any of them with `-c`. */
async function readUsage(ws: WorkspaceView, folder: string, texts: readonly string[]): Promise<VariableUsage> {
  const names = readdirSync(folder).filter((name) => /(compose|stack).*\.ya?ml$/.test(name));
  const files = names.map((name) => path.join(folder, name));
  const statements = texts.flatMap((text) => statementsOf({ text }));
  const values = statements.map(({ name, written }) => [name, written?.replaceAll(/["'\s]/g, '') ?? ''] as const);
  return usageOf((await readComposeSources(files, folder)).sources, new Map([...values, ...wholeShell(ws)]));
}

async function readSource({ ports }: WorkspaceView, source: string): Promise<string> {
  if (source === '-' || source === '/dev/stdin')
    return decodeUserText(Buffer.from((await ports.readStdin?.(LIMITS.fileBytes.max)) ?? ''));

  const file = path.resolve(ports.cwd, source);
  try {
    return readUserText(file);
  } catch (cause) {
    if (isBeltError(cause)) throw cause;
    const { code } = cause as NodeJS.ErrnoException;
    const why = code === 'ENOENT' ? 'not found' : `cannot be read (${code})`;
    throw new BeltError('config', `Env file ${file} ${why}`, { cause, hint: cmd`ls -l ${file}` });
  }
}

async function importInto(
  ws: WorkspaceView,
  store: StackStore,
  files: readonly EnvImport[],
  folder: string,
): Promise<StackStore> {
  const stored = [...storedPaths(store), ...files.map((file) => file.path)];
  const complete: EnvImport[] = [];
  for (const file of files) {
    const visible = referencesIn(file).length === 0 ? [] : [...file.follows, DOT_ENV];
    const local = visible.filter((one) => !stored.includes(one)).map((one) => path.resolve(folder, one));
    const isUsed = (name: string): boolean => referencesIn(file).includes(name) && !assignedIn(file).includes(name);
    const values = await readEnvFiles(ws, local.filter(existsSync), new Map(), { isUsed });
    complete.push({ ...file, outside: new Map([...values, ...wholeShell(ws)]) });
  }
  return withImports(ws, store, complete);
}

/** Returns the change of the store. A pipe may wait for a password, so it is read before the lease is taken. */
export async function prepareImport(
  ws: WorkspaceView,
  sources: readonly string[],
  replaced?: string,
): Promise<(store: StackStore) => Promise<StackStore>> {
  const folder = projectFolder(ws.ports.cwd, []);
  const texts = new Map<string, string>();
  for (const source of new Set(sources)) texts.set(source, await readSource(ws, source));
  const usage = await readUsage(ws, folder, [...texts.values()]);

  const files: EnvImport[] = [];
  for (const [source, text] of texts) {
    const file = path.resolve(ws.ports.cwd, source);
    const isNamed = !isDotEnv(file, folder) && usesOfFile(usage, file).length > 0;
    const target = replaced ?? (isNamed ? path.relative(folder, file) : DOT_ENV);
    const isPipe = source === '-' || /^\/(dev|proc)\//.test(file);
    files.push({
      title: source === '-' ? 'stdin' : source,
      text,
      ...readingOf(usage, folder, target),
      sources: isPipe ? [] : [path.relative(folder, file)],
    });
  }

  const hasValue = (file: EnvImport): boolean =>
    statementsOf(file).some(({ name, written }) => written !== null || ws.ports.env[name] !== undefined);
  if (!files.some(hasValue))
    throw new BeltError('config', `Found no variables in ${files.map(({ title }) => title).join(', ')}`, {
      hint: 'Write one NAME=VALUE on each line.',
    });

  const onDisk = files.flatMap((file) => file.sources);
  warnOfBuiltCopies(ws, usage, folder, onDisk);
  await warnOfUnignored(ws, folder, onDisk);
  return (store) => importInto(ws, store, files, folder);
}
