/** The restores of docs/guides/backups.md, on PostgreSQL. */
import { copyFileSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';

import { writePostgresContext } from '../postgres.ts';
import { eventually } from '../production/cluster.ts';
import { Session } from '../session.ts';

const IMAGE = 'belt-test-recover-db';
const DEPLOY = 'deploy --healthy-for 1s -c';
const BASE = { image: IMAGE, environment: { PGHOST: '127.0.0.1' }, deploy: { endpoint_mode: 'dnsrr' } };
const database = (volume) => ({
  ...BASE,
  volumes: [`${volume}:/data`],
  healthcheck: { test: ['CMD', 'psql', '-c', 'select 1'], interval: '2s', retries: 100 },
});

export function recoverData(cluster) {
  const sql = async (stack, statement) =>
    (await cluster.belt(`service exec ${stack}_db -- psql -XAtc "${statement}"`)).trim();
  const rows = (stack) => sql(stack, "select string_agg(id::text, ' ' order by id) from rows");
  const writeShop = (statement) => {
    const migrate = {
      ...BASE,
      command: ['psql', '-h', 'db', '-c', statement],
      depends_on: { db: { condition: 'service_healthy' } },
    };
    const web = {
      ...BASE,
      command: ['sleep', '99999'],
      stop_signal: 'SIGKILL',
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
    };
    cluster.write('shop/compose.yaml', {
      name: 'shop',
      services: { db: database('data'), migrate, web },
      volumes: { data: {} },
    });
  };
  afterAll(() => cluster.shell(`docker image rm -f ${IMAGE}`));

  test('a restore undoes a bad migration, and names it', async () => {
    writePostgresContext(cluster.file('shop/db'), ['psql', 'pg_dump']);
    expect(await cluster.shell(`docker build -qt ${IMAGE} shop/db`)).toMatchObject({ code: 0 });
    writeShop('insert into rows values (1), (2) on conflict do nothing');
    await cluster.belt(`${DEPLOY} shop/compose.yaml`);
    await cluster.belt(`service exec shop_db -- sh -c 'ln -s /etc /data/out; echo text >"/data/a [1]"'`);
    await cluster.belt('backup create --to safe --name first');
    await sql('shop', 'insert into rows values (3)');

    writeShop('delete from rows where id < 3');
    await cluster.belt(`${DEPLOY} shop/compose.yaml --backup`);
    await cluster.belt('backup create');
    await cluster.belt('backup prune --yes --keep last=1,daily=0,weekly=0');
    const [, before, first] = await cluster.json('backup ls');
    expect(first).toMatchObject({ name: 'first' });
    expect(before).toMatchObject({
      held: 'before a migration',
      releases: expect.arrayContaining([{ stack: 'shop', release: 1, deploying: null }]),
    });

    const { migrations } = await cluster.json(`backup restore ${before.id} --volume shop_data --overwrite --yes`);
    expect(migrations).toMatchObject([{ release: 1, migrations: [{ service: 'migrate', release: 2 }] }]);
    expect(await rows('shop')).toBe('1 2 3');
  });

  test('the migrations run again on request, and latest still has the good data', async () => {
    await cluster.belt(`${DEPLOY} shop/compose.yaml --rerun-migrations`);
    expect(await rows('shop')).toBe('3');
    await cluster.belt('backup restore --volume shop_data --overwrite --yes');
    await cluster.belt('stack rollback shop 1 --healthy-for 1s');
    expect(await rows('shop')).toBe('1 2 3');
  });

  test('a copy gives deleted rows back, and newer rows stay', async () => {
    await sql('shop', 'delete from rows where id = 1; insert into rows values (4)');
    await cluster.belt('backup restore first --volume shop_data --as shop_copy');
    cluster.write('copy.yaml', {
      name: 'copy',
      services: { db: database('shop_copy') },
      volumes: { shop_copy: { external: true } },
    });
    await cluster.belt(`${DEPLOY} copy.yaml`);
    await cluster.belt(
      'service exec copy_db -- pg_dump -U postgres --data-only --inserts --on-conflict-do-nothing -t rows > rows.sql',
    );
    await cluster.belt('service exec -i shop_db -- psql -U postgres < rows.sql');
    await cluster.belt('stack rm copy --yes');
    await cluster.belt('volume rm shop_copy --node mg0 --allow-data-loss --yes');
    expect(await rows('shop')).toBe('1 2 3 4');
  });

  test("a staging stack gets production's data", async () => {
    await cluster.belt(`${DEPLOY} shop/compose.yaml staging`);
    await cluster.belt('backup restore latest --volume shop_data --as staging_data --overwrite --yes');
    expect([await rows('staging'), await rows('shop')]).toEqual(['1 2 3', '1 2 3 4']);
    await cluster.belt('stack rm staging --yes');
  });

  test('another cluster extracts files, and writes nothing to the destination', async () => {
    copyFileSync(cluster.file(`.belt/${cluster.cluster}/backup.key`), cluster.file('backup.key'));
    const listing = async () => (await cluster.shell("find safe -printf '%p %T@\\n'")).stdout;
    const before = await listing();
    const other = new Session('other');
    const extract = `backup extract first --volume shop_data --from ${cluster.file('safe')} --identity ${cluster.file('backup.key')}`;

    await other.belt(`${extract} 'a [1]' --to one`);
    expect(readFileSync(`${other.folder}/one/a [1]`, 'utf8')).toBe('text\n');
    expect(existsSync(`${other.folder}/one/pg`)).toBe(false);
    await other.belt('cluster new --driver local other');
    expect(JSON.parse(await other.belt(`${extract} --to all --json`)).skipped).toEqual(['out -> /etc']);
    expect(existsSync(`${other.folder}/all/pg/PG_VERSION`)).toBe(true);
    for (const [args, code] of [
      ['--to all', 2],
      ['../x --to new', 2],
      ['out/passwd --to new', 1],
    ])
      expect(await other.tried(`${extract} ${args}`)).toMatchObject({ code });

    await other.close();
    expect(await listing()).toBe(before);
  });

  test('a killed restore blocks a new swarm, and its rerun skips the ruined backup', async () => {
    await cluster.destroy('mg0');
    rmSync(cluster.file('.belt'), { recursive: true });
    const restore = cluster.begin('backup restore latest --from safe --identity backup.key --create --yes');
    await eventually('the machine exists', () => cluster.inside('mg0', 'echo up'));
    restore.kill('SIGKILL');

    for (const command of ['apply --yes', 'swarm init mg0', 'swarm status'])
      expect((await cluster.tried(command)).stderr).toMatch(/has not finished.*belt backup restore/s);
    const { stderr } = await cluster.tried('apply --yes');
    await cluster.belt(`${/belt (backup restore .*--create)/.exec(stderr)[1]} --yes`);
    expect(await rows('shop')).toBe('1 2 3');
    await cluster.belt('apply --yes');
  });

  const writeStore = (data) =>
    cluster.write('store.yaml', { name: 'store', services: { db: database('data') }, volumes: { data } });

  test('a renamed stack keeps its data, and never runs beside the old one', async () => {
    writeStore({ name: 'shop_data' });
    expect(await cluster.tried(`${DEPLOY} store.yaml --yes`)).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('shop_db also writes'),
    });
    expect((await cluster.tried('stack rm shop --yes')).stderr).toContain('shop_data stays on mg0');

    writeStore({});
    expect((await cluster.tried(`${DEPLOY} store.yaml --dry-run`)).stderr).toContain('shop_data has unused data');
    writeStore({ name: 'shop_data' });
    await cluster.belt(`${DEPLOY} store.yaml`);
    expect(await rows('store')).toBe('1 2 3');
  });

  test('a set-aside copy is backed up and readable, and a switch requires consent in both directions', async () => {
    await sql('store', 'insert into rows values (9)');
    const { replaced } = await cluster.json('backup restore first --volume shop_data --overwrite --yes');
    expect((await cluster.json('backup create')).data.map(({ name }) => name)).toContain(replaced);

    writeStore({ name: replaced, external: true });
    expect(await cluster.tried(`${DEPLOY} store.yaml`)).toMatchObject({ code: 5 });
    await cluster.belt(`${DEPLOY} store.yaml --allow-data-loss`);
    expect(await rows('store')).toBe('1 2 3 9');
    expect(await cluster.tried('stack rollback store')).toMatchObject({ code: 5 });

    await cluster.belt('stack rm store --yes');
    await cluster.purge('shop');
  });
}
