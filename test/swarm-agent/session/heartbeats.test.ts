/** How long a worker stays connected to an unresponsive leader. */
import { expect, test } from 'vitest';

import { startHeartbeats } from '../../../src/swarm-agent/session/heartbeats.ts';
import { LIVENESS } from '../../../src/swarm-agent/session/liveness.ts';
import { ManualClock } from '../../clock.ts';

const { beatMs, leaveMs, settleMs } = LIVENESS;

/** Sends heartbeats until the worker disconnects. Returns a live log of events with their times. */
function runHeartbeats(clock: ManualClock, lastContactAt: () => number, everyMs: number = beatMs): string[] {
  const events: string[] = [];
  const note = (what: string) => (): void => void events.push(`${what} ${clock.time}`);
  startHeartbeats({
    clock,
    lastMessageAt: lastContactAt,
    beatMs: () => everyMs,
    sendHeartbeat: note('beat'),
    onTimeout: note('leave'),
  });
  return events;
}

test('leaves an unresponsive leader before the next leader marks any node as down', () => {
  const clock = new ManualClock();
  const events = runHeartbeats(clock, () => 0);
  while (clock.step());
  expect(events).toEqual([1, 2, 3].map((at) => `beat ${at * beatMs}`).concat(`leave ${leaveMs}`));
  expect(leaveMs).toBeLessThan(settleMs);
});

test('doubles the timeout when the heartbeat interval doubles', () => {
  const clock = new ManualClock();
  const events = runHeartbeats(clock, () => 0, 2 * beatMs);
  while (clock.step());
  expect(events).toEqual([2, 4, 6].map((at) => `beat ${at * beatMs}`).concat(`leave ${2 * leaveMs}`));
});

test('a stalled worker reads pending messages before it times out', () => {
  const clock = new ManualClock();
  let lastContact = 0;
  const events = runHeartbeats(clock, () => lastContact);
  clock.time = 30_000;
  clock.step();
  lastContact = 30_001;
  clock.step();
  expect(events).toEqual(['beat 30000', `beat ${30_000 + beatMs}`]);
});

test('a worker that stalls repeatedly still leaves an unresponsive leader', () => {
  const clock = new ManualClock();
  const events = runHeartbeats(clock, () => 0);
  do clock.time += 2 * beatMs;
  while (clock.step());
  expect(events).toEqual([`beat ${2 * beatMs}`, `beat ${4 * beatMs}`, `leave ${6 * beatMs}`]);
});

test('does nothing after it is stopped', () => {
  const clock = new ManualClock();
  const never = (): never => expect.unreachable();
  startHeartbeats({ clock, lastMessageAt: () => 0, beatMs: () => beatMs, sendHeartbeat: never, onTimeout: never })();
  expect(clock.step()).toBe(false);
});
