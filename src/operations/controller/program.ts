/** Packs this belt, as the managers run it, with the controller's encrypted secrets. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';

import { BeltError, cmd } from '../../errors.ts';
import { readTemplate, templateFolder } from '../../files/template.ts';
import { agentBundle, packageRoot } from '../../swarm-agent/bundle.ts';
import { programOutput } from '../../concurrency/subprocess.ts';

/** File content by path in the controller's directory. */
export type Program = ReadonlyMap<string, Buffer>;

const BUILD_MS = 600_000;

let program: Program | undefined;

/** Reads the installed package once. In a clone, it builds the command line first. */
export async function readProgram(): Promise<Program> {
  program ??= await collectProgram();
  return program;
}

async function collectProgram(): Promise<Program> {
  const root = packageRoot();
  const files = new Map<string, Buffer>([
    ['package.json', await readFile(path.join(root, 'package.json'))],
    ['dist/belt-agent.mjs', await readFile((await agentBundle()).path)],
    ['control', Buffer.from(readTemplate('keeper/control.sh'))],
    ['belt-controller.service', Buffer.from(readTemplate('keeper/belt-controller.service'))],
  ]);
  const add = async (folder: string, as: string, wanted: RegExp): Promise<void> => {
    for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
      const name = path.posix.join(as, path.relative(folder, entry.parentPath), entry.name);
      if (entry.isFile() && wanted.test(name)) files.set(name, await readFile(path.join(entry.parentPath, entry.name)));
    }
  };
  await add(templateFolder(), 'templates', /^templates\/(?!stacks\/|clusters\/)/);
  const code = /(?<!\/library)\.cjs$|NOTICES/;
  if (!import.meta.url.endsWith('.ts')) {
    await add(path.join(root, 'dist'), 'dist', code);
    return files;
  }
  const built = await mkdtemp(path.join(tmpdir(), 'belt-build-'));
  try {
    const args = [path.join(root, 'scripts/build.ts'), built];
    await programOutput(process.execPath, args, { timeoutMs: BUILD_MS }).catch((cause: unknown) => {
      throw new BeltError('failed', 'Failed to build belt for the managers', { cause, hint: cmd`npm run build` });
    });
    await add(path.join(built, 'dist'), 'dist', code);
    return files;
  } finally {
    await rm(built, { recursive: true, force: true });
  }
}

/** Returns a gzipped tar archive of the controller's directory. */
export async function packController(program: Program, revision: string, secrets: string): Promise<Buffer> {
  const { packTar } = await import('modern-tar');
  const files = [...program, ['revision', Buffer.from(revision)], ['secrets', Buffer.from(secrets)]] as const;
  const entries = files.map(([name, body]) => ({
    header: { name, size: body.length, mode: name === 'control' ? 0o700 : 0o600, mtime: new Date(86_400_000) },
    body,
  }));
  return gzipSync(await packTar(entries));
}
