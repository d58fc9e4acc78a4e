/** Four real databases, on every kind of mount, take writes through an update, a rollback, a move and a total loss. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';

import { DATABASES, writeDatabaseContext } from './databases/images.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';

const CLUSTER = `cluster: databases
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 2gb, names: 'mg[0:9]' }
  workers: { count: 1, regions: [a], size: 2gb, names: 'node[1:9]' }
`;
const IMAGE = 'belt-test-databases';
const DEPLOY = 'deploy --yes --healthy-for 1s';
const NODES = ['mg0', 'node1'];

const GUIDE = readFileSync(new URL('../../docs/guides/backups.md', import.meta.url), 'utf8');
const RECIPES = parse(/```yaml\n([^`]*belt\.backup\.load[^`]*)```/.exec(GUIDE)[1]).services;

const SERVICES = [
  { name: 'postgres', volumes: RECIPES.postgres.volumes },
  { name: 'mariadb', volumes: ['./mariadb:/var/lib/mysql'] },
  { name: 'redis', image: `${IMAGE}-volume` },
  { name: 'sqlite', volumes: ['./app/db:/data', './app:/app'] },
  { name: 'bound', kind: 'sqlite', volumes: ['/srv/bound:/data'] },
].map((one, at) => ({ kind: one.name, image: IMAGE, port: 8100 + at, ...one }));

function composeFile({ version, withRecipes = false }) {
  const services = SERVICES.map(({ name, kind, image, port, volumes }) => [
    name,
    {
      image,
      volumes,
      command: [`/start-${kind}`],
      environment: { VERSION: String(version), MARIADB_DATABASE: 'shop' },
      ports: [{ target: 8080, published: port, mode: 'host' }],
      ...(name === 'postgres' && { healthcheck: { test: 'pg_isready', interval: '3s', start_period: '2m' } }),
      ...(withRecipes && { labels: RECIPES[name]?.labels }),
    },
  ]);
  return JSON.stringify({ name: 'shop', services: Object.fromEntries(services), volumes: { postgres: {} } });
}

describe.skipIf(skipReason !== null)('databases', { timeout: 1_200_000 }, () => {
  const { BELT_E2E_KEEP: kept } = process.env;
  const session = new Session('databases', kept);
  const write = (name, text) => writeFileSync(path.join(session.folder, name), text);
  const json = async (command) => JSON.parse((await session.tried(`${command} --json`)).stdout);
  const [postgres, , redis, sqlite] = SERVICES;
  const acknowledged = new Map(SERVICES.map((service) => [service, []]));
  let addresses = [];
  let lastId = 0;

  async function findNodes() {
    addresses = (await session.belt(`ip ${NODES.join(' ')}`)).match(/\d+(\.\d+){3}/g);
  }

  /** The script's output, on whichever node has the service. Rejects unless the script succeeds. */
  async function runIn({ name, port }, body) {
    const ask = async (address) =>
      (
        await fetch(`http://${address}:${port}/cgi-bin/run`, {
          method: 'POST',
          body,
          signal: AbortSignal.timeout(60_000),
        })
      ).text();
    const output = await Promise.any(addresses.map(ask));
    if (!output.endsWith('done\n')) throw new Error(`${name}: ${output}`);
    return output;
  }

  async function insert(service) {
    const id = ++lastId;
    await runIn(service, DATABASES[service.kind].write(id));
    return acknowledged.get(service).push(id);
  }

  /** Every database has its acknowledged rows, passes its own check, and takes another write. */
  async function expectWhole() {
    for (const [service, rows] of acknowledged) {
      const { read, check } = DATABASES[service.kind];
      await until(`a write to ${service.name}`, 180_000, () => insert(service));
      const found = new Set((await runIn(service, read)).split('\n').map(Number));
      expect(
        rows.filter((id) => !found.has(id)),
        service.name,
      ).toEqual([]);
      await runIn(service, check);
    }
  }

  async function withWrites(command) {
    let isDone = false;
    const writers = SERVICES.map(async (service) => {
      for (; !isDone; await sleep(1_000)) await insert(service).catch(() => undefined);
    });
    try {
      await session.belt(command);
    } finally {
      isDone = true;
      await Promise.all(writers);
    }
    await expectWhole();
  }

  /** Afterwards, only the rows from before the backup are expected. */
  async function backUp() {
    await expectWhole();
    const before = SERVICES.map((service) => [service, [...acknowledged.get(service)]]);
    await withWrites('backup create --yes --to backups');
    for (const [service, rows] of before) acknowledged.set(service, rows);
    return (await json('backup show latest')).data;
  }

  beforeAll(async () => {
    if (!existsSync(path.join(session.folder, '.belt'))) return;
    await findNodes();
    lastId = Math.floor(Date.now() / 10) % 1e9;
  }, 180_000);

  afterAll(async () => {
    if (kept) return;
    await session.tried('cluster rm --yes --force databases');
    await session.close();
    await sh('docker', ['image', 'rm', '-f', IMAGE, redis.image]);
  }, 180_000);

  test('the plan names a missing host path, and where each project directory is', async () => {
    writeDatabaseContext(path.join(session.folder, 'image'));
    const built = await session.shell(
      `docker build -qt ${IMAGE} image && docker build -qt ${redis.image} -f image/volume.Dockerfile image`,
    );
    expect(built.code, built.stderr).toBe(0);
    write('belt.cluster.yml', CLUSTER);
    write('compose.yaml', composeFile({ version: 1 }));
    await session.belt('apply --yes');
    await findNodes();

    const refused = await session.tried(`${DEPLOY} --dry-run`);
    expect(refused.code, refused.stderr).toBe(1);
    await session.belt(/belt (exec .*mkdir -p \/srv\/bound)/.exec(refused.stderr)[1]);
    await session.belt(`exec ${NODES.join(' ')} -- chown 70 /srv/bound`);
    expect((await session.tried(`${DEPLOY} --dry-run`)).stderr).toMatch(
      /\.\/mariadb is stored in volume shop_dir\.mariadb/,
    );
  });

  test('the first deployment gives a nested directory the files of the one around it', async () => {
    await session.belt(DEPLOY);
    await expectWhole();
    expect(await runIn(sqlite, 'ls /app/db')).toContain('app.db');
  });

  test('an update and a rollback keep every row', async () => {
    write('compose.yaml', composeFile({ version: 2 }));
    await withWrites(DEPLOY);
    await withWrites('stack rollback shop --yes --healthy-for 1s');
  });

  test('a move keeps every row', async () => {
    const volumes = (await json('volume ls')).filter(({ name }) => name.startsWith('shop_'));
    expect(volumes).toHaveLength(4);
    for (const { name, node } of volumes)
      await withWrites(`volume move ${name} ${NODES.find((other) => other !== node)}`);
  });

  test('a paused backup is restored from its files, also after a volume was recreated', async () => {
    const data = await backUp();
    expect(data.filter(({ consistency }) => consistency !== 'consistent')).toEqual([]);
    await session.belt(
      `backup restore --yes --overwrite --volume ${data.find(({ name }) => name.includes('mariadb')).name}`,
    );

    const { node } = data.find(({ name }) => name === 'shop_postgres');
    await session.on('mg0', 'docker service scale -d shop_postgres=0');
    await until('the removal of the volume', 120_000, () =>
      session.on(node, 'docker container prune -f && docker volume rm shop_postgres'),
    );
    await session.on('mg0', 'docker service scale -d shop_postgres=1');
    const problem = async () => (await json('swarm status')).problems.find(({ id }) => id === 'data/shop_postgres');
    await until('the problem', 180_000, async () => (await problem())?.message.includes('was recreated'));
    await session.belt(`${(await problem()).commands[0].replace('belt ', '')} --yes`);
    await expectWhole();
    expect(await problem()).toBeUndefined();
  });

  test("the manual's recipes bring back every row after a total loss", async () => {
    write('compose.yaml', composeFile({ version: 1, withRecipes: true }));
    await withWrites(DEPLOY);
    expect((await backUp()).filter(({ consistency }) => consistency === 'dump')).toHaveLength(2);

    await sh('docker', ['rm', '-fv', ...NODES.map((name) => session.container(name))]);
    await session.belt('backup restore latest --create --yes');
    await findNodes();
    await expectWhole();
    await runIn(postgres, 'test ! -e /var/lib/postgresql/data/dump.sql');
  });

  test('an SQL error in a dump replaces nothing', async () => {
    const copies = (await json('volume ls --all')).filter(({ name }) => name.includes('.unpaused-'));
    expect(copies).toHaveLength(2);
    for (const { name, node } of copies) {
      await session.on(
        node,
        `sed -i "s/^CREATE TABLE/select no_such_column; &/" /var/lib/docker/volumes/${name}/_data/dump.sql`,
      );
      const { code, stderr } = await session.tried(
        `backup restore --yes --overwrite --volume ${name.replace(/\.unpaused.*/, '')}`,
      );
      expect([code, stderr]).toEqual([1, expect.stringMatching(/no_such_column.*Nothing was replaced/s)]);
    }
    await expectWhole();
    expect(await json('service ls')).toHaveLength(SERVICES.length);
  });

  test('a drill loads the dumps', async () => {
    expect(JSON.parse(await session.belt('backup drill --services --json')).services).toHaveLength(SERVICES.length);
  });
});
