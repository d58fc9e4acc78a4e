/** `bin/node` and `bin/belt` run belt's or the user's Node.js, never another user's, and never themselves. */
import { execFile } from 'node:child_process';
import { chmodSync, copyFileSync, linkSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';

const BIN = fileURLToPath(new URL('../../bin/', import.meta.url));
const PACKAGE = `node-linux-${process.arch === 'x64' ? 'x64' : 'arm64'}`;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-own-node-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Creates a clone without `node_modules` at `at`, and returns its `bin` folder. */
function clone(at: string): string {
  const bin = path.join(folder, at, 'bin');
  mkdirSync(bin, { recursive: true });
  for (const name of ['node', 'belt']) copyFileSync(path.join(BIN, name), path.join(bin, name));
  return bin;
}
/** Creates a program at `at` that always prints `output`. */
function program(at: string, output: string): string {
  const file = path.join(folder, at);
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, `#!/bin/sh\necho ${output}\n`);
  chmodSync(file, 0o755);
  return path.dirname(file);
}
async function run(file: string, searched: readonly string[]): Promise<string> {
  // The limits stop an endless chain of shells, so that the test fails instead of hanging.
  const command = `ulimit -t 5; exec timeout 10 ${file} --version 2>&1`;
  const { stdout } = await promisify(execFile)('/bin/sh', ['-c', command], {
    env: { PATH: [...searched, '/usr/bin', '/bin'].join(':') },
    cwd: folder,
  }).catch((error: { stdout: string }) => error);
  return stdout.trim();
}

test('does not run a program from the clone’s parent folder', async () => {
  const bin = clone('clone');
  program(`${PACKAGE}/bin/node`, 'untrusted');
  for (const name of ['node', 'belt']) expect(await run(path.join(bin, name), [])).not.toContain('untrusted');
});

test('runs the Node.js that npm installed next to the package', async () => {
  const bin = clone('node_modules/belt');
  program(`node_modules/${PACKAGE}/bin/node`, 'from-npm');
  expect(await run(path.join(bin, 'node'), [])).toBe('from-npm');
  if (process.getuid?.() !== 0) return;
  const { chownSync } = await import('node:fs');
  chownSync(path.join(folder, `node_modules/${PACKAGE}/bin/node`), 12_345, 12_345);
  expect(await run(path.join(bin, 'node'), [])).not.toBe('from-npm');
});

test('skips itself, links to itself and other clones when it searches the PATH', async () => {
  const [one, two] = [clone('one'), clone('two')];
  const linked = path.join(folder, 'linked');
  mkdirSync(linked);
  symlinkSync(path.join(one, 'node'), path.join(linked, 'node'));
  const hard = path.join(folder, 'hard');
  mkdirSync(hard);
  linkSync(path.join(one, 'node'), path.join(hard, 'node'));
  const users = program('usr/node', 'v24.9.9');
  const searched = [one, linked, hard, two];
  for (const name of ['node', 'belt']) expect(await run(path.join(one, name), [...searched, users])).toBe('v24.9.9');
  const old = program('old/node', 'v20.1.1');
  expect(await run(path.join(one, 'node'), [...searched, old, users])).toBe('v24.9.9');
  rmSync(path.join(folder, 'usr'), { recursive: true });
  expect(await run(path.join(one, 'node'), [...searched, old])).toContain('Node.js 24 or newer is needed;');
});

test('a program in the current folder is not run', async () => {
  program('node', 'v24.0.0');
  expect(await run(path.join(clone('clone'), 'node'), ['', '.'])).not.toBe('v24.0.0');
});
