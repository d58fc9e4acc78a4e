import { setImmediate as turn } from 'node:timers/promises';

import { expect, onTestFinished, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { WorkerSession } from '../../../src/swarm-agent/session/worker.ts';
import { ManualClock } from '../../clock.ts';

const managerNamed = (id: string) => ({ id, name: id, address: `${id}:2378` });

/** A worker of a cluster with the managers a, b and c, of which a leads. */
async function worker(nodes: number, settleMs = 400_000) {
  const clock = new ManualClock();
  const cluster = { nodes, leader: 'a' as string | null, managers: ['a', 'b', 'c'], dead: new Set<string>() };
  const connections = [];
  const dial = async ({ id }) => {
    if (cluster.dead.has(id)) throw new BeltError('unreachable', 'refused');
    const handlers = [];
    let onEvent = (_body: unknown) => undefined;
    const client = {
      to: id,
      open: true,
      nextId: 1,
      onClose: (handler) => (client.open ? handlers.push(handler) : handler(new BeltError('unreachable', 'closed'))),
      close: () => {
        client.open = false;
        for (const handler of handlers.splice(0)) handler(new BeltError('unreachable', 'closed'));
      },
      call: async (_name, _params, options) => {
        if (cluster.leader === null) throw new BeltError('no_quorum', 'no leader');
        onEvent = options.onEvent;
        return { leader: managerNamed(cluster.leader) };
      },
      note: () => onEvent({}),
    };
    connections.push(client);
    return client;
  };
  const session = new WorkerSession({
    clock,
    random: () => 0.5,
    peers: { dial, certificateOf: ({ to }) => to },
    managers: () => cluster.managers.map(managerNamed),
    membership: () => ({ nodes: cluster.nodes, epoch: 0, version: 1, revoked: { upTo: 0 } }),
    self: () => ({ address: 'node0:2378', agentVersion: '0', engine: 'none' }),
    onMembership: () => undefined,
    onMesh: () => undefined,
    onState: () => undefined,
  } as never);
  onTestFinished(() => session.stop());
  const pass = async (ms: number) => {
    const end = clock.monotonic() + ms;
    await turn();
    while (clock.monotonic() < end) {
      clock.step();
      await turn();
    }
  };
  const open = () => connections.flatMap((one) => (one.open ? [one.to] : [])).sort();
  const kill = (id: string) => {
    cluster.dead.add(id);
    for (const one of connections) if (one.to === id) one.close();
  };
  await pass(settleMs);
  return { session, cluster, clock, connections, pass, open, kill };
}

test('a worker of a small cluster connects only to the leader', async () => {
  expect((await worker(100)).open()).toEqual(['a']);
});

test('no standby connection competes with a bulk join of 40 nodes a second', async () => {
  const { cluster, pass, open } = await worker(512, 0);
  for (; cluster.nodes < 4096; cluster.nodes *= 2) await pass((1000 * cluster.nodes) / 40);
  expect(open()).toEqual(['a']);
  await pass(600_000);
  expect(open()).toEqual(['a', 'b', 'c']);
});

test('after a failover, a worker of a large cluster opens its session without a handshake', async () => {
  const { session, cluster, connections, pass, open, kill } = await worker(5000);
  expect(open()).toEqual(['a', 'b', 'c']);
  const dialed = connections.length;
  cluster.leader = null;
  kill('a');
  await pass(2_500);
  cluster.leader = 'c';
  await pass(5_000);
  expect([session.current()?.manager, connections.length, open()]).toEqual(['c', dialed, ['b', 'c']]);

  cluster.dead.clear();
  await pass(200_000);
  expect(open()).toEqual(['a', 'b', 'c']);
});

test('workers with standby connections still spread their sessions over seconds', async () => {
  const { session, cluster, clock, pass, kill } = await worker(5000);
  cluster.leader = 'c';
  const killedAt = clock.monotonic();
  kill('a');
  await pass(3_000);
  expect(clock.monotonic() - killedAt - session.current().sinceMs).toBeGreaterThanOrEqual(2_000);
});

test('a new certificate replaces the standby connections', async () => {
  const { session, connections, pass, open } = await worker(5000);
  const old = [...connections];
  session.renew();
  await turn();
  expect(old.filter((one) => one.open)).toEqual([]);
  await pass(200_000);
  expect(open()).toEqual(['a', 'b', 'c']);
});

test('a manager that is no longer trusted loses its standby connection', async () => {
  const { session, open } = await worker(5000);
  session.review((certificate) => String(certificate) !== 'b');
  expect(open()).toEqual(['a', 'c']);
});

test('standby connections follow a replaced manager', async () => {
  const { cluster, pass, open, kill } = await worker(5000);
  cluster.managers = ['a', 'd', 'e'];
  kill('b');
  await pass(200_000);
  expect(open()).toEqual(['a', 'd', 'e']);
});
