/** Limits concurrent joins to Docker's swarm, and queues the rest. */
import { expect, test } from 'vitest';

import { JoinQueue } from '../../../src/swarm-agent/engine/join-queue.ts';
import { JoinWindow, windowFor } from '../../../src/swarm-agent/engine/join-window.ts';
import type { RaftGroup } from '../../../src/swarm-agent/member/group.ts';
import { ManualClock } from '../../clock.ts';

test.each([
  // The leader's commit latency in ms, and the number of concurrent joins.
  [5, 500],
  [25, 100],
  [250, 10],
  [5000, 4],
])('a leader that commits in %d ms admits %d concurrent joins', (commitMs, engines) => {
  expect(windowFor(commitMs)).toBe(engines);
});

test('uses the fastest recent commit, because the others queued behind joins', () => {
  const joins = new JoinWindow();
  let last = 0;
  const admitted = (): number => {
    for (let count = 0; ; count += 1) if (!joins.tryAdmit(`n${(last += 1)}`, 0)) return count;
  };
  expect(admitted()).toBe(16);
  for (const tookMs of [400, 50, 100, 150]) joins.committed(tookMs);
  expect(admitted()).toBe(50 - 16);
  for (let at = 0; at < 8; at += 1) joins.committed(400);
  expect(admitted()).toBe(0);
});

/**
 * Simulates `nodes` joins, and returns the total time and the slowest join in ms. Each join takes three sequential
 * commits, which matches measurements: 100 concurrent joins take five times as long as 20.
 */
function simulateJoins(
  nodes: number,
  commitMs: number,
  joins: JoinWindow | null,
): { allMs: number; slowestMs: number } {
  // The admission time of each join.
  const startedAt: number[] = [];
  let [now, slowestMs] = [0, 0];
  // Labeling the leader's own node provides the first sample.
  joins?.committed(commitMs);
  for (let done = 0; done < nodes; done += 1) {
    while (startedAt.length < nodes && (joins?.tryAdmit(`n${startedAt.length}`, now) ?? true)) startedAt.push(now);
    now += 3 * commitMs;
    slowestMs = Math.max(slowestMs, now - startedAt[done]!);
    joins?.ended(`n${done}`);
    joins?.committed(commitMs);
  }
  return { allMs: now, slowestMs };
}

test.each([1, 10, 100, 1000])('a leader that commits in %d ms is never idle, and no join times out in Docker', (ms) => {
  const unthrottled = simulateJoins(10_000, ms, null);
  expect(unthrottled.slowestMs).toBeGreaterThan(20_000);
  const throttled = simulateJoins(10_000, ms, new JoinWindow());
  expect(throttled.allMs).toBe(unthrottled.allMs);
  expect(throttled.slowestMs).toBeLessThan(15_000);
});

test('admits waiting engines in turn, requeues a failed one, and expires an unresponsive one', async () => {
  const clock = new ManualClock();
  const tables = { swarm: {}, nodes: { has: (node: string) => node !== 'gone' } };
  const group = { state: { tables } } as unknown as RaftGroup;
  const queue = new JoinQueue({ clock, group, mayJoin: (node) => node !== 'cut' });
  const reported: string[] = [];
  const requestJoin = (node: string): void =>
    void queue.mayJoin(node).then((isAdmitted) => reported.push(`${node} ${isAdmitted}`));
  for (let at = 0; at < 16; at += 1) requestJoin(`n${at}`);
  await clock.pass(0);
  expect(reported.splice(0)).toEqual(Array.from({ length: 16 }, (_, at) => `n${at} true`));
  requestJoin('a');
  await clock.pass(1000);
  expect(reported).toEqual([]);
  queue.joined('n0');
  await clock.pass(0);
  expect(reported.splice(0)).toEqual(['a true']);
  expect(await Promise.all([queue.mayJoin('passed on', false), clock.pass(0)])).toEqual([false, undefined]);
  requestJoin('b');
  requestJoin('n1');
  await clock.pass(0);
  expect(reported.splice(0)).toEqual(['b true', 'n1 false']);
  requestJoin('n1');
  await clock.pass(3000);
  expect(reported.splice(0)).toEqual(['n1 false']);
  await clock.pass(57_000);
  requestJoin('n1');
  await clock.pass(0);
  expect(reported.splice(0)).toEqual(['n1 true']);
  requestJoin('cut');
  requestJoin('gone');
  await clock.pass(0);
  expect(reported).toEqual(['cut false', 'gone false']);
});
