import { expect, test } from 'vitest';

import { backupProblems } from '../../../src/operations/backup-schedules/schedule-problems.ts';

const HOUR = 3_600_000;
const NOW = 100 * HOUR;
const ago = (hours) => NOW - hours * HOUR;
const idsOf = ({ problems }) => problems.map(({ id }) => id);

const last = (more) => ({ id: 'id', takenAt: ago(0.5), missing: [], warnings: [], ...more });
const lacking = (part, name, node) => last({ missing: ['down'], parts: [{ part, name, node, why: 'down' }] });

test.each([
  ['is on time', {}, [], []],
  ['has no backup yet', { last: null, dueAt: NOW }, [], ['partial', 'failing', 'overdue']],
  ['was just restored', { authority: '' }, [], ['failing', 'overdue']],
  ['is off', { schedule: null, dueAt: 0 }, [], []],
  ['fails', { problem: 'full' }, ['failing'], ['partial']],
  ['fails after a partial backup', { problem: 'full', partialAt: NOW }, ['failing'], ['partial']],
  [
    'only lacks a volume',
    { problem: 'down', partialAt: ago(0.5), last: lacking('data', 'db', 'a') },
    ['partial/data/db/a'],
    ['partial/data/db'],
  ],
  ['lacks a node', { last: lacking('node', null, 'a') }, ['partial/node/a'], ['partial']],
  ['warns', { last: last({ warnings: ['shrank'] }) }, ['warning'], []],
  ['is 15 minutes late', { dueAt: ago(0.25), last: last({ takenAt: ago(1.25) }) }, [], []],
  ['is an hour late', { dueAt: ago(1), last: last({ takenAt: ago(2) }) }, ['overdue'], []],
  ['runs within its interval', { run: { since: ago(0.5), until: NOW + 1 } }, [], []],
  ['runs for longer', { run: { since: ago(2), until: NOW + 1 } }, ['overdue'], []],
  ['has an expired claim', { run: { since: ago(2), until: NOW - 1 } }, [], []],
])('a backup schedule that %s', (_case, change, ids, unknown) => {
  const state = {
    schedule: { everyMs: HOUR },
    last: last(),
    problem: null,
    dueAt: ago(-0.5),
    run: null,
    authority: 'ca',
  };
  const result = backupProblems({ ...state, ...change }, NOW);
  expect(idsOf(result)).toEqual(ids.map((id) => `backup/${id}`));
  expect(result.unknown).toEqual(unknown.map((id) => `backup/${id}`));
});
