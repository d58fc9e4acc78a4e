import { connect, createServer } from 'node:net';
import { expect, test } from 'vitest';

import { createAuthority, signKey } from '../../../src/certs/authority.ts';
import { newKey } from '../../../src/certs/csr.ts';
import { factsOf } from '../../../src/certs/identity.ts';
import { requireHostPort } from '../../../src/net/addresses.ts';
import { createAgentClient } from '../../../src/swarm/client/agent-client.ts';
import { Harness, until } from '../../swarm-agent/node/harness.ts';

test('reports the port of an agent that does not respond', async () => {
  const unresponsive = createServer(() => undefined);
  await new Promise<void>((resolve) => unresponsive.listen(0, '127.0.0.1', resolve));
  const { port } = unresponsive.address() as { port: number };
  const ca = createAuthority('a'.repeat(32), Date.now());
  const { pem, publicKey } = newKey();
  const identity = { cluster: ca.cluster, role: 'operator', name: 'me' } as const;
  const { certificate } = signKey(ca, publicKey, identity, { nowMs: Date.now() });
  const client = createAgentClient(
    { clusterId: ca.cluster, key: pem, cert: certificate, roots: [ca.certificate] },
    { identify: factsOf, connectTimeoutMs: 100 },
  );
  const agent = { machine: 'mg0', address: `127.0.0.1:${port}` };
  await expect(client.call(agent, 'node.health', {}, { timeoutMs: 200 })).rejects.toMatchObject({
    code: 'unreachable',
    message: `mg0 (127.0.0.1:${port}) accepted the connection, but did not respond within 0.2s`,
    next: expect.stringMatching(/uptime.*overloaded/s) as string,
  });
  client.close();
  unresponsive.close();
});

test('a connection is kept for the next call, and closed after the last', async () => {
  const harness = new Harness();
  const { endpoint } = await harness.machine('node0');
  const { host, port } = requireHostPort(endpoint.address);
  let [opened, open] = [0, 0];
  const proxy = createServer((socket) => {
    opened += 1;
    open += 1;
    socket.once('close', () => (open -= 1)).on('error', () => undefined);
    socket.pipe(connect(port, host).on('error', () => undefined)).pipe(socket);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  const { key, cert } = harness.credentials('operator', 'me');
  const client = createAgentClient(
    { clusterId: harness.clusterId, key, cert, roots: [harness.ca.certificate] },
    { identify: factsOf, route: async () => `127.0.0.1:${(proxy.address() as { port: number }).port}` },
  );
  await client.call(endpoint, 'node.health', {});
  await client.call(endpoint, 'node.health', {}, { isLast: true });
  await until(() => open === 0, 'the connection is closed');
  expect(opened).toBe(1);
  client.close();
  proxy.close();
  await harness.close();
});

test('reports clock skew when an agent rejects the operator, and does not suggest renewing the agent', async () => {
  const harness = new Harness();
  const { endpoint } = await harness.machine('node0');
  const HOURS = 5 * 3_600_000;
  const request = (options: { nowMs?: number } = {}) =>
    harness.clientAs('operator', 'alice', options).call(endpoint, 'node.health', {});
  // The operator's clock is ahead of the machine's.
  await expect(request({ nowMs: Date.now() + HOURS })).rejects.toMatchObject({
    code: 'certificate',
    message: expect.stringMatching(/is not valid before .* UTC \(the time on this computer is .* UTC/) as string,
    next: expect.stringMatching(/belt ssh node0 date -u; belt certs operator alice/) as string,
  });
  await harness.close();
});

test('reports an unfinished rotation, not clock skew, for an operator certificate from the old CA', async () => {
  const harness = new Harness();
  const { endpoint } = await harness.machine('node0');
  const before = createAuthority(harness.clusterId, Date.now(), 0);
  const { key, cert } = harness.credentials('operator', 'alice', { ca: before });
  const roots = [harness.ca.certificate, before.certificate];
  const client = createAgentClient({ clusterId: harness.clusterId, key, cert, roots }, { identify: factsOf });
  await expect(client.call(endpoint, 'node.health', {})).rejects.toMatchObject({
    code: 'certificate',
    message: expect.stringContaining('signed by the previous CA') as string,
    next: 'belt certs rotate; belt certs operator alice',
  });
  client.close();
  await harness.close();
});

test('a call for a destroyed machine never reaches the machine that has its address now', async () => {
  const harness = new Harness();
  const { endpoint } = await harness.machine('new0');
  const destroyed = { ...endpoint, machine: 'mg0' };
  const client = harness.clientAs('operator', 'alice');
  const refusal = { code: 'certificate', machine: 'mg0' };
  // The refused handshake must not fail a concurrent call for the new machine.
  const concurrent = [destroyed, endpoint].map((agent) => client.call(agent, 'node.health', {}));
  expect(await Promise.allSettled(concurrent)).toMatchObject([{ reason: refusal }, { value: { machine: 'new0' } }]);
  await expect(client.call(destroyed, 'node.leave', {})).rejects.toMatchObject(refusal);
  expect(client.identityOf(destroyed)).toBe(null);
  await harness.close();
});
