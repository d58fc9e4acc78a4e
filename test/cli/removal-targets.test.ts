/** belt never picks the target of a removal, and a typo is never reported as done. */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from './line.ts';

const belt = (cli, command) => cli.belt(...command.split(' '));

async function withClusters(cli, ...names) {
  for (const name of names) {
    await belt(cli, `cluster new ${name}`);
    expect(await belt(cli, `create 512mb ${name}-db1`)).toMatchObject({ exit: 0 });
  }
}

test.each(['destroy --yes', 'destroy --yes --dry-run', 'cluster detach --yes'])(
  'belt %s requires --cluster if there are several',
  async (command) => {
    using cli = stage();
    await withClusters(cli, 'prod', 'staging');
    expect(await belt(cli, command)).toMatchObject({ exit: 2, stderr: expect.stringContaining('--cluster') });
    expect(cli.cloud.names()).toEqual(['prod-db1', 'staging-db1']);
  },
);

test('a cluster file does not select among several clusters for belt destroy --yes', async () => {
  using cli = stage();
  await withClusters(cli, 'prod', 'staging');
  const groups = 'groups: { managers: { role: manager, topology: 1/1, size: 512mb } }';
  writeFileSync(path.join(cli.cwd, 'belt.cluster.yml'), `cluster: prod\n${groups}\n`);

  expect(await belt(cli, 'destroy --yes')).toMatchObject({ exit: 2, stderr: expect.stringContaining('--cluster') });
  expect(cli.cloud.names()).toEqual(['prod-db1', 'staging-db1']);

  expect(await belt(cli, 'destroy --yes --cluster staging')).toMatchObject({ exit: 0 });
  expect(await belt(cli, 'destroy --yes')).toMatchObject({ exit: 0, stdout: 'prod: removed\n' });
});

test('no cluster is current after a removal', async () => {
  using cli = stage();
  await withClusters(cli, 'prod', 'staging');
  expect(await belt(cli, 'destroy --yes --cluster staging')).toMatchObject({ exit: 0, stdout: 'staging: removed\n' });

  expect(await belt(cli, 'destroy --yes')).toMatchObject({ exit: 0, stdout: 'staging: already gone\n' });
  for (const command of ['rm prod-db1 --yes', 'create 512mb extra', 'ls'])
    expect(await belt(cli, command)).toMatchObject({ exit: 1, stderr: expect.stringContaining('was removed') });
  expect(cli.cloud.names()).toEqual(['prod-db1']);

  await belt(cli, 'use prod');
  expect((await belt(cli, 'ls')).stdout).toContain('prod-db1');
});

test('the removal of the last cluster can be rerun, and the directory can be used again', async () => {
  using cli = stage();
  await withClusters(cli, 'prod');
  await belt(cli, 'destroy --yes');
  expect(await belt(cli, 'destroy --yes')).toMatchObject({ exit: 0, stdout: 'prod: already gone\n' });
  expect(await belt(cli, 'create 512mb node1')).toMatchObject({ exit: 0 });
});

test.each([
  'cluster rm prd --yes',
  'destroy --cluster prd --yes',
  'cluster detach prd --yes',
  'cluster rm unrelated --yes',
  'rm prod-bd1 --yes',
  'rm prod-db1 prod-bd1 --yes',
])('belt %s fails, and removes nothing', async (command) => {
  using cli = stage();
  await withClusters(cli, 'prod');
  expect(await belt(cli, command)).toMatchObject({ exit: 1, stdout: '' });
  expect(cli.cloud.names()).toEqual(['prod-db1']);
});

test('the removal of a machine can be rerun beside one with a similar name', async () => {
  using cli = stage();
  await belt(cli, 'create 512mb web-a web-b');
  await belt(cli, 'rm web-a --yes');
  expect(await belt(cli, 'rm web-a --yes')).toMatchObject({ exit: 0, stdout: 'web-a: already gone\n' });
});

test.each(['destroy --yes', 'rm node1 --yes', 'doctor'])('belt %s fails in the wrong directory', async (command) => {
  using cli = stage();
  expect(await belt(cli, command)).toMatchObject({ exit: 1 });
});

test.each([
  'cluster update open=2376',
  'cluster update open=5000/udp data_path_port=5000',
  'cluster new shop open=2377',
])('belt %s stores nothing', async (command) => {
  using cli = stage();
  await belt(cli, 'create 512mb node1');
  expect(await belt(cli, command)).toMatchObject({ exit: 2 });
  expect((await belt(cli, 'cluster config')).stdout).not.toMatch(/^open /m);
  expect(existsSync(path.join(cli.folder, '.belt/shop/state.json'))).toBe(false);
});

test.each(['certs operator bad! --dry-run', 'backup create --endpoint banana --dry-run'])(
  'belt %s fails like the real command',
  async (command) => {
    using cli = stage();
    await belt(cli, 'create 512mb node1');
    expect(await belt(cli, command)).toMatchObject({
      exit: 2,
      stderr: expect.stringMatching(/banana|bad!|--endpoint/),
    });
  },
);
