/** The memory and time of `belt init --inventory` at its limits, in a process of its own. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { BELT } from '../../program.ts';

const lines = (length, lineAt) => Array.from({ length }, (_, at) => lineAt(at)).join('\n');
const addressAt = (at) => `10.1.${Math.floor(at / 250)}.${(at % 250) + 1}`;

/** Measures CPU time, which does not depend on what else the computer runs. */
function runImport(text) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-import-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(path.join(cwd, 'hosts'), text);
  writeFileSync(
    path.join(cwd, 'usage.cjs'),
    "process.on('exit', () => require('node:fs').writeFileSync('usage.json', JSON.stringify(process.resourceUsage())));",
  );

  const env = { ...process.env, HOME: cwd, NODE_OPTIONS: `--require ${cwd}/usage.cjs` };
  const { status, stderr } = spawnSync(BELT, ['init', '--inventory', 'hosts'], { cwd, env, maxBuffer: 1 << 26 });
  const { maxRSS, userCPUTime, systemCPUTime } = JSON.parse(readFileSync(path.join(cwd, 'usage.json'), 'utf8'));
  return { status, stderr: String(stderr), megabytes: maxRSS / 1024, seconds: (userCPUTime + systemCPUTime) / 1e6 };
}

test.for([
  ['a range and 2,000 variables', `h[1:10000]\n[all:vars]\n${lines(2_000, (at) => `v${at}=x`)}`],
  ['a line each', lines(10_000, (at) => `h${at} ansible_host=${addressAt(at)} ansible_user=deploy`)],
  [
    'YAML and a merge each',
    `all:\n  vars: &login { ansible_user: deploy }\n  hosts:\n${lines(10_000, (at) => `    h${at}: { <<: *login, ansible_host: ${addressAt(at)} }`)}`,
  ],
])('10,000 hosts with %s take less than 300 MB', { timeout: 120_000 }, ([, text]) => {
  const { status, stderr, megabytes } = runImport(text);
  expect(status, stderr).toBe(0);
  expect(megabytes).toBeLessThan(300);
});

test.for([
  ['10,001 hosts', 'a[1:10000]\nb'],
  [
    '10,001 hosts in YAML',
    `all:\n  hosts:\n${lines(10_001, (at) => `    h${at}: { ansible_host: ${addressAt(at)} }`)}`,
  ],
  ['many ranges', `h${'[1:1]'.repeat(20_000)}`],
  ['deep nesting', `all: ${'['.repeat(1e6)}`],
  ['an open quote', `h1 a="${'\\"'.repeat(500_000)}`],
  ['many groups', lines(2_000, (at) => `[g${at}]\nh[1:10000]`)],
])('input with %s is refused within 3 s', { timeout: 120_000 }, ([, text]) => {
  const { status, stderr, megabytes, seconds } = runImport(text);
  expect(status, stderr).toBe(2);
  expect(megabytes).toBeLessThan(300);
  expect(seconds).toBeLessThan(3);
});
