import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { awaitWorkers } from '../../../src/operations/status/absent-workers.ts';
import { CommandLink } from '../../../src/swarm/client/command-link.ts';
import { checkContext } from '../../../src/workspace/problem-check.ts';

/** Each look has the leader's count of ready workers, and its next answer about both. The last look repeats. */
async function awaited(...looks) {
  let now = 0;
  const pace = { now: () => now, sleep: async (ms) => void (now += ms) };
  using link = new CommandLink();
  link.reads.begin();
  const look = async () => {
    // A command gets its first answers again for as long as it shares its reads.
    if (!link.reads.isOpen && looks.length > 1) looks.shift();
    const [ready, statuses] = looks[0];
    const cluster = async () => {
      if (statuses instanceof Error) throw statuses;
      return { nodes: statuses.map((status, index) => ({ name: `node${index}`, role: 'worker', status })) };
    };
    const ws = { home: { folder: '/nowhere' }, clusterName: 'shop', choice: { link } };
    return checkContext({ ws, swarm: { cluster }, status: { workers: { ready, total: 2 } }, isThorough: false });
  };
  const { status } = await awaitWorkers(look, new AbortController().signal, pace);
  return { ready: status.workers.ready, waitedMs: now };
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
