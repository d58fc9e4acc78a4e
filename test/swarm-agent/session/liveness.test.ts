/** Which sessions count as alive. */
import { describe, expect, test } from 'vitest';

import { beatMsOf, LIVENESS, Liveness } from '../../../src/swarm-agent/session/liveness.ts';

describe('liveness', () => {
  test('a node that was never seen is unknown while a new leader settles, then down', () => {
    const liveness = new Liveness(1000);
    expect(liveness.status('a', 1000 + LIVENESS.settleMs - 1)).toBe('unknown');
    expect(liveness.status('a', 1000 + LIVENESS.settleMs)).toBe('down');
  });

  test('unseen nodes stay unknown for up to two minutes while others reconnect to a new leader', () => {
    const liveness = new Liveness(0);
    for (let now = 0; now < 12_000; now += 500) liveness.seen(`w${now}`, now);
    // A node that was already seen may need another handshake.
    for (const id of ['late', 'w0'])
      expect([14_400, 14_500].map((now) => liveness.status(id, now))).toEqual(['unknown', 'down']);
    for (let now = 14_500; now <= 120_000; now += 500) liveness.seen(`x${now}`, now);
    expect([119_999, 120_000].map((now) => liveness.status('late', now))).toEqual(['unknown', 'down']);
  });

  test('in a large cluster, allows for a backoff that outlasts all other reconnects', () => {
    const liveness = new Liveness(0);
    liveness.lead(0, 5000);
    liveness.seen('a', 9000);
    expect([28_999, 29_000].map((now) => liveness.status('late', now))).toEqual(['unknown', 'down']);
  });

  test('gives 10,000 nodes more than two minutes to reconnect', () => {
    const liveness = new Liveness(0);
    liveness.lead(0, 10_000);
    for (let now = 0; now <= 200_000; now += 500) liveness.seen(`w${now}`, now);
    expect([199_999, 200_000].map((now) => liveness.status('late', now))).toEqual(['unknown', 'down']);
  });

  test('an open session is ready until it times out, and a closed one for a grace period', () => {
    const liveness = new Liveness(0);
    liveness.seen('a', 10_000);
    expect(liveness.status('a', 10_000 + LIVENESS.silentMs)).toBe('ready');
    expect(liveness.status('a', 10_001 + LIVENESS.silentMs)).toBe('down');
    liveness.seen('a', 20_000);
    liveness.closed('a', 21_000);
    expect(liveness.status('a', 21_000 + LIVENESS.closedMs)).toBe('ready');
    expect(liveness.status('a', 21_001 + LIVENESS.closedMs)).toBe('down');
  });

  test('a dead worker is always down within 10 s of its last heartbeat', () => {
    // The last heartbeat may come just before the session closes, which may be just before its timeout.
    expect(LIVENESS.silentMs).toBeLessThan(10_000);
    expect(LIVENESS.beatMs + LIVENESS.closedMs).toBeLessThan(10_000);
    expect(LIVENESS.settleMs).toBeLessThan(10_000);
    expect(LIVENESS.beatMs * 2).toBeLessThan(LIVENESS.silentMs);
  });

  test('lengthens the interval to cap a leader at 700 heartbeats per second, for up to 5,250 nodes', () => {
    expect([0, 2100, 2800, 5000, 10_000].map(beatMsOf)).toEqual([3000, 3000, 4000, 7143, 7500]);
    const liveness = new Liveness(0);
    liveness.seen('a', 0, 6000);
    expect([17_000, 17_001].map((now) => liveness.status('a', now))).toEqual(['ready', 'down']);
  });

  test('discards observations from an earlier term', () => {
    const liveness = new Liveness(0);
    liveness.seen('a', 10);
    liveness.lead(20, 1);
    expect(liveness.status('a', 30)).toBe('unknown');
  });
});
