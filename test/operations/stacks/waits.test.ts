/** What a deployment waits for, on virtual time. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { runWithEvents } from '../../../src/cli/output/progress-events.ts';
import { BeltError } from '../../../src/errors.ts';
import { awaitStack } from '../../../src/operations/stacks/await-stack.ts';
import { ObservationFeed } from '../../../src/swarm/client/observation-feed.ts';
import { Deadline } from '../../../src/workspace/deadline.ts';
import { exitChecker } from '../../../src/operations/stacks/exited-tasks.ts';
import { liveService, liveTask } from '../../planning/stacks/live.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const gone = new BeltError('unreachable', 'no answer');
const unhealthy = { State: { Health: { FailingStreak: 3 } }, Config: {} };

test.each([
  ['never answers', [gone, gone], false, ['unverified', 'failed']],
  ['answers late', [gone, { State: {} }], false, ['unverified', 'complete']],
  ['reports a failed health check late', [gone, unhealthy], false, ['unverified', 'failed']],
  ['is gone since an earlier deployment', [gone, gone], true, ['complete', 'complete']],
])('an exit with 0 on a node that %s', async (_what, answers, isAccepted, expected) => {
  const engineOn = async () => (answers[0] instanceof Error ? Promise.reject(answers.shift()) : answers.shift());
  const check = exitChecker({ endpoint: () => null, engineOn }, () => isAccepted);
  const stack = { services: [liveService('web', { Mode: { ReplicatedJob: {} } })], tasks: [liveTask('a', 'complete')] };
  for (const state of expected) {
    expect((await check(stack, new Map([['node1', 'node1']]))).tasks[0].Status.State).toBe(state);
    vi.advanceTimersByTime(20_000);
  }
});

test.each([
  [undefined, false],
  [600_000, true],
])('with --timeout %s, an hour of waiting for a balancer ends the command: %s', async (timeoutMs, ends) => {
  using deadline = new Deadline(timeoutMs);
  await deadline.excluding(async () => vi.advanceTimersByTime(3_600_000));
  vi.advanceTimersByTime(599_000);
  expect(deadline.signal.aborted).toBe(ends);
  vi.advanceTimersByTime(1_000);
  expect(deadline.signal.aborted).toBe(true);
});

const withoutServices = { engine: async () => [], watch: () => new ObservationFeed(async () => undefined) };

test.each([
  [0, 'ready', true],
  [5_000, 'ready', false],
  [0, 'down', false],
])('an observation that is %d ms old, with a node that is %s, is reused: %s', async (ageMs, status, isReused) => {
  const ws = { signal: new AbortController().signal, ports: Date, during: (_kind, _title, _total, act) => act() };
  const swarm = { ...withoutServices, cluster: async () => ({ nodes: [{ dockerId: 'a', name: 'a', status }] }) };
  const known = { before: { services: [liveService('web')], tasks: [] }, observedAt: performance.now() - ageMs };
  const watch = { observe: () => ({ state: 'healthy' }) };
  const { services } = await awaitStack(ws, swarm, 'shop', watch, { deadline: 0, title: '', known });
  expect(services).toEqual(isReused ? known.before.services : []);
});

const problems = [{ service: 'web', reason: 'does not exist', task: null }];

test.each([
  ['times out', { state: 'waiting', ready: 2, note: '', problems }, { done: 2, failed: 1, total: 3 }],
  ['fails', { state: 'failed', problems }, { done: 0, failed: 1, total: 1 }],
])('a wait that %s does not end with all services done', async (_what, verdict, expected) => {
  const events = [];
  const during = (code, title, total, act) => runWithEvents({ code, title, total, write: (e) => events.push(e) }, act);
  const ws = { signal: new AbortController().signal, ports: Date, during };
  const swarm = { ...withoutServices, cluster: async () => ({ nodes: [] }) };
  await awaitStack(ws, swarm, 'shop', { observe: () => verdict }, { deadline: 0, title: '' });
  expect(events.at(-1)).toMatchObject({ event: 'end', ...expected });
});

test.each([
  [undefined, false],
  [{ State: 'updating' }, true],
])(
  'an unhealthy task that exits with 0 during update %j may have stopped an old one: %s',
  async (UpdateStatus, warns) => {
    const ws = {
      signal: new AbortController().signal,
      ports: Date,
      during: (_kind, _title, _total, act) => act(vi.fn()),
    };
    const swarm = {
      ...withoutServices,
      cluster: async () => ({ nodes: [{ dockerId: 'node1', name: 'node1', status: 'ready' }] }),
      endpoint: () => null,
      engineOn: async () => ({ State: { Health: { Log: [{ ExitCode: 1, Output: '' }] } }, HostConfig: {} }),
    };
    const web = liveService('web', { UpdateStatus });
    const services = [{ ...web, Spec: { ...web.Spec, UpdateConfig: { Order: 'start-first' } } }];
    const known = { before: { services, tasks: [] }, observedAt: performance.now() };
    const task = {
      ...liveTask('a', 'complete'),
      Status: { State: 'complete', Err: '', ContainerStatus: { ContainerID: 'c' } },
    };
    const watch = { observe: () => ({ state: 'failed', problems: [{ service: 'web', reason: 'failed', task }] }) };

    const report = (await awaitStack(ws, swarm, 'shop', watch, { deadline: 0, title: '', known })).problems.join();
    expect(report).toContain('the health check failed');
    expect(report.includes('may have stopped the old task')).toBe(warns);
  },
);
