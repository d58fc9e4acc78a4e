import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { type Stage, stage } from '../../cli/line.ts';

test('shows a top-level key as the source of a driver key only if the driver inherits it', async () => {
  using fixture = stage();
  fixture.env['BELT_CONCURRENCY'] = '20';
  fixture.env['BELT_SSH_USER'] = 'admin';
  const { stdout } = await fixture.belt('cluster', 'config', '-d', 'generic', '--json');
  const { settings } = JSON.parse(stdout) as { settings: { key: string; source: string }[] };
  const from = (name: string): string | undefined => settings.find(({ key }) => key === name)?.source;
  expect([from('generic.concurrency'), from('generic.ssh_user')]).toEqual(['default', '$BELT_SSH_USER']);
});

const driverOf = async (fixture: Stage): Promise<unknown> =>
  (JSON.parse((await fixture.belt('cluster', 'config', '--json')).stdout) as { settings: { value: unknown }[] })
    .settings[0]?.value;

test.each([
  ['hosts=203.0.113.5', 'generic'],
  ['ec2.disk_gb=40', 'ec2'],
])('%s does not switch the driver of a cluster with machines', async (setting, other) => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'node1');
  expect((await fixture.belt('cluster', 'update', setting)).stderr).toBe(
    `New machines still use the local driver. To switch to ${other}, run: belt cluster update driver=${other}\n`,
  );
  expect(await driverOf(fixture)).toBe('local');
});

test('only the first driver key selects the driver of a cluster without machines', async () => {
  using fixture = stage();
  expect((await fixture.belt('cluster', 'update', 'hosts=203.0.113.5')).stderr).toBe(
    'New machines will use the generic driver\n',
  );
  expect((await fixture.belt('cluster', 'update', 'hosts=203.0.113.6')).stderr).toBe('');
  expect((await fixture.belt('cluster', 'update', 'ec2.disk_gb=40')).stderr).toContain('still use the generic driver');
  expect(await driverOf(fixture)).toBe('generic');
});

test('a manually added driver block does not switch the driver for new machines', async () => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'node1');
  writeFileSync(path.join(fixture.folder, '.belt.yml'), 'generic:\n  hosts: [203.0.113.5]\n');
  expect(await fixture.belt('create', '512mb', 'node2')).toMatchObject({
    exit: 2,
    stderr:
      'belt: No driver is configured, and the existing machines use local\nnext: belt -d local create 512mb node2\n',
  });
});

test.each([
  ['cluster: shop', 'cluster update protected=true', true],
  ['cluster: shop', 'create 512mb node1', true],
  ['cluster: shop', '--cluster default cluster update protected=true', false],
  ['cluster: default', 'cluster update protected=true', false],
  ['groups: {}', 'cluster update protected=true', false],
])('with %j in the cluster file, a first %s warns about the default cluster: %s', async (text, command, warns) => {
  using fixture = stage();
  writeFileSync(path.join(fixture.folder, 'belt.cluster.yml'), `${text}\n`);
  const { exit, stderr } = await fixture.belt(...command.split(' '));
  expect([exit, stderr.includes('belt.cluster.yml declares another one')]).toEqual([0, warns]);
});

test('warns about a key that has no effect, and names what overrides it', async () => {
  using fixture = stage();
  const update = async (...args: string[]): Promise<string> =>
    (await fixture.belt('cluster', 'update', ...args)).stderr;
  expect(await update('driver=ec2', 'ec2.region=us-east-1')).toBe('');
  expect(await update('region=eu-west-1')).toMatch(
    /^belt: warning: region has no effect because ec2.region of \S+:3 overrides it\n$/,
  );
  fixture.env['AWS_REGION'] = 'us-east-2';
  expect(await update('ec2.region=us-west-1')).toBe(
    'belt: warning: ec2.region has no effect because $AWS_REGION overrides it\n',
  );
  fixture.env['BELT_PROTECTED'] = 'false';
  expect(await update('protected=true')).toBe(
    'belt: warning: protected has no effect because $BELT_PROTECTED overrides it\n',
  );
  expect(await update('protected=false', 'region=', 'disk_gb=40')).toBe('');
});

test('rejects a region or image that is invalid for the driver, and reports its location in a file', async () => {
  using fixture = stage();
  for (const setting of ['region=sgp1', 'image=debian-13-x64'])
    expect(await fixture.belt('cluster', 'update', 'driver=ec2', setting)).toMatchObject({
      exit: 2,
      stderr: expect.stringMatching(`^belt: ${setting}: must be .* \\(driver ec2\\)\n`),
    });
  writeFileSync(path.join(fixture.folder, '.belt.yml'), 'driver: ec2\nregion: sgp1\n');
  expect((await fixture.belt('cluster', 'config')).stderr).toBe(
    'belt: .belt.yml:2: region: must be a region such as eu-west-1 (driver ec2)\nnext: ${EDITOR:-vi} .belt.yml\n',
  );
  expect(
    (await fixture.belt('cluster', 'update', 'region=eu-west-1/eu-west-1a,us-east-1', 'image=node1@golden')).exit,
  ).toBe(0);
  expect((await fixture.belt('cluster', 'config')).exit).toBe(0);
});

test('init takes the region from the driver block', async () => {
  using fixture = stage();
  writeFileSync(path.join(fixture.folder, '.belt.yml'), 'region: sgp1\ndigitalocean:\n  region: fra1\n  token: x\n');
  fixture.env['SSH_CLIENT'] = '203.0.113.7 1 22';
  await fixture.belt('init', '--yes');
  expect(readFileSync(path.join(fixture.folder, 'belt.cluster.yml'), 'utf8')).toContain('regions: [fra1]');
});
