import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { readServiceHealth } from '../../../src/swarm/services/read-health.ts';
import { serviceLines } from '../../../src/planning/tasks/service-health.ts';
import { ServiceApi } from '../../fakes/service-api.ts';

const replicated = (Replicas) => ({ Replicated: { Replicas } });
const RUNS = ['a', 'running', 'running'];
const api = () => new ServiceApi().node('a').node('b').node('dead', 'down');
const healthOf = (engine) => readServiceHealth(engine, new AbortController().signal);

test('healthy services cost no task', async () => {
  const docker = api()
    .service('web', replicated(2), [RUNS, RUNS])
    .service('off', replicated(0), [])
    .service('mon', { Global: {} }, [RUNS])
    .service('gpu', { Global: {} }, [])
    .service('migrate', { ReplicatedJob: { TotalCompletions: 1 } }, [['a', 'complete', 'complete']]);
  expect(serviceLines(await healthOf(docker))).toEqual(['Services: 5 of 5 healthy']);
  expect(docker.tasksSent).toBe(0);
});

test.each([
  [['removed'], 'Services: 1 of 1 healthy'],
  [['removed', 'dead'], 'Services: 1 of 1 unhealthy'],
])('the leader may still list a removed node among the down nodes %j', async (down, summary) => {
  const docker = api().service('web', replicated(1), [['dead', 'shutdown', 'running']]);
  const health = await readServiceHealth(docker, new AbortController().signal, down);
  expect(serviceLines(health)[0]).toBe(summary);
});

test('a service that is removed during the check does not hide the others', async () => {
  const docker = api().service('web', replicated(1), [RUNS]).service('old', { Global: {} }, [RUNS]);
  const engine = async (request) => {
    const answer = await docker.engine(request);
    docker.services = docker.services.filter(({ ID }) => ID !== 'old');
    return answer;
  };
  expect(await healthOf({ engine })).toMatchObject({ error: null, unhealthy: [] });
});

test.each([
  [
    'a missing image',
    replicated(2),
    [
      ['a', 'shutdown', 'rejected', 'old'],
      ['b', 'shutdown', 'rejected', 'No such image'],
    ],
    [0, 2, 'No such image', 'b'],
  ],
  [
    'no suitable node',
    replicated(1),
    [['', 'running', 'pending', 'no suitable node']],
    [0, 1, 'no suitable node', null],
  ],
  ['its only task on a dead node', replicated(1), [['dead', 'shutdown', 'running']], [0, 1, 'node is down', 'dead']],
  [
    'a global task that waits to restart',
    { Global: {} },
    [RUNS, ['b', 'shutdown', 'failed', 'exit 1'], ['b', 'ready', 'ready']],
    [1, 2, 'exit 1', 'b'],
  ],
  [
    'a global task that is not restarted',
    { Global: {} },
    [['b', 'shutdown', 'failed', 'exit 1']],
    [0, 1, 'exit 1', 'b'],
  ],
  [
    'a job that fails',
    { ReplicatedJob: { TotalCompletions: 1 } },
    [['a', 'shutdown', 'failed', 'exit 2']],
    [0, 1, 'exit 2', 'a'],
  ],
])('a service with %s is unhealthy', async (_what, mode, tasks, [running, desired, error, node]) => {
  const docker = api().service('web', replicated(1), [RUNS]).service('sick', mode, tasks);
  expect(await healthOf(docker)).toEqual({
    total: 2,
    error: null,
    unhealthy: [{ name: 'sick', running, desired, error, node }],
  });
});

test.each([
  ['fails', () => Promise.reject(new BeltError('engine', 'no leader'))],
  ['answers nonsense', () => Promise.resolve({ message: 'hello' })],
])('an engine that %s is reported as unknown, not as healthy', async (_what, engine) => {
  expect(serviceLines(await healthOf({ engine }))).toEqual([expect.stringMatching(/^Services: unknown/)]);
});
