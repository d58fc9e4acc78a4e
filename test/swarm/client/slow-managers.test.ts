/** A slow manager is waited for, and an error says why a manager did not answer. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';

import { BeltError, CONNECT_FAILURE } from '../../../src/errors.ts';
import { AgentCache } from '../../../src/swarm/client/agent-cache.ts';
import { Swarm } from '../../../src/swarm/client/swarm.ts';
import { Harness } from '../../swarm-agent/node/harness.ts';
import { answer, id, members, view } from './manager-answers.ts';

function openSwarm(harness, managers, options = {}) {
  const { key, cert } = harness.credentials('operator', 'test');
  const cache = new AgentCache(join(harness.root, 'agents.json'));
  cache.learnManagers(managers, null);
  const swarm = new Swarm({
    credentials: { clusterId: harness.clusterId, key, cert, roots: [harness.ca.certificate] },
    cache,
    machines: new Map(),
    mayLackMachines: true,
    active: null,
    contacted: [],
    peerings: [],
    signal: new AbortController().signal,
    warn: () => undefined,
    ...options,
  });
  onTestFinished(() => swarm.close());
  return swarm;
}

function openHarness() {
  const harness = new Harness();
  onTestFinished(() => harness.close());
  return harness;
}

test('reaches a real agent whose first handshake stalls', async () => {
  const harness = openHarness();
  const [mg0] = (await harness.cluster(1, 0)).managers;
  const [host, port] = mg0.endpoint.address.split(':');
  let connections = 0;
  const proxy = createServer((socket) => {
    socket.on('error', () => undefined);
    connections += 1;
    if (connections === 1) return;
    socket.pipe(connect(Number(port), host).on('error', () => undefined)).pipe(socket);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  onTestFinished(() => void proxy.close());

  const address = `127.0.0.1:${proxy.address().port}`;
  const swarm = openSwarm(harness, [{ name: 'mg0', id: mg0.agent.identity.certificate.name, address }]);
  expect((await swarm.cluster('cluster.nodes', {})).nodes).toHaveLength(1);
  expect(connections).toBe(2);
});

test('names the real address behind a tunnel, and takes a missing record for no removal', async () => {
  const managers = [{ name: 'vps0', id: id('vps0'), address: '203.0.113.9:2378' }];
  const swarm = openSwarm(openHarness(), managers, { route: async () => '127.0.0.1:1' });

  const error = await swarm.cluster('cluster.nodes', {}).catch((thrown) => thrown);
  expect(error.message).toMatch(
    /^No quorum.* vps0 \(203\.0\.113\.9:2378 through the SSH tunnel\) refused the connection$/,
  );
  expect(error.next).not.toMatch(/restore|rebuild/);
});

let clusters = 0;

/**
 * Managers in virtual time. Each takes `delaysMs[name]` for every call, and is off if that is null. The first one leads
 * from `leadsAtMs` on.
 */
function simulate(delaysMs, { leadsAtMs = 0 } = {}) {
  const harness = openHarness();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance', 'hrtime'] });
  onTestFinished(() => void vi.useRealTimers());
  const startedAt = performance.now();
  const elapsedMs = () => performance.now() - startedAt;
  const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

  const names = Object.keys(delaysMs);
  clusters += 1;
  const managers = members(names).map((one, at) => ({ ...one, address: `10.0.${clusters}.${at}:2378` }));

  const call = async ({ machine }, name, _params, { connectMs = 1500, timeoutMs }) => {
    const delayMs = delaysMs[machine];
    await sleep(delayMs === null ? connectMs : Math.min(delayMs, timeoutMs));
    if (delayMs === null) throw new BeltError('unreachable', 'Timed out', { reason: CONNECT_FAILURE.timedOut });
    if (delayMs > timeoutMs) throw new BeltError('timeout', 'Timed out');

    const hasLeader = elapsedMs() >= leadsAtMs;
    const state = hasLeader && machine === names[0] ? 'leader' : 'follower';
    if (name === 'node.health') return { ...answer(machine, view({ state, members: managers })).health, mesh: null };
    if (hasLeader) return { certificates: [], signed: null, nodes: [] };
    await sleep(4500);
    throw new BeltError('no_quorum', 'The managers have not elected a leader yet', { retryAfterMs: 1_000 });
  };
  const client = {
    call,
    cluster: ([first], ...request) => call(first, ...request),
    identityOf: ({ machine }) => ({ role: 'manager', name: id(machine) }),
    dropOthersThanManagers() {},
    close() {},
  };

  return {
    elapsedMs,
    open: () => openSwarm(harness, managers, { agents: { createClient: () => client }, driver: 'generic' }),
    /** Returns the result or the error. */
    async settle(promise) {
      let isSettled = false;
      const outcome = promise.catch((error) => error).finally(() => (isSettled = true));
      while (!isSettled) await vi.advanceTimersByTimeAsync(100);
      return outcome;
    },
  };
}

test.each([4_000, 12_000, 28_000])('works with a manager that takes %i ms for each call', async (delayMs) => {
  const { open, settle } = simulate({ mg0: delayMs });
  expect(await settle(open().cluster('cluster.nodes', {}))).toMatchObject({ nodes: [] });
  // A later step of the command has learned how slow the manager is.
  expect(await settle(open().healths(['mg0']))).toMatchObject([{ health: { role: 'manager' } }]);
});

test('counts all managers if they are equally slow', async () => {
  const { open, settle } = simulate({ mg0: 5_000, mg1: 5_500, mg2: 7_000 });
  expect((await settle(open().census())).reachable).toEqual(['mg0', 'mg1', 'mg2']);
});

test('does not wait for a slow manager that the quorum can spare', async () => {
  const { open, settle, elapsedMs } = simulate({ mg0: 10, mg1: 10, mg2: 20_000 });
  expect((await settle(open().census())).reachable).toEqual(['mg0', 'mg1']);
  expect(elapsedMs()).toBeLessThan(1_500);
});

test('finds a slow manager before a restore or a rebuild takes it for lost', async () => {
  const { open, settle } = simulate({ mg0: 9_000, mg1: null });
  const answers = await settle(open().healths(['mg0', 'mg1'], 2_000));
  expect(answers).toMatchObject([{ health: { role: 'manager' } }, { health: null }]);
});

test('reports a manager that hangs as a timeout, and advises no restore', async () => {
  const { open, settle } = simulate({ mg0: Infinity });
  const error = await settle(open().cluster('cluster.nodes', {}));
  expect(error.message).toMatch(/^No manager answers: .*Timed out waiting for mg0 /);
  expect(error.message).toMatch(/0 of 1 managers? reachable/);
  expect(error.next).not.toMatch(/restore|rebuild/);
});

test('retries a manager that is off once for the whole command', async () => {
  const { open, settle, elapsedMs } = simulate({ mg0: null });
  for (let step = 0; step < 3; step += 1)
    expect(await settle(open().cluster('cluster.nodes', {}))).toMatchObject({
      code: 'no_quorum',
      next: 'belt recover',
    });
  expect(elapsedMs()).toBeGreaterThan(3 * 1_500 + 3_500);
  expect(elapsedMs()).toBeLessThan(10_000);
});

test('waits for a slow election', async () => {
  const { open, settle } = simulate({ mg0: 10, mg1: 10, mg2: 10 }, { leadsAtMs: 20_000 });
  expect(await settle(open().cluster('cluster.nodes', {}))).toMatchObject({ nodes: [] });
});

test('gives up on an election that does not end', async () => {
  const { open, settle, elapsedMs } = simulate({ mg0: 10, mg1: 10, mg2: 10 }, { leadsAtMs: Infinity });
  expect((await settle(open().cluster('cluster.nodes', {}))).message).toContain('not elected a leader');
  expect(elapsedMs()).toBeLessThan(40_000);
});
