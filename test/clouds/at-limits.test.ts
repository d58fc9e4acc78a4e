/** The small sibling of `bench/clouds`, which makes 5,000: enough machines that each cloud's limits bite. */
import { expect, test } from 'vitest';

import { atLimits, callsOf, faultsAtLimits } from './at-limits.ts';

test.each([
  ['digitalocean', 5_000, 'droplets_create', 500],
  ['ec2', 1_200, 'CreateTags', 1_200],
  ['azure', 600, 'PATCH virtualMachines', 600],
  ['openstack', 1_000, 'POST servers', 1_000],
] as const)(
  '%s: %i machines at the cloud’s limits, none of %s refused',
  async (cloud, machines, name, calls) => {
    const run = await atLimits(cloud, machines);
    expect(faultsAtLimits(run, machines)).toEqual([]);
    expect([run.floor > 0, run.throttled]).toEqual([true, 0]);
    expect(callsOf(run.calls, name)).toBeGreaterThanOrEqual(calls);
  },
  120_000,
);

test('azure lists the group a constant number of times while it names the members of an order', async () => {
  const machines = 2_000;
  const { calls } = await atLimits('azure', machines);

  // A sweep has a page for every 100 machines. The members start during the first, and get their names in the second.
  const pages = machines / 100;
  expect(callsOf(calls, 'LIST virtualMachines')).toBeLessThanOrEqual(3 * pages);
  expect(callsOf(calls, 'LIST networkInterfaces')).toBeLessThanOrEqual(2 * pages);
}, 120_000);
