/** belt's main job with the real CLI and agents, on the `local` driver. `test/sessions` has the variations. */
import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from './crash/crash.ts';

test('creates machines, forms and joins a swarm, and rebuilds it after quorum loss', { timeout: 600_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(() => site.end());
  const nodes = async () =>
    JSON.parse(await site.done('swarm nodes --json'))
      .map(({ name, role, status }) => `${name} ${role} ${status}`)
      .sort();
  const healthy = ['mg0 manager ready', 'mg1 manager ready', 'mg2 manager ready', 'node1 worker ready'];

  await site.done('create 512mb mg[0:2] node1 --region a,b,c');
  await site.done('swarm form 3/3 mg[0:2]');
  await site.done('swarm join mg0 node1');
  await expect.poll(nodes).toEqual(healthy);

  await site.done('rm --yes --force mg[1:2]');
  await expect.poll(async () => (await site.belt(['swarm', 'status'])).code).toBe(5);
  expect(await site.done('swarm rebuild --yes --create')).toContain('Rebuilt the swarm from the state on mg0');
  await expect.poll(nodes).toEqual(healthy);
});
