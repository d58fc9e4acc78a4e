import { expect, test } from 'vitest';

import { dependenciesOf, servicesToHold } from '../../../src/planning/stacks/restore-order.ts';

const service = (name, more) => ({ id: name, name: `s_${name}`, mode: 'replicated', labels: {}, mounts: [], ...more });
const [db, migrate, web] = [service('db'), service('migrate', { mode: 'job' }), service('web')];

function dependencies(ofDb = {}) {
  const needs = { db: ofDb, migrate: { db: 'healthy' }, web: { migrate: 'completed' } };
  const services = Object.fromEntries(Object.entries(needs).map(([name, own]) => [name, { 'x-belt': { needs: own } }]));
  return dependenciesOf(new Map([['s', { services }]]), [db, migrate, web]);
}

test('a service waits for the database of its migration, but not for the migration', () => {
  expect([...dependencies()]).toEqual([[web, [{ service: db, key: 'db', need: 'healthy' }]]]);
});

test('services in a cycle wait for nothing', () => {
  expect([...dependencies({ web: 'started' })]).toEqual([]);
});

test.each([
  ['lost', [db], [web]],
  ['first', [db], [web]],
  ['survivor', [db], []],
  ['lost', [], []],
])('holds only a dependent of a stopped service that runs on no survivor (%s)', (node, stopped, held) => {
  const nodes = [
    { id: 'first', availability: 'drain' },
    { id: 'survivor', availability: 'active' },
  ];
  const tasks = [{ service: 'web', node, state: 'running' }];
  expect(servicesToHold(dependencies(), stopped, { nodes, tasks })).toEqual(held);
});
