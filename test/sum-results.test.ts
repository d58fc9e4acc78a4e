import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const ROOT_ONLY = 'test/cli/full-disk.test.ts';

/** Summarizes one step that ran one file, with a test for each status. */
function summarize({
  step = 'test',
  code = 0,
  file = 'test/a.test.ts',
  status = 'passed',
  tests = ['passed'],
  error = '',
}) {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-results-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/steps.tsv`, `${step}\t1\t9\t${code}\t${folder}/report.json\n`);
  writeFileSync(`${folder}/cpu.tsv`, `${step}\t5\t6\n`);
  if (tests !== null) {
    const assertionResults = tests.map((one, at) => ({
      status: one,
      fullName: 'title',
      failureMessages: [error],
      meta: { fileCpuSeconds: 2 * (at + 1) },
    }));
    const testResults = [{ name: `/clone/${file}`, status, startTime: 0, endTime: 1, assertionResults }];
    const numPassedTests = tests.filter((one) => one === 'passed').length;
    writeFileSync(`${folder}/report.json`, JSON.stringify({ numPassedTests, testResults }));
  }
  return spawnSync(process.execPath, ['scripts/sum-results.ts', folder, '1', '7'], { encoding: 'utf8' });
}

const tests = ['passed', 'skipped'];

test.each([
  ['accepts a listed skip', { file: ROOT_ONLY, tests }, 0, '1 passed, 0 failed, 1 skipped'],
  ['fails on an unlisted skip', { tests }, 1, '1 passed, 1 failed, 0 skipped'],
  ['fails if root skips a root test', { step: 'root', file: ROOT_ONLY, tests }, 1, '1 passed, 1 failed, 0 skipped'],
  ['fails on a failed hook', { status: 'failed', tests }, 1, '1 passed, 1 failed, 1 skipped'],
  ['fails on a failed test', { status: 'failed', tests: ['passed', 'failed'] }, 1, '1 passed, 1 failed, 0 skipped'],
  ['fails on a failed step', { code: 124 }, 1, '1 passed, 1 failed, 0 skipped'],
  ['fails on a missing report', { tests: null }, 1, '0 passed, 1 failed, 0 skipped'],
  ['fails on an empty report', { tests: [] }, 1, '0 passed, 1 failed, 0 skipped'],
])('the CI summary %s', (_title, run, code, line) => {
  const { status, stdout } = summarize(run);
  expect([status, stdout.trim().split('\n').at(-1)]).toEqual([code, line]);
});

test("the CI summary shows a command's error after long progress output", () => {
  const error = [
    'Error: belt deploy: exit 3',
    ...Array(40).fill('Waiting for services (1s)'),
    'belt: vps0 did not respond',
    '    at /clone/test/a.test.ts:7:3',
    ...Array(20).fill('    at file:///clone/node_modules/vitest/runner.js:1:1'),
  ].join('\n');

  const { stdout } = summarize({ status: 'failed', tests: ['passed', 'failed'], error });
  expect(stdout).toMatch(/belt deploy: exit 3\n.*belt: vps0 did not respond\n +at \/clone\/test\/a.test.ts:7:3\n/s);
});

test('the CI summary has the CPU time of each step and file', () => {
  const { stdout } = summarize({ tests: ['passed', 'passed'] });
  expect(stdout).toMatch(/ 1 +9 +5 +6 +test\n +1 +7 +total\n.* 0 +4 +test\/a.test.ts/s);
});

test('every listed skip has a reason, and its file exists', () => {
  const skips = JSON.parse(readFileSync('test/skips.json', 'utf8'));
  expect(skips.filter(({ file = '.', reason }) => !reason || !existsSync(file))).toEqual([]);
});
