/** The loss of quorum, and the loss of every machine. */
import { expect, test } from 'vitest';

import { awaitClusterBackup, awaitVolumeBackup } from './backups.ts';
import { balancer, expectPages, withWrites } from './clients.ts';
import { MANAGERS } from './cluster.ts';

export function rebuild(cluster) {
  test('swarm rebuild recreates two lost managers, and restarts no task', async () => {
    const workers = await cluster.workers();
    const containers = () => Promise.all(workers.map((name) => cluster.inside(name, 'docker ps -qf name=app_')));
    const before = await containers();
    const since = Date.now();
    await withWrites(cluster, async () => {
      await cluster.destroy('mg0', 'mg2');
      await cluster.belt('swarm rebuild --create --yes');
      await cluster.shown('mg0', 3, 5);
    });
    expect(await containers()).toEqual(before);
    await expectPages(cluster);
    await awaitClusterBackup(cluster, since);
  });
}

export function restore(cluster) {
  const images = async () => (await cluster.json('image ls')).map(({ name, status }) => `${name} ${status}`).sort();

  test('a backup with --images and the scheduled volume backup bring back every release, image and row', async () => {
    const lastWrite = Date.now();
    const { address } = await balancer(cluster);
    const [history, stored] = [await cluster.json('stack history app'), await images()];
    expect(stored).toContain('belt-test-app-web kept for rollback');
    // Scheduled cluster backups contain no images.
    const file = `${lastWrite}.age`;
    await cluster.belt(`swarm backup ${file} --images`);
    await awaitVolumeBackup(cluster, lastWrite);
    const workers = await cluster.workers();
    // The managers go first, or their controller could replace a worker.
    await cluster.destroy(...MANAGERS);
    await cluster.destroy(...workers);

    const { volumes } = await cluster.json(`swarm restore ${file} --create --yes`);
    expect(volumes).toMatchObject([{ volume: 'app_data', status: 'restored' }]);
    await withWrites(cluster, () => cluster.apply());
    await expectPages(cluster);
    expect(await balancer(cluster)).toMatchObject({ address });
    expect([await cluster.json('stack history app'), await images()]).toEqual([history, stored]);
  });
}
