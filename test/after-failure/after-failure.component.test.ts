import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const node = (...args) => spawnSync(process.execPath, args, { encoding: 'utf8' });

test('a failure fails the run, and none of the tests that follow it', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-results-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const report = path.join(folder, 'report.json');
  const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'test/after-failure/vitest.config.ts'];

  const run = node(...vitest, '--reporter=verbose', '--reporter=json', `--outputFile.json=${report}`);

  const [{ assertionResults }] = JSON.parse(readFileSync(report, 'utf8')).testResults;
  const suites = Map.groupBy(assertionResults, ({ ancestorTitles }) => ancestorTitles[0]);
  expect([...suites].map(([name, tests]) => `${name}: ${tests.map(({ status }) => status).join(' ')}`)).toEqual([
    'story: passed failed skipped skipped',
    'hook: skipped skipped',
    'unshared: failed passed',
    'restored: failed passed passed',
    'unrestorable: failed failed skipped',
  ]);
  expect(run.status).toBe(1);
  expect(run.stdout).toContain('"b" has failed');
  expect(run.stderr).not.toContain('a hook after the failure');

  writeFileSync(path.join(folder, 'steps.tsv'), `e2e\t1\t9\t1\t${report}\n`);
  const { stdout } = node('scripts/sum-results.ts', folder, '1');
  expect(stdout.match(/^FAILED: .*/m)[0]).toContain('story first chapter b');
  expect(stdout).toContain('4 passed, 6 failed, 5 skipped');
});
