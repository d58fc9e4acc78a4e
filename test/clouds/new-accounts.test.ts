/** What a new account refuses, and whether the report of `belt driver test` names the cause. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';

import { scopesOf } from '../../drivers/digitalocean/scopes.ts';
import { startAzure } from '../fakes/azure/service.ts';
import { ROUTES } from '../fakes/digitalocean/routes.ts';
import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { startFake } from '../fakes/http-fake.ts';
import { azureLine, digitalOceanLine, ec2Line } from './cloud-lines.ts';

const SCOPES = [...new Set(ROUTES.flatMap(([, , ...scopes]) => scopes))];
const ID = expect.stringMatching(/^[\w-]{8,}$/);
const SLOW = { timeout: 300_000 };

function sessionOn(fake, cli) {
  onTestFinished(() => (cli.remove(), fake.close()));
  return {
    belt: (command) => cli.belt(...command.split(' ')),
    report: () => JSON.parse(readFileSync(globSync(`${cli.folder}/belt-test-*.json`)[0], 'utf8')),
  };
}

test('names the scopes that DigitalOcean publishes for each call, and the guide lists them', () => {
  for (const [call, , ...scopes] of ROUTES) {
    const [method, path] = call.split(' ');
    expect(scopesOf(method, path.replace(/^\//, '')), call).toEqual(scopes);
  }

  const guide = readFileSync('docs/guides/clouds.md', 'utf8');
  for (const [resource, action] of SCOPES.map((scope) => scope.split(':')))
    expect(guide).toMatch(new RegExp(`^\\|.*\`${resource}\`.*\\|.*\`${action}\``, 'm'));
});

test('a token without a scope fails before any droplet, in a directory without allow_from', SLOW, async () => {
  const token = `dop_v1_${'5e'.repeat(32)}`;
  const fake = await startDigitalOcean({ token });
  const echo = await startFake({ nameOf: () => 'echo', handle: () => ({ status: 200, body: '203.0.113.7' }) });
  onTestFinished(() => echo.close());
  const cli = digitalOceanLine(fake);
  const { belt, report } = sessionOn(fake, cli);
  writeFileSync(`${cli.folder}/.belt.yml`, '');
  Object.assign(cli.env, { DIGITALOCEAN_ACCESS_TOKEN: token, BELT_ADDRESS_ECHO: echo.url });
  fake.settings.scopes = SCOPES.filter((scope) => scope !== 'firewall:create');

  const { exit, stdout, stderr } = await belt('driver test digitalocean --region fra1 --yes --keep');
  expect(stdout, stderr).toMatch(/create +failed.*destroy +passed.*region fra1/s);
  expect([exit, fake.account.droplets.size]).toEqual([1, 0]);
  expect(report()).toMatchObject({ passed: false, image: 'debian-13-x64', versions: { node: process.version } });
  expect(report().failedRequests.find(({ status }) => status === 403)).toMatchObject({
    request: 'POST /v2/firewalls',
    requestId: ID,
    message: expect.stringContaining('firewall:create'),
  });
  expect(JSON.stringify(report())).not.toContain(token);
});

test('an AWS account that is confined to one region is told which, and works there', SLOW, async () => {
  const fake = await startEc2();
  const cli = ec2Line(fake);
  const { belt, report } = sessionOn(fake, cli);
  writeFileSync(`${cli.folder}/.belt.yml`, 'driver: ec2\nallow_from: [203.0.113.7]\n');
  fake.settings.onlyRegion = 'eu-north-1';

  const { stderr } = await belt('driver test ec2 --yes');
  expect(stderr).toContain('belt cluster update region=eu-north-1');
  expect(report().checks[0].detail).toMatch(/service control policy.*allows eu-north-1/);
  expect(report().failedRequests[0]).toMatchObject({ request: 'DescribeImages in us-east-1', requestId: ID });
  expect((await belt('create 1gb mg0 --region eu-west-1')).stderr).toContain('--region eu-north-1');

  expect(await belt('create 1gb mg0 --region eu-north-1')).toMatchObject({ exit: 0 });
  expect(await belt('cluster rm default --yes')).toMatchObject({ exit: 0 });
});

test('a plan points at the regions in the cluster file if the account denies them', SLOW, async () => {
  const fake = await startEc2();
  const cli = ec2Line(fake);
  const { belt } = sessionOn(fake, cli);
  const declare = (region) =>
    writeFileSync(
      `${cli.folder}/belt.cluster.yml`,
      `groups:\n  mg: { role: manager, topology: 1/1, size: 1gb, regions: [${region}] }\n`,
    );
  writeFileSync(`${cli.folder}/.belt.yml`, 'driver: ec2\nallow_from: [203.0.113.7]\n');
  fake.settings.onlyRegion = 'eu-north-1';

  declare('us-east-1a');
  const { stderr } = await belt('plan');
  expect(stderr).toMatch(/belt.cluster.yml:2:\d+: groups.mg.regions: .*for example to eu-north-1/);
  expect(stderr).not.toContain('cluster update');

  declare('eu-north-1');
  expect(await belt('plan')).toMatchObject({ exit: 0 });
});

test('a plan warns if its groups together exceed the droplet limit', SLOW, async () => {
  const fake = await startDigitalOcean({ token: 'right', dropletLimit: 3 });
  const cli = digitalOceanLine(fake);
  const { belt } = sessionOn(fake, cli);
  const groups = '  mg: { role: manager, topology: 3/1, size: 2gb }\n  web: { count: 2, size: 1gb }\n';
  writeFileSync(`${cli.folder}/belt.cluster.yml`, `groups:\n${groups}`);

  expect(await belt('plan')).toMatchObject({ exit: 0, stderr: expect.stringMatching(/limited to 3 .* 5 more/) });
});

test('a free trial of Azure fails before any machine is billed', SLOW, async () => {
  const fake = await startAzure({ coreQuota: 1, addressQuota: 3 });
  const { belt, report } = sessionOn(fake, azureLine(fake));

  expect((await belt('create 2gb mg[0:3] --rollback')).stderr).toMatch(/3 public addresses.*pay-as-you-go/);
  expect(await belt('driver test azure --yes')).toMatchObject({ exit: 1 });
  expect(report().checks[0].detail).toMatch(/limited to 1 vCPUs.*pay-as-you-go/);
  expect(fake.calls.get('PUT virtualMachines')).toBeUndefined();
});

test('an Azure role that cannot write leaves its request in the report, and no open order', SLOW, async () => {
  const fake = await startAzure();
  const { belt, report } = sessionOn(fake, azureLine(fake));
  fake.settings.role = ['*/read'];

  expect((await belt('driver test azure --yes')).stdout).toMatch(/destroy +passed/);
  expect(report().failedRequests.find(({ status }) => status === 403)).toMatchObject({
    request: expect.stringMatching(/^PUT \/resourcegroups\//i),
    requestId: ID,
  });
});

test('Azure avoids a size that a zone denies, and sets the OS disk', SLOW, async () => {
  const fake = await startAzure({ closedZones: { Standard_B1s: ['2'] } });
  const { belt } = sessionOn(fake, azureLine(fake, '  disk_gb: 64\n'));
  const regions = '--region eastus/1,northeurope/2';

  expect((await belt(`create Standard_B1s mg[0:1] ${regions}`)).stderr).toContain('to this account in northeurope/2');
  expect(await belt(`create 1gb mg[0:1] ${regions}`)).toMatchObject({ exit: 0 });
  const [{ body }] = fake.subscription.list(null, 'Microsoft.Compute/virtualMachines');
  expect(body.properties.storageProfile.osDisk).toMatchObject({
    diskSizeGB: 64,
    managedDisk: { storageAccountType: 'StandardSSD_LRS' },
  });
});
