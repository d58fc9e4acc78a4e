/** `.ci/full` resumes, with the functions of `.ci/items.sh`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const ROOT = path.join(import.meta.dirname, '../..');
const COMMIT = 'git add -A && git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test';
const RUN = `. "${ROOT}/.ci/steps.sh"; . "${ROOT}/.ci/items.sh"
  results=$PWD/..; : >../ran; : >../steps.tsv; open_kept
  resumed a/good || keep step a/good 60 sh -c 'echo good >>../ran'
  resumed a/bad || keep step a/bad 60 sh -c 'echo bad >>../ran; exit 1'
  resumed a/empty || keep suite a/empty 60 sh -c 'echo empty >>../ran'
  true`;

test('a rerun skips only the items that have passed on the same code', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-ci-resume-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const cwd = path.join(folder, 'repository');
  mkdirSync(cwd);
  for (const name of ['bin', 'scripts']) symlinkSync(path.join(ROOT, name), path.join(cwd, name));

  // In CI, BELT_TEST_RESULTS names the report of the run that this test is part of.
  const env = { ...process.env, BELT_CI_HOME: path.join(folder, 'kept'), BELT_TEST_RESULTS: '' };
  const shell = (script) => execFileSync('bash', ['-c', script], { cwd, env, stdio: 'pipe' });
  const linesOf = (name) => readFileSync(path.join(folder, name), 'utf8').trim().split('\n');
  const run = () => {
    shell(RUN);
    return linesOf('ran');
  };

  shell(`git init -q && ${COMMIT}`);
  expect(run()).toEqual(['good', 'bad', 'empty']);
  expect(run()).toEqual(['bad', 'empty']);
  expect(linesOf('steps.tsv').map((line) => line.split('\t')[0])).toEqual(['a/good', 'a/bad', 'a/empty']);

  writeFileSync(path.join(cwd, 'edit'), '');
  expect(run()).toEqual(['good', 'bad', 'empty']);
  shell(`mkdir docs test templates; echo "read('docs/run.md') // See docs/prose.md." >test/a.large.ts; ${COMMIT}`);
  expect(run()).toEqual(['good', 'bad', 'empty']);

  shell(`touch CHANGELOG.md docs/prose.md; ${COMMIT}`);
  expect(run()).toEqual(['bad', 'empty']);

  for (const file of ['docs/run.md', 'templates/README.md']) {
    shell(`touch ${file}; ${COMMIT}`);
    expect(run(), file).toEqual(['good', 'bad', 'empty']);
  }

  // The tree changes while the first item runs.
  shell(`touch code; ${COMMIT}; ${RUN.replace('echo good', 'touch late; echo good')}; rm late`);
  expect(run()).toEqual(['good', 'bad', 'empty']);
});
