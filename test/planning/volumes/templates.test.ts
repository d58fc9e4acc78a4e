import { expect, test } from 'vitest';

import { dataProblemsIn } from '../../../src/operations/volumes/data-problems.ts';
import { coverData } from '../../../src/planning/backups/coverage.ts';
import { itemsOf, servicesMounting } from '../../../src/planning/volumes/at-risk.ts';
import { newCopy } from '../../../src/planning/volumes/copies.ts';
import { pinConstraint } from '../../../src/planning/volumes/pin-label.ts';
import { live, node, observed, service } from './builders.ts';

const NAMES = ['shop_data', 'cache-1', 'cache-2', 'cache-old', 'cache.2.abc', 'cache.2.xyz', 'cache-node1', 'node1-2'];
const SERVICE = { id: 'x', name: 'cache', mode: 'replicated', replicas: 1, labels: { stack: 'shop' } };

const workloadWith = (source, more = {}) => ({
  services: [{ ...SERVICE, mounts: [{ kind: 'volume', source }], ...more }],
  nodes: [{ id: 'n', hostname: 'node1' }],
  tasks: [{ id: 'abc', service: 'x', node: 'n', slot: 2, wanted: true, state: 'running' }],
});

test.each([
  ['{{.Service.Name}}-{{.Task.Slot}}', ['cache-2']],
  ['cache-{{ .Task.Slot }}', ['cache-1', 'cache-2'], { replicas: 2 }],
  ['{{.Task.Name}}', ['cache.2.abc']],
  ['cache-{{.Node.Hostname}}', ['cache-node1']],
  ['{{.Node.Hostname}}-{{.Task.Slot}}', ['node1-2']],
  ['{{index .Service.Labels "stack"}}_data', ['shop_data']],
  ['{{print .Service.Name}}', []],
])('a service that mounts %s uses %j', (source, expected, more = {}) => {
  const workload = workloadWith(source, more);
  expect(NAMES.filter((name) => servicesMounting({ kind: 'volume', name }, workload).length > 0)).toEqual(expected);
});

test('a disposable service with a template opts out only the volumes that its containers mount', () => {
  const items = [
    { kind: 'volume', name: 'cache-2', ignored: null, users: [{ kind: 'service', name: 'cache' }] },
    { kind: 'volume', name: 'cache-old', ignored: null, users: [] },
  ];
  const workload = workloadWith('cache-{{print .Task.Slot}}', { disposable: true });
  const found = itemsOf({ dockerId: 'n', data: { source: 'live', items } }, workload);
  expect(found.map(({ ignored }) => ignored)).toEqual(['disposable', null]);
});

test('status and a backup report a pinned volume with a template whose node is gone', () => {
  const mounts = [{ kind: 'volume', source: '{{.Service.Name}}-{{.Task.Slot}}' }];
  const services = [service('db', { mounts, constraints: [pinConstraint('db-1')] })];
  const copy = { ...newCopy({ name: 'gone', nodeId: 'gone', machine: null }, 0), created: true, pinned: true };
  const stored = new Map([['db-1', { name: 'db-1', perNode: false, copies: [copy], retained: [] }]]);
  const view = observed({ hosts: [live('a')], workload: { nodes: [node('a')], services, tasks: [] }, stored });

  expect(dataProblemsIn(view)).toMatchObject([{ volume: 'db-1', kind: 'lost', services: ['db'] }]);
  expect(coverData(view).missing).toMatchObject([{ part: 'data', name: 'db-1' }]);
});
