/** The output of `belt plan` for a cluster file, before the cluster exists. */
import { cpSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { type Stage, stage } from './line.ts';

function withClusterFile(cli: Stage, text: string): Stage {
  writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), text);
  return cli;
}

const FILE = `cluster: shop
region: a,b,c
groups:
  managers: { role: manager, topology: 3/3, size: 1gb, names: 'mg[0:9]' }
  web: { count: 2, size: 512mb }
`;

test('plan shows steps, machines and price, and creates nothing', async () => {
  using cli = withClusterFile(stage(), FILE);
  const { exit, stdout, stderr } = await cli.belt('plan');
  expect([exit, stderr]).toEqual([0, '']);
  expect(stdout.split('\n').map((command) => command.trim().replace(/ {2,}/g, ' | '))).toEqual([
    'Plan for cluster shop',
    expect.stringMatching(/^Group \w+: new machines: .+ MB\) on local/),
    expect.stringMatching(/^Group \w+: new machines: .+ MB\) on local/),
    'Configuration: region not set → "a,b,c"',
    '# | DO | ON | WHY',
    '1 | create | mg[0:2] | 0 of 3 exist; create in a, b, c',
    '2 | create | web[1:2] | 0 of 2 exist; create in a, b',
    '3 | init | mg0 | create the swarm',
    '4 | join (manager) | mg[1:2] | required by the manager topology',
    '5 | join (worker) | web[1:2] | bootstrap and join the swarm',
    '0 → 5 machines, 0.000 → 0.041 per hour',
    expect.stringMatching(/^Digest: [0-9a-f]{48}$/),
    '',
  ]);
  // The only API call checks whether the cloud already has a cluster with that name.
  expect(new Set(cli.cloud.calls)).toEqual(new Set(['list shop']));
  const document = JSON.parse((await cli.belt('plan', '--json')).stdout) as Record<string, unknown>;
  expect(Object.keys(document)).toEqual([
    'cluster',
    'digest',
    'groups',
    'steps',
    'waits',
    'configuration',
    'notices',
    'resources',
    'loadBalancers',
    'others',
    'machines',
    'price',
    'prices',
    'unpriced',
    'providers',
    'leastMs',
  ]);
});

test('plan and create treat a machine as missing if its cloud deleted it a minute after it started', async () => {
  using cli = withClusterFile(stage(), FILE);
  cli.nowMs = Date.parse('2026-01-01T00:01:00Z');
  await cli.belt('cluster', 'new', 'shop');
  await cli.belt('create', '512mb', 'web[1:2]', '--region', 'a,b');
  for (const [id, { name }] of cli.cloud.machines) if (name === 'web2') cli.cloud.machines.delete(id);
  expect((await cli.belt('plan')).stdout).toMatch(/create +web2 /);
  await cli.belt('create', '512mb', 'web[1:2]', '--region', 'a,b');
  expect(cli.cloud.names()).toEqual(['web1', 'web2']);
});

test.each([
  ['web=99999', 'belt: web=99999: must be at most 10000\nnext: belt group ls\n'],
  ['managers=3/5', '3 managers cannot span 5 datacenters'],
])('group scale %s blames the argument, not the file', async (size, expected) => {
  using cli = withClusterFile(stage(), FILE);
  const { exit, stderr } = await cli.belt('group', 'scale', size);
  expect([exit, stderr]).toEqual([2, expect.stringContaining(expected)]);
  expect(stderr).not.toContain('EDITOR');
});

test('plan respects the limits in the cluster file', async () => {
  using cli = withClusterFile(stage(), `${FILE}limits: { machines: 4, price: 1 }\n`);
  const { exit, stdout, stderr } = await cli.belt('plan');
  expect(exit).toBe(0);
  expect(stdout).toContain('create           web1');
  expect(stderr).toContain('belt: warning: web: the limit of 4 machines is reached (limits.machines)\n');
});

test('plan shows a changed setting', async () => {
  using cli = withClusterFile(stage(), `open: [80/tcp]\n${FILE}`);
  expect((await cli.belt('plan')).stdout).toContain('Configuration: open not set → ["80/tcp"]\n');
});

test('reports too few or overlapping regions as errors in the cluster file', async () => {
  using cli = withClusterFile(stage(), FILE.replace('a,b,c', 'a,a/1').replace('512mb', '512mb, regions: [b, c, b]'));
  expect(await cli.belt('plan')).toMatchObject({
    exit: 2,
    stderr: expect.stringMatching(
      /:4:13: groups\.managers\.regions: .*3 regions.* only a\..* 3\/1 .*\n.*:5:42: groups\.web\.regions: two of b, c, b /,
    ) as string,
  });
});

test('apply requires confirmation', async () => {
  using cli = withClusterFile(stage(), FILE);
  expect(await cli.belt('apply')).toMatchObject({
    exit: 5,
    stderr: expect.stringMatching(/Confirmation required.*cluster shop\?.*\nnext: belt apply --yes\n$/) as string,
  });
  expect(cli.cloud.names()).toEqual([]);
});

test('refuses to create a cluster that already exists in the cloud with another ID', async () => {
  using first = stage();
  await first.belt('cluster', 'new', 'shop');
  await first.belt('create', '1gb', 'mg[0:2]');
  using second = withClusterFile(stage(first.cloud), FILE);
  const why = /local already has a cluster shop .*another directory: mg\[0:2\]\. Nothing was changed/;
  for (const command of [['plan'], ['apply', '--yes'], ['group', 'scale', 'web=3', '--yes']])
    expect({ line: command, ...(await second.belt(...command)) }).toMatchObject({
      line: command,
      exit: 5,
      stdout: '',
      stderr: expect.stringMatching(why) as string,
    });
  expect(existsSync(path.join(second.folder, '.belt'))).toBe(false);
  await second.belt('cluster', 'new', 'shop');
  for (const flags of [[], ['--dry-run']])
    expect(await second.belt('create', '1gb', 'node1', ...flags)).toMatchObject({
      exit: 5,
      stderr: expect.stringMatching(why) as string,
    });
  expect(first.cloud.names()).toEqual(['mg0', 'mg1', 'mg2']);

  const { exit, stdout } = await second.belt('doctor');
  expect(exit).not.toBe(0);
  expect(stdout.match(/second cluster +mg\d/g)).toHaveLength(3);

  // A copy of the first directory's state is the same cluster, even if its records are older than the machines.
  rmSync(path.join(second.folder, '.belt'), { recursive: true });
  cpSync(path.join(first.folder, '.belt'), path.join(second.folder, '.belt'), { recursive: true });
  expect((await second.belt('create', '1gb', 'mg[0:3]')).stderr).toContain('mg[0:2]: already created, skipping');
  expect(first.cloud.names()).toEqual(['mg0', 'mg1', 'mg2', 'mg3']);

  // `rm` removes the replacement that another directory has created.
  await second.belt('rm', '--yes', 'mg1');
  await second.belt('create', '1gb', 'mg1');
  expect(await first.belt('rm', '--yes', 'mg1')).toMatchObject({ exit: 0, stdout: 'mg1: removed\n' });
  expect(first.cloud.names()).toEqual(['mg0', 'mg2', 'mg3']);
});

test('commands that use the last apply target the cluster named in the file', async () => {
  using cli = withClusterFile(stage(), FILE);
  await cli.belt('cluster', 'new', 'other');
  await cli.belt('cluster', 'new', 'shop');
  await cli.belt('use', 'other');
  for (const command of [
    ['keep', '--once'],
    ['group', 'ls'],
    ['group', 'show', 'web'],
  ])
    expect({ line: command, ...(await cli.belt(...command)) }).toMatchObject({
      line: command,
      exit: 1,
      stderr: expect.stringContaining('Cluster shop has no groups') as string,
    });
  expect((await cli.belt('group', 'ls', '--cluster', 'other')).stderr).toContain('Cluster other has no groups');
  cli.env['BELT_CLUSTER'] = 'other';
  expect(await cli.belt('plan')).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining(
      'belt.cluster.yml declares cluster shop, but $BELT_CLUSTER selects other',
    ) as string,
  });
});

test('controller policy uses the cloud of the cluster file', async () => {
  using cli = withClusterFile(stage(), `driver: ec2\n${FILE}`);
  await cli.belt('cluster', 'new', 'other', '--define', 'driver=digitalocean');
  expect(await cli.belt('controller', 'policy')).toMatchObject({
    exit: 0,
    stdout: expect.stringContaining('ec2:') as string,
  });
  const other = await cli.belt('controller', 'policy', '--cluster', 'other');
  expect(other).toMatchObject({ exit: 0, stdout: expect.stringContaining('droplet') as string });
});
