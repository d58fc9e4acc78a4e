import { expect, test } from 'vitest';

import { lockOutSteps } from '../../../src/planning/adoption/lock-out.ts';

test.each([
  { hasEngines: true, hasAutolock: true, isListed: true },
  { hasEngines: true, hasAutolock: null, isListed: true },
  { hasEngines: true, hasAutolock: false, isListed: false },
  { hasEngines: false, hasAutolock: null, isListed: false },
])('lists the unlock key unless there is certainly none: %j', ({ isListed, ...docker }) => {
  const steps = lockOutSteps({ absent: [], holders: [], knowsSshKey: true, ...docker });
  expect(JSON.stringify(steps).includes('unlock-key --rotate')).toBe(isListed);
});
