import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';

import { factsOf } from '../../../src/certs/identity.ts';
import { createAgentClient } from '../../../src/swarm/client/agent-client.ts';
import { CommandLink } from '../../../src/swarm/client/command-link.ts';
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
async function step(link, endpoint, { isRevoked = () => false, changesRoles = false } = {}) {
  const identify = vi.fn(factsOf);
  const client = createAgentClient(credentials, { identify, link, isRevoked });
  try {
    await client.call(endpoint, 'node.health', {});
    if (changesRoles) link.clear();
    return identify.mock.calls.length;
  } finally {
    client.close();
  }
}

test('the next step reuses the connection to a manager, but not to another machine', async () => {
  using link = new CommandLink();
  expect([await step(link, manager.endpoint), await step(link, manager.endpoint)]).toEqual([1, 0]);
  expect([await step(link, bare.endpoint), await step(link, bare.endpoint)]).toEqual([1, 1]);
});

test('a step that may have changed roles passes nothing on', async () => {
  using link = new CommandLink();
  await step(link, manager.endpoint, { changesRoles: true });
  expect(await step(link, manager.endpoint)).toBe(1);
});

test("the connection to a manager that has left is not reused with that manager's identity", async () => {
  const leaver = await harness.machine('mg1');
  await harness.init(leaver);
  const client = createAgentClient(credentials, { identify: factsOf });
  onTestFinished(() => client.close());

  await client.call(leaver.endpoint, 'node.leave', {});
  const role = () => client.identityOf(leaver.endpoint).role;
  expect(role()).toBe('manager');
  await client.call(leaver.endpoint, 'node.health', {});
  expect(role()).toBe('machine');
});

test('a reused connection is checked like a new one', async () => {
  using link = new CommandLink();
  await step(link, manager.endpoint);
  await expect(step(link, { ...manager.endpoint, machine: 'other' })).rejects.toThrow(/for another machine/);
  await expect(step(link, manager.endpoint, { isRevoked: () => true })).rejects.toThrow(/is revoked/);
});

test('steps that start together share one handshake', async () => {
  using link = new CommandLink();
  const handshakes = await Promise.all([step(link, manager.endpoint), step(link, manager.endpoint)]);
  expect(handshakes.toSorted()).toEqual([0, 1]);
});

/** A client of the command, and a function by which another operator changes a record. */
function sharingReads(link, isRevoked = () => false) {
  const client = createAgentClient(credentials, { identify: factsOf, link, isRevoked });
  link.onDispose(() => client.close());
  const ask = (call, params) => client.cluster([manager.endpoint], call, params);
  const change = async (name) => {
    const { revision } = await harness.client.cluster([manager.endpoint], 'notes.read', { name });
    await harness.client.cluster([manager.endpoint], 'notes.write', { name, text: `${revision}`, revision });
  };
  return { ask, change, revisionOf: async (name) => (await ask('notes.read', { name })).revision };
}

test("answers are shared from begin() until the command's next change", async () => {
  using link = new CommandLink();
  const { ask, change, revisionOf } = sharingReads(link);
  const unshared = await revisionOf('a');
  await change('a');

  link.reads.begin();
  const shared = await revisionOf('a');
  await change('a');
  expect([shared > unshared, await revisionOf('a')]).toEqual([true, shared]);

  await ask('notes.write', { name: 'b', text: '', revision: 0 });
  expect(await revisionOf('a')).toBeGreaterThan(shared);
});

test('no list of nodes is older than the data record that was read before it', async () => {
  using link = new CommandLink();
  const { ask, revisionOf } = sharingReads(link);
  const labels = async () => (await ask('cluster.nodes', {})).nodes[0].labels;
  link.reads.begin();
  await labels();
  await harness.client.cluster([manager.endpoint], 'nodes.label', { node: 'mg0', set: { moved: 'yes' } });
  expect(await labels()).not.toHaveProperty('moved');

  await revisionOf('data');
  expect(await labels()).toHaveProperty('moved');
});

test('an early answer is not used once its manager is known to be revoked', async () => {
  using link = new CommandLink();
  link.reads.begin();
  await sharingReads(link).revisionOf('a');
  await expect(sharingReads(link, () => true).revisionOf('a')).rejects.toThrow(/is revoked/);
});
