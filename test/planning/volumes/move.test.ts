import { describe, expect, test } from 'vitest';

import { newestBackup, parseName } from '../../../src/planning/volumes/backups.ts';
import { chooseTargets, withoutMoved } from '../../../src/planning/volumes/evacuate.ts';
import { canReturn, planMove } from '../../../src/planning/volumes/move.ts';
import { planRestore } from '../../../src/planning/volumes/restore.ts';
import { live, node, observed, service, task, volume } from './builders.ts';
import { statefulTasks } from '../../../src/planning/volumes/at-risk.ts';
import { coverData } from '../../../src/planning/backups/coverage.ts';

const PIN = { 'belt.volume.pg': 'true' };
const mounts = (...names) => names.map((source) => ({ kind: 'volume', source }));
const db = (more = {}) =>
  service('db', { mounts: mounts('pg'), constraints: ['node.labels.belt.volume.pg==true'], ...more });
const stopped = (record) =>
  db({
    replicas: 0,
    labels: { 'belt.stopped': JSON.stringify({ version: 1, replicas: 1, from: null, awaits: [], ...record }) },
  });

/** `data` has the items of nodes a, b and c. */
function view({
  data = { a: [volume('pg')] },
  pin = 'a',
  services = [db()],
  tasks = [task('db', 'a')],
  down = [],
  nodes = {},
} = {}) {
  const hosts = ['a', 'b', 'c'].map((name) => {
    const host = { ...live(name, ...(data[name] ?? [])), labels: name === pin ? PIN : {} };
    return down.includes(name) ? { ...host, data: { ...host.data, source: 'report', at: 0 } } : host;
  });
  return observed({ hosts, workload: { nodes: hosts.map(({ name }) => node(name, nodes[name])), services, tasks } });
}

const refusal = (code, pattern) => expect.objectContaining({ code, message: expect.stringMatching(pattern) });
const move = (state, request = {}) => planMove({ volume: 'pg', to: 'b', ...request }, view(state));
const summary = ({ from, steps }) => [from, steps.map((step) => step.do).join(' ')];

describe('a move', () => {
  const WHOLE = 'copy suspend verify label resume';
  const [pg, moved] = [volume('pg'), volume('pg.moved', [], { ignored: 'disposable' })];
  const paused = { services: [stopped({ from: 'a' })], tasks: [], pin: null };

  test.each([
    ['nothing has happened', {}, ['a', WHOLE]],
    ['the service is stopped and unpinned', { ...paused }, ['a', WHOLE]],
    ['both nodes have the data', { ...paused, data: { a: [pg], b: [pg] } }, ['a', WHOLE]],
    ['the source is renamed', { ...paused, data: { a: [moved], b: [pg] } }, ['b', 'label resume']],
    ['the same, with a stray copy', { ...paused, data: { a: [moved], b: [pg], c: [pg] } }, ['b', 'label resume']],
    ['the target is pinned', { ...paused, data: { a: [moved], b: [pg] }, pin: 'b' }, ['b', 'label resume']],
    ['it has finished', { data: { a: [moved], b: [pg] }, pin: 'b', tasks: [task('db', 'b')] }, ['b', '']],
  ])('continues when %s, with or without --from', (_name, state, expected) => {
    expect(summary(move(state))).toEqual(expected);
    expect(summary(move(state, { from: 'a' }))).toEqual(expected);
  });

  test('back to its source cancels an interrupted move', () => {
    expect(summary(move(paused, { to: 'a' }))).toEqual(['a', 'label resume']);
  });

  test('that fails returns to the source, unless someone else has continued it', () => {
    const mayReturn = (state) => canReturn(move({}), view(), view({ ...paused, ...state }));
    expect([mayReturn({}), mayReturn({ down: ['b'] })]).toEqual([true, true]);
    for (const state of [{ data: { a: [pg], b: [pg] } }, { data: { a: [moved] } }, { pin: 'c' }, { down: ['a'] }])
      expect(mayReturn(state)).toBe(false);
  });

  test('takes along the other volumes of its services, and their services', () => {
    const services = [
      db({ mounts: mounts('pg', 'wal') }),
      service('shipper', { mounts: mounts('wal') }),
      service('web'),
    ];
    const plan = move({ services });
    expect([plan.volumes, plan.services.map(({ name }) => name)]).toEqual([
      ['pg', 'wal'],
      ['db', 'shipper'],
    ]);
  });

  describe('of a service whose containers also have other data', () => {
    const withOther = (kind, more) => ({ data: { a: [pg, volume('old', ['db'], { kind })] }, services: [db(more)] });

    test.each(['volume', 'bind'])('leaves a %s that only its ended tasks mount', (kind) => {
      const { hosts, workload } = view(withOther(kind));
      expect(move(withOther(kind)).volumes).toEqual(['pg']);
      expect(statefulTasks(hosts[0], workload)).toMatchObject([{ items: [{ name: 'pg' }] }]);
    });

    test.each([
      ['anonymous', {}],
      ['volume', { updating: true, updatePaused: true }],
      ['volume', { otherVolumes: ['old'] }],
    ])('is refused if a task may still use it: %s, %j', (kind, more) => {
      expect(() => move(withOther(kind, more))).toThrow(/also has data in old/);
    });
  });

  const stack = { 'com.docker.stack.namespace': 'shop' };
  const container = { users: [{ name: 'psql', kind: 'container', disposable: false }] };
  test.each([
    [{ data: { a: [pg], b: [pg] } }, /b already has data/],
    [{ down: ['a'] }, /a is unreachable/],
    [{ down: ['b'] }, /b is unreachable/],
    [{ nodes: { b: { availability: 'drain' } } }, /db cannot run on b/],
    [{ services: [db({ mode: 'global' })] }, /global/],
    [{ services: [db({ updating: true })] }, /being updated/],
    [{ services: [db({ constraints: ['node.labels.disk==ssd'], labels: stack })] }, /disk==ssd/],
    [
      {
        data: { a: [pg, volume('/srv', ['db'], { kind: 'bind' })] },
        services: [db({ mounts: [...mounts('pg'), { kind: 'bind', source: '/srv' }] })],
      },
      /also has data in \/srv/,
    ],
    [{ data: { a: [volume('pg', [], container)] } }, /container psql/],
    [{ services: [db({ mounts: mounts('p{{print .Node.Hostname}}') })] }, /template/],
    [{ services: [stopped({ awaits: [{ volume: 'wal', node: 'a' }] })], tasks: [] }, /wal to be restored/],
  ])('is refused: %#', (state, pattern) => {
    expect(() => move(state)).toThrow(refusal('refused', pattern));
  });

  test('never picks a stale copy', () => {
    const data = { a: [pg], c: [pg] };
    expect(move({ data }).from).toBe('a');
    expect(() => move({ data, tasks: [] }, { from: 'c' })).toThrow(refusal('refused', /pinned to a/));
    expect(() => move({ data, pin: null }, { from: 'c' })).toThrow(refusal('refused', /separate copy on a/));
    expect(() => move({ data, pin: null, tasks: [] })).toThrow(refusal('usage', /--from/));
  });
});

describe('--move-volumes', () => {
  const targetOf = (policy, state) =>
    chooseTargets(['a'], { excluded: [], preferred: [], avoided: [], ...policy }, view(state))[0].to;

  test('prefers the replacement, then workers that stay', () => {
    expect(targetOf({ preferred: ['c'] })).toBe('c');
    expect(targetOf({ avoided: ['b'] })).toBe('c');
    expect(targetOf({}, { nodes: { b: { role: 'manager' } } })).toBe('c');
    expect(targetOf({ excluded: ['b', 'c'] })).toBeNull();
  });

  test('skips a node with a stale copy, but finishes an interrupted move on the node that has the data', () => {
    expect(targetOf({ preferred: ['b'] }, { data: { a: [volume('pg')], b: [volume('pg')] } })).toBe('c');
    const interrupted = { services: [stopped({ from: 'a' })], tasks: [], pin: null, data: { c: [volume('pg')] } };
    expect(targetOf({ preferred: ['b'] }, interrupted)).toBe('c');
  });

  test('leaves bind mounts to the data guard', () => {
    const files = volume('/srv', [], { kind: 'bind' });
    expect(withoutMoved(live('a', volume('pg'), files), [{ from: 'a', volumes: ['pg'] }]).data.items).toEqual([files]);
  });
});

describe('a backup', () => {
  const stamp = (day) => `2026-01-0${day}T00-00-00-000Z`;

  test("covers the protected named volumes, with a service's volumes in one snapshot", () => {
    const data = {
      a: [
        volume('pg'),
        volume('wal'),
        volume('cache', [], { ignored: 'disposable' }),
        volume('/srv', [], { kind: 'bind' }),
      ],
    };
    const services = [db({ mounts: mounts('pg', 'wal'), labels: { 'belt.backup.dump': 'pg_dumpall' } })];
    expect(coverData(view({ data, services })).sets).toContainEqual(
      expect.objectContaining({
        node: 'a',
        volumes: ['pg', 'wal'],
        dumps: [{ volume: 'pg', service: 'db', command: 'pg_dumpall' }],
        pauses: true,
      }),
    );
  });

  test('skips the pause only if every service opts out', () => {
    const out = db({ labels: { 'belt.backup.pause': 'false' } });
    const pauses = (...services) => coverData(view({ services })).sets[0].pauses;
    expect([pauses(out), pauses(out, service('other', { mounts: mounts('pg') })), pauses()]).toEqual([
      false,
      true,
      true,
    ]);
  });

  test('ignores a file that is not named like an archive', () => {
    expect(parseName('../x.json')).toBeNull();
  });

  test("latest follows a volume that has moved, but never uses another node's own copy", () => {
    const backups = [
      ['a', 1],
      ['b', 2],
    ].map(([name, day]) => ({ node: name, stamp: stamp(day), file: name }));
    expect([newestBackup(backups, 'a', true).file, newestBackup(backups, 'a', false).file]).toEqual(['b', 'a']);
    expect(newestBackup(backups, 'c', false)).toBeUndefined();
    const tie = [...backups, { node: 'c', stamp: stamp(2), file: 'c' }];
    expect(() => newestBackup(tie, 'a', true)).toThrow(refusal('usage', /several nodes/));
  });
});

describe('a restore', () => {
  const restore = (state, request = {}) =>
    planRestore({ volume: 'pg', origin: 'c', overwrite: false, ...request }, view(state));

  test('replaces data only with --overwrite, and never starts a second copy next to one in use', () => {
    expect(() => restore({})).toThrow(refusal('refused', /--overwrite/));
    expect(restore({}, { overwrite: true })).toMatchObject({ node: 'a', replaces: true, pins: true });
    expect(() => restore({}, { node: 'b', overwrite: true })).toThrow(refusal('refused', /in use on a/));
  });

  test('goes to another node if the pinned one is down, and to the origin if no node has the volume', () => {
    expect(() => restore({ down: ['a'] })).toThrow(refusal('unreachable', /Node a/));
    expect(restore({ down: ['a'] }, { node: 'b' })).toMatchObject({ node: 'b', replaces: false, pins: true });
    expect(restore({ data: {}, pin: null, tasks: [] }).node).toBe('c');
  });
});
