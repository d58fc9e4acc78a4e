import { expect, test } from 'vitest';

import { awaitedEntry, decideData } from '../../../src/planning/recovery/decide-data.ts';
import { savedCopy } from '../../../src/planning/recovery/saved-copies.ts';
import { NO_RESTORES } from '../../../src/planning/recovery/unfinished.ts';
import { live, node, service, volume } from '../volumes/builders.ts';
import { mergeHistories } from '../../../src/planning/backups/history.ts';
import { planSwitch } from '../../../src/planning/backups/switches.ts';

const PIN = { 'belt.volume.pg': 'true' };
const DB = service('db', {
  mounts: [{ kind: 'volume', source: 'pg' }],
  constraints: ['node.labels.belt.volume.pg==true'],
});
const RERUN = { ...NO_RESTORES, cluster: { hasListedData: true } };
const hostsWith = (data, pinned) =>
  ['a', 'b'].map((name) => ({
    ...live(name, ...(data.includes(name) ? [volume('pg')] : [])),
    nodeId: name,
    machine: null,
    labels: name === pinned ? PIN : {},
  }));

const placeOn = (name) => ({ node: name, nodeId: name, machine: null, since: 0, disk: null });
/** The first stamp on `a` before the backup, and then a switch to each of `nodes`. */
const switchesTo = (...nodes) =>
  ['a', ...nodes].reduce((history, name, at) => {
    const request = {
      name: 'pg',
      place: placeOn(name),
      how: at ? 'restored' : 'found',
      id: `s${at}`,
      notBefore: at * 100,
    };
    return mergeHistories(history, [planSwitch(request, history)]);
  }, []);
const UNSTAMPED_RESTORE = [{ name: 'pg', node: null, at: 100, from: 7 }];

/** The backup has pg on `saved`, and its label on `savedPin`. The machines in `data` have files in it now. */
function decide({ saved = ['a'], savedPin = 'a', data = [], copy = {}, entry = null, ...more }) {
  const copies = saved.map((name) => ({
    ...savedCopy({ volume: 'pg', node: name }, { savedAt: 7 }, { isRequired: true }),
    isOnDisk: false,
    survivor: null,
    ...copy,
  }));
  const entries = entry ? [{ name: 'pg', perNode: false, ...entry }] : [];
  const {
    services = [DB],
    marked = [],
    empty = [],
    restores = NO_RESTORES,
    history = [],
    allowDataLoss = false,
  } = more;
  return decideData(
    { copies, backup: { agents: { nodes: hostsWith([], savedPin) }, data: entries }, witnesses: { savedAt: 10 } },
    {
      hosts: hostsWith(data, null),
      workload: { nodes: [node('a'), node('b')], services, tasks: [] },
      history,
      record: new Map(more.record),
      restores,
      disks: [],
      marked: new Set(marked),
      empty: new Set(empty),
      allowDataLoss,
    },
  );
}

const current = (name) => ({ ...placeOn(name), state: 'current', pinned: true });
const STALE_PIN = { copies: [current('a'), { node: 'b', state: 'superseded', pinned: true }] };
const MOVING = { saved: ['a', 'b'], savedPin: null, entry: { copies: [current('a')] } };

test.each([
  { when: 'no machine has data', state: {}, decided: { action: 'restore', node: 'a', isHome: true, replaces: false } },
  { when: 'its node has data', state: { data: ['a'] }, decided: { action: 'keep', node: 'a' } },
  { when: 'another node has data', state: { data: ['b'] }, decided: { action: 'choose', node: 'a', others: ['b'] } },
  {
    when: 'a switch chose that node',
    state: { data: ['a', 'b'], history: switchesTo('b') },
    decided: { action: 'follow', node: 'b', others: ['a'] },
  },
  {
    when: 'a switch has returned',
    state: { data: ['a', 'b'], history: switchesTo('b', 'a') },
    decided: { action: 'keep', node: 'a', others: ['b'] },
  },
  {
    when: 'only the replaced copy has survived',
    state: { data: ['a'], history: switchesTo('b') },
    decided: { action: 'restore', node: 'a', replaces: true },
  },
  {
    when: 'that copy is all there is',
    state: { data: ['a'], history: switchesTo('b'), copy: { backup: null } },
    decided: { action: 'choose', others: ['a'] },
  },
  {
    when: 'belt 0.5 has restored it somewhere',
    state: { data: ['a'], history: UNSTAMPED_RESTORE },
    decided: { action: 'choose', others: ['a'] },
  },
  {
    when: 'the operator accepts the backup',
    state: { data: ['a', 'b'], allowDataLoss: true },
    decided: { action: 'restore', node: 'a', replaces: true },
  },
  {
    when: 'the record calls the other copy superseded',
    state: { data: ['a', 'b'], entry: STALE_PIN },
    decided: { action: 'keep', node: 'a', others: ['b'] },
  },
  {
    when: 'a rerun finds the data that it has placed',
    state: {
      data: ['a'],
      history: UNSTAMPED_RESTORE,
      restores: { ...RERUN, data: [{ volume: 'pg', isHome: true, placed: 7 }] },
    },
    decided: { action: 'keep', node: 'a', replaces: false },
  },
  {
    when: 'it has moved since the restore brought it back',
    state: { data: ['a', 'b'], restores: RERUN, record: [['pg', { copies: [current('b')] }]] },
    decided: { action: 'keep', node: 'b' },
  },
  {
    when: 'the label was left on a superseded copy',
    state: { data: ['b'], savedPin: 'b', entry: STALE_PIN },
    decided: { action: 'choose', node: 'a', others: ['b'] },
  },
  { when: 'a move was under way', state: MOVING, decided: { action: 'restore', node: 'a', isHome: true } },
  {
    when: "that move's target has survived",
    state: { ...MOVING, data: ['b'] },
    decided: { action: 'choose', node: 'a', others: ['b'] },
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

test('a volume that was empty during the backup only counts if its data has survived elsewhere', () => {
  const state = { copy: { wasEmpty: true, backup: null }, history: switchesTo('b') };
  expect(decide(state)).toEqual([]);
  expect(decide({ ...state, data: ['b'] })).toMatchObject([{ action: 'follow', node: 'b' }]);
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
