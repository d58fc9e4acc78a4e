import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { stopServices } from '../../../src/operations/stacks/stop-services.ts';
import { liveService, liveTask } from '../../planning/stacks/live.ts';

test.each([
  ['ready', 'timeout'],
  ['unknown', 'timeout'],
  ['down', undefined],
])('a running task without an agent, on a node that Docker lists as %s, ends the wait with %s', async (State, code) => {
  const service = liveService('web');
  const answers = { services: service, tasks: [liveTask('a', 'running')], nodes: [{ ID: 'node1', Status: { State } }] };
  const swarm = {
    cluster: async () => ({ nodes: [{ name: 'node1', dockerId: 'node1', status: 'down' }] }),
    engine: async ({ path }) => answers[/\w+/.exec(path)[0]],
  };
  const ws = { signal: new AbortController().signal, during: (_kind, _title, _total, act) => act() };
  expect(await stopServices(ws, swarm, [service], 0).catch((error) => error.code)).toBe(code);
});

test('a service that is removed during the wait does not count as stopped', async () => {
  const service = liveService('web');
  const notFound = new BeltError('engine', 'service web not found', { retryable: false });
  const engine = async ({ path }) => {
    if (path.startsWith('/tasks')) throw notFound;
    return path.startsWith('/services?') ? [] : service;
  };
  const swarm = { cluster: async () => ({ nodes: [] }), engine };
  const ws = { signal: new AbortController().signal, during: (_kind, _title, _total, act) => act() };
  await expect(stopServices(ws, swarm, [service], 0)).rejects.toBe(notFound);
});
