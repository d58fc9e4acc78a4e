/** The life of a volume on a disk, on real engines. disks.e2e.ts has the failovers. */
import { renameSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { DiskCluster } from './disk-cluster.ts';
import { eventually } from './production/cluster.ts';
import { skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('disks', () => {
  const cluster = new DiskCluster(process.env['BELT_E2E_KEEP']);
  beforeAll(() => cluster.open());
  afterAll(() => cluster.close());

  const refusal = (text) => ({ code: 5, stderr: expect.stringContaining(text) });
  const retired = async () => (await cluster.read('disk ls')).filter(({ status }) => status === 'retired');

  /** Checks that `act` takes the same disk, with every row, to another node. */
  async function expectToFollow(act) {
    const before = await cluster.disk();
    await act(before.machine);

    const after = await cluster.disk();
    expect(after.id).toBe(before.id);
    expect(after.machine).not.toBe(before.machine);
    await cluster.expectRows();
  }

  test('the label moves existing data onto a disk, and keeps the old copy', async () => {
    await cluster.belt(cluster.declare(null));
    await cluster.withWrites(() => cluster.belt(cluster.declare('1gb')));

    await cluster.expectRows();
    expect((await cluster.read('volume ls --all')).map(({ name }) => name)).toContain('shop_data.moved');
  });

  test('a larger size grows the file system, and changes no service', async () => {
    expect((await cluster.json(cluster.declare('2gb'))).changes).toMatchObject([{ change: 'unchanged' }]);
    const script = 'df -m --output=size /var/lib/docker/volumes/shop_data/_data | tail -n 1';
    expect(Number(await cluster.inside((await cluster.disk()).machine, script))).toBeGreaterThan(1_800);
  });

  test('refuses what would lose or damage the data', async () => {
    expect(await cluster.tried(cluster.declare('1gb'))).toMatchObject(refusal('cannot shrink'));
    expect(await cluster.tried(cluster.declare('900tb'))).toMatchObject(refusal('has disks of'));
    expect(await cluster.tried(cluster.declare(null, { replicas: 2 }))).toMatchObject(refusal('only one replica'));
    expect(await cluster.tried('disk rm shop_data --yes --allow-data-loss')).toMatchObject(refusal('mounts it'));
  });

  test('the data stays on the disk without the label', async () => {
    await cluster.belt(cluster.declare(null));
    await cluster.expectRows();
    await cluster.belt(cluster.declare('2gb'));
  });

  test('follows a move and a drain', async () => {
    await cluster.withWrites(async () => {
      await expectToFollow(async (node) => cluster.belt(`volume move shop_data ${await cluster.otherWorker(node)}`));
      await expectToFollow(async (node) => {
        await cluster.belt(`swarm drain --yes ${node}`);
        await cluster.belt(`swarm activate ${node}`);
      });
    });
    await cluster.expectRows();
  });

  test('another zone gets a copy, and the old disks stay until they are deleted', async () => {
    await cluster.belt('volume move shop_data mg0');
    await cluster.expectRows('mg0');
    await cluster.belt('volume move shop_data node1');
    await cluster.expectRows('node1');

    await cluster.tried('doctor --remove --yes');
    const old = await retired();
    expect(old).toHaveLength(2);
    expect((await cluster.tried('doctor')).stdout).toContain(`belt disk rm ${old[0].name} --allow-data-loss`);
    expect(await cluster.tried(`disk rm --yes ${old[0].name}`)).toMatchObject(refusal('--allow-data-loss'));
    for (const { name } of old) await cluster.belt(`disk rm --yes --allow-data-loss ${name}`);
  });

  test('a backup is restored to a new disk, and the former one can be used again', async () => {
    await cluster.belt('backup create --yes --to backups');
    const saved = await cluster.expectRows();
    await cluster.withWrites();
    const later = cluster.rows.splice(0);

    expect(await cluster.tried('backup restore --yes --volume shop_data')).toMatchObject(refusal('--overwrite'));
    await cluster.belt('backup restore --yes --volume shop_data --overwrite');
    expect(await cluster.expectRows()).toEqual(saved);

    cluster.rows = later;
    await cluster.belt(`disk use --yes ${(await retired())[0].name} node2`);
    await cluster.expectRows('node2');
    await cluster.belt(`disk rm --yes --allow-data-loss ${(await retired())[0].name}`);
  });

  test('follows a scale-in', async () => {
    cluster.declareGroups({ count: 1 });
    await expectToFollow(() => cluster.belt('apply --yes'));
  });

  test('a token grows the disk through the controller, within its permission', async () => {
    await cluster.belt('controller install --yes --every 8s');
    const { token } = await cluster.json('stack token ci --stack shop --allow port=5432,disk=3gb');
    cluster.env.BELT_TOKEN = token;
    try {
      expect((await cluster.tried(cluster.declare('4gb'))).stderr).toContain('disk=4gb');
      await cluster.belt(cluster.declare('3gb'));
    } finally {
      delete cluster.env.BELT_TOKEN;
    }
    expect(await cluster.disk()).toMatchObject({ sizeGb: 3 });
  });

  test('after a CA rotation, the replacement of the only node in its zone gets the disk', async () => {
    await cluster.belt('certs rotate --yes');
    await cluster.destroy((await cluster.disk()).machine);
    await eventually('a new node has the disk', async () =>
      (await cluster.read('volume ls')).some((one) => one.disk && !one.reportedAt),
    );
    await cluster.expectRows();
  });

  test('after a total loss, the restore uses the surviving disk', async () => {
    await cluster.belt('backup create --yes --to backups');
    await cluster.withWrites();
    await cluster.destroy(...(await cluster.nodes()).map(({ name }) => name));
    renameSync(cluster.file('.belt'), cluster.file('lost'));

    const restore = `backup restore latest --yes --create --from backups --identity lost/${cluster.cluster}/backup.key`;
    expect(await cluster.belt(`${restore} 2>&1`)).toContain('uses its surviving disk');
    await cluster.expectRows();
  });

  test('cluster rm names the disk that it would keep', async () => {
    const { stderr } = await cluster.tried(`cluster rm --dry-run ${cluster.cluster}`);
    expect(stderr).toMatch(/kept and billed.*volume shop_data, 3 GB/);
  });
});
