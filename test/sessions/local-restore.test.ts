/** All managers destroyed, and the swarm gone on from a backup, line by line as one would type it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, globSync, mkdirSync, readdirSync, renameSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { readState } from '../../src/state/store.ts';
import { CrashSite, MAIN } from '../crash/crash.ts';
import { stateFileIn } from '../formats/old-writer.ts';

const site = new CrashSite();
/** Where drills are played. */
const stage = path.join(site.folder, 't');
mkdirSync(stage);
Object.assign(site.env, { TMPDIR: stage, DOCKER_CONFIG: path.join(site.folder, 'docker') });

afterAll(() => site.end());

const belt = (line: string) => site.belt(line.split(' '));
const done = (line: string): Promise<string> => site.done(line);

test('goes on from a backup when no manager is left, and a second time leaves everything alone', {
  timeout: 240_000,
}, async () => {
  await done('create 512mb mg[0:1],node[1:3]');
  expect(await belt('backup create')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('has no swarm yet') as string,
  });
  await done('swarm form 1/1 mg0');
  await done('swarm join mg0 node[1:2]');
  await done('swarm label node1 disk=ssd');
  await stateFileIn(site, { file: 'older.json' });
  await stateFileIn(site, { file: 'b.json' });
  const key = path.join(site.folder, '.belt/default/backup.key');
  renameSync(key, `${key}.away`);
  expect(await site.quick('backup verify --from b.json')).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/with --identity FILE(?![^]*rebuild)/) as string,
  });
  renameSync(`${key}.away`, key);
  // A rehearsal beside the living cluster, also where that is the project above it: nothing is left of it, nor of one
  // that was killed.
  await done('context');
  const killed = spawn(process.execPath, [MAIN, 'backup', 'drill', '--from', 'b.json'], {
    cwd: site.folder,
    env: site.env,
    stdio: 'ignore',
  });
  await expect.poll(() => globSync(`${stage}/*/m/machines/*/root`), { timeout: 60_000 }).not.toEqual([]);
  killed.kill('SIGKILL');
  await once(killed, 'exit');
  expect(globSync(`${stage}/*/.belt/default/ca.key`)).toHaveLength(1);
  const drilled = JSON.parse(await done('backup drill --from b.json --json')) as object;
  expect(drilled).toMatchObject({ nodes: 3, backup: { nodes: 3, services: null }, problems: [] });
  expect(readdirSync(stage)).toEqual([]);
  expect(readdirSync(path.join(site.folder, 'docker/contexts/meta'))).toHaveLength(1);
  await done('swarm join mg0 node3');
  expect(await belt('backup restore --yes --from b.json --managers mg1')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('mg0 is still a manager') as string,
  });

  await done('rm --yes --force mg0');
  expect(await belt('backup restore --yes --from b.json --managers node1')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('node1 is a worker') as string,
  });
  expect((await belt('backup restore --from b.json --managers mg1')).code).toBe(5);
  const restore = 'backup restore --yes --from b.json --managers mg1';
  const ready = async () => JSON.parse(await done('swarm status --json')).workers;
  expect(await done(restore)).toMatch(/^Restored cluster default/);
  expect(await ready()).toEqual({ ready: 3, total: 3 });
  expect(await done(restore)).toMatch(/^Continued the restore/);
  expect(await ready()).toEqual({ ready: 3, total: 3 });
  // The swarm lives, at an epoch that no older backup has heard of: nothing is made for a restore that cannot be.
  await done('rm --yes --force node3');
  const before = await done('ls --json');
  expect(await belt('backup restore --yes --from b.json --create')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('mg1 is still a manager') as string,
  });
  expect(await belt('backup restore --yes --from older.json --managers mg1')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining(
      'mg1 is already a manager of the cluster and was not restored from this backup',
    ) as string,
  });
  expect(await done('ls --json')).toBe(before);
  await done('create 512mb node3');
  await done('swarm join mg1 node3');
  const nodes = JSON.parse(await done('swarm nodes --json')) as {
    name: string;
    role: string;
    status: string;
    labels: object;
  }[];
  expect(nodes.map(({ name, role, labels }) => [name, role, labels])).toEqual([
    ['mg1', 'manager', {}],
    ['node1', 'worker', { disk: 'ssd' }],
    ['node2', 'worker', {}],
    ['node3', 'worker', {}],
  ]);
});

test('comes back from an empty folder with a backup and its key', { timeout: 240_000 }, async () => {
  const other = new CrashSite(site);
  await done('backup create --to safe');
  cpSync(path.join(site.folder, 'safe'), path.join(other.folder, 'safe'), { recursive: true });
  cpSync(path.join(site.folder, '.belt/default/backup.key'), path.join(other.folder, 'my.key'));
  await done('rm --yes --force mg1,node[1:3]');
  expect((await other.belt(['backup', 'restore', '--yes', '--from', 'safe', '--create'])).code).toBe(2);
  const line = 'backup restore --yes --from safe --identity my.key --create';
  // The cluster is there with all that is known of its machines, or is not: a repeat would look no further.
  expect((await other.dieOn(line, 'state.json')).signal).toBe('SIGKILL');
  expect(existsSync(path.join(other.folder, '.belt/default'))).toBe(false);
  expect((await other.dieOn(line, 'default')).signal).toBe('SIGKILL');
  const { machines, hostKeys } = readState(path.join(other.folder, '.belt/default/state.json'));
  for (const known of [machines, hostKeys])
    expect(Object.keys(known).toSorted()).toEqual(['mg1', 'node1', 'node2', 'node3']);
  await other.done(line);
  const nodes = JSON.parse(await other.done('swarm nodes --json')) as { name: string; labels: object }[];
  expect(nodes.map(({ name, labels }) => [name, labels])).toEqual([
    ['mg1', {}],
    ['node1', { disk: 'ssd' }],
    ['node2', {}],
    ['node3', {}],
  ]);
  // A rerun also works when another manager has become the leader.
  await other.done('create 512mb mg2');
  await other.done('swarm join --manager mg1 mg2');
  await other.done('swarm lead mg2');
  expect(await other.done(line)).toContain('Continued the restore');
  await other.done('cluster rm default --yes --force');
  other.remove();
});
