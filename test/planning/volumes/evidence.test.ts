/** Each row differs from a neighbour in one fact, so that every part of a condition decides some row. */
import { expect, test } from 'vitest';

import { concerns } from '../../../src/planning/backups/retention.ts';
import { servicesMounting, withRecordedCopies } from '../../../src/planning/volumes/at-risk.ts';
import { newCopy, withHome } from '../../../src/planning/volumes/copies.ts';
import { chooseTargets, withoutPinConstraints } from '../../../src/planning/volumes/evacuate.ts';
import { pinConstraint } from '../../../src/planning/volumes/pin-label.ts';
import { describeSwitch } from '../../../src/planning/volumes/rules.ts';
import { live, node, observed, service, task, volume } from './builders.ts';
import { judgeImpacts } from '../../../src/planning/volumes/guard.ts';

const DAY = 86_400_000;
const IDLE = { nodes: [node('a')], services: [], tasks: [] };

test.each([
  ['data', 'db', 'b', true],
  ['data', 'other', 'a', false],
  ['node', null, 'a', true],
  ['node', null, null, true],
  ['node', null, 'b', false],
  ['state', null, null, false],
])('a backup that lacks the %s %s on %s may lack db on a: %s', (part, name, on, expected) => {
  expect(concerns({ part, name, node: on }, { name: 'db', node: 'a' })).toBe(expected);
});

test.each([
  ['is as new as the report', DAY, null, null],
  ['has a backup', 0, { at: 1 }, null],
  ['is old and has no backup', 0, null, 'empty'],
])('a report of an empty volume, whose recorded copy %s', (_case, since, backup, ignored) => {
  const report = { source: 'report', at: DAY, items: [volume('db', [], { ignored: 'empty' })], omitted: 0 };
  expect(withRecordedCopies(report, [{ name: 'db', since, backup }]).items).toMatchObject([{ ignored }]);
});

test.each([
  [false, false, 'superseded'],
  [false, true, 'superseded'],
  [true, true, 'superseded'],
  [true, false, 'current'],
])('a new home leaves another copy (per node: %s, pinned: %s) %s', (perNode, pinned, state) => {
  const host = (name) => ({ name, nodeId: name, machine: name });
  const entry = { name: 'db', perNode, copies: [{ ...newCopy(host('a'), 0), pinned }], retained: [] };
  expect(withHome(entry, host('b'), 1, true).copies).toMatchObject([
    { node: 'b', state: 'current' },
    { node: 'a', state },
  ]);
});

test.each([
  [['service', 'container'], true],
  [['container'], false],
  [[], false],
])('a path that is mounted by %j is recorded: %s', (kinds, expected) => {
  const users = kinds.map((kind) => ({ name: kind, kind, disposable: false }));
  const hosts = [live('a', volume('/srv/db', [], { kind: 'bind', users }))];
  expect(observed({ hosts, workload: IDLE }).record.has('/srv/db')).toBe(expected);
});

test.each([
  [[{ volume: 'db', node: 'a', at: 0, to: null }], 'lost'],
  [[], 'current'],
])('a pinned node without the volume, and with the backups %j, has a %s copy', (backups, state) => {
  const hosts = [{ ...live('a'), labels: { 'belt.volume.db': 'true' } }];
  expect(observed({ hosts, workload: IDLE, backups, names: ['db'] }).record.get('db').copies).toMatchObject([
    { state },
  ]);
});

test.each([
  [[], [], 'b', /^$/],
  [['b'], [], null, /No other node/],
  [[], ['node.labels.disk==ssd'], null, /cannot run on b/],
])('an evacuation that excludes %j, with the constraints %j, chooses %s', (excluded, constraints, to, why) => {
  const workload = {
    nodes: [node('a', { labels: { disk: 'ssd' } }), node('b')],
    services: [service('db', { constraints, mounts: [{ kind: 'volume', source: 'pg' }] })],
    tasks: [task('db', 'a')],
  };
  const view = observed({ hosts: [live('a', volume('pg', ['db'])), live('b')], workload });
  expect(chooseTargets(['a'], { excluded, preferred: [], avoided: [] }, view)).toMatchObject([
    { to, isMovable: true, why: expect.stringMatching(why) },
  ]);
});

test.each([
  [undefined, 0],
  ['destroyed', 0],
  ['rejoined', 1],
])('a node with data whose impact is %s gets %d holds', (impact, count) => {
  const workload = {
    ...IDLE,
    services: [service('db', { mounts: [{ kind: 'volume', source: 'pg' }] })],
    tasks: [task('db', 'a')],
  };
  expect(judgeImpacts(new Map([['a', impact]]), [live('a', volume('pg', ['db']))], workload).holds).toHaveLength(count);
});

test.each([
  ['volume', 1],
  ['anonymous', 0],
])("an item of kind %s with the name of a service's volume has %d users", (kind, count) => {
  const workload = { ...IDLE, services: [service('db', { mounts: [{ kind: 'volume', source: 'pg' }] })] };
  expect(servicesMounting({ kind, name: 'pg' }, workload)).toHaveLength(count);
});

const hostNamed = (name) => ({ name, nodeId: name, machine: null });
const ON_A = { name: 'pg', perNode: false, retained: [], copies: [{ ...newCopy(hostNamed('a'), 0), pinned: true }] };

test.each([true, false])('a new home has the only pin, and has data only if it has received some (%s)', (continues) => {
  expect(withHome(ON_A, hostNamed('b'), 0, continues).copies).toMatchObject([
    { node: 'b', state: 'current', pinned: true, created: continues },
    { node: 'a', state: 'superseded', pinned: false },
  ]);
});

test('the choice of another copy names the age of the last backup', () => {
  const copies = [{ ...ON_A.copies[0], backup: { at: 7 * DAY, node: 'a', to: null } }];
  const view = observed({ hosts: [live('a', volume('pg')), live('b')], workload: IDLE, now: 10 * DAY });
  const text = describeSwitch('pg', 'b', { ...view, record: new Map([['pg', { ...ON_A, copies }]]) });
  expect(text).toMatch(/on b \(empty, no backup recorded\) replaces the one on a \(current, last backup 3 ?d\w* ago\)/);
});

test('a drain ignores only the pins of the volumes that move', () => {
  const constraints = ['node.role==worker', pinConstraint('pg'), pinConstraint('files')];
  const workload = { ...IDLE, services: [service('db', { constraints })] };

  expect(withoutPinConstraints(workload, ['pg']).services[0].constraints).toEqual([constraints[0], constraints[2]]);
  expect(withoutPinConstraints(workload).services[0].constraints).toEqual([constraints[0]]);
});
