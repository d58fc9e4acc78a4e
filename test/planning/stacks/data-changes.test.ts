import { expect, test } from 'vitest';

import { mountChanges, mountProblems, newVolumes } from '../../../src/planning/stacks/data-changes.ts';

const STACK = 'com.docker.stack.namespace';
const kindOf = (name) => (name.startsWith('/') ? 'bind' : 'volume');

const fileWith = (name, { service = 'db', constraints, ...mount } = {}) => ({
  services: {
    [service]: {
      deploy: { placement: { constraints } },
      volumes: [{ type: kindOf(name), source: kindOf(name) === 'bind' ? name : 'data', target: '/data', ...mount }],
    },
  },
  volumes: { data: { name } },
});
const deployed = (Source, more) => ({
  Name: 'store_db',
  Labels: { [STACK]: 'store' },
  TaskTemplate: { ContainerSpec: { Mounts: [{ Type: kindOf(Source), Source, Target: '/data', ...more }] } },
});
const other = (source, { isReadOnly, ...more } = {}) => ({
  name: 'store_old_db',
  labels: { [STACK]: 'store_old' },
  constraints: ['node.hostname==n1'],
  mounts: [{ kind: kindOf(source), source, isReadOnly }],
  ...more,
});

function viewWith(services, ignored = null) {
  const items = ['shop_data', '/srv/db'].map((name) => ({
    kind: kindOf(name),
    name,
    stack: 'shop',
    ignored,
    users: [],
  }));
  const nodes = ['n1', 'n2'].map((hostname) => ({ hostname, labels: {} }));
  return {
    hosts: [{ name: 'n1', data: { source: 'live', items } }],
    record: new Map(),
    workload: { services, nodes, tasks: [] },
  };
}
const refused = (file, specs, view) =>
  mountProblems('store', file, mountChanges(file, specs), view).map(({ volume }) => volume);

test.each(['shop_data', '/srv/db'])('a second stack that writes to %s is refused', (name) => {
  expect(refused(fileWith(name), [], viewWith([other(name)]))).toEqual([name]);
  expect(refused(fileWith(name), [deployed(name, { ReadOnly: true })], viewWith([other(name)]))).toEqual([name]);
});

test.each([
  ['already shares the volume', {}, [deployed('shop_data')], {}],
  ['only reads', { read_only: true }, [], {}],
  ['is the only writer', {}, [], { isReadOnly: true }],
  ['runs on another node', { constraints: ['node.hostname==n2'] }, [], {}],
  ['shares a cache', {}, [], { disposable: true }],
])('a stack that %s deploys', (_, mount, specs, first) => {
  expect(refused(fileWith('shop_data', mount), specs, viewWith([other('shop_data', first)]))).toEqual([]);
});

test.each([
  ['a new volume', fileWith('store_data')],
  ['a path with other data', fileWith('/srv/db')],
  ['a new volume of a renamed service', fileWith('store_data', { service: 'postgres' })],
])('a switch to %s is refused, unless the old volume is empty', (_, file) => {
  expect(refused(file, [deployed('shop_data')], viewWith([]))).toEqual(['shop_data']);
  expect(refused(file, [deployed('shop_data')], viewWith([], 'empty'))).toEqual([]);
});

test('a new volume names unused data with the same key', () => {
  const unusedWith = (services) =>
    newVolumes('shop', fileWith('store_data'), ['store_data'], viewWith(services))[0].unused;
  expect(unusedWith([])).toEqual(['shop_data']);
  expect(unusedWith([other('shop_data')])).toEqual([]);
  expect(newVolumes('shop', fileWith('shop_data'), ['shop_data'], viewWith([]))).toEqual([]);
});
