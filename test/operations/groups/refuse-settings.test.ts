/** The rules for the members of other networks count towards a cloud's limit, which no single key shows. */
import { expect, test, vi } from 'vitest';

import { refuseSettings } from '../../../src/operations/apply/refuse-settings.ts';

vi.mock('../../../src/state/cluster.ts', async (real) => ({ ...(await real()), clusterExists: () => true }));
vi.mock('../../../src/workspace/network/network-plan.ts', async (real) => ({
  ...(await real()),
  planCluster: async () => ({ plan: { refusals: [{ code: 'rule_limit', message: 'Too many rules' }] } }),
}));

const ws = { cluster: () => ({ state: { machines: { mg0: { driver: 'ec2' } } } }) };
const configuration = [{ key: 'members_from', becomes: 'listed' }];

test("a key that exceeds the cloud's limit of rules is refused", async () => {
  await expect(refuseSettings(ws, { configuration, steps: [] })).rejects.toMatchObject({ code: 'config' });
});

test('a plan that destroys machines may end below the limit', async () => {
  const steps = [{ do: 'destroy', on: ['node1'] }];
  await expect(refuseSettings(ws, { configuration, steps })).resolves.toBeUndefined();
});
