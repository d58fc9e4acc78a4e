/**
 * Class: a rule for workers that another role escapes. Whoever may not change the cluster may not keep its managers
 * busy either: a reader, and a node whose certificate still says that it is a manager.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';

import { type CallClient, dial } from '../../src/swarm-agent/rpc/client.ts';
import { noEngine } from '../../src/swarm-agent/engine/none.ts';
import { CALLER_RATE } from '../../src/swarm-agent/rpc/limiter.ts';
import { Harness, type TestMachine } from '../swarm-agent/node/harness.ts';

let harness: Harness;
let mg0: TestMachine;
let node0: TestMachine;
/** Questions to an engine. */
let asked = 0;
beforeAll(async () => {
  const info = async () => ((asked += 1), null);
  harness = new Harness({ engineOf: (name) => ({ ...noEngine(name), info }) });
  const { managers, workers } = await harness.cluster(1, 1);
  [mg0, node0] = [managers[0]!, workers[0]!];
});
afterAll(() => harness.close());

/** Calls beyond the burst, and the least time that they take where the caller is slowed down, ms. */
const BEYOND = 40;
const SLOWED_MS = (BEYOND / CALLER_RATE.perSecond) * 1000 - 100;

const connect = (identity: { key: string; cert: string }): Promise<CallClient> =>
  dial({
    address: mg0.endpoint.address,
    machine: 'mg0',
    protocol: 'belt/1',
    identity,
    roots: [harness.ca.certificate],
    verify: () => undefined,
    timeoutMs: 30_000,
  });

test.each([
  ['a reader', () => harness.credentials('reader', 'eve'), 'node.health'],
  [
    'a manager that was made a worker, by its old certificate',
    () => harness.credentials('manager', node0.agent!.identity.certificate.name),
    'member.membership',
  ],
] as const)('%s is made to pause', async (_who, identity, call) => {
  const client = await connect(identity());
  const began = performance.now();
  for (let i = 0; i < CALLER_RATE.burst + BEYOND; i += 1) await client.call(call, {});
  client.close();
  expect(performance.now() - began).toBeGreaterThan(SLOWED_MS);
});

test('who owes a long pause gets no answer by coming again', async () => {
  const flooder = harness.credentials('reader', 'mallory');
  /** As many calls as go at once; how many of them are answered. */
  const flood = async (): Promise<number> => {
    const client = await connect(flooder);
    const calls = Array.from({ length: 64 }, () => client.call('node.health', {}));
    const answered = (await Promise.allSettled(calls)).filter(({ status }) => status === 'fulfilled');
    client.close();
    return answered.length;
  };
  await Promise.all(Array.from({ length: 12 }, flood));
  expect(await flood()).toBe(0);
});

test('a reader that asks without end has no engine asked each time', async () => {
  const client = await connect(harness.credentials('reader', 'trent'));
  asked = 0;
  await Promise.all(Array.from({ length: 200 }, () => client.call('node.facts', {})));
  client.close();
  expect(asked).toBeLessThan(10);
});
