/** A controller with real agents on the Hetzner fake, whose clock is virtual. */
import { expect, test } from 'vitest';

import { takeRestMs } from '../../drivers/hetzner/budget.ts';
import { checkIntervalMs } from '../../src/operations/control-loop/check-interval.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { cloudFixture } from '../cli/cloud-fixture.ts';
import { hetznerFixture, range } from '../drivers/hetzner/fixture.ts';
import { never } from '../drivers/order.ts';
import { FAST_HETZNER, startHetzner } from '../fakes/hetzner/service.ts';
import { nightlyTest } from '../nightly.ts';
import { cloudWithAgents } from './cloud-with-agents.ts';

const EVERY_MS = 30_000;
const HOUR_MS = 3_600_000;

nightlyTest(
  'a controller that watches 1,000 machines uses at most a quarter of the rate limit',
  async () => {
    const { driver, fake, pace, create } = await hetznerFixture();
    // The local driver's regions stand for one location.
    const cloud = Object.assign(Object.create(driver), {
      types: async (signal) => (await driver.types(signal)).map((type) => ({ ...type, regions: null })),
    });
    const { belt, declare, tag } = cloudWithAgents(cloud);
    declare(
      "  mg: { role: manager, topology: 1/1, regions: [fsn1], size: 4gb, names: 'mg[1:3]' }\n" +
        "  web: { count: 1, regions: [fsn1], size: 4gb, names: 'web[1:3]', update: { healthy_for: 0s } }\n",
    );
    expect(await belt('apply --yes')).toMatchObject({ exit: 0 });
    // These have no agents, but each check lists them.
    expect((await create(range('node', 998), 'fsn1', tag())).ids).toHaveLength(998);
    takeRestMs();
    const before = fake.total();
    expect(before).toBeLessThan(1_400);
    let elapsedMs = 0;
    while (elapsedMs < HOUR_MS / 4) {
      expect(await belt('keep --once')).toMatchObject({ exit: 0 });
      const intervalMs = Math.max(EVERY_MS, takeRestMs());
      expect(intervalMs).toBeLessThan(120_000);
      await pace.sleep(intervalMs, never);
      elapsedMs += intervalMs;
    }
    const perHour = ((fake.total() - before) * HOUR_MS) / elapsedMs;
    expect(perHour).toBeLessThanOrEqual(3_600 / 4);
    expect(fake.throttled()).toBe(0);
  },
  180_000,
);

test('the interval grows with the requests of a check, but not after a change', async () => {
  const fake = await startHetzner({ ...FAST_HETZNER, pageSizeMax: 1 });
  const env = { HCLOUD_TOKEN: 'right', HCLOUD_ENDPOINT: fake.apiUrl };
  using fixture = cloudFixture('driver: hetzner\nallow_from: [203.0.113.7]\n', env);
  const ws = new Workspace({ cwd: fixture.folder, env: fixture.env, now: Date.now, signal: never }, SILENT, {}, 'keep');
  try {
    takeRestMs();
    expect(await fixture.belt('create', '4gb', 'node[1:12]')).toMatchObject({ exit: 0 });
    expect(await checkIntervalMs(ws, EVERY_MS)).toBe(EVERY_MS);
    await fixture.belt('ls');
    expect(await checkIntervalMs(ws, EVERY_MS)).toBeCloseTo(50_000, -1);
  } finally {
    await fake.close();
  }
});
