import { describe, expect, test } from 'vitest';

import { successorOf } from '../../../src/planning/steps/remove.ts';
import { planRoll } from '../../../src/planning/steps/roll.ts';
import { dataRefusal, describeHolds, impactsOf, judgeImpacts } from '../../../src/planning/volumes/guard.ts';
import { planHold } from '../../../src/planning/volumes/hold.ts';
import { evictedByRole } from '../../../src/planning/tasks/eviction.ts';
import { live, node, service, task, volume } from './builders.ts';

const PG = { kind: 'volume', source: 'pg' };
const workloadFor = (services, tasks, nodes = [node('a'), node('b'), node('c')]) => ({ nodes, services, tasks });
const DB = workloadFor([service('db', { mounts: [PG], constraints: ['node.role==worker'] })], [task('db', 'a')]);
const evaluate = (impact, host, workload) => judgeImpacts(new Map([[host.name, impact]]), [host], workload);
const objections = (...args) =>
  evaluate(...args)
    .objections.map(({ text }) => text)
    .join(' ');

describe('destroying a machine', () => {
  test.each([
    ['a volume that no task uses any more', live('a', volume('pg')), workloadFor([], []), /only copy of volume pg/],
    ['a volume whose service is scaled to 0', live('a', volume('pg')), { ...DB, tasks: [] }, /pg \(used by db\)/],
    ['a bind mount', live('a', volume('/srv/pg', [], { kind: 'bind' })), null, /bind mount \/srv\/pg/],
    [
      'more volumes than a report lists',
      { name: 'a', data: { source: 'report', at: 0, items: [], omitted: 3 } },
      null,
      /3 more/,
    ],
    [
      'neither an answer nor a report',
      { name: 'a', data: { source: 'unknown', cause: 'timed out' } },
      null,
      /never reported.*timed out/,
    ],
    [
      'a task that started after the last report',
      { name: 'a', dockerId: 'a', data: { source: 'report', at: 1_000, items: [], omitted: 0 } },
      { ...DB, tasks: [task('db', 'a', { at: 2_000, wanted: false })] },
      /volume pg.*last report/,
    ],
  ])('is refused for %s', (_what, host, workload, reason) => {
    const refusal = dataRefusal(evaluate('destroyed', host, workload));
    expect(refusal).toMatchObject({ code: 'refused', exit: 5, machine: 'a', next: 'belt volume ls a' });
    expect(refusal.message).toMatch(reason);
  });

  const optedOut = workloadFor(
    [service('cache', { mounts: [{ kind: 'volume', source: 'c-{{.Task.Slot}}' }], replicas: 2, disposable: true })],
    [],
  );
  test.each([
    [
      'empty, network and disposable volumes',
      live('a', ...['empty', 'network', 'disposable'].map((ignored) => volume(ignored, [], { ignored }))),
      DB,
    ],
    ['the leftover volume of a disposable service', live('a', volume('c-2')), optedOut],
    ['a machine without an engine', { name: 'a', dockerId: null, data: { source: 'none' } }, DB],
    [
      'a dead node whose last report lists nothing',
      { name: 'b', dockerId: 'b', data: { source: 'report', at: 0, items: [], omitted: 0 } },
      DB,
    ],
  ])('is allowed for %s', (_what, host, workload) => expect(objections('destroyed', host, workload)).toBe(''));

  test('is refused if only one of two services that share a volume opts out', () => {
    const workload = workloadFor([...DB.services, service('backup', { mounts: [PG], disposable: true })], []);
    expect(objections('destroyed', live('a', volume('pg')), workload)).toMatch(/volume pg/);
  });
});

describe('moving a stateful task', () => {
  const host = live('a', volume('pg', ['db']));

  test('is refused when its node leaves, but not when the node is already down', () => {
    expect(objections('emptied', host, DB)).toMatch(
      /Service db will restart on another node with an empty volume.*stays on a/,
    );
    expect(objections('emptied', host, { ...DB, nodes: [node('a', { ready: false })] })).toBe('');
  });

  test('is refused when a promotion evicts it, and only warned about for a stateless task', () => {
    expect(objections('promoted', host, DB)).toMatch(/node\.role.*empty volume/);
    expect(evaluate('promoted', live('a'), DB)).toMatchObject({
      objections: [],
      warnings: [expect.stringMatching(/db.*reschedule/)],
    });
    expect(objections('promoted', host, { ...DB, services: [service('db', { mounts: [PG] })] })).toBe('');
  });

  test('is replaced by a hold for a restart, with the expected downtime', () => {
    const { objections: none, holds } = evaluate('restarted', host, DB);
    expect(none).toEqual([]);
    expect(describeHolds(holds, [{ do: 'reboot', on: ['a'] }])).toEqual([
      expect.stringMatching(/db stays with its data on a.*stops.*expected downtime: 1 to 2 minutes/),
    ]);
  });

  test('stops the whole service if all its nodes restart at once', () => {
    const pair = service('db', { mounts: [PG], replicas: 2 });
    const holds = ['a', 'b'].map((name) => ({ node: name, service: pair, tasks: 1 }));
    const reboots = (...waves) =>
      describeHolds(
        holds,
        waves.map((on) => ({ do: 'reboot', on })),
      )[0];
    expect(reboots(['a', 'b'])).toMatch(/It stops until.*minutes\)/);
    expect(reboots(['a'], ['b'])).toMatch(/runs with 1 of 2 replicas.*per node/);
  });

  test.each(['promoted', 'demoted', 'emptied', 'restarted'])(
    'is assumed for a node %s while Docker does not answer',
    (impact) => {
      expect(objections(impact, host, null)).toMatch(/a holds data, and Docker's managers are not responding/);
      expect(objections(impact, live('a'), null)).toBe('');
      expect(objections(impact, { ...host, data: { ...host.data, source: 'report', at: 0 } }, null)).toBe('');
    },
  );

  test('is refused for a restart if the task writes to an anonymous volume', () => {
    expect(objections('restarted', live('a', volume('f'.repeat(64), ['db'], { kind: 'anonymous' })), DB)).toMatch(
      /anonymous/,
    );
  });
});

describe('a hold', () => {
  const holdOn = (nodes, rejoins = false, all = undefined) => {
    const workload = workloadFor(
      [service('db', { replicas: nodes.length })],
      nodes.map((id) => task('db', id)),
      all,
    );
    const tasks = workload.tasks.filter((one) => one.node === 'a');
    return planHold({ service: workload.services[0], tasks, items: [volume('pg')] }, workload, rejoins);
  };

  test('names the one node, or excludes every node without a replica', () => {
    expect(holdOn(['a'])).toEqual({ constraints: ['node.id==a'], maxReplicas: 1 });
    expect(holdOn(['a'], true)).toEqual({ constraints: ['node.hostname==a'], maxReplicas: 1 });
    expect(holdOn(['a', 'b'])).toEqual({ constraints: ['node.id!=c'], maxReplicas: 1 });
  });

  test('is impossible where Swarm could still choose another node', () => {
    expect(holdOn(['a', 'a', 'b']).impossible).toMatch(/unevenly/);
    expect(holdOn(['a'], true, [node('a'), node('b', { hostname: 'A' })]).impossible).toMatch(/hostname/);
  });
});

describe('planners', () => {
  const member = (name, evicts) => ({ name, datacenter: 'x', alive: true, evicts });
  const managers = [member('mg0'), member('mg1'), { ...member('mg2'), alive: false }];

  test('a finished job counts as evicted, and a global service does not', () => {
    const constraints = ['node.role == worker'];
    const workload = workloadFor(
      [service('batch', { mode: 'job', constraints }), service('mon', { mode: 'global', constraints })],
      [task('batch', 'a', { state: 'ended' }), task('mon', 'b')],
    );
    expect([...evictedByRole(workload, 'manager')].map(([id, services]) => [id, services[0].name])).toEqual([
      ['a', 'batch'],
    ]);
  });

  test('a worker is promoted only if that evicts no task, unless forced', () => {
    const fleet = { managers, leader: 'mg0', workers: [member('a', ['db']), member('b')] };
    expect(successorOf(fleet, managers[2]).name).toBe('b');
    const crowded = { ...fleet, workers: [member('a', ['db'])] };
    expect(() => successorOf(crowded, managers[2])).toThrow(/db on a.*--allow-data-loss/);
    expect(successorOf({ ...crowded, mayEvict: true }, managers[2]).name).toBe('a');
  });

  test('nodes that share a stateful service never restart together', () => {
    const names = ['a', 'b', 'c', 'd', 'e'];
    const stateful = new Map([
      ['b', ['db']],
      ['c', ['db']],
    ]);
    const roll = { names, act: 'reboot', why: '', parallel: 9, drains: true, force: false, stateful };
    const steps = planRoll(
      { managers, leader: 'mg0', workers: names.map((name) => member(name)) },
      { ...roll, idle: [], standIns: [], demoteFirst: [], absent: [] },
    );
    expect(steps.filter((step) => step.do === 'reboot').map(({ on }) => on)).toEqual([['a'], ['b', 'd', 'e'], ['c']]);
    expect(new Set(impactsOf(steps).values())).toEqual(new Set(['restarted']));
  });
});

test.each([
  [['drain', 'leave', 'destroy'], 'destroyed'],
  [['drain', 'leave', 'join'], 'rejoined'],
  [['move'], 'rejoined'],
  [['leave'], 'emptied'],
  [['forget'], 'emptied'],
  [['drain'], 'emptied'],
  [['drain', 'activate'], 'restarted'],
  [['reboot'], 'restarted'],
  [['resize'], 'restarted'],
  [['promote'], 'promoted'],
  [['demote'], 'demoted'],
  [['join', 'label'], undefined],
])('the steps %j leave a node %s', (acts, impact) => {
  expect(impactsOf(acts.map((act) => ({ do: act, on: ['node1'] }))).get('node1')).toBe(impact);
});
