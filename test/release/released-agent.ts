/** Runs and builds earlier releases from git history, with today's `node_modules`. Requires a full clone. */
import { execFile, execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

/** The oldest release whose agents are operated. */
export const RELEASE = '0.8.0';
export const RELEASE_COMMIT = '2b548d29';
const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** Unpacks `commit` below `folder`, and returns its root. */
function checkOut(folder: string, commit: string): string {
  const root = path.join(folder, `belt-${commit}`);
  if (existsSync(root)) return root;
  mkdirSync(root);
  const archive = path.join(root, 'sources.tar');
  execFileSync('git', ['archive', '--output', archive, commit, '--', '.', ':!test', ':!docs'], { cwd: ROOT });
  execFileSync('tar', ['-xf', archive], { cwd: root });
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(root, 'node_modules'));
  return root;
}

/** Builds the agent of {@link RELEASE} below `folder`, and returns its path for `BELT_TEST_AGENT`. */
export function releasedAgent(folder: string): string {
  const build = "process.stdout.write((await (await import('./src/swarm-agent/bundle.ts')).agentBundle()).path)";
  return execFileSync(process.execPath, ['--input-type=module', '--eval', build], {
    cwd: checkOut(folder, RELEASE_COMMIT),
    env: { PATH: process.env['PATH'] },
    encoding: 'utf8',
  });
}

/** Builds `commit` below `folder` like an installed package, and returns its executable. */
export async function releasedProgram(folder: string, commit: string): Promise<string> {
  const root = checkOut(folder, commit);
  // Its type declarations are of no use here, and do not compile with today's libraries.
  writeFileSync(path.join(root, 'scripts/build-types.ts'), 'export const buildTypes = async () => {};\n');
  await promisify(execFile)(process.execPath, ['scripts/build.ts'], { cwd: root });

  // bin/belt prefers the sources, which start more slowly.
  rmSync(path.join(root, 'src'), { recursive: true });
  return path.join(root, 'bin/belt');
}

/** Returns a function that runs a command with the CLI of `commit`. It resolves with stdout, or rejects on failure. */
export function releasedBelt(
  { folder, env }: { readonly folder: string; readonly env: NodeJS.ProcessEnv },
  commit: string,
): (command: string) => Promise<string> {
  const main = path.join(checkOut(folder, commit), 'src/cli/main.ts');
  return async (command) =>
    (await promisify(execFile)(process.execPath, [main, ...command.split(' ')], { cwd: folder, env })).stdout;
}
