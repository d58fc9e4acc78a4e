import { expect, test } from 'vitest';

import { backupsOfHome, stampOf } from '../../../src/planning/volumes/backups.ts';
import { repairsFor, whyNoHome, whyNotPin } from '../../../src/planning/volumes/rules.ts';
import { live, node, observed, service, task, volume } from './builders.ts';
import { coverData } from '../../../src/planning/backups/coverage.ts';

const PINNED = { constraints: ['node.labels.belt.volume.pg==true'] };
const BACKUP = { volume: 'pg', node: 'a', at: 1_000, to: null };

/** Observes each state in turn. A state describes each node with the words `data`, `pin`, `runs`, `down` and `new`. */
function history(db, ...states) {
  let view;
  for (const [index, state] of states.entries()) {
    const nodes = Object.entries(state);
    const hosts = nodes.map(([name, words]) => {
      const host = live(name, ...(words.includes('data') ? [volume('pg')] : []));
      return {
        ...host,
        ...(words.includes('down') && { data: { ...host.data, source: 'report', at: 1e6 } }),
        ...(words.includes('pin') && { labels: { 'belt.volume.pg': 'true' } }),
        ...(words.includes('new') && { nodeId: `${name}2`, machine: `m-${name}2` }),
        ...(words.includes('rejoined') && { nodeId: `${name}2` }),
        ...(words.includes('reused') && { nodeId: `${name}2`, incarnation: 90_000 }),
      };
    });
    const workload = {
      nodes: nodes.map(([name, words]) => node(name, { ready: !words.includes('down') })),
      services: [service('db', { mounts: [{ kind: 'volume', source: 'pg' }], ...db })],
      tasks: nodes.flatMap(([name, words]) => (words.includes('runs') ? task('db', name) : [])),
    };
    view = observed({ hosts, workload, stored: view?.record, backups: [BACKUP], now: (index + 1) * 60_000 });
  }
  return view;
}

const HOME = { a: 'data pin runs', b: '' };
const FREE = { a: 'data runs', b: '' };

test.each([
  ['an existing cluster', PINNED, [{ ...HOME, b: 'data' }], 'a current, b superseded', 'set aside b'],
  ['a node that is down', PINNED, [HOME, { a: 'data pin down' }], 'a current', ''],
  [
    'a label that was set by hand',
    PINNED,
    [HOME, { a: 'data pin', b: 'data pin' }],
    'a superseded, b current',
    'unpin a, set aside a',
  ],
  ['a label on an empty node', PINNED, [HOME, { a: 'data', b: 'pin' }], 'a superseded, b current', ''],
  ['a label that was removed', PINNED, [HOME, { a: 'data' }], 'a current', 'pin a'],
  ['a node that has rejoined', PINNED, [HOME, { b: '' }, { a: 'data rejoined' }], 'a current', 'pin a'],
  ['a new machine with the old name', PINNED, [HOME, { a: 'new' }], 'a lost', ''],
  ['a volume that was deleted by hand', PINNED, [HOME, { a: 'pin' }], 'a lost', 'unpin a'],
  [
    'an outdated copy that outlives the current one',
    PINNED,
    [{ ...HOME, b: 'data' }, { b: 'data' }],
    'b superseded, a lost',
    '',
  ],
  ['a task that Swarm has rescheduled', {}, [FREE, { a: 'data down', b: 'data runs' }], 'a current, b undecided', ''],
  ['a stopped service whose pin was removed', {}, [HOME, { a: 'data pin', b: 'data' }], 'a current, b undecided', ''],
  ['data that was moved by hand', {}, [FREE, { a: '', b: 'data runs' }], 'b current', ''],
  [
    'a global service',
    { mode: 'global' },
    [
      { ...FREE, b: 'data runs' },
      { a: 'new data runs', b: 'data runs' },
    ],
    'b current, a current, a lost',
    '',
  ],
])('the record follows %s', (_what, db, states, copies, repairs) => {
  const view = history(db, ...states);
  expect(
    view.record
      .get('pg')
      .copies.map((copy) => `${copy.node} ${copy.state}`)
      .join(', '),
  ).toBe(copies);
  expect(
    repairsFor(view)
      .map((one) => `${one.action} ${one.node}`)
      .join(', '),
  ).toBe(repairs);
});

test('a lost volume names its backup and the restore command, and its outdated copy is not backed up', () => {
  const view = history(PINNED, { ...HOME, c: 'data' }, { b: '', c: 'data' });
  const { message, next } = whyNoHome('pg', view);
  expect([message, next.join(' ')]).toEqual([
    expect.stringMatching(/Last backup: .* ago/),
    'belt backup restore --volume pg --node b',
  ]);
  expect(coverData(view)).toMatchObject({ sets: [], missing: [{ name: 'pg' }] });
});

test('backups of a copy that started empty never displace the last backup of the lost one', () => {
  const entry = history({}, FREE, { a: 'new data runs' }).record.get('pg');
  const stamps = [BACKUP.at, 120_000, 180_000].map(stampOf);
  expect(
    backupsOfHome(
      stamps.map((stamp) => ({ stamp, node: 'a' })),
      entry,
    ),
  ).toEqual([{ stamp: stamps[0], node: 'a' }]);
});

test('a pin may be set by hand only on a node that has a copy', () => {
  const next = (on, ...states) => whyNotPin('pg', on, history(PINNED, ...states))?.next.join(' ');
  expect(next('b', HOME)).toBe('belt volume move pg b');
  expect(next('b', HOME, { b: '' })).toBe('belt backup restore --volume pg --node b');
  expect([next('a', HOME), next('b', { ...HOME, b: 'data' })]).toEqual([undefined, undefined]);
});

test('a replacement that reuses the machine ID inherits neither the copy nor its backup', () => {
  const copiesAfter = (words) =>
    history(PINNED, HOME, { b: '' }, { a: words })
      .record.get('pg')
      .copies.map(({ state, backup }) => [state, backup?.at]);
  expect(copiesAfter('data reused')).toEqual(copiesAfter('data new'));
  expect(copiesAfter('data reused')).toEqual([
    ['undecided', undefined],
    ['lost', BACKUP.at],
  ]);
});

test.each([
  ['b', 'b'],
  ['c', 'a'],
])('during a move to b, a copy that appears on %s leaves %s current', (holder, current) => {
  const record = { version: 1, replicas: 1, from: 'a', move: { volume: 'pg', to: 'b' }, awaits: [] };
  const stopped = { ...PINNED, replicas: 0, labels: { 'belt.stopped': JSON.stringify(record) } };

  const view = history(stopped, { a: 'data pin', b: '', c: '' }, { a: 'data down', b: '', c: '', [holder]: 'data' });
  expect(view.record.get('pg').copies.find(({ state }) => state === 'current').node).toBe(current);
});
