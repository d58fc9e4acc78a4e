import { describe, expect, test } from 'vitest';

import { replicaPolicy } from '../../../src/planning/autoscaling/labels.ts';
import { withAutoscaling } from '../../../src/planning/stacks/autoscaled.ts';
import { Cluster } from './cluster.ts';

const labelsOf = (own) =>
  Object.fromEntries(Object.entries(own).map(([key, value]) => [`belt.autoscale.${key}`, `${value}`]));
const labels = labelsOf({ max: 10 });
const targets = (changes) => changes.map(({ to }) => to);
const mounts = [{ kind: 'volume', source: 'data' }];

describe('labels', () => {
  test.each([
    [{ min: 2 }, 'max is required'],
    [{ min: 3, max: 2 }, 'is above'],
    [{ min: 0, max: 2 }, 'min must be'],
    [{ max: 2, cpu: 0.7 }, 'cpu must be'],
    [{ max: 2, memory: 50 }, 'memory is not a known label'],
    [{ max: 2, down_after: 'soon' }, 'must be a duration'],
    [{ move: 'no' }, 'true or false'],
  ])('refuses %j', (own, why) => expect(replicaPolicy(labelsOf(own))).toContain(why));

  test.each([
    [{ replicas: 11 }, [], /outside/],
    [{ mode: 'global' }, [], /cannot scale/],
    [{}, [{ type: 'volume', source: 'data', target: '/data' }], /stores data/],
    [{}, [{ type: 'volume', target: '/data' }], /stores data/],
    [{}, [{ type: 'bind', source: '/srv', target: '/data' }], /stores data/],
    [{ labels: { 'belt.data': 'disposable' } }, [{ type: 'volume', source: 'data', target: '/data' }], /^$/],
  ])('checks a deployment with %j and %j', (deploy, volumes, expected) => {
    const refusals = [];
    const file = withAutoscaling({ volumes: {}, services: { web: { labels, volumes, deploy } } }, { refusals });
    expect(refusals.join()).toMatch(expected);
    expect(file.services.web.deploy.labels).toMatchObject(labels);
  });
});

describe('replicas', () => {
  test.each([
    ['high use', { cpu: 100 }, [5]],
    ['use near the target', { cpu: 75 }, []],
    ['low use', { cpu: 25 }, [2]],
    ['use at the CPU limit', { cpu: 25, cpuLimit: 25e7 }, [5]],
    ['an update', { cpu: 100, updating: true }, []],
    ['local data', { cpu: 100, mounts }, []],
    ['no rates', { cpu: null }, []],
  ])('with %s', (_name, fields, expected) => {
    const cluster = new Cluster(3).run([1, 2, 3], { labels, ...fields });
    expect(cluster.decide().replicas).toEqual([]);
    expect(targets(cluster.later().replicas)).toEqual(expected);
  });

  test('nothing shrinks while one node has no metrics', () => {
    const cluster = new Cluster(3).run([1, 2, 3], { labels });
    cluster.usage.pop();
    expect(cluster.later()).toMatchObject({ replicas: [], resizes: [] });
  });

  test('the time in which no controller ran does not count as a delay', () => {
    const cluster = new Cluster(3).run([1, 2, 3], { labels });
    cluster.decide();
    expect(cluster.decide(3_600_000)).toMatchObject({ replicas: [], resizes: [] });
  });

  test('only replicas that get a node are added', () => {
    const { replicas, resizes } = new Cluster(3, { max: 4 }).run([1, 2, 3], { labels, cpu: 100, perNode: 1 }).later();
    expect([targets(replicas), targets(resizes)]).toEqual([[4], [4]]);
  });
});

describe('growth', () => {
  const full = () => new Cluster(1, {}, { labels: { tier: 'web' } }).run([1], { reservesGb: 3 });

  test.each([
    [{}, [3]],
    [{ perNode: 1 }, [4]],
    [{ hostPorts: ['tcp/80'] }, [4]],
    [{ constraints: ['node.labels.tier==web'] }, [3]],
    [{ constraints: ['node.labels.tier==db'] }, []],
    [{ constraints: ['node.hostname==w2'] }, []],
    [{ platforms: [{ os: 'linux', arch: 'arm64' }] }, []],
    [{ reservesGb: 5 }, []],
    [{ reservesGb: 0 }, []],
    [{ needsDevices: true }, []],
    [{ mounts }, []],
  ])('for three pending tasks with %j, and only once', (fields, expected) => {
    const cluster = full().run([0, 0, 0], { reservesGb: 2, ...fields });
    expect(targets(cluster.decide().resizes)).toEqual(expected);
    expect(cluster.state.unplaceable).toHaveLength(1 - expected.length);
    expect(cluster.later().resizes).toEqual([]);
  });

  test.each([
    ['prefer', ['a'], 3],
    ['even', ['a'], 4],
    ['even', ['a', 'b'], 2],
  ])('with spread %s, an outage of %j and a displaced task, the size settles at %i', (spread, scopes, size) => {
    const cluster = new Cluster(2, {}, { regions: ['a', 'b'], spread }).run([0, 2], { reservesGb: 3 });
    cluster.observed.outages = scopes.map((region) => ({ driver: 'ec2', region, error: new Error('down') }));
    Object.assign(cluster.observed.members.get('w1'), { machine: 'unknown', outage: 'ongoing' });
    cluster.observed.members.get('w2').place = 'b';
    cluster.workload.nodes[0].ready = false;
    cluster.later();
    expect(cluster.later().state.groups.w.target).toBe(size);
  });

  test('global services take their share of a new node', () => {
    expect(full().run([1], { mode: 'global', reservesGb: 1 }).run([0], { reservesGb: 3.5 }).decide().resizes).toEqual(
      [],
    );
  });

  test.each([
    [{ machinesMax: 3 }, 'limits.machines'],
    [{ priceMax: 2.5 }, 'limits.price'],
  ])('stops at %j', (limit, name) => {
    const cluster = full().run([0, 0, 0], { reservesGb: 3 });
    Object.assign(cluster.desired, limit);
    cluster.group.pricePerHour = 1;
    expect(targets(cluster.decide().resizes)).toEqual([2]);
    expect(cluster.state.problems['group/w']).toContain(name);
  });

  test.each([
    [[1, 1], { cpu: 95 }, [2]],
    [[1, 1], { gb: 1.8 }, [2]],
    [[1], { cpu: 190, mode: 'global' }, [2]],
    [[1], { cpu: 190 }, []],
    [[1, 1], { cpu: 95, mounts }, []],
    [[1], { gb: 3.6, mode: 'global' }, []],
  ])('for measured use on %j with %j, only if the load can spread', (on, fields, expected) => {
    expect(targets(new Cluster(1).run(on, fields).later().resizes)).toEqual(expected);
  });

  test('load moves to a new node by a surge, or by a restart of a single replica', () => {
    const moves = (cluster) => {
      cluster.addNode(60_000);
      return cluster.decide().moves.map(({ service, extra }) => [service.name, extra]);
    };
    expect(moves(new Cluster(1).run([1, 1, 1, 1], { cpu: 45 }))).toEqual([['s1', 2]]);
    expect(moves(new Cluster(1).run([1], { cpu: 90, mounts }).run([1], { cpu: 80 }))).toEqual([['s2', 0]]);
    expect(moves(new Cluster(1).run([1, 1, 1, 1], { cpu: 10 }))).toEqual([]);
  });
});

describe('shrinking', () => {
  test('removes a quarter of the group after the delay, the emptiest nodes first', () => {
    const cluster = new Cluster(8).run([1, 3, 5, 6, 7, 8]);
    cluster.decide();
    expect(cluster.decide(590_000).resizes).toEqual([]);
    expect(cluster.decide(10_000).resizes).toMatchObject([{ to: 6, leaving: ['w4', 'w2'] }]);
  });

  test.each([
    [{}, [1]],
    [{ mode: 'job' }, []],
    [{ mounts }, []],
    [{ labels: labelsOf({ move: false }) }, []],
    [{ perNode: 1 }, []],
    [{ reservesGb: 3 }, []],
    [{ cpu: 65 }, []],
    [{ gb: 1.5 }, []],
  ])('two nodes that run %j', (fields, expected) => {
    expect(targets(new Cluster(2).run([1, 2], fields).later().resizes)).toEqual(expected);
  });

  test('waits twice as long after a removal that did not finish', () => {
    const cluster = new Cluster(3);
    cluster.state = { ...cluster.state, groups: { w: { target: 3, leaving: [], failures: 1 } } };
    expect(cluster.later().resizes).toEqual([]);
    expect(targets(cluster.decide(600_000).resizes)).toEqual([2]);
  });

  test('keeps the last node of a region, although only that node could go', () => {
    const cluster = new Cluster(3, { min: 2 }, { regions: ['a', 'b'] }).run([1, 2], { mounts });
    cluster.observed.members.get('w3').place = 'b';
    expect(cluster.later().resizes).toEqual([]);
  });

  test('a paused group keeps its size', () => {
    const cluster = new Cluster(3);
    cluster.history = { ...cluster.history, paused: { w: { why: '', at: 0 } } };
    expect(cluster.later().resizes).toEqual([]);
  });
});
