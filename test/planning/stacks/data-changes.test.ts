import { expect, test } from 'vitest';

import { extended } from '../../../src/planning/stacks/compose.ts';
import {
  mountChanges,
  mountProblems,
  hiddenDataProblems,
  movedMounts,
  newVolumes,
} from '../../../src/planning/stacks/data-changes.ts';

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

const movedMountWarnings = (file, specs) => movedMounts(file, specs).map(({ message }) => message);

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

test.each(['shop_data', '/srv/db'])('another target for %s causes a warning with both paths', (name) => {
  expect(movedMountWarnings(fileWith(name, { target: '/date' }), [deployed(name)])).toEqual([
    expect.stringMatching(`^Service db no longer mounts .*${name} at /data, but at /date\\.`),
  ]);
});

test('a mount that moves to another path is refused, unless its data is disposable', () => {
  const problemsOf = (spec) =>
    hiddenDataProblems(movedMounts(fileWith('shop_data', { target: '/date' }), [spec]), viewWith([]));

  expect(problemsOf(deployed('shop_data'))).toMatchObject([{ volume: 'shop_data' }]);
  expect(problemsOf(deployed('shop_data', { VolumeOptions: { Labels: { 'belt.data': 'disposable' } } }))).toEqual([]);
});

test('a service that loses a volume causes a warning, although another service keeps the volume', () => {
  const file = fileWith('shop_data', { service: 'dump', read_only: true });
  file.services.db = { deploy: {}, volumes: [{ type: 'tmpfs', target: '/data' }] };

  expect(movedMountWarnings(file, [deployed('shop_data')])).toEqual([
    expect.stringContaining('Service db no longer mounts volume shop_data at /data. '),
  ]);
});

test.each([
  [undefined, 'pg', 1],
  ['pg', undefined, 1],
  ['pg', 'pg17', 1],
  ['pg', './pg/', 0],
])('a change of the subpath from %s to %s causes %d warnings', (Subpath, subpath, count) => {
  const file = fileWith('shop_data');
  file.services.db = extended(file.services.db, {
    extras: subpath && { 'volumes.volume.subpath': { '/data': subpath } },
  });

  expect(movedMountWarnings(file, [deployed('shop_data', { VolumeOptions: { Subpath } })])).toHaveLength(count);
});

test.each([
  ['has a trailing slash', fileWith('shop_data', { target: '/data/' })],
  ['becomes read-only', fileWith('shop_data', { read_only: true })],
  ['moves to a renamed service', fileWith('shop_data', { service: 'postgres' })],
  ['gets another volume, which is refused instead', fileWith('store_data')],
])('a mount that %s has not moved', (_, file) => {
  expect(movedMountWarnings(file, [deployed('shop_data')])).toEqual([]);
});

test('a pre_start step keeps the mounts of its service', () => {
  const file = fileWith('shop_data');
  file.services.step = extended({ deploy: {}, volumes: [] }, { owner: 'db' });

  expect(movedMountWarnings(file, [{ ...deployed('shop_data'), Name: 'store_step' }])).toEqual([]);
});

test('a new volume names unused data with the same key', () => {
  const unusedWith = (services) =>
    newVolumes('shop', fileWith('store_data'), ['store_data'], viewWith(services))[0].unused;
  expect(unusedWith([])).toEqual(['shop_data']);
  expect(unusedWith([other('shop_data')])).toEqual([]);
  expect(newVolumes('shop', fileWith('shop_data'), ['shop_data'], viewWith([]))).toEqual([]);
});
