import { expect, onTestFinished, test } from 'vitest';

import { Harness } from '../node/harness.ts';

test('an agent asks the next manager when a known one has become a worker or another node', async () => {
  const harness = new Harness();
  onTestFinished(() => harness.close());
  const { workers } = await harness.cluster(1, 2);
  const [{ agent }, { name, endpoint }] = workers;
  const [manager] = agent.managers();
  const request = (...managers) => {
    agent.peers.renew(0);
    return agent.peers.any(managers, 'member.membership', {});
  };
  for (const stale of [
    { ...manager, name, address: endpoint.address },
    { ...manager, id: 'f'.repeat(32) },
  ]) {
    await expect(request(stale)).rejects.toMatchObject({ code: 'certificate' });
    expect(await request(stale, manager)).toMatchObject({ role: 'worker' });
  }
});
