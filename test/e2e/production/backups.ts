/** Schedules of cluster and volume backups to a real S3 server. They stay active until the cluster is lost. */
import { expect, test } from 'vitest';

import { databaseNode } from './clients.ts';
import { eventually } from './cluster.ts';

export const DESTINATION = 's3://backups/production';

/** Waits until the managers have taken a complete backup after `since`. */
export const awaitCompleteBackup = (cluster, since) =>
  eventually('a new complete backup', async () => {
    const { lastComplete } = (await cluster.read('swarm status')).backups;
    return new Date(lastComplete.takenAt) > since && lastComplete;
  });

/** Waits for a scheduled cluster backup that is newer than `since`, and verifies the newest one in the bucket. */
export async function awaitClusterBackup(cluster, since) {
  await eventually('a new cluster backup', async () => {
    const { last, problem, first } = (await cluster.read('swarm status')).backup;
    return problem === null && !first && new Date(last.at) > since;
  });
  await cluster.belt(`swarm backup verify ${DESTINATION}`);
}

/** Waits for a scheduled backup of the database that is newer than `since`. */
export const awaitVolumeBackup = (cluster, since) =>
  eventually('a new volume backup', async () => {
    const { last } = (await cluster.read('swarm status')).volumeBackups;
    return last.some(({ volume, at }) => volume === 'app_data' && new Date(at) > since);
  });

export function backups(cluster) {
  const archives = async () => (await cluster.s3.keys()).filter((key) => key.endsWith('.age'));

  test('a volume schedule takes its first backup at once', async () => {
    await cluster.belt(`volume backup app_data --every 1m --keep 2 --to ${DESTINATION}`);
    const { schedule, last } = (await cluster.json('swarm status')).volumeBackups;
    expect(schedule).toMatchObject({ everyMs: 60_000 });
    expect(last).toContainEqual(expect.objectContaining({ volume: 'app_data', node: await databaseNode(cluster) }));
    expect(await archives()).toContainEqual(expect.stringContaining('/app_data/'));
  });

  test('the managers back up the cluster by themselves, and prune the older backup', async () => {
    const { url, env } = cluster.s3;
    const stored = async () => (await archives()).filter((key) => !key.includes('/app_data/'));
    cluster.write('s3.key', `${env.AWS_ACCESS_KEY_ID}\n${env.AWS_SECRET_ACCESS_KEY}\n`);
    await cluster.belt(`swarm backup --every 1h --keep 1 --to ${DESTINATION} --endpoint ${url} --store-key <s3.key`);
    const first = await stored();
    expect(first).not.toEqual([]);
    const since = Date.now();
    await cluster.belt('swarm token --rotate worker');
    await awaitClusterBackup(cluster, since);
    await eventually('the first backup is pruned', async () => !(await stored()).includes(first[0]));
    expect(await stored()).toHaveLength(1);
  });
}
