import { expect, test } from 'vitest';

import { ReconcilePace } from '../../../src/swarm-agent/engine/reconcile-pace.ts';

/** Returns a function that runs a pass and measures the pause after it. */
function passes(passMs = 100, nodeCount = 1_000) {
  let now = 0;
  const pace = new ReconcilePace({ monotonic: () => now });
  return (during) => {
    pace.startPass();
    during?.(pace);
    now += passMs;
    pace.endPass(10_000, nodeCount);

    const endedAt = now;
    while (!pace.isDue) now += 100;
    return now - endedAt;
  };
}

test('a change during a pass starts the next one at once, unless passes are slow', () => {
  const pass = passes();
  expect([pass((pace) => pace.nodeChanged()), pass()]).toEqual([0, 2_000]);
  expect(passes(1_000)((pace) => pace.nodeChanged())).toBe(10_000);
});

test('a small swarm applies a change at once, also after a slow pass', () => {
  expect(passes(1_000, 4)((pace) => pace.nodeChanged())).toBe(0);
});

test('promotions shorten the pause while they make progress', () => {
  const pass = passes();
  const pending = (count) => pass((pace) => pace.setPendingPromotions(count));
  expect(Array.from({ length: 51 }, () => pending(2))).toEqual([...Array(50).fill(100), 2_000]);
  expect([pending(1), pending(0)]).toEqual([100, 2_000]);
});
