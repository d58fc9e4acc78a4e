/** `belt stack init`: copies a Compose project from `templates/stacks`. */
import { randomBytes } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { machine } from 'node:os';
import path from 'node:path';

import { findRuntime, hostRuntime } from '../../bootstrap/runtime-program.ts';
import { BeltError } from '../../errors.ts';
import { templateFolder } from '../../files/template.ts';
import { readUserText, writeUserText } from '../../files/user-text.ts';
import { closest } from '../../input/closest.ts';
import { programOutput, tryProgram } from '../../concurrency/subprocess.ts';
import { hasOnlyOwnLines } from '../../planning/images/dockerignore.ts';
import type { Project } from '../keys/ignore-files.ts';
import { writeSecretFiles } from '../keys/secret-files.ts';

const IGNORE = '.dockerignore';

/** Writes the template to `folder`, with random secrets. Throws `usage` for an unknown template or an existing file. */
export async function initStack(
  ws: Project,
  template: string,
  folder: string,
  platform = process.platform,
): Promise<{ readonly files: string[] }> {
  const root = path.join(templateFolder(), 'stacks');
  const templates = readdirSync(root).toSorted();
  if (!templates.includes(template))
    throw new BeltError('usage', `Unknown template '${template}'. Available templates: ${templates.join(', ')}`, {
      slip: { typed: template, meant: closest(template, templates) ?? undefined },
    });
  const source = path.join(root, template);
  const compose = readFileSync(path.join(source, 'compose.yaml'), 'utf8');
  const secrets = [...compose.matchAll(/^ +file: (secrets\/\w+)$/gm)].map(([, file = '']) => file);
  const hasRuntime = template === 'hello' && platform === 'linux';
  const generated = [...(secrets.length > 0 ? ['secrets'] : []), ...(hasRuntime ? ['runtime'] : [])];
  const files = [...readdirSync(source), ...generated].toSorted();

  const ownPatterns = files.includes(IGNORE) ? readOwnPatterns(path.join(folder, IGNORE)) : null;
  const isExtended = (file: string): boolean => file === IGNORE && ownPatterns !== null;
  const existing = files.filter((file) => existsSync(path.join(folder, file)) && !isExtended(file));
  if (existing.length > 0)
    throw new BeltError('usage', `${folder} already contains ${existing.join(', ')}. Nothing was written.`, {
      hint: 'Specify another DIR.',
    });

  if (hasRuntime) {
    await copyRuntime(path.join(folder, 'runtime'));
    writeFileSync(path.join(folder, 'runtime/.gitignore'), '*\n');
  }

  cpSync(source, folder, { recursive: true, filter: (file) => !isExtended(path.relative(source, file)) });
  // The last matching line wins, so belt's patterns follow the template's exceptions.
  if (ownPatterns !== null)
    writeUserText(path.join(folder, IGNORE), readFileSync(path.join(source, IGNORE), 'utf8') + ownPatterns);
  if (template === 'hello' && !hasRuntime) useBaseImage(path.join(folder, 'Dockerfile'));
  if (secrets.length > 0) writeRandomSecrets(ws, folder, secrets);
  return { files };
}

function writeRandomSecrets(ws: Project, folder: string, names: readonly string[]): void {
  const directory = path.join(folder, 'secrets');
  mkdirSync(directory, { mode: 0o700 });
  const secrets = names.map((name) => [path.join(folder, name), randomBytes(24).toString('base64url')]);
  writeSecretFiles(ws, Object.fromEntries(secrets), { ignored: [directory], root: folder });
}

/** The text of the `.dockerignore` that belt wrote for a cluster. Null if there is none, or a user has edited it. */
function readOwnPatterns(file: string): string | null {
  if (!lstatSync(file, { throwIfNoEntry: false })?.isFile()) return null;

  const text = readUserText(file);
  return hasOnlyOwnLines(text) ? text : null;
}

/** Copies the agents' Node.js and the libraries that it loads, which is all that an image needs to run it. */
async function copyRuntime(folder: string): Promise<void> {
  const { program } = await findRuntime(machine());
  // A computer without glibc does not have the libraries of the pinned runtime.
  const { failure } = await tryProgram(program, ['--version'], { timeoutMs: 60_000 });
  const node = failure === null ? program : hostRuntime();

  const stdout = await programOutput('ldd', [node], { timeoutMs: 60_000 }).catch((cause: unknown) => {
    throw new BeltError('failed', 'The hello template requires a Linux computer with ldd', { cause });
  });
  const libraries = [...stdout.matchAll(/(\/\S+) \(0x/g)].map(([, library = '']) => [library, library] as const);
  for (const [from, to] of [[node, 'node'] as const, ...libraries]) {
    mkdirSync(path.dirname(path.join(folder, to)), { recursive: true });
    copyFileSync(from, path.join(folder, to));
  }
}

/** The Node.js of a Mac does not run in a container, so the image starts from the official one. */
function useBaseImage(dockerfile: string): void {
  const [, rest] = readFileSync(dockerfile, 'utf8').split('COPY runtime/ /\n');
  writeFileSync(dockerfile, `FROM node:26-slim\nRUN ln -s /usr/local/bin/node /node\n${rest}`);
}
