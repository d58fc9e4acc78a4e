/** The item runner of `.ci/full`, on three small items in a repository of its own. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

const GATE = `. .ci/steps.sh; . .ci/items.sh
items() {
  echo "sim/good 60 echo good >>../ran"
  echo "sim/flaky 60 echo flaky >>../ran; test -e ../repaired"
  echo "large/no-report 60 echo no-report >>../ran"
}
choose "$(items | cut -d' ' -f1)" "$@"
results=$(mktemp -d ../results-XXXXXX) && : >"$results/steps.tsv"
fill_queue && resume_queue && run_queued '.*'
node scripts/sum-results.ts "$results" 1`;

test('a rerun of the gate runs only what has not passed on its commit, and still lists the failures', () => {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), 'belt-gate-'));
  const at = (name) => path.join(folder.path, name);
  for (const file of ['.ci/steps.sh', '.ci/items.sh', 'scripts/sum-results.ts', 'test/skips.json', 'package.json'])
    cpSync(file, at(`clone/${file}`));
  const options = { cwd: at('clone'), env: { PATH: process.env.PATH, BELT_GATE_DIR: at('records') }, encoding: 'utf8' };
  const commit = () =>
    execFileSync(
      'sh',
      ['-c', 'git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a'],
      options,
    );
  const gate = (...names) => {
    writeFileSync(at('ran'), '');
    const { status, stdout } = spawnSync('bash', ['-c', GATE, 'gate', ...names], options);
    return { status, stdout, ran: readFileSync(at('ran'), 'utf8').split('\n').filter(Boolean) };
  };

  commit();
  expect(gate()).toMatchObject({ status: 1, ran: ['good', 'flaky', 'no-report'] });
  expect(gate()).toMatchObject({ status: 1, ran: ['flaky', 'no-report'] });

  writeFileSync(at('repaired'), '');
  const listed = expect.stringContaining('FAILED IN AN EARLIER RUN: step sim/flaky exited with 1');
  expect(gate('sim/good', 'sim/flaky')).toMatchObject({ status: 0, ran: ['flaky'], stdout: listed });
  expect(gate('sim/good', 'sim/flaky')).toMatchObject({ status: 0, ran: [], stdout: listed });

  writeFileSync(at('clone/change'), '');
  expect(gate('sim/good').ran).toEqual(['good']);
  commit();
  rmSync(at('repaired'));
  expect(gate('sim/good', 'sim/flaky')).toMatchObject({ status: 1, ran: ['good', 'flaky'] });
});
