/** The managers stop the tasks of a machine that a relocation has replaced. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { requireHostPort } from '../../../src/net/addresses.ts';
import { noEngine } from '../../../src/swarm-agent/engine/none.ts';
import { fenceText, signAsCa } from '../../../src/swarm-agent/protocol/ca-signature.ts';
import { fenceLostMachines } from '../../../src/swarm-agent/node/fence-lost.ts';
import { Harness, until } from '../node/harness.ts';

/** The state of each task's container on node0. */
const containers = new Map([['db', 'running']]);
const docker = createServer((request, response) => {
  const [, id, action] = /^\/containers\/(\w+)\/(stop|pause)$/.exec(request.url) ?? [];
  if (id !== undefined) containers.set(id, action === 'stop' ? 'exited' : 'paused');

  const running = [...containers].filter(([, state]) => state === 'running').map(([Id]) => ({ Id }));
  response.end(JSON.stringify(request.url.startsWith('/containers/json') ? running : []));
});

let harness: Harness;
let manager;
let worker;
let revision = 0;

beforeAll(async () => {
  const socketOf = (name) => (name === 'node0' ? join(harness.root, 'docker.sock') : null);
  harness = new Harness({ engineOf: (name) => ({ ...noEngine(name), socketPath: socketOf(name) }) });
  await once(docker.listen(socketOf('node0')), 'listening');
  const { managers, workers } = await harness.cluster(1, 1);
  manager = managers[0];
  worker = workers[0];
  await onLeader('notes.write', { name: 'deferred', text: '{"pages":1}', revision: 0 });
});

afterAll(async () => {
  await harness.close();
  docker.close();
});

const onLeader = (name, params) => harness.client.cluster([manager.endpoint], name, params);
const wasFenced = () => worker.lines.some((line) => line.includes('has replaced this machine'));

/** Records a lost machine at the worker's address, and lets the manager call it. */
async function callAs(state) {
  const sshPort = requireHostPort(worker.endpoint.address).port - 1;
  const machine = { name: 'node0', driver: 'local', publicIpv4: '127.0.0.1', sshPort };
  const text = JSON.stringify([{ kind: 'firewall' }, { kind: 'machine', machine, state }]);
  ({ revision } = await onLeader('notes.write', { name: 'deferred-0', text, revision }));
  await fenceLostMachines(manager.agent, manager.agent.manager, manager.agent.stopping);
}

test('a current node that has the address of a lost machine keeps its tasks', async () => {
  await callAs('lost');
  expect(wasFenced()).toBe(false);
  await callAs('stopped');
});

test('a node refuses a signature for another node, even from its own manager', async () => {
  const { key, certificate } = manager.agent.identity;
  const signature = signAsCa(harness.ca.key, 'fence', fenceText(harness.clusterId, certificate.name));
  const call = harness.clientWith(key, certificate.pem).call(worker.endpoint, 'member.fence', { signature });
  await expect(call).rejects.toMatchObject({ code: 'forbidden' });
  expect(wasFenced()).toBe(false);
});

test('a returned machine stops its tasks, and pauses those that start later', async () => {
  await harness.stop(worker);
  await onLeader('nodes.remove', { node: 'node0', force: true });
  await callAs('lost');
  await harness.start(worker);

  await callAs('lost');
  await until(() => containers.get('db') === 'exited', 'the task has stopped');
  containers.set('successor', 'running');
  await until(() => containers.get('successor') === 'paused', 'the next task is paused');
});

test('a returned machine accepts the signature from a manager that it does not know', async () => {
  const nodeId = worker.agent.identity.certificate.name;
  const signature = signAsCa(harness.ca.key, 'fence', fenceText(harness.clusterId, nodeId));
  const restored = harness.clientAs('manager', 'd'.repeat(32));
  expect(await restored.call(worker.endpoint, 'member.fence', { signature })).toEqual({ changed: false });
});
