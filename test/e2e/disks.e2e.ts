/** A database survives its machine. Containers share a page cache, so this shows nothing about a real power loss. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { nightlyTest } from '../nightly.ts';
import { DiskCluster } from './disk-cluster.ts';
import { sh, skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('the failover of a disk', { timeout: 600_000 }, () => {
  const cluster = new DiskCluster(process.env['BELT_E2E_KEEP']);

  beforeAll(async () => {
    await cluster.open();
    await cluster.belt(cluster.declare('1gb'));
    await cluster.belt('controller install --yes --every 8s');
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster.printDiagnostics()));
  afterAll(() => cluster.close());

  /** Returns the failed node and its successor. */
  async function failOver(fail) {
    const { machine: failed } = await cluster.disk();
    const successor = await cluster.otherWorker(failed);
    await cluster.withWrites(async () => {
      await fail(failed);
      await cluster.expectRows(successor);
    });
    await cluster.expectRows(successor);
    return { failed, successor };
  }

  test('a machine that is cut off from the managers is powered off, and returns without the disk', async () => {
    const manager = await cluster.address('mg0');
    const cutOff = `iptables -I INPUT -s ${manager} -j DROP && iptables -I OUTPUT -d ${manager} -j DROP`;
    const { failed, successor } = await failOver((name) => cluster.inside(name, cutOff));
    expect(await cluster.read(`ls ${failed}`)).toMatchObject([{ status: 'off' }]);

    await cluster.belt(`start ${failed}`);
    const task = 'docker run --rm -v shop_data:/data $(docker image ls -aq | head -n 1) true';
    await expect(cluster.inside(failed, task)).rejects.toThrow('failed to mount local volume');
    expect(await cluster.read('volume ls')).toMatchObject([{ node: successor, copy: 'current' }]);
  });

  nightlyTest('a machine that is killed under writes loses no acknowledged row', async () => {
    const { successor } = await failOver((name) => sh('docker', ['kill', cluster.container(name)]));
    expect(await cluster.read('disk ls')).toMatchObject([{ volume: 'shop_data', machine: successor }]);
  });
});
