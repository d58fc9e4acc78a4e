/** Receivers match a `resolved` notice to its problem by ID, also across an upgrade. */
import { expect, test, vi } from 'vitest';

import { BeltError } from '../../src/errors.ts';
import { reportSwarm } from '../../src/operations/status/swarm-report.ts';
import { openChannel } from '../../src/operations/notify/channel.ts';
import { observeProblems } from '../../src/operations/control-loop/observe-problems.ts';
import { QuorumWatch } from '../../src/operations/notify/quorum-watch.ts';
import { readScaling } from '../../src/swarm/autoscaling/record.ts';
import { releasedData, releasedRecords } from '../formats/released.ts';
import { recorded } from './surface.ts';

vi.mock('../../src/operations/status/swarm-report.ts');
vi.mock('../../src/operations/notify/channel.ts');
vi.mock('../../src/swarm/autoscaling/record.ts');

async function observedIds(services) {
  const { swarm } = releasedRecords(`${releasedData('d74d8bfe').folder}/controller`);
  readScaling.mockResolvedValue({ problems: { 'group/web': 'full', 'service/shop_web': 'no metrics' } });
  reportSwarm.mockResolvedValue({
    status: { workers: { ready: 0, total: 0 }, managers: [{ name: 'node1', status: 'unreachable' }] },
    warnings: [],
    data: [{ volume: 'shop_data', services: ['shop_db'], message: 'lost' }],
    services,
  });
  return (await observeProblems({}, swarm)).problems.map(({ id }) => id);
}

test('each problem keeps its released ID', async () => {
  const ids = [
    ...(await observedIds({ error: null, unhealthy: [{ name: 'shop_db' }] })),
    ...(await observedIds({ error: 'timed out' })),
  ];

  openChannel.mockReturnValue({ settleMs: 0, send: async ({ about }) => ids.push(about.id) && null });
  let now = 0;
  const watch = new QuorumWatch({ ports: { env: {}, now: () => (now += 60_000) } });
  for (let check = 0; check < 2; check += 1) await watch.observe(new BeltError('no_quorum', 'No quorum'));

  expect([...new Set(ids)].sort()).toEqual(recorded('d74d8bfe.notices.txt'));
});
