import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const ROOT_ONLY = 'test/cli/full-disk.test.ts';

/** Summarizes one step that ran one file, with a test for each status. Returns the exit code and the last line. */
function summarize({ step = 'test', code = 0, file = 'test/a.test.ts', status = 'passed', tests = ['passed'] }) {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-results-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/steps.tsv`, `${step}\t1\t9\t${code}\t${folder}/report.json\n`);
  if (tests !== null) {
    const assertionResults = tests.map((one) => ({ status: one, fullName: 'title' }));
    const testResults = [{ name: `/clone/${file}`, status, startTime: 0, endTime: 1, assertionResults }];
    const numPassedTests = tests.filter((one) => one === 'passed').length;
    writeFileSync(`${folder}/report.json`, JSON.stringify({ numPassedTests, testResults }));
  }
  const run = spawnSync(process.execPath, ['scripts/sum-results.ts', folder, '1'], { encoding: 'utf8' });
  return [run.status, run.stdout.trim().split('\n').at(-1)];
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
  expect(summarize(run)).toEqual([code, line]);
});

test('every listed skip has a reason, and its file exists', () => {
  const skips = JSON.parse(readFileSync('test/skips.json', 'utf8'));
  expect(skips.filter(({ file = '.', reason }) => !reason || !existsSync(file))).toEqual([]);
});
