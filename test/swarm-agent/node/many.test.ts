/** Many workers on one leader: joined in bulk, heard by their sessions, and found again when the leader dies. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';

import { afterEach, beforeEach, expect, test } from 'vitest';

import { Harness, leaderOf, until } from './harness.ts';

const WORKERS = 100;

let harness: Harness;
beforeEach(() => {
  harness = new Harness();
});
afterEach(() => harness.close());

test(`${WORKERS} workers join in bulk, one dies and is seen to, and all find the next leader`, async () => {
  const { managers, workers } = await harness.cluster(3, WORKERS);
  const [mg0] = managers;
  const ready = async (via = mg0!) =>
    (await harness.nodes(via)).filter(({ role, status }) => role === 'worker' && status === 'ready').length;
  await until(async () => (await ready()) === WORKERS, 'all are ready', 30_000);

  await harness.stop(workers[7]!);
  await until(
    async () => (await harness.nodes(mg0!)).find(({ name }) => name === 'node7')?.status === 'down',
    'node7 is down',
    30_000,
  );
  await harness.start(workers[7]!);
  await until(async () => (await ready()) === WORKERS, 'node7 is back', 30_000);

  const old = leaderOf(managers)!;
  await harness.stop(old);
  const leader = await until(() => leaderOf(managers.filter((machine) => machine !== old)), 'a new leader', 30_000);
  await until(async () => (await ready(leader).catch(() => 0)) === WORKERS, 'all have found it', 30_000);
});

test('a join that is repeated is the same node; a machine made anew takes its dead namesake’s place, a living one’s not', async () => {
  const {
    managers: [mg0],
    workers: [node0],
  } = await harness.cluster(1, 1);
  const id = node0!.agent!.identity.certificate.name;
  const again = await harness.client.call(node0!.endpoint, 'node.join', {
    managers: [mg0!.endpoint.address],
    token: await harness.token('worker', mg0!),
  });
  expect(again).toEqual({ id, role: 'worker', already: true });
  const twin = await harness.machine('node0');
  await expect(harness.join(twin, 'worker', mg0!)).rejects.toMatchObject({
    code: 'refused',
    message: expect.stringContaining('node0 is already a node of this cluster') as string,
  });
});

/** Connections that anything in this process makes during `act`. */
async function dialedDuring(act: () => Promise<unknown>): Promise<number> {
  let dialed = 0;
  const count = (message: unknown): void =>
    void (message as { socket: Socket }).socket.once('connect', () => (dialed += 1));
  subscribe('net.client.socket', count);
  try {
    await act();
  } finally {
    unsubscribe('net.client.socket', count);
  }
  return dialed;
}

/**
 * All agents share one event loop here. On a busy machine it can stall for longer than the default election timeout,
 * and the election that follows opens connections that these tests do not expect.
 */
async function withoutStrayElections() {
  await harness.close();
  harness = new Harness({ raft: { electionMsMin: 2_000 } });
}

test('a joiner asks one manager and goes from there to the leader: two connections, whoever leads', async () => {
  await withoutStrayElections();
  const { managers } = await harness.cluster(3);
  const follower = managers.find((machine) => machine !== leaderOf(managers))!;
  const joiners = await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map((name) => harness.machine(name)));
  const token = await harness.token('worker', follower);
  // The operator's own connection to each machine and the followers' to the leader are made before.
  for (const { endpoint } of joiners) await harness.client.call(endpoint, 'node.health', {});
  const dialed = await dialedDuring(async () => {
    for (const { endpoint } of joiners)
      await harness.client.call(endpoint, 'node.join', { managers: [follower.endpoint.address], token });
  });
  expect(dialed).toBe(2 * joiners.length);
});

test.each(['is handed on', 'stops'])('where the leader %s, each worker goes straight to the next one', async (how) => {
  await withoutStrayElections();
  const { managers, workers } = await harness.cluster(3, 12);
  const old = leaderOf(managers)!;
  const next = managers.find((machine) => machine !== old)!;
  const found = (): boolean => {
    const id = leaderOf(managers)?.agent?.identity.certificate.name;
    return (
      id !== old.agent?.identity.certificate.name &&
      workers.every(({ agent }) => agent?.session?.current()?.manager === id)
    );
  };
  const dialed = await dialedDuring(async () => {
    if (how === 'stops') await harness.stop(old);
    else await harness.client.cluster([old.endpoint], 'nodes.lead', { node: next.name });
    await until(found, 'all have found it', 30_000);
  });
  // One is the operator's, or the managers' own.
  expect(dialed).toBeLessThanOrEqual(workers.length + 1);
});
