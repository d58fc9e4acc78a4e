/** Machines without public addresses. Clouds assign none, and belt warns of the requirements before creating them. */
import { afterAll, describe, expect, test } from 'vitest';

import type { Machine } from '../../src/machines/machine.ts';
import { startAzure } from '../fakes/azure/service.ts';
import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { startOpenStack } from '../fakes/openstack/service.ts';
import { azureLine, digitalOceanLine, ec2Line, openStackLine } from './cloud-lines.ts';
import type { CommandLine } from './command-line.ts';

const cleanups: (() => unknown)[] = [];
afterAll(async () => {
  for (const cleanup of cleanups) await cleanup();
});

const PRIVATE = '  public_addresses: false\n';

async function expectPrivate(cli: CommandLine, hasEgress = false): Promise<void> {
  cleanups.push(() => cli.remove());
  const planned = await cli.belt('create', '2gb', 'node[1:2]', '--dry-run');
  expect(planned).toMatchObject({ exit: 0 });
  for (const output of [planned, await cli.belt('create', '2gb', 'node[1:2]')]) {
    expect(output).toMatchObject({ exit: 0 });
    expect(output.stderr).toContain('node[1:2] will have no public IP address');
    expect(output.stderr.includes('machine_proxy')).toBe(!hasEgress);
    expect(output.stderr).toContain('ssh_proxy');
  }
  const machines = JSON.parse((await cli.belt('ls', '--json')).stdout) as Machine[];
  expect(machines.map(({ publicIpv4, status }) => [publicIpv4, status])).toEqual([
    [null, 'active'],
    [null, 'active'],
  ]);
  for (const { privateIpv4 } of machines) expect(privateIpv4).toMatch(/^1\d+\./);
}

describe('machines without public addresses', () => {
  test('on EC2, also after a stop', async () => {
    const fake = await startEc2();
    cleanups.push(() => fake.close());
    const cli = ec2Line(fake, PRIVATE);
    await expectPrivate(cli);
    await cli.belt('stop', 'node1');
    expect(await cli.belt('start', 'node1')).toMatchObject({ exit: 0 });
    expect((await cli.belt('ip', 'node1')).stdout).toMatch(/^172\.31\./);
  });

  test('on DigitalOcean', async () => {
    const fake = await startDigitalOcean({ token: 'right' });
    cleanups.push(() => fake.close());
    await expectPrivate(digitalOceanLine(fake, PRIVATE));
  });

  test('on Azure', async () => {
    const fake = await startAzure();
    cleanups.push(() => fake.close());
    await expectPrivate(azureLine(fake, PRIVATE));
  });

  test('on OpenStack, where the cluster’s router provides outbound access', async () => {
    const fake = await startOpenStack();
    cleanups.push(() => fake.close());
    await expectPrivate(openStackLine(fake, PRIVATE), true);
    expect([fake.region('RegionOne').of('floatingips').size, fake.region('RegionOne').of('routers').size]).toEqual([
      0, 1,
    ]);
  });
});
