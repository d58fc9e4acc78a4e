import { expect, test } from 'vitest';

import { requiredUpdateMs } from '../../../src/planning/stacks/required-waits.ts';
import { awaitWorkload, WAIT_MS } from '../../../src/swarm/tasks/await-tasks.ts';
import { liveService, liveTask } from './live.ts';

const SECOND = 1e9;

function service(container, more = {}) {
  const web = liveService('web', { Mode: { Replicated: { Replicas: 4 } } });
  return { ...web, Spec: { ...web.Spec, TaskTemplate: { ContainerSpec: { Image: 'web', ...container } }, ...more } };
}

test.each([
  [{}, undefined, 160],
  [{ StopGracePeriod: SECOND }, { Parallelism: 2 }, 80],
  [{}, { Parallelism: 0, Monitor: 900 * SECOND }, 940],
  [{ Healthcheck: { StartPeriod: 60 * SECOND } }, { Parallelism: 1, Delay: 200 * SECOND }, 1200],
])('four tasks that stop in 40 s, replaced by %j with %j, may take %d s', (container, UpdateConfig, seconds) => {
  const live = service({ StopGracePeriod: 40 * SECOND });
  expect(requiredUpdateMs(live, service(container, { UpdateConfig }).Spec)).toBe(seconds * 1000);
});

test.each([
  [WAIT_MS, 'drained'],
  [60_000, 'timed out'],
])('a drain with a timeout of %d ms, of a task that stops in 15 minutes, has %s', async (timeoutMs, outcome) => {
  let now = 0;
  const lists = {
    '/nodes': [
      {
        ID: 'node1',
        Version: { Index: 1 },
        Spec: { Role: 'worker', Availability: 'drain' },
        Status: { State: 'ready' },
      },
    ],
    '/services': [service({ StopGracePeriod: 900 * SECOND })],
    '/tasks': [liveTask('old', 'running', { DesiredState: 'shutdown' })],
  };
  const pace = { now: () => now, sleep: async () => void (now += 30_000) };
  const waiting = awaitWorkload(
    { engine: async ({ path }) => lists[path] },
    { timeoutMs, pace, signal: new AbortController().signal },
    () => (now < 900_000 ? 'waiting' : null),
    { report: () => undefined, timeoutError: () => new Error('timed out') },
  );
  expect(await waiting.then(() => 'drained').catch(({ message }) => message)).toBe(outcome);
});
