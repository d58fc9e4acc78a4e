/** PostgreSQL under writes follows every command that takes its node away, and a restore keeps its newer data. */
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';

import { PostgresWriter, query, writePostgresContext } from './postgres.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';

const IMAGE = 'belt-test-postgres-large';
const DATABASE = {
  build: 'db',
  image: IMAGE,
  ports: [{ target: 5432, published: 5432, mode: 'host' }],
  volumes: ['data:/data'],
  deploy: { placement: { constraints: ['node.role==worker'] } },
};

describe.skipIf(skipReason !== null)('volumes when their node goes', { timeout: 900_000 }, () => {
  const session = new Session('moves');
  const addresses = [];
  let writer;

  /** Returns the database's node, after checking that it takes writes and has every acknowledged row. */
  async function healthyHome() {
    const homes = (await session.nodes()).filter(({ labels }) => 'belt.volume.shop_data' in labels);
    expect(homes).toHaveLength(1);
    addresses[0] = (await session.belt(`ip ${homes[0].name}`)).trim();
    writer ??= new PostgresWriter(addresses);
    const before = writer.acknowledged.length;
    await until('more rows', 120_000, async () => writer.acknowledged.length > before + 2);
    const acknowledged = [...writer.acknowledged];
    const text = await until('the rows', 120_000, () => query(addresses[0], 'select id from rows'));
    const rows = new Set(text.split('\n').map(Number));
    expect(acknowledged.filter((id) => !rows.has(id))).toEqual([]);
    return homes[0].name;
  }

  afterAll(async () => {
    await writer?.stop();
    await session.tried('cluster rm --yes --force moves');
    await session.close();
    await sh('docker', ['image', 'rm', '-f', IMAGE]);
  }, 180_000);

  test('a database is deployed on the only worker', async () => {
    const compose = { name: 'shop', services: { db: DATABASE }, volumes: { data: {} } };
    writeFileSync(path.join(session.folder, 'compose.yaml'), JSON.stringify(compose));
    writePostgresContext(path.join(session.folder, 'db'));
    await session.belt('cluster new moves');
    await session.belt('cluster update driver=docker image=debian-13-docker');
    await session.belt("create 1gb mg0 'node[1:3]'");
    await session.belt('swarm form 1/1 mg0');
    await session.belt('swarm join mg0 node1');
    await session.belt('deploy --build --healthy-for 1s');
    expect(await healthyHome()).toBe('node1');
  });

  test('swarm replace moves it to the replacement', async () => {
    await session.belt('swarm replace node1 node2 --move-volumes --yes');
    expect(await healthyHome()).toBe('node2');
  });

  test('swarm upgrade --image moves it before the disk is erased', async () => {
    await session.belt('swarm join mg0 node3');
    const refused = await session.tried('swarm upgrade node2 --image debian-13 --yes');
    expect([refused.code, refused.stderr]).toEqual([5, expect.stringContaining('shop_data')]);
    await session.belt('swarm upgrade node2 --image debian-13 --move-volumes --healthy-for 1s --yes');
    expect(await healthyHome()).toBe('node3');
  });

  test('swarm remove --destroy moves it to the remaining worker', async () => {
    await session.belt('swarm remove node3 --destroy --move-volumes --yes');
    expect(await healthyHome()).toBe('node2');
  });

  test('a restore keeps the rows that a surviving worker got after the backup', async () => {
    await session.belt('backup create');
    await healthyHome();
    await sh('docker', ['rm', '-fv', session.container('mg0')]);
    const { volumes } = JSON.parse(await session.belt('backup restore latest --create --yes --json'));
    expect(volumes).toMatchObject([{ volume: 'shop_data', node: 'node2', status: 'kept' }]);
    expect(await healthyHome()).toBe('node2');
  });

  test('a restore starts no task on a surviving worker that has lost the volume', async () => {
    const home = await healthyHome();
    await writer.stop();
    const countRows = () => until('the rows', 120_000, () => query(addresses[0], 'select count(*) from rows'));
    const rows = await countRows();
    await session.belt('backup create --to saved');
    await session.belt('stack rm shop --yes');
    const remove = () => session.tried(`volume rm shop_data --node ${home} --allow-data-loss --yes`);
    await until('the volume to be removed', 120_000, async () => (await remove()).code === 0);
    await sh('docker', ['rm', '-fv', session.container('mg0')]);

    const { volumes } = JSON.parse(await session.belt('backup restore latest --from saved --create --yes --json'));
    expect(volumes).toContainEqual(expect.objectContaining({ volume: 'shop_data', node: home, status: 'restored' }));
    expect(await countRows()).toBe(rows);
    expect(await session.belt('volume ls --all')).not.toContain('.replaced');
  });

  test('another cluster restores a copy, and writes nothing to the destination', async () => {
    const saved = path.join(session.folder, 'saved');
    const key = path.join(session.folder, '.belt/moves/backup.key');
    const listSaved = () =>
      ['.', ...readdirSync(saved, { recursive: true })].map((name) => [name, statSync(path.join(saved, name)).ctimeMs]);
    const staging = new Session('movescopy');
    onTestFinished(async () => {
      await staging.tried('cluster rm --yes --force movescopy');
      await staging.close();
    }, 180_000);
    await staging.belt('cluster new movescopy');
    await staging.belt('cluster update driver=docker image=debian-13-docker');
    await staging.belt('create 1gb mg0');
    await staging.belt('swarm form 1/1 mg0');

    const before = listSaved();
    await staging.belt(`backup restore latest --from ${saved} --identity ${key} --volume shop_data --as copy --yes`);
    expect(await staging.belt('ssh mg0 -- find /var/lib/docker/volumes/copy/_data')).toContain('PG_VERSION');
    await staging.belt('backup create');
    expect(listSaved()).toEqual(before);
  });
});
