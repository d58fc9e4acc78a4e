/** The upgrade from 0.1 that docs/guides/upgrading.md describes, on a cluster that the CLI of 15f9483 created. */
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { releasedBelt } from './released-agent.ts';

const site = new CrashSite();
afterAll(() => site.end());

const pick = (json: string, keys: string[]) =>
  (JSON.parse(json) as Record<string, unknown>[]).map((row) => Object.fromEntries(keys.map((key) => [key, row[key]])));
const NODE = ['name', 'id', 'role', 'status', 'availability', 'datacenter', 'labels'];
const MACHINE = ['name', 'id', 'status', 'region'];

test('a cluster of 0.1 keeps its machines, nodes and labels', { timeout: 300_000 }, async () => {
  const old = releasedBelt(site, '15f9483');
  await old('create 512mb mg[0:2] node[1:2] --region a,b,c');
  await old('swarm form 3/3 mg[0:2]');
  await old('swarm join mg0 node[1:2]');
  await old('swarm label node1 tier=web');
  await old('swarm leave node2 --yes');
  const machines = pick(await old('ls --json'), MACHINE);
  const nodes = pick(await old('swarm nodes --json'), NODE);
  expect(nodes).toContainEqual(expect.objectContaining({ name: 'node1', labels: { tier: 'web' } }));

  await site.done('bootstrap mg[0:2] node[1:2]');
  await expect.poll(async () => pick(await site.done('swarm nodes --json'), NODE), { timeout: 60_000 }).toEqual(nodes);
  expect(pick(await site.done('ls --json'), MACHINE)).toEqual(machines);

  await site.done('swarm label node1 after=upgrade');
  await site.done('swarm join mg0 node2');
  expect(pick(await site.done('swarm nodes --json'), ['name', 'datacenter', 'labels']).slice(-2)).toEqual([
    { name: 'node1', datacenter: expect.stringMatching(/^local:/), labels: { tier: 'web', after: 'upgrade' } },
    { name: 'node2', datacenter: expect.stringMatching(/^local:/), labels: {} },
  ]);
  await site.done('backup create');
  await site.done('doctor');
});
