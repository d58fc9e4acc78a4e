/** The leader's membership updates to thousands of workers: their content, lookups and size. */
import { expect, test } from 'vitest';

import { changesOf, withChanges } from '../../../src/swarm-agent/protocol/membership-changes.ts';
import type { Membership } from '../../../src/schemas/shapes.ts';
import { ownCall } from '../../../src/swarm-agent/rpc/dispatch.ts';
import { LIVENESS } from '../../../src/swarm-agent/session/liveness.ts';
import { restAfter, Sessions } from '../../../src/swarm-agent/session/sessions.ts';
import { ManualClock } from '../../clock.ts';

const manager = { id: 'a'.repeat(32), name: 'mg0', address: '10.0.0.1:2378', near: null };
const BEFORE: Membership = {
  version: 7,
  managers: [manager],
  roots: `${'root'.repeat(300)}\n`,
  revoked: { after: 0, upTo: 5, entries: [['aa', 1]] },
  role: 'worker',
  generation: 1,
  nodes: 3,
  epoch: 0,
  mesh: 6,
};

test.each<[string, Partial<Membership>, string[]]>([
  ['a node joined the mesh', { version: 9, nodes: 4, mesh: 9 }, ['version', 'nodes', 'mesh']],
  ['the same managers, looked up again', { version: 8, managers: [{ ...manager }] }, ['version']],
  ['a manager has another address', { managers: [{ ...manager, address: '10.0.0.2:2378' }] }, ['managers']],
  ['a node was revoked', { revoked: { after: 5, upTo: 8, entries: [['bb', 1]] } }, ['revoked']],
  ['the mesh was enabled', { mesh: 12 }, ['mesh']],
])('%s: sends only the changed fields', (_what, change, fields) => {
  const next = { ...BEFORE, revoked: { after: 5, upTo: 5, entries: [] }, ...change };
  const changes = changesOf(BEFORE, next);
  expect(Object.keys(changes)).toEqual(fields);
  expect(withChanges(BEFORE, changes)).toEqual(next);
});

test('looks up a change once for all workers, and sends a small delta to those that support it', () => {
  const clock = new ManualClock();
  let membership = BEFORE;
  let lookedUp = 0;
  const sessions = new Sessions({
    clock,
    memberships: {
      now: () => {
        lookedUp += 1;
        return { of: () => membership, digestOf: () => 'same', mesh: membership.mesh! };
      },
    },
    revokedAt: () => 5,
    mesh: { change: (after, upTo) => ({ epoch: 0, after, upTo, members: [] }) },
  });
  const sent = new Map<string, string[]>();
  for (let number = 0; number < 1000; number++) {
    const name = `w${number}`;
    sent.set(name, []);
    const stream = {
      send: (event: unknown) => Boolean(sent.get(name)!.push(JSON.stringify(event))),
      onNote: () => undefined,
      onClose: () => undefined,
      end: () => undefined,
    };
    const context = { ...ownCall('member.session', name, null, 0), stream };
    sessions.open({ ...context, caller: { role: 'worker', name } }, { revokedUpTo: 5 });
  }
  lookedUp = 0;
  for (let write = 8; write < 20; write++) {
    membership = { ...BEFORE, revoked: { after: 5, upTo: 5, entries: [] }, version: write, mesh: write };
    sessions.changed();
  }
  const notified = (): number => [...sent.values()].filter(({ length }) => length > 1).length;
  clock.step();
  // Notifying all workers in one turn of the event loop would delay the leader's heartbeats.
  expect(notified()).toBeLessThan(100);
  while (clock.step());
  expect(notified()).toBe(1000);
  expect(lookedUp).toBe(1);
  expect(sent.get('w1')!.slice(1)).toEqual([
    '{"changes":{"version":19,"mesh":19},"mesh":{"epoch":0,"after":6,"upTo":19,"members":[]}}',
  ]);
});

test('batches mesh changes while they arrive, and sends them soon after the last', () => {
  const clock = new ManualClock();
  let mesh = 6;
  const sessions = new Sessions({
    clock,
    memberships: { now: () => ({ of: () => ({ ...BEFORE, mesh }), digestOf: () => 'same', mesh }) },
    revokedAt: () => 5,
    mesh: { change: (after, upTo) => ({ epoch: 0, after, upTo, members: [] }) },
  });
  const notifiedAt: number[] = [];
  for (let number = 0; number < 1000; number++) {
    const send = (event: object): boolean => Boolean(number === 0 && 'mesh' in event && notifiedAt.push(clock.time));
    const stream = { send, onNote: () => undefined, onClose: () => undefined, end: () => undefined };
    const context = { ...ownCall('member.session', `w${number}`, null, 0), stream };
    sessions.open(context, { revokedUpTo: 5 });
  }
  for (let at = 0; at < 2500; at += 250) {
    clock.after(at, () => {
      mesh += 1;
      sessions.changed();
    });
  }
  while (clock.step());
  // Immediately, then at an interval of 2 ms per worker, and one second after the last change.
  expect(notifiedAt.map((at) => Math.round(at / 500) * 500)).toEqual([0, 2000, 3500]);
});

test.each([
  [0, 100],
  [5, 100],
  [50, 450],
  [200, 1800],
  [5000, 2000],
])('after a round of %d ms, updates pause for %d ms', (took, pauseMs) => {
  expect(restAfter(took)).toBe(pauseMs);
});

/** Sessions with a fixed membership. `open` returns the messages sent to a worker and its heartbeat function. */
function fixedSessions(clock: ManualClock): {
  sessions: Sessions;
  open: (name: string) => { sent: object[]; beat(): void };
} {
  const sessions = new Sessions({
    clock,
    memberships: { now: () => ({ of: () => BEFORE, digestOf: () => 'same', mesh: BEFORE.mesh! }) },
    revokedAt: () => 5,
    mesh: { change: () => null },
  });
  const open = (name: string) => {
    const sent: object[] = [];
    let note: (body: unknown) => void = () => undefined;
    const stream = {
      send: (event: unknown) => Boolean(sent.push(event as object)),
      onNote: (handler: typeof note) => void (note = handler),
      onClose: () => undefined,
      end: () => undefined,
    };
    const context = { ...ownCall('member.session', name, null, 0), stream };
    sessions.open({ ...context, caller: { role: 'worker', name } }, { revokedUpTo: 5 });
    return { sent, beat: () => note({ version: 7 }) };
  };
  return { sessions, open };
}

test('answers every second heartbeat, which is within the worker’s timeout', () => {
  const clock = new ManualClock();
  const { sent, beat } = fixedSessions(clock).open('w');
  const receivedAt: number[] = [];
  for (; clock.time <= 8 * LIVENESS.beatMs; clock.time += LIVENESS.beatMs) {
    beat();
    while (receivedAt.length < sent.length) receivedAt.push(clock.time);
  }
  expect(sent).toEqual([{ membership: BEFORE }, {}, {}, {}, {}]);
  expect(receivedAt).toEqual([0, 1, 2, 3, 4].map((at) => at * 2 * LIVENESS.beatMs));
  expect(2 * LIVENESS.beatMs).toBeLessThan(LIVENESS.leaveMs);
});

test('lengthens the heartbeat interval and the timeout for thousands of workers', () => {
  const clock = new ManualClock();
  const { sessions, open } = fixedSessions(clock);
  const [worker] = Array.from({ length: 4200 }, (_, number) => open(`w${number}`));
  const { sent, beat } = worker!;
  const notified: object[][] = [];
  for (clock.time = 6000; clock.time <= 30_000; clock.time += 6000) {
    beat();
    notified.push(sent.splice(0));
  }
  expect(notified).toEqual([[{ membership: BEFORE }, { beatMs: 6000 }], [], [{}], [], [{}]]);
  expect([30_000, 47_000, 47_001].map((now) => sessions.liveness.status('w0', now))).toEqual([
    'ready',
    'ready',
    'down',
  ]);
});

test('redirects thousands of workers to the next leader in batches, and answers heartbeats meanwhile', () => {
  const clock = new ManualClock();
  const { sessions, open } = fixedSessions(clock);
  const workers = Array.from({ length: 2000 }, (_, number) => open(`w${number}`));
  const redirected = (): number => workers.filter(({ sent }) => sent.some((event) => 'leader' in event)).length;
  void sessions.dismiss(manager);
  expect(redirected()).toBe(50);
  while (clock.time < 5000) clock.step();
  expect(redirected()).toBeLessThan(1500);
  workers[1999]!.beat();
  expect(workers[1999]!.sent.slice(1)).toEqual([{}]);
  while (clock.step());
  expect(redirected()).toBe(2000);
});

test('a burst of session requests is answered in order over many turns of the event loop', async () => {
  const sessions = new Sessions({
    clock: new ManualClock(),
    memberships: { now: () => ({ of: () => BEFORE, digestOf: () => 'same', mesh: null }) },
    revokedAt: () => 5,
    mesh: { change: () => null },
  });
  const workers = Array.from({ length: 1000 }, (_, number) => `w${number}`);
  const admitted: string[] = [];
  for (const id of workers) void sessions.admit(id).then(() => admitted.push(id));
  const perTurn: number[] = [];
  while (admitted.length < workers.length) {
    const before = admitted.length;
    await new Promise(setImmediate);
    perTurn.push(admitted.length - before);
  }
  expect(admitted).toEqual(workers);
  expect(Math.max(...perTurn)).toBeLessThanOrEqual(100);
});

test('session requests wait for the election, and then give way to pending writes', async () => {
  const raft = { hasLeader: false, isWriting: true, nodes: 5000 };
  const sessions = new Sessions({ clock: new ManualClock(), raft: () => raft } as never);
  let admitted = 0;
  for (let number = 0; number < 1000; number += 1) void sessions.admit(`w${number}`).then(() => (admitted += 1));
  const inOneTurn = async () => {
    const before = admitted;
    await new Promise(setImmediate);
    return admitted - before;
  };
  expect(await inOneTurn()).toBe(0);
  raft.hasLeader = true;
  sessions.changed();
  await inOneTurn();
  expect(await inOneTurn()).toBe(5);
  raft.isWriting = false;
  expect(await inOneTurn()).toBe(50);
});

test('a session request is answered if no leader is elected', async () => {
  const clock = new ManualClock();
  const sessions = new Sessions({ clock, raft: () => ({ hasLeader: false, nodes: 5000 }) } as never);
  const [began, admitted] = [clock.monotonic(), sessions.admit('w')];
  clock.step();
  await admitted;
  expect(clock.monotonic() - began).toBe(750);
});
