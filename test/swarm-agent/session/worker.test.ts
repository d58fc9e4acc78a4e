import { setImmediate as turn } from 'node:timers/promises';

import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import type { ManagerAddress } from '../../../src/schemas/shapes.ts';
import type { CallClient } from '../../../src/swarm-agent/rpc/client.ts';
import type { ManagerConnections } from '../../../src/swarm-agent/rpc/manager-connections.ts';
import { LIVENESS } from '../../../src/swarm-agent/session/liveness.ts';
import { WorkerSession } from '../../../src/swarm-agent/session/worker.ts';
import { ManualClock } from '../../clock.ts';

const leader = { id: 'a', name: 'mg0', address: 'mg0:2378' } as ManagerAddress;

/** A session whose connection attempts the test completes manually. */
function startSession(membership = null, managers = [leader]) {
  const timeouts = [];
  const events: string[] = [];
  const dials: Array<{ name: string; signal: AbortSignal; timeoutMs: number; open: () => void; fail: () => void }> = [];
  const connection = (name: number): CallClient => {
    const onClose: Array<(why: BeltError) => void> = [];
    return {
      nextId: 1,
      onClose: (handler: (why: BeltError) => void) => onClose.push(handler),
      close: () => (
        events.push(`${name} closes`),
        onClose.splice(0).forEach((listener) => void listener(new BeltError('unreachable', 'closed')))
      ),
      call: (_name, _params, { timeoutMs }) => {
        events.push(`session on ${name}`);
        timeouts.push(timeoutMs);
        return Promise.resolve({ leader });
      },
      note: () => undefined,
    } as unknown as CallClient;
  };
  const dial: ManagerConnections['dial'] = (manager, signal, { timeoutMs } = { timeoutMs: 0 }) =>
    new Promise((resolve, reject) => {
      const name = dials.length + 1;
      dials.push({
        name: manager.name,
        signal,
        timeoutMs,
        open: () => resolve(connection(name)),
        fail: () => reject(new BeltError('unreachable', 'no answer')),
      });
    });
  const clock = new ManualClock();
  const session = new WorkerSession({
    clock,
    random: () => 0,
    peers: { dial } as unknown as ManagerConnections,
    managers: () => managers,
    membership: () => membership,
    self: () => ({ address: 'node0:2378', agentVersion: '0', engine: 'none' }),
    onMembership: () => undefined,
    onMesh: () => undefined,
    onState: () => undefined,
  });
  return { clock, session, dials, events, timeouts };
}

test('connects with a renewed certificate before closing the old connection', async () => {
  const { session, dials, events } = startSession();
  dials[0]!.open();
  await turn();
  session.renew();
  await turn();
  expect([events, session.current()?.manager]).toEqual([['session on 1'], 'a']);
  // The key changes once more before the leader has answered.
  session.renew();
  dials[1]!.open();
  dials[2]!.open();
  await turn();
  expect(events.filter((line) => !line.endsWith('closes'))).toEqual(['session on 1', 'session on 3']);
  expect(events).toContain('2 closes');
  await session.stop();
});

test('keeps the session if the new connection fails', async () => {
  const { session, dials, events } = startSession();
  dials[0]!.open();
  await turn();
  session.renew();
  dials[1]!.fail();
  await turn();
  expect([events, session.current()?.manager]).toEqual([['session on 1'], 'a']);
  await session.stop();
});

test('a small cluster skips an offline manager quickly, and waits longer if none responds', async () => {
  const { clock, session, dials } = startSession();
  dials[0]!.fail();
  await turn();
  clock.step();
  await turn();
  const [first, second] = dials.map(({ timeoutMs }) => timeoutMs);
  // An election takes at least 0.3 s, and the worker may first dial another manager that is also offline.
  expect(LIVENESS.leaveMs + first! + 100).toBeLessThan(300 + LIVENESS.settleMs);
  expect(second).toBe(4000);
  void session.stop();
  dials[1]!.fail();
});

test.each([
  [10, 5_000],
  [5_000, 15_000],
])('one of %i nodes waits %i ms for its session after a handshake', async (nodes, ms) => {
  const { session, dials, timeouts } = startSession({ nodes, revoked: { upTo: 0 } });
  dials[0].open();
  await turn();
  expect(timeouts).toEqual([ms]);
  await session.stop();
});

test('finds the leader before it would be reported as down, although a hung manager is dialed first', async () => {
  const hung = { id: 'b', name: 'mg1', address: 'mg1:2378' } as ManagerAddress;
  const { clock, session, dials } = startSession({ nodes: 8, revoked: { upTo: 0 } }, [hung, leader]);
  const startedAt = clock.monotonic();
  clock.step();
  await turn();
  expect(dials.map(({ name }) => name)).toEqual(['mg1', 'mg0']);

  dials[1].open();
  await turn();
  expect(session.current()?.manager).toBe('a');
  expect(clock.monotonic() - startedAt).toBeLessThan(LIVENESS.settleMs / 4);
  expect(dials[0].signal.aborted).toBe(true);
  await session.stop();
});

test('a slow leader gets its whole time for one handshake', async () => {
  const { clock, session, dials, events } = startSession();
  while (clock.monotonic() < 10_000) {
    clock.step();
    await turn();
  }
  expect(dials).toHaveLength(1);
  expect(dials[0].signal.aborted).toBe(false);

  dials[0].open();
  await turn();
  clock.step();
  await turn();
  expect(events).toEqual(['session on 1']);
  await session.stop();
});

test('a slow dial is not used after the certificate has changed', async () => {
  const { clock, session, dials, events } = startSession();
  clock.step();
  await turn();
  dials[0].open();
  session.renew();
  clock.step();
  await turn();

  dials[1].open();
  await turn();
  expect(events).toEqual(['1 closes', 'session on 2']);
  await session.stop();
});
