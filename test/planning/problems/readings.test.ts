/** The rules that turn task histories and metrics into problems. */
import { expect, test } from 'vitest';

import { loopingTasks } from '../../../src/planning/docker/crash-loop.ts';
import { historyStart } from '../../../src/planning/docker/task-history.ts';
import { gauge } from '../../../src/planning/metrics/exposition.ts';
import { vitalsOf, wrongClocks } from '../../../src/planning/metrics/vitals.ts';
import { withCauses } from '../../../src/planning/problems/causes.ts';

const NOW = 1e9;
const ago = (seconds) => new Date(NOW - seconds * 1000).toISOString();

test.each([
  ['one crash', [[5]], 9_000, 0],
  ['one crash in each slot', [[5], [10]], 9_000, 0],
  ['a crash every 25 s', [[24, 49]], 9_000, 1],
  ['a crash every 5 minutes', [[290, 590, 890]], 9_000, 1],
  ['two reboots', [[10, 310]], 9_000, 0],
  ['crashes while a database started', [[40, 46, 52]], 9_000, 0],
  ['crashes before a rollback', [[10, 16, 22]], 12, 0],
])('crash loops after %s', (_, slots, updated, count) => {
  const tasks = slots.flatMap((times, Slot) =>
    times.map((at) => ({ Slot, Status: { State: 'failed', Timestamp: ago(at) } })),
  );
  expect(loopingTasks({ UpdatedAt: ago(updated) }, tasks, NOW)).toHaveLength(count);
});

test.each([
  ['all tasks', [[900, 50]], null],
  ['an added slot', [[900], [50]], null],
  ['one pruned slot', [[900], [50, 40, 30, 20, 10]], NOW - 50_000],
  ['no tasks', [], NOW],
])('the start of a history with %s', (_, slots, start) => {
  const tasks = slots.flatMap((times, Slot) => times.map((at) => ({ Slot, CreatedAt: ago(at) })));
  expect(historyStart({ CreatedAt: ago(900) }, tasks, NOW)).toBe(start);
});

test.each([
  [[0, 0, 300], ['n2']],
  [[300, 300, 300], []],
  [[-300], ['n0']],
  [[65], []],
])('of the clock offsets %j, %j are wrong', (offsets, names) => {
  const read = (offset) => vitalsOf([gauge('node_time_seconds', '', NOW / 1000 + offset)], NOW, NOW + 6_000);
  const nodes = new Map(offsets.map((offset, index) => [`n${index}`, read(offset)]));
  expect(wrongClocks(nodes).map(([name]) => name)).toEqual(names);
});

test.each([
  [['docker', 'agent/mg0/engine', 'swarm/docker-state', 'controller/check', 'controller/duty/domains']],
  [['disk/mg0', 'agent/mg0/low-disk-space', 'controller/duty/image-pruning', 'engine/mg0', 'agent/mg0/engine']],
])('the first of %j causes the others', (ids) => {
  const problems = [...ids, 'backup/off'].map((id) => ({ id, subject: id.includes('mg0') ? { name: 'mg0' } : null }));
  expect(withCauses(problems).map(({ cause }) => cause)).toEqual([undefined, ...ids.slice(1).fill(ids[0]), undefined]);
});
