import { expect, test } from 'vitest';

import { machineKey } from '../../../src/machines/machine.ts';
import { newLostMachine } from '../../../src/planning/machines/deferred.ts';
import { describeLostWrites, strandedWrites } from '../../../src/planning/recovery/stranded-writes.ts';

const at = (time) => Date.parse(`2030-01-01T${time}Z`);
const machine = (name) => ({
  name,
  id: `id-${name}`,
  driver: 'docker',
  region: 'a',
  datacenter: 'docker:a',
  tags: {},
  createdAt: '2030-01-01T00:00:00Z',
});
const [OLD, NEW] = ['node1', 'node2'].map(machine);

const switchTo = (host, time, how, more = {}) => ({
  name: 'pg',
  node: null,
  at: at(time),
  from: more.from ?? at(time),
  stamp: {
    id: time,
    how,
    backup: more.backup ?? null,
    place: {
      node: host.name,
      nodeId: host.id,
      machine: machineKey(host),
      since: at('00:30:00'),
      disk: more.disk ?? null,
    },
  },
});
const FOUND = switchTo(OLD, '01:00:00', 'found');
const RESTORED = switchTo(NEW, '03:00:00', 'restored', { from: at('02:00:20'), backup: '20300101-020000' });
const lost = (state) => [{ ...newLostMachine(OLD, undefined, 0), state }];

const find = (facts) =>
  strandedWrites({
    history: [RESTORED, FOUND],
    record: new Map(),
    disks: [],
    lost: [],
    machines: [NEW],
    reported: new Map(),
    ...facts,
  });

test('the interval begins with the backup, because its data was read at some time before savedAt', () => {
  expect(find({ lost: lost('off') })).toMatchObject([
    { from: at('02:00:00'), until: at('03:00:00'), copy: { on: 'node1-lost' } },
  ]);
});

test('the interval has no end while the machine may run', () => {
  expect(
    find({ lost: lost('lost') })
      .map(describeLostWrites)
      .join(),
  ).toMatch(/since \S+ .* may be running/);
});

test('a node keeps the writes under the name that it reports', () => {
  const onNode = (...names) => find({ machines: [OLD, NEW], reported: new Map([['node1', names]]) });
  expect(onNode('pg.superseded')).toMatchObject([{ copy: { kind: 'node', on: 'node1', volume: 'pg.superseded' } }]);
  expect(onNode('other.superseded')).toEqual([]);
});

test('data that each node has for itself is stranded on the former machine of that name', () => {
  const mark = { name: 'pg', node: 'node1', at: at('03:00:00'), from: at('02:00:00') };
  expect(find({ history: [mark], lost: lost('off') })).toMatchObject([{ copy: { on: 'node1-lost' } }]);
  expect(find({ history: [{ ...mark, node: 'node2' }], lost: lost('off') })).toEqual([]);
});

test('a cloud disk in a lost region keeps the writes until it is deleted', () => {
  const history = [RESTORED, switchTo(OLD, '01:00:00', 'found', { disk: 'key' })];
  const disks = [{ key: 'key', state: 'retired', datacenter: 'docker:a' }];
  expect(find({ history, disks, lost: lost('off') })).toMatchObject([{ copy: { kind: 'disk', on: 'key' } }]);
  expect(find({ history, lost: lost('off') })).toEqual([]);
});

test.each([
  ['its machine no longer exists', {}],
  ['its machine was removed', { lost: lost('removed') }],
  ['the data was moved', { lost: lost('off'), history: [switchTo(NEW, '03:00:00', 'moved'), FOUND] }],
  [
    'an operator has taken the data back',
    { lost: lost('off'), history: [switchTo(NEW, '04:00:00', 'restored', { from: 0 }), RESTORED, FOUND] },
  ],
])('nothing is stranded if %s', (_name, facts) => {
  expect(find(facts)).toEqual([]);
});
