import { expect, test } from 'vitest';

import { rebuildWarnings } from '../../../src/operations/backup/rebuild/rebuild-swarm.ts';

test('warns that an unreachable node missed a rebuild only if one took place', () => {
  const unreachable = { missing: [], absent: ['mg0'], warnings: [] };
  expect(rebuildWarnings({ ...unreachable, reformed: true })).toEqual([
    expect.stringMatching(/^mg0 did not respond and missed.*belt start mg0.*belt rm mg0/),
  ]);
  expect(rebuildWarnings({ ...unreachable, reformed: false })).toEqual([]);
});
