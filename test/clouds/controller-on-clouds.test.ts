/** A controller with real agents on every cloud's fake: its printed policy, and withdrawn sizes and images. */
import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';

import { createQuotaReader } from '../../drivers/openstack/quota.ts';
import { createDriver } from '../../drivers/openstack/driver.ts';
import { createFirewalls } from '../../drivers/openstack/firewalls.ts';
import { OpenStackOptions } from '../../drivers/openstack/options.ts';
import { controllerPolicy } from '../../src/operations/controller/controller-policy.ts';
import { azureFixture, signal } from '../drivers/azure-fixture.ts';
import { scaledPace } from '../drivers/scaled-pace.ts';
import { startOpenStack } from '../fakes/openstack/service.ts';
import { cloudWithAgents } from './cloud-with-agents.ts';
import { DigitalOceanOptions } from '../../drivers/digitalocean/options.ts';
import { createDriver as pluginDriver } from '../../drivers/plugin/driver.ts';
import { PluginOptions } from '../../drivers/plugin/options.ts';
import { hetznerFixture } from '../drivers/hetzner/fixture.ts';
import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { fakeEc2Options } from '../fakes/ec2/driver-options.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { PluginCloud } from '../fakes/plugin/cloud.ts';

async function azure() {
  const { fake, driver, firewalls, allowances } = await azureFixture();
  const machine_identity =
    '/subscriptions/s/resourceGroups/ops/providers/Microsoft.ManagedIdentity/userAssignedIdentities/belt';
  return {
    driver: driver({ machine_identity }),
    allowOnlyReads: () => void (fake.settings.role = ['*/read']),
    firewalls: firewalls(),
    allowances: allowances(),
    denied: fake.denied,
    region: 'swedencentral',
    enforce: () => void (fake.settings.role = JSON.parse(controllerPolicy('azure')).Actions),
  };
}

async function openstack() {
  const pace = scaledPace(20);
  const fake = await startOpenStack({ clock: pace.now });
  onTestFinished(fake.close);
  const login = { auth_url: fake.authUrl, application_credential_id: 'a', application_credential_secret: 'right' };
  const options = v.parse(OpenStackOptions, { ...login, image: 'debian-13', allow_from: ['203.0.113.7'] });
  const rules = JSON.parse(controllerPolicy('openstack')).application_credential.access_rules;
  return {
    fake,
    driver: createDriver(options, { pace }),
    firewalls: createFirewalls(options, { pace }),
    allowances: createQuotaReader(options, { pace }),
    denied: fake.denied,
    region: 'RegionOne',
    allowOnlyReads: () => void (fake.settings.accessRules = rules.filter(({ method }) => method === 'GET')),
    enforce: () => void (fake.settings.accessRules = rules),
  };
}

async function partsOf(name, options, pace) {
  const load = (file) => import(`../../drivers/${name}/${file}.ts`);
  const driver = (await load('driver')).createDriver(options, { pace });
  return { driver, firewalls: await (await load('firewalls')).createFirewalls(options, { pace }) };
}

async function ec2() {
  const pace = scaledPace(20);
  const fake = await startEc2({ clock: pace.now });
  onTestFinished(() => fake.close());
  const reads = { Statement: [{ Effect: 'Allow', Action: 'ec2:Describe*', Resource: '*' }] };
  return {
    ...(await partsOf('ec2', fakeEc2Options(fake.url), pace)),
    region: 'eu-west-1',
    enforce: () => void (fake.settings.policy = JSON.parse(controllerPolicy('ec2'))),
    allowOnlyReads: () => void (fake.settings.policy = reads),
  };
}

async function digitalocean() {
  const pace = scaledPace(20);
  const fake = await startDigitalOcean({ clock: pace.now });
  onTestFinished(() => fake.close());
  const login = { token: 'dop_v1_fake', api_url: fake.apiUrl, allow_from: ['203.0.113.7'] };
  const scopes = JSON.parse(controllerPolicy('digitalocean')).token_scopes;
  return {
    ...(await partsOf('digitalocean', v.parse(DigitalOceanOptions, login), pace)),
    denied: fake.violations,
    region: 'nyc3',
    enforce: () => void (fake.settings.scopes = scopes),
    allowOnlyReads: () => void (fake.settings.scopes = scopes.filter((scope) => scope.endsWith(':read'))),
  };
}

/** The usual type sells out after the cluster was created. */
async function hetzner() {
  const { fake, driver, firewalls, pace } = await hetznerFixture();
  return {
    driver,
    firewalls,
    region: 'fsn1',
    enforce: () => (fake.settings.soldOut.push('cx23@fsn1'), pace.sleep(60_000, signal)),
    allowOnlyReads: () => void (fake.settings.isReadOnly = true),
  };
}

async function plugin() {
  const pace = scaledPace(20);
  const fake = await PluginCloud.start(pace.now);
  onTestFinished(() => fake.close());
  return { driver: await pluginDriver(fake.plugin, v.parse(PluginOptions, {}), pace), region: 'north' };
}

const group = (name: string, region: string, more: string) =>
  `  ${name}: { ${more}, regions: [${region}], names: '${name}[1:3]', heal: { after: 1s }, update: { healthy_for: 0s } }\n`;

async function expectDown(belt, ...names: string[]) {
  const down = async () =>
    JSON.parse((await belt('swarm nodes --json')).stdout).flatMap(({ name, status }) =>
      status === 'down' ? [name] : [],
    );
  await expect.poll(async () => (await down()).sort(), { timeout: 90_000, interval: 500 }).toEqual(names);
}

const groupsOf = async (belt) =>
  Object.fromEntries(
    JSON.parse((await belt('group ls --json')).stdout).map((row) => [row.group, [row.ready, row.paused]]),
  );

test.each(Object.entries({ azure, digitalocean, ec2, hetzner, openstack, plugin }))(
  '%s: a controller replaces a worker with only the rights that --policy prints',
  async (name, start) => {
    const cloud = await start();
    const { region } = cloud;
    const { belt, declare, destroy, tag } = cloudWithAgents(cloud.driver);
    declare(
      group('mg', region, 'role: manager, topology: 1/1, size: 2gb') + group('web', region, 'count: 1, size: 2gb'),
    );
    expect(await belt('apply --yes')).toMatchObject({ exit: 0 });
    await cloud.enforce?.();
    await destroy('web1');
    await expectDown(belt, 'web1');
    const healed = await belt('keep --once');
    expect(healed).toMatchObject({ exit: 0 });
    expect(await groupsOf(belt), healed.stderr).toEqual({ mg: [1, null], web: [1, null] });

    // A controller also reads quotas and updates firewalls, which machines of the local driver do not have.
    await cloud.allowances?.([region], signal, false);
    const rules = [
      { set: 'base', to: 'members', protocol: 'tcp', first: 80, last: 80, sources: [{ kind: 'members' }] },
    ];
    const machines = await cloud.driver.list(tag(), signal);
    await cloud.firewalls?.apply(
      tag(),
      [{ region, network: name === 'ec2' ? machines[0].network : null, rules, machines, managers: [], labelled: [] }],
      [],
      signal,
    );
    await cloud.driver.verifyWrite?.(machines[0], tag(), signal);
    expect(cloud.denied ?? []).toEqual([]);
    expect(JSON.parse((await belt('plan --json')).stdout)).toMatchObject({ steps: [], waits: [] });

    if (cloud.allowOnlyReads === undefined) return;
    cloud.allowOnlyReads();
    await expect(cloud.driver.verifyWrite(machines[0], tag(), signal)).rejects.toMatchObject({ code: 'driver_auth' });
  },
  180_000,
);

test('a withdrawn size or image is a warning, and pauses only the group that requires a new machine', async () => {
  const { fake, driver, region } = await openstack();
  const { images } = fake.region(region);
  images.set('old', { ...[...images.values()][0], id: 'old', name: 'debian-12' });
  const { belt, declare, destroy } = cloudWithAgents(driver);
  const groups = (size: string) =>
    group('mg', region, 'role: manager, topology: 1/1, size: m1.small, image: debian-12') +
    group('db', region, `count: 1, size: ${size}`) +
    group('web', region, 'count: 1, size: m1.small');
  declare(groups('m1.medium'));
  expect(await belt('apply --yes')).toMatchObject({ exit: 0 });

  images.delete('old');
  fake.settings.flavors = fake.settings.flavors.filter(({ name }) => name !== 'm1.medium');
  for (const command of ['plan', 'group ls', 'keep --once', 'apply --yes']) {
    const { exit, stderr } = await belt(command);
    expect([command, exit, stderr.match(/Group \w+ cannot create machines/g)?.length]).toEqual([command, 0, 2]);
  }
  expect(JSON.parse((await belt('plan --json')).stdout)).toMatchObject({ steps: [], waits: [] });

  await destroy('db1', 'web1');
  await expectDown(belt, 'db1', 'web1');
  expect((await belt('keep --once')).stderr).toContain('belt group resume db');
  expect(await groupsOf(belt)).toEqual({
    mg: [1, null],
    db: [0, expect.stringContaining('size m1.medium is no longer offered')],
    web: [1, null],
  });

  declare(groups('m1.mistyped'));
  expect(await belt('plan')).toMatchObject({ exit: 2 });
  declare(groups('m1.small'));
  await belt('apply --yes');
  expect(await belt('group resume db')).toMatchObject({ exit: 0 });
  expect(await belt('keep --once')).toMatchObject({ exit: 0 });
  expect(await groupsOf(belt)).toMatchObject({ db: [1, null] });
}, 240_000);
