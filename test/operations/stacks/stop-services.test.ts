import { expect, test } from 'vitest';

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
