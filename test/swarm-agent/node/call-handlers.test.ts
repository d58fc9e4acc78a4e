import { afterAll, expect, test } from 'vitest';

import { Harness, leaderOf, until } from './harness.ts';

const harness = new Harness();
afterAll(() => harness.close());

test('a restarted manager follows a leader that it last knew as a worker or not at all', async () => {
  const { managers, workers } = await harness.cluster(3, 1);
  const [first, second, late] = managers as [(typeof managers)[0], (typeof managers)[0], (typeof managers)[0]];
  const worker = workers[0]!;
  const status = () => harness.client.cluster([first.endpoint], 'cluster.status', {});
  const voters = async (): Promise<number> => (await status()).managers.filter(({ voter }) => voter).length;
  await harness.stop(late);
  await until(() => leaderOf([first, second]), 'a new leader is elected');
  await harness.client.cluster([first.endpoint], 'nodes.promote', { node: worker.name });
  await until(async () => (await voters()) === 4, 'the worker is a manager');
  const outsider = await harness.machine('mg3');
  for (const leader of [worker, outsider]) {
    if (leader === outsider) await harness.join(outsider, 'manager', first);
    await until(async () => {
      await harness.client.cluster([first.endpoint], 'nodes.lead', { node: leader.name }).catch(() => undefined);
      return leaderOf([leader]);
    }, `${leader.name} leads`);
    await harness.start(late);
    const id = leader.agent!.identity.certificate.name;
    await until(() => late.agent!.manager?.group.status().leader === id, `it follows ${leader.name}`);
    await harness.stop(late);
  }
  expect(late.lines.join('\n')).not.toMatch(/bug/);
});
