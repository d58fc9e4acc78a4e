/**
 * `npm run suite -- installs` tests each installation method in a clean environment, runs the quickstart, and prints a
 * table of sizes and durations. Arguments select methods by name. `binary`, `deb` and `image` require Docker Engine
 * (DOCKER_HOST), as does `hello`. The installs from git run no quickstart, and use the newest npm or the one in their name.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { gitDependency, hello, readme } from './git-url.ts';
import { npmPackage } from './npm-package.ts';
import type { InstallResult, InstallContext } from './context.ts';
import { binary, deb, image } from './without-node.ts';

const METHODS: Readonly<Record<string, (site: InstallContext) => Promise<InstallResult>>> = {
  npm: npmPackage,
  git: (site) => readme(site, 'latest'),
  'git-11': (site) => readme(site, '11'),
  'git-dep': (site) => gitDependency(site, 'latest'),
  'dep-11': (site) => gitDependency(site, '11'),
  hello,
  binary,
  deb,
  image,
};

const requested = process.argv.slice(2);
const unknown = requested.find((name) => !Object.hasOwn(METHODS, name));
if (unknown !== undefined)
  throw new Error(`Unknown method '${unknown}'. Available: ${Object.keys(METHODS).join(', ')}`);

const folder = mkdtempSync(path.join(tmpdir(), 'belt-installs-'));
const rows: string[] = [];
try {
  for (const [name, install] of Object.entries(METHODS)) {
    if (requested.length > 0 && !requested.includes(name)) continue;
    const startedAt = performance.now();
    try {
      const { megabytes, summary } = await install({ folder, run });
      const seconds = ((performance.now() - startedAt) / 1000).toFixed(0);
      rows.push(`${name.padEnd(7)} ${megabytes.toFixed(1).padStart(7)} MB  ${seconds.padStart(4)} s  ${summary}`);
    } catch (error) {
      process.exitCode = 1;
      rows.push(`${name.padEnd(7)} FAILED: ${(error as Error).message}`);
    }
  }
  console.log(`\n${rows.join('\n')}`);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

/** Runs a program to completion and shows its output, or returns it if `showOutput` is false. Throws on failure. */
function run(command: readonly string[], env: NodeJS.ProcessEnv = process.env, showOutput = true): string {
  const [program = '', ...args] = command;
  const { status, error, stdout } = spawnSync(program, args, {
    env,
    encoding: 'utf8',
    stdio: ['ignore', showOutput ? 'inherit' : 'pipe', 'inherit'],
    maxBuffer: 64 << 20,
  });
  if (status !== 0) throw error ?? new Error(`${command.join(' ')} exited with ${status}`);
  return stdout ?? '';
}
