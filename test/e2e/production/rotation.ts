/** A CA rotation under the application, the controller and the backup schedule. */
import { expect, test } from 'vitest';

import { awaitCompleteBackup, DESTINATION } from './backups.ts';
import { forgetWritesAfter, withRequests, withWrites } from './clients.ts';
import { awaitCheck } from './controller.ts';

export function rotation(cluster) {
  test('the cluster file schedules backups of everything', async () => {
    const since = Date.now();
    await withWrites(cluster, async () => {
      await cluster.apply({ backup: { to: DESTINATION, every: '1h', keep: { last: 2 } } });
      await awaitCompleteBackup(cluster, since);
    });
    expect(await cluster.json('backup show')).toMatchObject({
      status: 'complete',
      images: expect.arrayContaining(['belt-test-app-web']),
      data: expect.arrayContaining([expect.objectContaining({ name: 'app_data', format: 'restic' })]),
    });
  });

  test('certs rotate fails no request, and the controller and backups continue', async () => {
    const since = Date.now();
    const writer = await withWrites(cluster, async () => {
      await withRequests(cluster, () => cluster.belt('certs rotate --yes'));
      await awaitCompleteBackup(cluster, since);
    });
    const [second, first] = await cluster.json('backup ls');
    expect(second.addedBytes).toBeLessThan(first.addedBytes / 10);
    await cluster.belt(`backup verify ${first.id} --read-data`);
    forgetWritesAfter(cluster, writer, Date.parse(second.takenAt));
    await awaitCheck(cluster);
    expect((await cluster.nodes()).map(({ status }) => status)).toEqual(Array(5).fill('ready'));
  });
}
