/** After Docker elects a leader, it lists every node as unknown until that node registers again. */
import { expect, test } from 'vitest';

import { awaitReachable, readFleet, readSettledFleet } from '../../../src/swarm/nodes/read-fleet.ts';
import { planReachableDrain } from '../../../src/operations/nodes/change-nodes.ts';

const NAMES = ['mg0', 'mg1', 'mg2'];

/** mg0 is dead. The other managers register after `registerMs`. */
async function readAfterElection(registerMs) {
  let now = 0;
  const pace = {
    now: () => now,
    sleep: async (ms) => {
      now += ms;
    },
  };
  const node = (ID) => ({
    ID,
    Spec: { Role: 'manager', Availability: 'active' },
    Status: { State: ID === 'mg0' || now < registerMs ? 'unknown' : 'ready' },
    ManagerStatus: { Reachability: ID === 'mg0' ? 'unreachable' : 'reachable' },
  });
  const swarm = {
    cluster: async () => ({ nodes: NAMES.map((name) => ({ name, dockerId: name, engine: 'docker' })) }),
    census: async () => ({ voters: NAMES.map((name) => ({ name })), reachable: ['mg1', 'mg2'], leader: 'mg1' }),
    engine: async ({ path }) => (path.startsWith('/nodes') ? NAMES.map(node) : []),
  };
  const { fleet } = await readFleet(swarm, pace);
  return { alive: fleet.managers.filter(({ alive }) => alive).map(({ name }) => name), waitedMs: now };
}

test('managers that have yet to register are waited for, not counted as lost', async () => {
  expect(await readAfterElection(8000)).toEqual({ alive: ['mg1', 'mg2'], waitedMs: 8000 });
});

test('a dead manager causes no wait', async () => {
  expect(await readAfterElection(0)).toEqual({ alive: ['mg1', 'mg2'], waitedMs: 0 });
});

test('the wait is bounded', async () => {
  expect(await readAfterElection(Number.POSITIVE_INFINITY)).toEqual({ alive: [], waitedMs: 35_000 });
});

test('a node that an interrupted run rebooted is waited for, although the managers still list it as ready', async () => {
  let now = 0;
  const pace = { now: () => now, sleep: async (ms) => void (now += ms) };
  const swarm = {
    cluster: async () => ({ nodes: [{ name: 'node1', status: 'ready', dockerId: null, engine: 'none' }] }),
    census: async () => ({ voters: [], reachable: [], leader: null }),
    healths: async (names) => names.map((machine) => ({ machine, health: now < 7000 ? null : {} })),
    forgetSurvey: () => undefined,
  };
  const waited = [];
  const options = { signal: new AbortController().signal, onWait: (late) => waited.push(late), pace };
  const first = await readFleet(swarm, pace);
  await awaitReachable(swarm, first, ['node1'], { ...options, suspects: ['node1'] });
  expect([waited, now]).toEqual([[['node1']], 7000]);
});

/** Reads a worker whose agent and engine are unknown to their new leaders until the given times. */
async function readWorker({ agentMs = 0, engineMs = 0, status = 'ready' }) {
  let now = 0;
  const pace = { now: () => now, sleep: async (ms) => void (now += ms) };
  const engine = () => ({
    ID: 'node1',
    Spec: { Role: 'worker', Availability: 'active' },
    Status: { State: now < engineMs ? 'unknown' : 'ready' },
  });
  const swarm = {
    cluster: async () => ({
      nodes: [{ name: 'node1', dockerId: 'node1', engine: 'docker', status: now < agentMs ? 'unknown' : status }],
    }),
    census: async () => ({ voters: [], reachable: [], leader: null }),
    engine: async ({ path }) => (path.startsWith('/nodes') ? [engine()] : []),
    forgetSurvey: () => undefined,
  };
  const view = await readSettledFleet(swarm, new AbortController().signal, pace);
  return { view, isAlive: view.fleet.workers[0].alive, waitedMs: now };
}

test.each([
  ['that is known causes no wait', {}, true, 0],
  ['is waited for until its agent has found the new leader', { agentMs: 600 }, true, 625],
  ['is waited for until its engine has registered', { engineMs: 600 }, true, 625],
  ['is waited for until the new leader lists it as down', { agentMs: 600, status: 'down' }, false, 625],
  ['that is down causes no wait for its engine', { engineMs: 600, status: 'down' }, false, 0],
])('after an election, a worker %s', async (_, times, isAlive, waitedMs) => {
  expect(await readWorker(times)).toMatchObject({ isAlive, waitedMs });
});

test.each([{ agentMs: Infinity }, { status: 'down' }])(
  'a worker that only Docker reaches is drained: %o',
  async (times) => {
    const drainOf = async (given) => planReachableDrain((await readWorker(given)).view, ['node1']);
    expect(await drainOf(times)).toEqual(await drainOf({}));
    expect(await drainOf(times)).not.toEqual(await drainOf({ status: 'down', engineMs: Infinity }));
  },
);

test('a worker that stays unknown to both leaders is not removed', async () => {
  const { view } = await readWorker({ agentMs: Infinity, engineMs: Infinity });
  expect(() => planReachableDrain(view, ['node1'])).toThrow(
    expect.objectContaining({ code: 'refused', machine: 'node1' }),
  );
});

test('the wait for a worker is bounded', async () => {
  const { isAlive, waitedMs } = await readWorker({ agentMs: Number.POSITIVE_INFINITY });
  expect(isAlive).toBe(false);
  expect(waitedMs).toBeLessThanOrEqual(40_000);
});
