import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { factsOf } from '../../../src/certs/identity.ts';
import { createAgentClient } from '../../../src/swarm/client/agent-client.ts';
import { IdleConnections } from '../../../src/swarm/client/idle-connections.ts';
import { Harness } from '../../swarm-agent/node/harness.ts';

const harness = new Harness();
const { key, cert } = harness.credentials('operator', 'me');
const credentials = { clusterId: harness.clusterId, key, cert, roots: [harness.ca.certificate] };
let manager;
let bare;

beforeAll(async () => {
  [manager, bare] = [await harness.machine('mg0'), await harness.machine('node0')];
  await harness.init(manager);
});
afterAll(() => harness.close());

/** One step of a command. Returns the number of handshakes that it needed. */
async function step(idle, endpoint, { isRevoked = () => false, changesRoles = false } = {}) {
  const identify = vi.fn(factsOf);
  const client = createAgentClient(credentials, { identify, idle, isRevoked });
  try {
    await client.call(endpoint, 'node.health', {});
    if (changesRoles) client.dropOthersThanManagers();
    return identify.mock.calls.length;
  } finally {
    client.close();
  }
}

test('the next step reuses the connection to a manager, but not to another machine', async () => {
  using idle = new IdleConnections();
  expect([await step(idle, manager.endpoint), await step(idle, manager.endpoint)]).toEqual([1, 0]);
  expect([await step(idle, bare.endpoint), await step(idle, bare.endpoint)]).toEqual([1, 1]);
});

test('a step that may have changed roles passes nothing on', async () => {
  using idle = new IdleConnections();
  await step(idle, manager.endpoint, { changesRoles: true });
  expect(await step(idle, manager.endpoint)).toBe(1);
});

test('a reused connection is checked like a new one', async () => {
  using idle = new IdleConnections();
  await step(idle, manager.endpoint);
  await expect(step(idle, { ...manager.endpoint, machine: 'other' })).rejects.toThrow(/for another machine/);
  await expect(step(idle, manager.endpoint, { isRevoked: () => true })).rejects.toThrow(/is revoked/);
});
