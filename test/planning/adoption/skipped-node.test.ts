/** Adoption has skipped beta, which runs the database. */
import { expect, test } from 'vitest';
import { coverData } from '../../../src/planning/backups/coverage.ts';
import { planHomes } from '../../../src/planning/stacks/homes.ts';
import { whyNoHome, whyNotPin } from '../../../src/planning/volumes/rules.ts';

function viewWith(beta, task) {
  const node = (id) => ({
    id,
    hostname: id,
    ready: true,
    availability: 'active',
    labels: {},
    resources: { memory: 1 },
  });
  const mounts = [{ kind: 'volume', source: 'pg' }];
  return {
    hosts: [{ name: 'alpha', dockerId: 'alpha', labels: {}, data: { source: 'live', items: [], omitted: 0 } }],
    workload: {
      nodes: [node('alpha'), { ...node('beta'), ...beta }],
      services: [{ id: 'db', name: 'shop_db', replicas: 1, constraints: [], labels: {}, mounts }],
      tasks: [{ service: 'db', node: 'beta', wanted: true, state: 'running', ...task }],
    },
    record: new Map(),
  };
}

test.each([
  ['is running', {}, {}],
  ['is down', { ready: false }, { wanted: false }],
])('data is neither pinned elsewhere nor reported as saved while its node %s', (_state, beta, task) => {
  const view = viewWith(beta, task);
  const uses = [{ service: 'db', names: ['pg'], isSingle: true, constraints: [], reservedBytes: 0 }];
  const deploy = (...starting) =>
    planHomes({ stack: 'shop', uses, starting: new Set(starting), carried: new Map() }, view);
  expect(deploy().labels.size).toBe(0);
  expect(() => deploy('db')).toThrow('beta, which belt does not manage');
  expect(whyNotPin('pg', 'alpha', view).message).toContain('beta');
  expect(coverData(view).missing.filter(({ part }) => part === 'data')).toMatchObject([{ name: 'pg' }]);
});

test('a skipped node that never used the data is ignored', () => {
  expect(whyNoHome('pg', viewWith({}, { node: 'alpha' }))).toBeNull();
});

test('a task without named volumes makes a backup partial, unless it is disposable', () => {
  const view = viewWith({}, {});
  view.workload.services[0].mounts = [];
  expect(coverData(view).missing).toMatchObject([{ part: 'node', node: 'beta' }]);
  view.workload.services[0].disposable = true;
  expect(coverData(view).missing).toEqual([]);
});
