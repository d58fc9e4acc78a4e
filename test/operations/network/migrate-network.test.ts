import { expect, test } from 'vitest';

import { withEngines } from '../../../src/operations/upgrade/migrate-network.ts';

test('resumes a node whose engine had left the swarm when the migration was killed', () => {
  const rows = [
    { name: 'mg0', engine: 'docker', dockerId: 'a' },
    { name: 'node1', engine: 'docker', dockerId: null },
    { name: 'node2', engine: 'none', dockerId: null },
  ] as const;
  expect(withEngines(rows)).toEqual(['mg0', 'node1']);
});
