import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';

import { savePlacements, readPlacements, type Placement } from '../../../src/swarm/records/placements.ts';
import { notesInMemory } from './notes-in-memory.ts';

test('stores the placements for recreating 500 of 5,000 nodes at once', async () => {
  const placementAt = (at: number): Placement => ({
    id: createHash('md5').update(String(at)).digest('hex'),
    ...{ driver: 'ec2', size: 't3.large', spot: false, region: 'eu-west-1', datacenter: 'ec2:eu-west-1/a' },
    ...{ privateIpv4: `10.0.${at >> 8}.${at & 255}`, manages: false, labels: { tier: 'web' } },
  });
  const placements = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`web${at}`, placementAt(at)]));
  const swarm = notesInMemory();
  await savePlacements(swarm, placements);
  expect(await readPlacements(swarm)).toEqual(placements);
});
