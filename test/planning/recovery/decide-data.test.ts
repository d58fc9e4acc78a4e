import { expect, test } from 'vitest';

import { awaitedEntry, decideData } from '../../../src/planning/recovery/decide-data.ts';
import { savedCopy } from '../../../src/planning/recovery/saved-copies.ts';
import { NO_RESTORES } from '../../../src/planning/recovery/unfinished.ts';
import { live, node, service, volume } from '../volumes/builders.ts';

const PIN = { 'belt.volume.pg': 'true' };
const DB = service('db', {
  mounts: [{ kind: 'volume', source: 'pg' }],
  constraints: ['node.labels.belt.volume.pg==true'],
});
const RERUN = { ...NO_RESTORES, cluster: { hasListedData: true } };
const hostsWith = (data, pinned) =>
  ['a', 'b'].map((name) => ({
    ...live(name, ...(data.includes(name) ? [volume('pg')] : [])),
    labels: name === pinned ? PIN : {},
  }));

/** The backup has pg on `saved`, and its label on `savedPin`. The machines in `data` have files in it now. */
function decide({ saved = ['a'], savedPin = 'a', data = [], pin = null, copy = {}, entry = null, ...more }) {
  const copies = saved.map((name) => ({
    ...savedCopy({ volume: 'pg', node: name }, { savedAt: 7 }, { isRequired: true }),
    isOnDisk: false,
    survivor: null,
    ...copy,
  }));
  const backup = { agents: { nodes: hostsWith([], savedPin) }, data: entry ? [{ name: 'pg', ...entry }] : [] };
  const { services = [DB], marked = [], empty = [], restores = NO_RESTORES } = more;
  return decideData(
    { copies, backup },
    {
      hosts: hostsWith(data, pin),
      workload: { nodes: [node('a'), node('b')], services, tasks: [] },
      record: new Map(),
      restores,
      disks: [],
      marked: new Set(marked),
      empty: new Set(empty),
    },
  );
}

const current = (name) => ({ node: name, state: 'current', pinned: true });
const STALE_PIN = { copies: [current('a'), { node: 'b', state: 'superseded', pinned: true }] };
const MOVING = { saved: ['a', 'b'], savedPin: null, entry: { copies: [current('a')] } };

test.each([
  { when: 'no machine has data', state: {}, decided: { action: 'restore', node: 'a', isHome: true, replaces: false } },
  { when: 'its node has data', state: { data: ['a'] }, decided: { action: 'keep', node: 'a' } },
  { when: 'another node has data', state: { data: ['b'] }, decided: { action: 'conflict', node: 'a', other: 'b' } },
  { when: 'an operator chose that node', state: { data: ['b'], pin: 'b' }, decided: { action: 'keep', node: 'b' } },
  {
    when: 'the label was left on a superseded copy',
    state: { data: ['b'], pin: 'b', savedPin: 'b', entry: STALE_PIN },
    decided: { action: 'conflict', node: 'a', other: 'b' },
  },
  { when: 'a move was under way', state: MOVING, decided: { action: 'restore', node: 'a', isHome: true } },
  {
    when: "that move's target has survived",
    state: { ...MOVING, data: ['b'] },
    decided: { action: 'conflict', node: 'a', other: 'b' },
  },
  { when: 'the backup also has an outdated copy', state: { saved: ['b', 'a'] }, decided: { node: 'a', isHome: true } },
  {
    when: 'a task wrote to the marked copy',
    state: { data: ['a'], marked: ['a pg'] },
    decided: { action: 'restore', replaces: true },
  },
  {
    when: 'a rerun no longer awaits the marked copy',
    state: { data: ['a'], marked: ['a pg'], restores: RERUN },
    decided: { action: 'keep', replaces: false },
  },
  {
    when: 'root found no data where the agent reports some',
    state: { data: ['a'], empty: ['a pg'] },
    decided: { action: 'restore', replaces: false },
  },
  { when: 'it is on a disk', state: { data: ['a'], copy: { isOnDisk: true } }, decided: { action: 'restore' } },
  {
    when: 'an earlier run has attached its disk',
    state: { copy: { isOnDisk: true }, marked: ['a pg'], restores: RERUN },
    decided: { action: 'keep', isHome: false },
  },
])('a copy when $when', ({ state, decided }) => {
  expect(decide(state)).toMatchObject([{ ...decided, services: [DB] }]);
});

test('a copy that no service uses is only restored if it is required', () => {
  expect(decide({ services: [], copy: { isRequired: false } })).toEqual([]);
  expect(decide({ services: [] })).toMatchObject([{ action: 'restore', services: [] }]);
});

test('an anonymous volume is not pinned, and only goes back to a service with one replica', () => {
  const copy = { mount: { user: 'web', target: '/data' } };
  const [one, two] = [1, 2].map((replicas) => service('web', { replicas }));
  expect(decide({ copy, services: [one] })).toMatchObject([{ isHome: false, services: [one] }]);
  expect(decide({ copy, services: [two] })).toMatchObject([{ services: [] }]);
});

test.each([
  { state: {}, resume: 'backup restore --volume pg --node a' },
  { state: { marked: ['a pg'] }, resume: 'backup restore --volume pg --node a --overwrite' },
  {
    state: { copy: { isChosen: true, selection: ['ID'] } },
    resume: 'backup restore ID --volume pg --node a',
    chosen: 7,
  },
  { state: { copy: { isChosen: true, isOnDisk: true, survivor: 'disk1' } }, resume: 'disk use disk1 a' },
])('a copy that does not come back is resumed with $resume', ({ state, resume, chosen }) => {
  expect(awaitedEntry(decide(state)[0])).toMatchObject({ resume: resume.split(' '), chosen });
});
