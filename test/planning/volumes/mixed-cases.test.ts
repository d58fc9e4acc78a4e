/** Decisions whose answer differs only with several nodes, copies or kinds of data. */
import { expect, test } from 'vitest';

import { newCopy, withHome } from '../../../src/planning/volumes/copies.ts';
import { tasksBack } from '../../../src/planning/volumes/hold.ts';
import { describeMove } from '../../../src/planning/volumes/messages.ts';
import { volumeKind } from '../../../src/planning/volumes/storage-kinds.ts';
import { service, task, volume } from './builders.ts';

test.each([
  ['runs on the node', 2, [['a'], ['b']], 'running'],
  ['runs only on another node', 2, [['b']], 'missing'],
  ['has no node yet', 1, [[null]], 'missing'],
  ['starts on the node, and runs elsewhere', 2, [['a', { state: 'starting' }], ['b']], 'assigned'],
  ['was scaled down to the task elsewhere', 1, [['b']], 'running'],
])('a held service that %s', (_case, replicas, placed, expected) => {
  const tasks = placed.map(([node, more]) => task('db', node, more));
  expect(tasksBack(service('db', { replicas }), { tasks: 1 }, 'a', { tasks })).toBe(expected);
});

test.each([
  [['anonymous'], 'is lost with the task on a'],
  [['anonymous', 'volume'], 'stays on a'],
])('the data of a rescheduled task with %j %s', (kinds, outcome) => {
  const items = kinds.map((kind) => volume(kind, [], { kind }));
  expect(describeMove('a', { service: { name: 'db', pinned: false }, items })).toContain(outcome);
});

test.each([undefined, '', 'local'])('the driver %j is classified by its file system', (driver) => {
  expect(['nfs', 'tmpfs', 'ext4'].map((type) => volumeKind(driver, { type }))).toEqual([
    'network',
    'disposable',
    'local',
  ]);
});

test.each([
  [true, { new: 'of home', home: null, older: 'of older' }],
  [false, { new: null, home: 'of home', older: 'of older' }],
])("a new home takes only the previous home's backup, and only if it continues (%s)", (continues, expected) => {
  const host = (name) => ({ name, nodeId: name, machine: null, data: { source: 'live', items: [], omitted: 0 } });
  const copy = (name, more) => ({ ...newCopy(host(name), 0), backup: { id: `of ${name}`, at: 1 }, ...more });
  const copies = [copy('home', { pinned: true }), copy('older', { state: 'superseded' })];

  const after = withHome({ perNode: false, copies, retained: [] }, host('new'), 2, continues);

  expect(Object.fromEntries(after.copies.map(({ node, backup }) => [node, backup?.id ?? null]))).toEqual(expected);
});
