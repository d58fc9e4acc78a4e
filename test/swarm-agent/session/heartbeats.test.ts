/** How long a worker stays connected to an unresponsive leader. */
import { expect, test } from 'vitest';

import { startHeartbeats } from '../../../src/swarm-agent/session/heartbeats.ts';
import { LIVENESS } from '../../../src/swarm-agent/session/liveness.ts';
import { HandClock } from '../../clock.ts';

const { beatMs, leaveMs, settleMs } = LIVENESS;

/** Sends heartbeats until the worker disconnects. Returns a live log of events with their times. */
function runHeartbeats(clock: HandClock, heardAt: () => number, everyMs: number = beatMs): string[] {
  const done: string[] = [];
  const note = (what: string) => (): void => void done.push(`${what} ${clock.time}`);
  startHeartbeats({ clock, heardAt, beatMs: () => everyMs, beat: note('beat'), leave: note('leave') });
  return done;
}

test('leaves an unresponsive leader before the next leader marks any node as down', () => {
  const clock = new HandClock();
  const done = runHeartbeats(clock, () => 0);
  while (clock.step());
  expect(done).toEqual([1, 2, 3].map((at) => `beat ${at * beatMs}`).concat(`leave ${leaveMs}`));
  expect(leaveMs).toBeLessThan(settleMs);
});

test('doubles the timeout when the heartbeat interval doubles', () => {
  const clock = new HandClock();
  const done = runHeartbeats(clock, () => 0, 2 * beatMs);
  while (clock.step());
  expect(done).toEqual([2, 4, 6].map((at) => `beat ${at * beatMs}`).concat(`leave ${2 * leaveMs}`));
});

test('a stalled worker reads pending messages before it times out', () => {
  const clock = new HandClock();
  let lastContact = 0;
  const done = runHeartbeats(clock, () => lastContact);
  clock.time = 30_000;
  clock.step();
  lastContact = 30_001;
  clock.step();
  expect(done).toEqual(['beat 30000', `beat ${30_000 + beatMs}`]);
});

test('a worker that stalls repeatedly still leaves an unresponsive leader', () => {
  const clock = new HandClock();
  const done = runHeartbeats(clock, () => 0);
  do clock.time += 2 * beatMs;
  while (clock.step());
  expect(done).toEqual([`beat ${2 * beatMs}`, `beat ${4 * beatMs}`, `leave ${6 * beatMs}`]);
});

test('does nothing after it is stopped', () => {
  const clock = new HandClock();
  const never = (): never => expect.unreachable();
  startHeartbeats({ clock, heardAt: () => 0, beatMs: () => beatMs, beat: never, leave: never })();
  expect(clock.step()).toBe(false);
});
