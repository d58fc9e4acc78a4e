/** After one of two managers is removed, the CLI trusts the membership that the remaining one reports. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
afterAll(() => site.end());

const cachedManagers = (): string[] => {
  const text = readFileSync(path.join(site.folder, '.belt/default/agents.json'), 'utf8');
  return (JSON.parse(text) as { managers: { name: string }[] }).managers.map(({ name }) => name);
};

test('removes a departed or demoted manager from the cache', { timeout: 120_000 }, async () => {
  await site.done('create 512mb mg[0:1]');
  await site.done('swarm form 2/1 mg[0:1]');
  expect(cachedManagers()).toEqual(['mg0', 'mg1']);
  await site.done('swarm leave mg1 --yes');
  await site.done('swarm status');
  expect(cachedManagers()).toEqual(['mg0']);
  await site.done('swarm join mg0 mg1');
  await site.done('swarm promote mg1');
  await site.done('swarm demote mg1 --yes');
  await site.done('swarm status');
  expect(cachedManagers()).toEqual(['mg0']);
});
