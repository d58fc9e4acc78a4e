/** Backups to a real S3 server. The chapter `rotation` schedules them. */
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

/** The destination of the backups that an operator takes. */
export const MANUAL = 's3://backups/manual';

export function backups(cluster) {
  const stateFiles = async () => (await cluster.s3.keys()).filter((key) => /^manual\/.*\/state\//.test(key));

  test('a backup has the database', async () => {
    const { status, data } = await cluster.json(`backup create --to ${MANUAL}`);
    expect(status).toBe('complete');
    expect(data).toContainEqual(expect.objectContaining({ name: 'app_data', node: await databaseNode(cluster) }));
    expect(await stateFiles()).toHaveLength(1);
  });

  test('the older backup is removed, and the newer one stays intact', async () => {
    const [first] = await stateFiles();
    await cluster.belt('backup create');
    await cluster.belt(`backup rm ${/([\d-]+)\.age$/.exec(first)[1]} --yes`);
    expect(await stateFiles()).toEqual([expect.not.stringContaining(first)]);
    await cluster.belt('backup verify --read-data');
  });
}
