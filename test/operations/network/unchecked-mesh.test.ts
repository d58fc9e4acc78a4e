/** The probes inside the mesh require the managers' list of nodes. */
import { expect, test, vi } from 'vitest';

import { BeltError, NO_SWARM } from '../../../src/errors.ts';
import { checkFlows, hasPassed } from '../../../src/operations/network/check-flows.ts';

vi.mock('../../../src/workspace/swarm-session.ts', () => ({ withSwarm: (ws, _cluster, act) => act(ws.swarm) }));
vi.mock('../../../src/workspace/network/network-plan.ts', () => ({
  planCluster: async () => ({ places: [], plan: { kind: 'mesh' } }),
}));
vi.mock('../../../src/workspace/network/network-settings.ts', () => ({ networkSettings: () => ({ rules: {} }) }));
vi.mock('../../../src/swarm/network/read-network.ts', () => ({ readNetwork: async () => ({ mtu: {} }) }));
vi.mock('../../../src/operations/hosts/open-firewalls.ts', () => ({ readRemedies: async () => () => [] }));

/** Every flow that is probed passes. */
const checkWith = (failure) =>
  checkFlows({
    signal: new AbortController().signal,
    swarm: { cluster: () => Promise.reject(failure) },
    cluster: () => ({}),
    settings: async () => ({}),
    during: async () => [
      { results: [], silent: [] },
      { reached: 3, silent: [] },
    ],
  });

test('the check has not passed if the managers did not list the nodes', async () => {
  await expect(checkWith(new BeltError('no_quorum', 'No quorum'))).rejects.toMatchObject({ code: 'no_quorum' });
});

test('machines without a swarm have no traffic inside the mesh', async () => {
  expect(hasPassed(await checkWith(new BeltError('usage', 'No swarm', { reason: NO_SWARM })))).toBe(true);
});
