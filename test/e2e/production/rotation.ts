/** A CA rotation under the application, the controller and the backup schedules. */
import { expect, test } from 'vitest';

import { awaitClusterBackup } from './backups.ts';
import { withRequests, withWrites } from './clients.ts';
import { awaitCheck } from './controller.ts';

export function rotation(cluster) {
  test('certs rotate fails no request, and the controller and cluster backups continue', async () => {
    const since = Date.now();
    await withWrites(cluster, () => withRequests(cluster, () => cluster.belt('certs rotate --yes')));
    await awaitCheck(cluster);
    await awaitClusterBackup(cluster, since);
    expect((await cluster.nodes()).map(({ status }) => status)).toEqual(Array(5).fill('ready'));
  });
}
