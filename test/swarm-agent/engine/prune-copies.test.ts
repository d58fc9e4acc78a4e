import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { CopyPruner } from '../../../src/swarm-agent/engine/prune-copies.ts';
import { ManualClock } from '../../clock.ts';

const HOUR = 3_600_000;

function temporaryFolder() {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-copies-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** `ages` has the age of each folder in hours. */
function machineWith(ages) {
  const state = temporaryFolder();
  const clock = new ManualClock();
  for (const [name, hours] of Object.entries(ages)) {
    const folder = path.join(state, name);
    mkdirSync(folder, { recursive: true });
    writeFileSync(path.join(folder, 'key'), 'secret');
    const at = new Date(clock.now() - hours * HOUR);
    utimesSync(folder, at, at);
  }

  const pruner = new CopyPruner({ state, clock, log: () => undefined });
  const report = async (minutes, isHealthy = true) => {
    for (let minute = 0; minute < minutes; minute += 1) {
      clock.time += 60_000;
      await pruner.observe({ isHealthy });
    }
  };
  const left = () => globSync('**/key', { cwd: state }).map(path.dirname).sort();
  return { clock, report, left };
}

test('keeps only the newest copy, one in progress, and what belt did not write', async () => {
  const kept = {
    'backup/docker-swarm-damaged-a': 5,
    'backup/docker-swarm-left-running.partial': -1,
    'backup/docker-swarm-left-wrong-clock': -900,
    'backup/mine': 99,
    raft: 99,
  };
  const { report, left } = machineWith({
    ...kept,
    'backup/docker-swarm-2026-01-01': 9,
    'backup/docker-swarm-left-b': 7,
    'backup/docker-swarm-left-c.partial': 2,
    'swarm.copy.d.abcdef': 2,
  });

  await report(61);
  expect(left()).toEqual(Object.keys(kept).sort());
});

test('requires an hour of health without a failure or a gap', async () => {
  const { clock, report, left } = machineWith({ 'backup/docker-swarm-a': 9, 'backup/docker-swarm-b': 8 });

  await report(120, false);
  await report(50);
  await report(1, false);
  await report(50);
  clock.time += HOUR;
  await report(50);
  expect(left()).toHaveLength(2);

  await report(11);
  expect(left()).toEqual(['backup/docker-swarm-b']);
});

test("a reset keeps each damaged state among the agent's copies", () => {
  const root = temporaryFolder();
  const template = readFileSync(new URL('../../../templates/engine/set-swarm-aside.sh', import.meta.url), 'utf8');
  const tools = 'dockerd() { :; }\nsystemctl() { [ "$1" != is-active ]; }\n';
  const script = tools + template.replaceAll(/\/(var\/lib|etc)\//g, `${root}/`);
  for (const name of ['swarm', 'swarm.damaged']) {
    mkdirSync(path.join(root, 'docker', name), { recursive: true });
    writeFileSync(path.join(root, 'docker', name, 'key'), name);
  }

  execFileSync('sh', ['-c', script]);

  const files = globSync('**/key', { cwd: root });
  expect(files.map((file) => readFileSync(path.join(root, file), 'utf8')).sort()).toEqual(['swarm', 'swarm.damaged']);
  for (const file of files) expect(file).toMatch(/^belt\/backup\/docker-swarm-damaged-\w{6}\/key$/);
});
