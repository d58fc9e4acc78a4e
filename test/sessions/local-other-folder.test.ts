/** A folder that was copied before other operators replaced every machine in the cluster. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
const staleSite = new CrashSite(site);
afterAll(async () => {
  await site.end();
  staleSite.remove();
});

test('finds the managers although it has none of them cached', { timeout: 120_000 }, async () => {
  await site.done('create 512mb mg0');
  await site.done('swarm init mg0');
  cpSync(path.join(site.folder, '.belt'), path.join(staleSite.folder, '.belt'), { recursive: true });
  for (const command of [
    'create 512mb mg1',
    'swarm join mg0 mg1',
    'swarm promote mg1',
    'swarm remove --destroy mg0 --yes',
  ])
    await site.done(command);
  expect(await staleSite.done('swarm status')).toContain('Leader: mg1');
  await staleSite.done('swarm label mg1 a=b');
});

test('refuses labels that add up to more than the limit', { timeout: 120_000 }, async () => {
  await site.done(`swarm label mg1 ${Array.from({ length: 255 }, (_, at) => `k${at}=v`).join(' ')}`);
  for (const flags of ['', ' --dry-run'])
    expect(await staleSite.quick(`swarm label mg1 one=more${flags}`)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/256 labels.*mg1/),
    });
  await staleSite.done('swarm label mg1 one=more a-');
});

test('trusts a node that it never bootstrapped after the node leaves', { timeout: 120_000 }, async () => {
  await site.done('create 512mb node1');
  await site.done('swarm join mg1 node1');
  // In the second round, the node's key differs from the one pinned in the first.
  for (const again of [true, false]) {
    await staleSite.done('swarm leave node1 --yes');
    // The shared records show that mg0 was destroyed, so node1 is the only machine that connects to mg1.
    expect(await staleSite.done('ls -q')).toBe('mg1\nnode1\n');
    expect((await staleSite.belt(['network', '--check'])).stdout).toContain('from 1 machine: 0 blocked');
    expect(await staleSite.done('certs ls')).toMatch(/node1 +machine .*valid/);
    if (again) await site.done('swarm join mg1 node1');
  }
});
