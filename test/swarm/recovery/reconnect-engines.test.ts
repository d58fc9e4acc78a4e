import { expect, test } from 'vitest';

import { awaitHealthy } from '../../../src/swarm/nodes/health.ts';
import { reconnectEngines } from '../../../src/swarm/recovery/reconnect-engines.ts';

/** Waits for a node that Docker lists as down until its engine restarts. Returns the virtual seconds of each restart. */
async function restartsOf(availability) {
  const { signal } = new AbortController();
  const restarts = [];
  let now = 0;
  const row = {
    name: 'node2',
    dockerId: 'd2',
    role: 'worker',
    status: 'ready',
    availability,
    becoming: null,
    engine: 'docker',
  };
  const node = () => ({
    ID: 'd2',
    Spec: { Role: 'worker', Availability: availability },
    Status: { State: restarts.length > 0 ? 'ready' : 'down' },
  });
  const swarm = {
    cluster: async () => ({ nodes: [row] }),
    census: async () => ({ voters: [], reachable: [], leader: null }),
    engine: async ({ path }) => (path.startsWith('/nodes') ? [node()] : []),
    engineOn: async () => ({}),
    endpoint: () => ({}),
    machine: (name) => ({ name, sshUser: 'root' }),
    forgetSurvey: () => undefined,
  };
  const exec = async () => restarts.push(now / 1000) && { code: 0, stdout: '' };
  const connections = { connect: async () => ({ exec, [Symbol.asyncDispose]: async () => undefined }) };

  const pace = { now: () => now, sleep: async (ms) => void (now += ms) };
  const repair = () => reconnectEngines({ swarm, connections, signal }, ['node2'], () => undefined);
  await awaitHealthy(swarm, ['node2'], { healthyForMs: 0, timeoutMs: 120_000, signal, pace, repair }, () => undefined);
  return restarts;
}

test('restarts the engine of a drained worker that stays down in Docker', async () => {
  expect(await restartsOf('drain')).toEqual([45]);
});

test('leaves an engine alone that may run tasks', async () => {
  await expect(restartsOf('active')).rejects.toMatchObject({ code: 'timeout' });
});
