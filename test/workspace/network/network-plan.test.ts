import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';

import { cloudFixture, ec2Fixture } from '../../cli/cloud-fixture.ts';
import type { Stage } from '../../cli/line.ts';
import { startDigitalOcean } from '../../fakes/digitalocean/service.ts';
import { startEc2, type Ec2Fake } from '../../fakes/ec2/service.ts';

let fake: Ec2Fake;
let fixture: Stage;
beforeAll(async () => {
  fake = await startEc2();
  fixture = ec2Fixture(fake, ['us-east-1']);
});
afterAll(async () => {
  fixture[Symbol.dispose]();
  await fake.close();
});

/** Returns the sources that the cloud allows for a port. */
const sources = (port: number): string[] =>
  [...fake.region('us-east-1').groups.values()]
    .flatMap(({ rules }) => rules.filter(({ from }) => from === String(port)))
    .map(({ protocol, source }) => `${protocol} ${source}`);

test('keeps service ports from a driver block open', async () => {
  expect((await fixture.belt('cluster', 'update', 'ec2.open=80', 'ec2.open_from=192.0.2.0/24')).exit).toBe(0);
  expect((await fixture.belt('create', '512mb', 'node1', '--no-wait')).exit).toBe(0);
  expect(sources(80)).toEqual(['tcp 192.0.2.0/24']);
  const { exit, stdout } = await fixture.belt('network', 'apply');
  expect([exit, stdout]).toEqual([0, 'Firewall rules and addresses are up to date\n']);
  expect(sources(80)).toEqual(['tcp 192.0.2.0/24']);
  // No node has the label yet.
  const updated = await fixture.belt('cluster', 'update', 'ec2.open_on=tier=web');
  expect(updated.exit).toBe(0);
  expect(updated.stdout + updated.stderr).toContain('us-east-1: closed tcp 80 192.0.2.0/24');
  expect(sources(80)).toEqual([]);
});

test.each([false, true])(
  'closes a service port on DigitalOcean, which cannot tag rules (applied before: %j)',
  async (before) => {
    const cloud = await startDigitalOcean({ token: 'right' });
    const config = 'driver: digitalocean\nallow_from: [203.0.113.7]\nopen: [80]\nopen_from: [192.0.2.7/24]\n';
    using site = cloudFixture(config, { DIGITALOCEAN_ACCESS_TOKEN: 'right', DIGITALOCEAN_API_URL: cloud.apiUrl });
    try {
      expect((await site.belt('create', '512mb', 'node1', '--no-wait')).exit).toBe(0);
      if (before) await site.belt('network', 'apply');
      site.env['BELT_OPEN'] = '443';
      const { stdout } = await site.belt('network', 'apply');
      expect(stdout).toContain('all: opened tcp 443 192.0.2.0/24');
      expect(stdout).toContain('all: closed tcp 80 192.0.2.0/24');
    } finally {
      await cloud.close();
    }
  },
);

test('network apply on DigitalOcean updates a firewall that is listed late', async () => {
  const cloud = await startDigitalOcean({ token: 'right' });
  onTestFinished(() => cloud.close());
  const config = 'driver: digitalocean\nallow_from: [203.0.113.7]\nopen: [80]\nopen_from: [192.0.2.0/24]\n';
  using site = cloudFixture(config, { DIGITALOCEAN_ACCESS_TOKEN: 'right', DIGITALOCEAN_API_URL: cloud.apiUrl });
  expect((await site.belt('create', '512mb', 'node1')).exit).toBe(0);
  Object.assign(cloud.account.options, { partLagMs: 3000 });
  for (const part of cloud.account.firewalls.values()) cloud.account.listLate(part);
  site.env['BELT_OPEN'] = '443';
  expect((await site.belt('network', 'apply')).stdout).toContain('all: closed tcp 80 192.0.2.0/24');
  const ports = [...cloud.account.firewalls.values()].flatMap((one) => one.inbound_rules.map((rule) => rule.ports));
  expect([ports.includes('443'), ports.includes('80')]).toEqual([true, false]);
});

test('form and apply report an exceeded rule limit before creating any rule', async () => {
  const cloud = await startEc2();
  using site = ec2Fixture(cloud, ['us-east-1', 'eu-west-1']);
  try {
    for (const [names, region] of [
      ['mg0', 'us-east-1'],
      ['far[1:70]', 'eu-west-1'],
    ] as const)
      expect((await site.belt('create', '512mb', names, '--region', region)).exit).toBe(0);
    const formed = await site.belt('swarm', 'form', '1/1', 'mg0', '--dry-run');
    expect(formed.exit).toBe(2);
    expect(formed.stderr).toMatch(/71 required, .*\nnext: belt cluster update members_from=anywhere\n$/);
    site.env['BELT_OPEN'] = Array.from({ length: 30 }, (_, at) => 8000 + at).join();
    site.env['BELT_OPEN_FROM'] = '192.0.2.1,192.0.2.3';
    const applied = await site.belt('network', 'apply');
    expect([applied.exit, applied.stderr]).toEqual([2, expect.stringContaining('70 required, but ec2 allows 60')]);
  } finally {
    await cloud.close();
  }
});

test('a dry run across zones prints the network that will be created', async () => {
  const cloud = await startEc2();
  using site = ec2Fixture(cloud, ['us-east-1']);
  const create = ['create', '512mb', 'a[1:2]', '--region', 'us-east-1/us-east-1a,us-east-1/us-east-1b'];
  try {
    expect((await site.belt(...create, '--dry-run')).stdout).toContain('\nNetwork: mesh ');
    expect((await site.belt(...create)).exit).toBe(0);
    expect((await site.belt('network')).stdout).toMatch(/^Network: mesh /);
  } finally {
    await cloud.close();
  }
});
