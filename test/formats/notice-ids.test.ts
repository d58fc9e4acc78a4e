/** Receivers match a `resolved` notice to its problem by ID, also across an upgrade. */
import { expect, test, vi } from 'vitest';

import { BeltError } from '../../src/errors.ts';
import { openChannel } from '../../src/operations/notify/channel.ts';
import { QuorumWatch } from '../../src/operations/notify/quorum-watch.ts';
import { readScaling } from '../../src/swarm/autoscaling/record.ts';
import { releasedData, releasedRecords } from './released.ts';
import { observe } from '../operations/status/checked-cluster.ts';

vi.mock('../../src/workspace/cluster-credentials.ts', async (real) => ({
  ...(await real()),
  ownCertificate: () => ({ role: 'operator' }),
}));
vi.mock('../../src/operations/notify/channel.ts');
vi.mock('../../src/swarm/autoscaling/record.ts');

async function observedIds(services) {
  const { stored } = releasedRecords(`${releasedData('d74d8bfe').folder}/controller`);
  readScaling.mockResolvedValue({ problems: { 'group/web': 'full', 'service/shop_web': 'no metrics' } });
  const { problems } = await observe({
    status: { workers: { ready: 0, total: 0 }, managers: [{ name: 'node1', status: 'unreachable' }] },
    records: { groups: stored('groups') },
    data: [{ volume: 'shop_data', services: ['shop_db'], message: 'lost' }],
    services,
  });
  return problems.map(({ id }) => id);
}

test('each problem keeps its released ID', async () => {
  const ids = [
    ...(await observedIds([{ name: 'shop_db', unhealthy: { error: null }, service: { Spec: { Labels: {} } } }])),
    ...(await observedIds(new BeltError('timeout', 'timed out'))),
  ];

  openChannel.mockReturnValue({ settleMs: 0, send: async ({ about }) => ids.push(about.id) && null });
  let now = 0;
  const watch = new QuorumWatch({ ports: { env: {}, now: () => (now += 60_000) } });
  for (let check = 0; check < 2; check += 1) await watch.observe(new BeltError('no_quorum', 'No quorum'));

  expect([...new Set(ids)].sort()).toEqual([
    'autoscale/group/web',
    'autoscale/service/shop_web',
    'data/shop_data',
    'docker',
    'group/web',
    'node/node1',
    'quorum',
    'service/shop_db',
  ]);
});
