import { expect, test } from 'vitest';

import { REGISTRY_PORT } from '../../../src/net/ports.ts';
import { diagnose } from '../../../src/swarm/stacks/diagnose.ts';

test.each([
  ['failed to resolve reference "web": connection refused', true],
  ['invalid mount config for type "bind"', false],
])('a task of a stored image that was rejected with %s suggests an agent upgrade: %s', async (Err, suggests) => {
  const task = {
    Status: { State: 'rejected', Err },
    Spec: { ContainerSpec: { Image: `127.0.0.1:${REGISTRY_PORT}/web@sha256:${'a'.repeat(64)}` } },
  };
  const context = { node: 'node1', constraints: [], signal: new AbortController().signal };
  const lines = await diagnose({}, { service: 'web', reason: 'failed', task }, context);
  expect(lines.join().includes('upgrade --agent node1')).toBe(suggests);
});

test('an engine that expects HTTPS from the image store requires a bootstrap, not another agent', async () => {
  const Err = `Get "https://127.0.0.1:${REGISTRY_PORT}/v2/": http: server gave HTTP response to HTTPS client`;
  const task = {
    Status: { State: 'rejected', Err },
    Spec: { ContainerSpec: { Image: `127.0.0.1:${REGISTRY_PORT}/web@sha256:${'a'.repeat(64)}` } },
  };
  const context = { node: 'node1', constraints: [], signal: new AbortController().signal };

  const text = (await diagnose({}, { service: 'web', reason: 'failed', task }, context)).join();
  expect(text).toMatch(/insecure registries.*belt bootstrap node1/);
  expect(text).not.toContain('--agent');
});

test.each([
  ['complete', true, true],
  ['complete', false, false],
  ['failed', true, false],
])('an unhealthy task in state %s with start-first %s may stop the old task: %s', async (State, startsFirst, warns) => {
  const container = { State: { Health: { Log: [{ ExitCode: 1, Output: '' }] } }, HostConfig: {} };
  const swarm = { endpoint: () => ({}), engineOn: async () => container, connect: () => Promise.reject(new Error()) };
  const task = { Status: { State, Err: '', ContainerStatus: { ContainerID: 'c' } }, Spec: { ContainerSpec: {} } };
  const context = { node: 'node1', constraints: [], startsFirst, signal: new AbortController().signal };

  const lines = await diagnose(swarm, { service: 'web', reason: 'failed', task }, context);
  expect(lines.join().includes('may have stopped the old task')).toBe(warns);
});
