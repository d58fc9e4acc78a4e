import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { listSettledNodes } from '../../../src/swarm/client/nodes.ts';

/** Lists one worker on a virtual clock. `statusAt` is the leader's answer at each time. */
async function list(statusAt) {
  let now = 0;
  const pace = { now: () => now, sleep: async (ms) => (now += ms) };
  const swarm = {
    cluster: async () => ({ nodes: [{ name: 'node1', status: statusAt(now) }] }),
    survey: async () => ({ reachable: ['mg0'] }),
    healths: async () => [{ machine: 'mg0', health: { raft: {} } }],
    node: async () => ({ nodes: [{ name: 'node1' }], asOf: null }),
  };
  const { nodes, stale } = await listSettledNodes(swarm, new AbortController().signal, pace);
  return { status: nodes[0].status, isStale: stale !== null, waitedMs: now };
}

test.each(['ready', 'down'])('a node that is %s is listed at once', async (status) => {
  expect(await list(() => status)).toEqual({ status, isStale: false, waitedMs: 0 });
});

test('waits for a node that reconnects after an election', async () => {
  expect(await list((now) => (now < 5000 ? 'unknown' : 'ready'))).toMatchObject({ status: 'ready', waitedMs: 5000 });
});

test('lists a node that does not reconnect as unknown', async () => {
  expect(await list(() => 'unknown')).toEqual({ status: 'unknown', isStale: false, waitedMs: 6000 });
});

test('does not wait without a quorum', async () => {
  const noQuorum = () => {
    throw new BeltError('no_quorum', '1 of 3 managers reachable');
  };
  expect(await list(noQuorum)).toEqual({ status: 'unknown', isStale: true, waitedMs: 0 });
});
