/** A machine that was rebuilt in place keeps its name and address, but has lost its node state. */
import { globSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { createDriver } from '../../drivers/local/driver.ts';
import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
afterAll(() => site.end());

async function rebuild(name) {
  const records = globSync(path.join(site.env.BELT_LOCAL_HOME, '**/machine.json'));
  const folder = path.dirname(records.find((one) => JSON.parse(readFileSync(one, 'utf8')).name === name));
  const driver = createDriver({ home: site.env.BELT_LOCAL_HOME, ssh_port: 2222 });
  const power = (action) => driver.power([path.basename(folder)], action, new AbortController().signal);

  await power('kill');
  for (const own of ['etc/belt', 'opt/belt', 'var/lib/belt'])
    rmSync(path.join(folder, 'root', own), { recursive: true });
  await power('start');
}

test('its bootstrap names the command that rejoins a worker or a manager', { timeout: 180_000 }, async () => {
  await site.done('create 512mb mg[0:2] w1');
  await site.done('swarm form 3/1 mg[0:2]');
  await site.done('swarm join mg0 w1');
  for (const name of ['mg2', 'w1']) await rebuild(name);

  const { code, stderr } = await site.quick('bootstrap --accept-new-host-key mg1 mg2 w1');
  expect([code, stderr]).toEqual([0, expect.stringMatching(/^(belt: )?mg2,w1: .*lost its state.*belt recover$/m)]);

  await site.done('recover --yes');
  const nodes = JSON.parse(await site.done('swarm nodes --json'));
  expect(nodes.map(({ name, role, status }) => `${name} ${role} ${status}`).sort()).toEqual([
    'mg0 manager ready',
    'mg1 manager ready',
    'mg2 manager ready',
    'w1 worker ready',
  ]);
  expect((await site.quick('bootstrap mg2 w1')).stderr).not.toContain('belt recover');
});
