/** The loss of quorum, and the loss of every machine. */
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';

import { awaitCompleteBackup, DESTINATION, MANUAL } from './backups.ts';
import { balancer, expectPages, withWrites } from './clients.ts';
import { MANAGERS } from './cluster.ts';

export function rebuild(cluster) {
  test('swarm rebuild recreates two lost managers, and restarts no task', async () => {
    const workers = await cluster.workers();
    const containers = () => Promise.all(workers.map((name) => cluster.inside(name, 'docker ps -qf name=app_')));
    const before = await containers();
    await withWrites(cluster, async () => {
      await cluster.destroy('mg0', 'mg2');
      await cluster.belt('swarm rebuild --create --yes');
      await cluster.shown('mg0', 3, 5);
    });
    expect(await containers()).toEqual(before);
    await expectPages(cluster);
    await cluster.belt(`backup create --to ${MANUAL}`);
  });
}

export function restore(cluster) {
  const images = async () => (await cluster.json('image ls')).map(({ name, status }) => `${name} ${status}`).sort();

  test('one command brings everything back after the loss of every machine, the folder and the sources', async () => {
    const { address } = await balancer(cluster);
    const [history, stored] = [await cluster.json('stack history app'), await images()];
    expect(stored).toContain('belt-test-app-web kept for rollback');
    const authority = () => readFileSync(cluster.file(`.belt/${cluster.cluster}/ca.crt`), 'utf8').trim();
    const rotated = authority();
    const workers = await cluster.workers();
    // The managers go first, or their controller could replace a worker.
    await cluster.destroy(...MANAGERS);
    await cluster.destroy(...workers);
    renameSync(cluster.file(`.belt/${cluster.cluster}/backup.key`), cluster.file('backup.key'));
    for (const name of ['.belt', 'app', 'belt.cluster.yml']) rmSync(cluster.file(name), { recursive: true });
    const lostAt = Date.now();

    const restored = await cluster.json(
      `backup restore latest --from ${DESTINATION} --identity backup.key --create --yes`,
    );
    expect(restored.volumes).toContainEqual(expect.objectContaining({ volume: 'app_data', status: 'restored' }));
    expect(restored).toMatchObject({ services: { unhealthy: [] }, balancers: [{ address }] });
    expect([restored.controller.toSorted(), authority()]).toEqual([MANAGERS, rotated]);
    await withWrites(cluster);
    await expectPages(cluster);
    expect([await cluster.json('stack history app'), await images()]).toEqual([history, stored]);
    await awaitCompleteBackup(cluster, lostAt);
  });

  test('the groups stay paused until the next apply, which changes no machine', async () => {
    const paused = async () => (await cluster.json('group ls')).map((group) => group.paused !== null);
    expect(await paused()).toEqual([true, true]);
    expect(await cluster.apply()).not.toMatch(/create|destroy/);
    expect(await paused()).toEqual([false, false]);
  });
}
