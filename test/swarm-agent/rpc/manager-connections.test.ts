import { expect, onTestFinished, test } from 'vitest';

import { Harness } from '../node/harness.ts';

test('a call for a destroyed manager never reaches the manager that has its address now', async () => {
  const harness = new Harness();
  onTestFinished(() => harness.close());
  const { managers, workers } = await harness.cluster(1, 1);
  const { peers } = workers[0].agent;
  const current = {
    name: 'new0',
    id: managers[0].agent.identity.certificate.name,
    address: managers[0].endpoint.address,
  };
  const destroyed = { ...current, name: 'old0', id: 'f'.repeat(32) };
  expect(await peers.call(current, 'member.membership', {})).toMatchObject({ role: 'worker' });
  await expect(peers.call(destroyed, 'member.membership', {})).rejects.toMatchObject({
    code: 'certificate',
    machine: 'old0',
  });
});
