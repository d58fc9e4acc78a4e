import { test } from 'vitest';

import { runHistory } from './history.ts';

test('a stolen folder stays locked out after a restore of the first backup with its own key', () =>
  runHistory({ seed: 1, hasStore: false, steps: [['stolenComputer'], ['restore', undefined, 0]] }));
