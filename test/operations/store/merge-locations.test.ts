import { expect, test } from 'vitest';

import { locationDigests } from '../../../src/operations/store/location.ts';
import { mergeLocations } from '../../../src/operations/store/merge-locations.ts';

const generation = (number) => ({ number, id: `${number}`.repeat(8), startedAt: number, hasAliases: false });

/** A restore's own record has its generation until the managers know it. */
function location({ manager, epoch, restoring = null }) {
  return {
    state: { machines: {}, hostKeys: {} },
    agents: {
      managers: [{ name: 'mg0', id: manager, address: '10.0.0.1:2378' }],
      epoch,
      ...{ keys: {}, destroyed: [], revoked: [], revokedOperators: [], shutOut: {} },
    },
    facts: {},
    deferred: [],
    restore: restoring && { backup: 'b', generation: generation(restoring) },
  };
}

const lost = location({ manager: 'lost', epoch: 1001 });
const begun = location({ manager: 'lost', epoch: 1001, restoring: 3 });
const restored = location({ manager: 'restored', epoch: 1000, restoring: 3 });
const ended = location({ manager: 'restored', epoch: 1000 });
const rebuilt = location({ manager: 'rebuilt', epoch: 1002 });
const replaced = location({ manager: 'replaced', epoch: 1001 });

test.each([
  ['a restored swarm replaces a lost one with a higher epoch', { base: begun, own: restored, stored: begun }, restored],
  ['the end of a restore reaches the store', { base: begun, own: ended, stored: begun }, ended],
  ['the end of a restore reaches a folder', { base: begun, own: begun, stored: ended }, ended],
  ['a folder that has changed nothing follows the store', { base: lost, own: lost, stored: replaced }, replaced],
  ['a newer generation wins if both have changed', { base: lost, own: rebuilt, stored: restored }, restored],
  ['a higher epoch wins within a generation', { base: lost, own: replaced, stored: rebuilt }, rebuilt],
  ['a folder without a base follows the store', { base: null, own: lost, stored: replaced }, replaced],
])('%s', (_title, { base, own, stored }, expected) => {
  const { agents, restore } = mergeLocations({ own, stored, base: base && locationDigests(base), nowMs: 0 });
  expect({ agents, restore }).toEqual({ agents: expected.agents, restore: expected.restore });
});
