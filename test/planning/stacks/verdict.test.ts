/** When a deployment has succeeded or failed. */
import { expect, test } from 'vitest';

import type { LiveService, LiveTask } from '../../../src/planning/stacks/live.ts';
import { DeploymentWatch } from '../../../src/planning/stacks/verdict.ts';
import { liveService, liveTask as task } from './live.ts';

const web = liveService('web');
const job = liveService('web', { Mode: { ReplicatedJob: {} }, JobStatus: { JobIteration: { Index: 2 } } });
const updated = (State: string) => liveService('web', { UpdateStatus: { State } });
const running = task('up', 'running');
const outdated = task('old', 'running', { image: 'old' });
const crashes = ['a', 'b', 'c'].map((id) => task(id, 'failed'));

/** Returns a function that observes the tasks at a second. Services must stay healthy for 10 s. */
function watch(services: LiveService[], before: LiveTask[] = [], changed = ['web']) {
  const stack = (tasks: LiveTask[]) => ({ services, tasks, downNodes: new Set(['down']) });
  const expected = new Map(['web', ...services.map(({ ID }) => ID)].map((name) => [name, 'new']));
  const watching = new DeploymentWatch(stack(before), expected, { healthyMs: 10_000, now: 100_000, changed });
  return (second: number, tasks: LiveTask[]) => {
    const verdict = watching.observe(stack(tasks), 100_000 + second * 1000);
    return verdict.state === 'failed' ? verdict.problems.map(({ reason }) => reason).join() : verdict.state;
  };
}

test.each<[string, LiveService[], LiveTask[], string, string?]>([
  ['a running task', [web], [running], 'waiting', 'healthy'],
  ['a task that is starting', [web], [task('a', 'starting')], 'waiting'],
  ['an update with an old task left', [updated('updating')], [running, outdated], 'waiting'],
  ['a rollback to this release with an old task left', [updated('rollback_started')], [running, outdated], 'waiting'],
  ['a surplus replica', [updated('updating')], [running, task('b', 'running', { Slot: 2 })], 'waiting'],
  ['an update that Docker still monitors', [updated('updating')], [running], 'waiting'],
  ['two crashes', [web], [...crashes.slice(1), running], 'waiting', 'healthy'],
  ['three crashes', [web], [...crashes, running], 'keeps failing'],
  ['a server that exits with 0', [web], ['a', 'b', 'c'].map((id) => task(id, 'complete')), 'keeps failing'],
  ['two pull errors', [web], [task('a', 'rejected'), task('b', 'rejected')], 'cannot start'],
  ['no suitable node', [web], [task('a', 'pending', { error: 'no suitable node' })], 'waiting', 'cannot be scheduled'],
  ['a crash without a restart', [web], crashes.slice(2), 'waiting', 'failed and was not restarted'],
  [
    'a node that is down',
    [web],
    [task('a', 'running', { NodeID: 'down' })],
    'waiting',
    'has too few tasks, and Swarm starts no more',
  ],
  ["Docker's own rollback", [liveService('web', { definition: 'old' })], [running], 'was rolled back by Docker'],
  ['a paused update', [updated('paused')], [running], 'failed to update'],
  ['a missing service', [], [], 'does not exist'],
  ['a finished job', [job], [task('a', 'complete', { JobIteration: { Index: 2 } })], 'healthy'],
  ['a running job', [job], [task('a', 'running', { JobIteration: { Index: 2 } })], 'waiting'],
  ['no replicas', [liveService('web', { Mode: { Replicated: { Replicas: 0 } } })], [], 'healthy'],
])('%s, at once and after 20 s', (_what, services, tasks, first, later = first) => {
  const at = watch(services);
  expect([at(0, tasks), at(20, tasks)]).toEqual([first, later]);
});

test('a paused update does not name a task that is only starting as its cause', () => {
  expect(watch([updated('paused')])(0, [task('a', 'ready')])).toMatch(/^failed to update, because Swarm stopped/);
});

test('the progress reports a task on a node that is down', () => {
  const tasks = [running, task('old', 'running', { image: 'old', NodeID: 'down', Slot: 2 })];
  const stack = { services: [updated('updating')], tasks, downNodes: new Set(['down']) };
  const watching = new DeploymentWatch(stack, new Map([['web', 'new']]), { healthyMs: 0, now: 0, changed: ['web'] });
  expect(watching.observe(stack, 0).note).toBe('web is still updating (a task is on a node that is down)');
});

test('a restart begins the healthy period again', () => {
  const at = watch([web]);
  const restarted = [task('up', 'failed'), task('next', 'running')];
  expect([at(0, [running]), at(9, restarted), at(18, restarted), at(19, restarted)]).toEqual([
    'waiting',
    'waiting',
    'waiting',
    'healthy',
  ]);
});

test('an unchanged service is healthy at once, despite earlier failures', () => {
  const tasks = [...crashes, running];
  expect(watch([updated('paused')], tasks, [])(0, tasks)).toBe('healthy');
});

test('crashes do not count while another service is starting', () => {
  const at = watch([web, liveService('db')]);
  const db = (state: string) => task('db', state, { ServiceID: 'db' });
  const settled = [...crashes, running, db('running')];
  expect([at(0, [...crashes, db('starting')]), at(5, settled), at(15, settled)]).toEqual([
    'waiting',
    'waiting',
    'healthy',
  ]);
});

test('a task with the old memory limit is outdated', () => {
  const limited = liveService('web');
  limited.Spec.TaskTemplate.Resources = { Limits: { MemoryBytes: 1e7 } };
  const at = watch([limited], [running]);
  expect([at(0, [running]), at(12, [running])]).toEqual(['waiting', 'waiting']);
});

test('an exit with 0 finishes a one-shot service, unless its health check may have caused the exit', () => {
  const oneShot = liveService('web');
  oneShot.Spec.TaskTemplate.RestartPolicy = { Condition: 'on-failure' };
  const tasks = [task('a', 'complete')];
  expect(watch([oneShot])(0, tasks)).toBe('healthy');
  for (const spec of [oneShot.Spec.TaskTemplate, tasks[0].Spec])
    spec.ContainerSpec.Healthcheck = { Test: ['CMD', 'false'] };
  const at = watch([oneShot]);
  expect([at(0, tasks), at(20, tasks)]).toEqual(['waiting', 'failed and was not restarted']);
});

test.each([
  ['its own old task', {}, 'waiting'],
  ['an old task of another service', { ServiceID: 'db' }, 'waiting'],
  ['a task on a node that is down', { NodeID: 'down' }, 'cannot be scheduled'],
  ['an old task that start-first keeps running', { DesiredState: 'running' }, 'cannot be scheduled'],
])('a task that is pending for 30 s beside %s', (_what, old, expected) => {
  const pending = task('a', 'pending', { NodeID: '', error: 'no suitable node (host-mode port already in use)' });
  const tasks = [pending, task('old', 'running', { image: 'old', DesiredState: 'shutdown', ...old })];
  const at = watch([updated('updating')]);
  expect([at(0, tasks), at(30, tasks)]).toEqual(['waiting', expected]);
  expect([at(31, [pending]), at(46, [pending])]).toEqual([expected, 'cannot be scheduled']);
});
