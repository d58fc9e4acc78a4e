import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { examineSettled } from '../../../src/operations/status/await-nodes.ts';
import { CommandLink } from '../../../src/swarm/client/command-link.ts';
import { checkContext } from '../../../src/workspace/problem-check.ts';

/** Each look has the leader's report, and its next list of nodes. The last look repeats. */
async function settle(looks) {
  let now = 0;
  const pace = { now: () => now, sleep: async (ms) => void (now += ms) };
  using link = new CommandLink();
  link.reads.begin();
  const look = async () => {
    // A command gets its first answers again for as long as it shares its reads.
    if (!link.reads.isOpen && looks.length > 1) looks.shift();
    const [{ status, nodes, reported = [] }] = looks;
    if (status instanceof Error) throw status;
    const healths = async (names) => names.map((machine) => ({ machine, health: { reported } }));
    const cluster = async () => {
      if (nodes instanceof Error) throw nodes;
      return { nodes };
    };
    const ws = { home: { folder: '/nowhere' }, clusterName: 'shop', choice: { link } };
    return checkContext({ ws, swarm: { cluster, healths }, status, isThorough: false });
  };
  const { found: status } = await examineSettled(look, async (one) => one.status, new AbortController().signal, pace);
  return { status, waitedMs: now };
}

/** Each look has the count of ready workers, and the statuses of both. */
async function awaited(...looks) {
  const worker = (status, index) => ({ name: `node${index}`, role: 'worker', status });
  const { status, waitedMs } = await settle(
    looks.map(([ready, statuses = []]) => ({
      status: { managers: [], workers: { ready, total: 2 } },
      nodes: statuses instanceof Error ? statuses : statuses.map(worker),
    })),
  );
  return { ready: status.workers.ready, waitedMs };
}

/** Each look has the time since the leader heard from mg1, and mg1's row. */
async function waitedForManager(...looks) {
  const { waitedMs } = await settle(
    looks.map(([lastContactMs, status, managerStatus = 'unreachable']) => ({
      status: { managers: [{ name: 'mg1', lastContactMs }], workers: { ready: 0, total: 0 } },
      nodes: [{ name: 'mg1', role: 'manager', status, managerStatus }],
    })),
  );
  return waitedMs;
}

test('counts the workers after they have found a new leader', async () => {
  const looks = [[0, ['unknown', 'unknown']], [1, ['ready', 'unknown']], [2]];
  expect(await awaited(...looks)).toEqual({ ready: 2, waitedMs: 500 });
});

test('counts again if the workers arrive between the count and the list', async () => {
  expect(await awaited([0, ['ready', 'ready']], [2])).toEqual({ ready: 2, waitedMs: 250 });
});

test('does not wait for a worker that is down, or for a list that fails', async () => {
  expect(await awaited([1, ['ready', 'down']])).toEqual({ ready: 1, waitedMs: 0 });
  expect(await awaited([1, new BeltError('no_quorum', 'No quorum')])).toEqual({ ready: 1, waitedMs: 0 });
});

test('gives up on a worker that does not arrive', async () => {
  expect(await awaited([1, ['ready', 'unknown']])).toEqual({ ready: 1, waitedMs: 5_000 });
});

test('waits until a new leader has heard from a manager, or knows that it is down', async () => {
  expect(await waitedForManager([null, 'unknown'], [null, 'unknown'], [10, 'ready', 'reachable'])).toBe(500);
  expect(await waitedForManager([null, 'unknown'], [null, 'down'])).toBe(250);
});

test('counts again if a manager replies between the count and the list', async () => {
  expect(await waitedForManager([null, 'ready', 'reachable'], [10, 'ready', 'reachable'])).toBe(250);
});

test('does not wait for a manager that is down, or whose agent runs without Raft', async () => {
  expect(await waitedForManager([null, 'down'])).toBe(0);
  expect(await waitedForManager([9_000, 'down'])).toBe(0);
  expect(await waitedForManager([null, 'ready'])).toBe(0);
});

const NO_LEADER = [{ kind: 'no-leader', name: null, message: 'the managers have no leader' }];
const managerIs = (status, reported) => ({
  status: { managers: [{ name: 'mg1', status, lastContactMs: 10 }], workers: { ready: 0, total: 0 } },
  reported,
});

test("examines the cluster again if an election begins after the leader's report", async () => {
  const { status } = await settle([managerIs('reachable', NO_LEADER), managerIs('leader')]);
  expect(status.managers).toMatchObject([{ status: 'leader' }]);
});

test("fails if quorum is lost after the leader's report", async () => {
  const lost = { status: new BeltError('no_quorum', 'No quorum') };
  await expect(settle([managerIs('leader', NO_LEADER), lost])).rejects.toMatchObject({ code: 'no_quorum' });
});

test('does not take a manager that is cut off for an election', async () => {
  expect(await settle([managerIs('unreachable', NO_LEADER)])).toMatchObject({ waitedMs: 0 });
});
