/** Long and random histories. BELT_SEED selects others. */
import { test } from 'vitest';

import { runHistory } from './history.ts';

const FIRST = Number(process.env.BELT_SEED ?? 1);

test('a restore in the middle of a rotation ends the former CA', () =>
  runHistory({ seed: 1, hasStore: false, steps: [['loseDuringRotation']] }));

test.each([0, 1, 2, 3].map((at) => ({ seed: FIRST + at, hasStore: at % 2 === 1 })))(
  'only what belt access lists opens the cluster (seed $seed, store: $hasStore)',
  { timeout: 1_800_000 },
  (history) => runHistory(history),
);
