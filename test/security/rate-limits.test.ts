/**
 * Threat: roles that bypass the workers' rate limit. A caller without write access must not be able to overload the
 * managers. This includes readers and demoted nodes that still have a manager certificate.
 */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';

import { type CallClient, dial } from '../../src/swarm-agent/rpc/client.ts';
import { noEngine } from '../../src/swarm-agent/engine/none.ts';
import { CALLER_RATE } from '../../src/swarm-agent/rpc/limiter.ts';
import { Harness, type TestMachine } from '../swarm-agent/node/harness.ts';
import { systemClock } from '../../src/concurrency/clock.ts';

let harness: Harness;
let mg0: TestMachine;
let node0: TestMachine;
/** The number of engine requests. */
let requests = 0;
beforeAll(async () => {
  const info = async () => ((requests += 1), null);
  harness = new Harness({ engineOf: (name) => ({ ...noEngine(name), info }) });
  const { managers, workers } = await harness.cluster(1, 1);
  [mg0, node0] = [managers[0]!, workers[0]!];
});
afterAll(() => harness.close());

/** The number of calls beyond the burst, and their minimum duration when throttled, in ms. */
const EXTRA_CALLS = 40;
const THROTTLED_MS = (EXTRA_CALLS / CALLER_RATE.perSecond) * 1000 - 100;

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
    'a demoted manager with its old certificate',
    () => harness.credentials('manager', node0.agent!.identity.certificate.name),
    'member.membership',
  ],
] as const)('throttles %s', async (_who, identity, call) => {
  const client = await connect(identity());
  const startedAt = performance.now();
  for (let i = 0; i < CALLER_RATE.burst + EXTRA_CALLS; i += 1) await client.call(call, {});
  client.close();
  expect(performance.now() - startedAt).toBeGreaterThan(THROTTLED_MS);
});

test('a throttled caller cannot reset its limit by reconnecting', async () => {
  // Otherwise the limit refills while a slow machine reconnects.
  const frozenAt = systemClock.monotonic();
  const clock = vi.spyOn(systemClock, 'monotonic').mockReturnValue(frozenAt);
  onTestFinished(() => clock.mockRestore());
  const flooder = harness.credentials('reader', 'mallory');
  /** Sends the maximum number of concurrent calls, and returns how many succeed. */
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

test('a reader’s flood of calls causes only a few engine requests', async () => {
  const client = await connect(harness.credentials('reader', 'trent'));
  requests = 0;
  await Promise.all(Array.from({ length: 200 }, () => client.call('node.facts', {})));
  client.close();
  expect(requests).toBeLessThan(10);
});
