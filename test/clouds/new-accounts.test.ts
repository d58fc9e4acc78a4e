/** The first commands on a new account either succeed or print what fixes them. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { NEW_DIGITALOCEAN_ACCOUNT, startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { NEW_EC2_ACCOUNT, OPT_IN_REGION, startEc2 } from '../fakes/ec2/service.ts';
import { FAST_HETZNER, NEW_HETZNER_ACCOUNT, startHetzner } from '../fakes/hetzner/service.ts';
import { digitalOceanLine, ec2Line, hetznerLine } from './cloud-lines.ts';

const FREE_PLAN = 'belt cluster update ec2.free_plan=true';

async function onEc2(more = '', regions?: string[]) {
  const fake = await startEc2(NEW_EC2_ACCOUNT);
  const cli = ec2Line(fake, more, regions);
  onTestFinished(() => (cli.remove(), fake.close()));
  return { line: cli, belt: (command: string) => cli.belt(...command.replace(/^belt /, '').split(' ')) };
}

test('EC2: the free plan, then the vCPU quota', async () => {
  const { belt } = await onEc2();
  const refused = await belt('create 512mb node[1:2]');
  expect(refused).toMatchObject({ exit: 1, stderr: expect.stringContaining(FREE_PLAN) });
  expect(refused.stderr).toContain('t3.micro');
  expect((await belt(FREE_PLAN)).exit).toBe(0);
  const created = await belt('create 512mb node[1:2] --json');
  expect(JSON.parse(created.stdout)).toMatchObject([{ size: 't3.micro' }, { size: 't3.micro' }]);
  expect((await belt('create 4gb node3')).stderr).toContain(
    'aws service-quotas request-service-quota-increase --service-code ec2 --quota-code L-1216C47A --desired-value 7 --region eu-west-1',
  );
  expect((await belt('create 16gb big')).stderr).toContain(
    'aws freetier upgrade-account-plan --account-plan-type PAID',
  );
});

test('EC2: apply prints the fix for the free plan too', async () => {
  const { belt, line: cli } = await onEc2();
  const groups = "groups:\n  managers: { role: manager, topology: 1/1, size: 4gb, names: 'mg[0:3]' }\n";
  writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), groups);
  expect((await belt('apply --yes')).stderr).toContain(FREE_PLAN);
});

test('EC2: a region that is not enabled is not reported as bad credentials', async () => {
  const { belt } = await onEc2('', [OPT_IN_REGION]);
  expect((await belt('create 1gb node1')).stderr).toContain(`aws account enable-region --region-name ${OPT_IN_REGION}`);
});

test('EC2: the controller’s policy passes the configured role and no other', async () => {
  const { belt } = await onEc2('  instance_profile: backups\n');
  const { Statement } = JSON.parse((await belt('keep --policy')).stdout);
  expect(Statement.filter(({ Action }) => Action === 'iam:PassRole')).toMatchObject([
    { Resource: 'arn:*:iam::*:role/backups' },
  ]);
});

test('DigitalOcean: the first droplets are created, and the limits are named', async () => {
  const fake = await startDigitalOcean({ token: 'right', ...NEW_DIGITALOCEAN_ACCOUNT });
  const cli = digitalOceanLine(fake);
  onTestFinished(() => (cli.remove(), fake.close()));
  expect((await cli.belt('create', '16gb', 'big')).stderr).toContain('higher account tier');
  const result = await cli.belt('create', '512mb', 'node[1:10]');
  expect([result.exit, fake.account.droplets.size]).toEqual([3, 3]);
  expect(result.stderr).toContain('higher droplet limit');
});

test('Hetzner: a read-only token, a type that is sold out, then the server limit', async () => {
  const fake = await startHetzner({ ...FAST_HETZNER, ...NEW_HETZNER_ACCOUNT, isReadOnly: true });
  const cli = hetznerLine(fake);
  onTestFinished(() => (cli.remove(), fake.close()));
  expect((await cli.belt('create', '4gb', 'node1')).stderr).toContain('Read & Write');
  fake.settings.isReadOnly = false;
  expect((await cli.belt('create', 'cx23', 'node1')).stderr).toContain('cx23 in hel1');
  const result = await cli.belt('create', '4gb', 'node[1:8]', '--region', 'hel1');
  expect([result.exit, fake.project.all('servers').length, fake.violations]).toEqual([3, 5, []]);
  expect(result.stderr).toContain('Request a higher limit');
});
