import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { isCompatibleRuntime } from '../../src/bootstrap/runtime-program.ts';

test.each([
  ['linux', 'x64', 'x86_64', true],
  ['linux', 'arm64', 'aarch64', true],
  ['linux', 'x64', 'aarch64', false],
  ['linux', 'arm64', 'riscv64', false],
  ['darwin', 'arm64', 'aarch64', false],
  ['darwin', 'x64', 'x86_64', false],
  ['win32', 'x64', 'x86_64', false],
] as const)('the Node.js binary for %s on %s runs on %s machines: %s', (platform, arch, machine, runs) => {
  expect(isCompatibleRuntime(machine, { platform, arch })).toBe(runs);
});

test('the next download deletes the files of a killed download once they are an hour old', async () => {
  const cache = mkdtempSync(path.join(tmpdir(), 'belt-cache-'));
  onTestFinished(() => rmSync(cache, { recursive: true }));
  const program = new URL('../../src/bootstrap/runtime-program.ts', import.meta.url).href;
  const npm = (script: string): string => {
    writeFileSync(path.join(cache, 'npm'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    return `await (await import(${JSON.stringify(program)})).runtimeProgram('${other}').catch(() => undefined)`;
  };
  const other = process.arch === 'x64' ? 'aarch64' : 'x86_64';
  const env = { ...process.env, XDG_CACHE_HOME: cache, PATH: `${cache}:${process.env['PATH']}` };
  const fetch = (script: string) => spawnSync(process.execPath, ['--input-type=module', '-e', npm(script)], { env });
  const left = (): string[] => readdirSync(path.join(cache, 'belt')).filter((name) => name !== 'code');
  fetch('kill -9 $PPID');
  const [folder = ''] = left();
  expect(folder).toMatch(/^npm/);
  fetch('exit 1');
  expect(left()).toEqual([folder]);
  utimesSync(path.join(cache, 'belt', folder), 0, 0);
  fetch('exit 1');
  expect(left()).toEqual([]);
});
