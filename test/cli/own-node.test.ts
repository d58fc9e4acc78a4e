/** With a clone's `bin/node` on the PATH before `npm ci`, the script finds another Node.js and never runs itself. */
import { spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-path-'));
const at = (...parts: string[]): string => path.join(folder, ...parts);

beforeAll(() => {
  for (const clone of ['one', 'two']) {
    mkdirSync(at(clone, 'bin'), { recursive: true });
    copyFileSync('bin/node', at(clone, 'bin/node'));
  }
  for (const version of ['v20.1.0', 'v26.0.0']) {
    mkdirSync(at(version));
    writeFileSync(at(version, 'node'), `#!/bin/sh\necho ${version} "$@"\n`);
    chmodSync(at(version, 'node'), 0o755);
  }
  mkdirSync(at('tools'));
  for (const tool of ['uname', 'find']) symlinkSync(`/usr/bin/${tool}`, at('tools', tool));
});
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  ['nothing else', ['one/bin', 'two/bin'], 1, /^belt: Node.js 24 or newer is needed; no node is on the PATH\./],
  ['an old Node.js', ['one/bin', 'v20.1.0', 'two/bin'], 1, /v20\.1\.0\/node is v20\.1\.0/],
  ['a supported Node.js last', ['one/bin', 'two/bin', 'v20.1.0', 'v26.0.0'], 0, /^v26\.0\.0 hello$/m],
])('exits at once with %s on the PATH', (_what, directories, status, expected) => {
  const PATH = [...directories, 'tools'].map((directory) => at(directory)).join(':');
  const result = spawnSync('/bin/sh', [at('one/bin/node'), 'hello'], {
    env: { PATH },
    encoding: 'utf8',
    timeout: 20_000,
  });
  expect([result.status, result.stdout + result.stderr]).toEqual([status, expect.stringMatching(expected)]);
});
