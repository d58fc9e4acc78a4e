/** How a connection ends: whoever is sent away while a call is under way hears how that ended, or that nobody knows. */
import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { CallClient } from '../../../src/swarm-agent/rpc/client.ts';
import type { HandlerOf } from '../../../src/swarm-agent/rpc/dispatch.ts';
import { callMemories } from '../../../src/swarm-agent/rpc/call-memory.ts';
import { refuse, serveCalls, type Served } from '../../../src/swarm-agent/rpc/server.ts';
import { ManualClock } from '../../clock.ts';

/** A client and the agent's end of its connection; `clock` is the agent's. */
function connected() {
  const [ours, theirs] = duplexPair();
  const begun = Promise.withResolvers<void>();
  const answer = Promise.withResolvers<{ changed: boolean }>();
  const handlerOf = (() => () => {
    begun.resolve();
    return answer.promise;
  }) as unknown as HandlerOf;
  const clock = new ManualClock();
  const served: Served = serveCalls(
    theirs as unknown as TLSSocket,
    { role: 'operator', name: 'anna' },
    '01',
    3_600_000,
    {
      clock,
      handlerOf,
      recheck: (caller) => caller,
      charge: () => 0,
      memory: callMemories(),
      onBug: () => undefined,
    },
  );
  const client = new CallClient(ours as unknown as TLSSocket, 'mg0');
  const label = () => client.call('nodes.label', { node: 'mg0', set: { a: '1' } });
  return { served, client, label, begun: begun.promise, answer, clock };
}

const WHY = new BeltError('certificate', 'the certificate of operator anna has run out');

test('sent away while a write is under way: its answer comes first, then the reason', async () => {
  const { served, client, label, begun, answer } = connected();
  const write = label();
  await begun;
  served.end(WHY);
  answer.resolve({ changed: true });
  expect(await write).toEqual({ changed: true });
  const closed = await new Promise<BeltError>((resolve) => client.onClose(resolve));
  expect(closed).toMatchObject({ code: 'certificate', message: WHY.message });
});

test('a write that outlasts the grace has an unknown outcome, for it may still happen', async () => {
  const { served, label, begun, clock } = connected();
  const write = label();
  await begun;
  served.end(WHY);
  while (clock.step(9_999));
  await expect(write).rejects.toMatchObject({ code: 'outcome_unknown' });
});

test('a call that came after the reason was never begun', async () => {
  const { served, client, label } = connected();
  served.end(WHY);
  await expect(label()).rejects.toMatchObject({ code: 'certificate' });
  expect(client.open).toBe(false);
});

test('ten thousand nodes with many labels are one answer', async () => {
  const { client, answer } = connected();
  const lines = Array.from({ length: 10_000 }, () => 'n'.repeat(800));
  answer.resolve({ lines } as never);
  expect((await client.call('node.logs', {})).lines).toHaveLength(lines.length);
});

test('who is refused and keeps the connection open is cut off', async () => {
  const [ours, theirs] = duplexPair();
  ours.resume();
  refuse(theirs as unknown as TLSSocket, WHY, 1);
  await once(theirs, 'close');
});
