import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { type Stage, stage } from '../../cli/line.ts';

test('shows a top-level key as the source of a driver key only if the driver inherits it', async () => {
  using on = stage();
  on.env['BELT_CONCURRENCY'] = '20';
  on.env['BELT_SSH_USER'] = 'admin';
  const { stdout } = await on.belt('cluster', 'config', '-d', 'generic', '--json');
  const { settings } = JSON.parse(stdout) as { settings: { key: string; source: string }[] };
  const from = (name: string): string | undefined => settings.find(({ key }) => key === name)?.source;
  expect([from('generic.concurrency'), from('generic.ssh_user')]).toEqual(['default', '$BELT_SSH_USER']);
});

const driverOf = async (on: Stage): Promise<unknown> =>
  (JSON.parse((await on.belt('cluster', 'config', '--json')).stdout) as { settings: { value: unknown }[] }).settings[0]
    ?.value;

test.each([
  ['hosts=203.0.113.5', 'generic'],
  ['ec2.disk_gb=40', 'ec2'],
])('%s does not switch the driver of a cluster with machines', async (word, other) => {
  using on = stage();
  await on.belt('create', '512mb', 'node1');
  expect((await on.belt('cluster', 'update', word)).stderr).toBe(
    `New machines still use the local driver. To switch to ${other}, run: belt cluster update driver=${other}\n`,
  );
  expect(await driverOf(on)).toBe('local');
});

test('only the first driver key selects the driver of a cluster without machines', async () => {
  using on = stage();
  expect((await on.belt('cluster', 'update', 'hosts=203.0.113.5')).stderr).toBe(
    'New machines will use the generic driver\n',
  );
  expect((await on.belt('cluster', 'update', 'hosts=203.0.113.6')).stderr).toBe('');
  expect((await on.belt('cluster', 'update', 'ec2.disk_gb=40')).stderr).toContain('still use the generic driver');
  expect(await driverOf(on)).toBe('generic');
});

test('a manually added driver block does not switch the driver for new machines', async () => {
  using on = stage();
  await on.belt('create', '512mb', 'node1');
  writeFileSync(path.join(on.folder, '.belt.yml'), 'generic:\n  hosts: [203.0.113.5]\n');
  expect(await on.belt('create', '512mb', 'node2')).toMatchObject({
    exit: 2,
    stderr:
      'belt: No driver is configured, and the existing machines use local\nnext: belt -d local create 512mb node2\n',
  });
});

test('warns about a key that has no effect, and names what overrides it', async () => {
  using on = stage();
  const update = async (...words: string[]): Promise<string> => (await on.belt('cluster', 'update', ...words)).stderr;
  expect(await update('driver=ec2', 'ec2.region=us-east-1')).toBe('');
  expect(await update('region=eu-west-1')).toMatch(
    /^belt: warning: region has no effect because ec2.region of \S+:3 overrides it\n$/,
  );
  on.env['AWS_REGION'] = 'us-east-2';
  expect(await update('ec2.region=us-west-1')).toBe(
    'belt: warning: ec2.region has no effect because $AWS_REGION overrides it\n',
  );
  on.env['BELT_PROTECTED'] = 'false';
  expect(await update('protected=true')).toBe(
    'belt: warning: protected has no effect because $BELT_PROTECTED overrides it\n',
  );
  expect(await update('protected=false', 'region=', 'disk_gb=40')).toBe('');
});

test('rejects a region or image that is invalid for the driver, and reports its location in a file', async () => {
  using on = stage();
  for (const word of ['region=sgp1', 'image=debian-13-x64'])
    expect(await on.belt('cluster', 'update', 'driver=ec2', word)).toMatchObject({
      exit: 2,
      stderr: expect.stringMatching(`^belt: ${word}: must be .* \\(driver ec2\\)\n`),
    });
  writeFileSync(path.join(on.folder, '.belt.yml'), 'driver: ec2\nregion: sgp1\n');
  expect((await on.belt('cluster', 'config')).stderr).toBe(
    'belt: .belt.yml:2: region: must be a region such as eu-west-1 (driver ec2)\nnext: ${EDITOR:-vi} .belt.yml\n',
  );
  expect((await on.belt('cluster', 'update', 'region=eu-west-1/eu-west-1a,us-east-1', 'image=node1@golden')).exit).toBe(
    0,
  );
  expect((await on.belt('cluster', 'config')).exit).toBe(0);
});

test('init takes the region from the driver block', async () => {
  using on = stage();
  writeFileSync(path.join(on.folder, '.belt.yml'), 'region: sgp1\ndigitalocean:\n  region: fra1\n  token: x\n');
  on.env['SSH_CLIENT'] = '203.0.113.7 1 22';
  await on.belt('init', '--yes');
  expect(readFileSync(path.join(on.folder, 'belt.cluster.yml'), 'utf8')).toContain('regions: [fra1]');
});
