/**
 * Machines that are unreachable but not dead, with PostgreSQL, a writer, the controller and a backup schedule. Every
 * acknowledged row must be in the live database, or within a loss that belt has reported.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, expect, test } from 'vitest';

import { startMinio } from './minio.ts';
import { PostgresWriter, query, writePostgresContext } from './postgres.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';

const MINUTES = 60_000;
const MANAGERS = ['mg0', 'mg1', 'mg2'];
const CLUSTER = `cluster: cut-off
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 3/3, regions: [a, b, c], size: 1gb, names: 'mg[0:2]' }
`;
const COMPOSE = {
  name: 'shop',
  services: {
    db: {
      build: 'db',
      image: 'belt-test-postgres',
      ports: [{ target: 5432, published: 5432, mode: 'host' }],
      volumes: ['data:/data'],
    },
  },
  volumes: { data: {} },
};

describe.skipIf(skipReason !== null)('machines that are cut off', { timeout: 20 * MINUTES }, () => {
  const session = new Session('cut-off');
  const file = (name) => path.join(session.folder, name);
  const docker = async (...words) => (await sh('docker', words)).stdout.trim();
  const json = async (command) => JSON.parse(await session.belt(`${command} --json`));
  /** The writer also tries the addresses of former machines, so that a second database would get rows. */
  const addresses = [];
  /** The intervals of writes that belt has reported as lost. */
  const losses = [];
  let machines;
  let writer;
  let s3;

  async function findMachines() {
    const nodes = await session.nodes();
    machines = {};
    for (const { name, labels, datacenter } of nodes) {
      const address = (await session.belt(`ip ${name}`)).trim();
      const id = await containerAt(address);
      machines[name] = { name, id, address, datacenter, hasData: 'belt.volume.shop_data' in labels };
      if (!addresses.includes(address)) addresses.push(address);
    }
    const holder = Object.values(machines).find(({ hasData }) => hasData);
    return { holder, others: Object.values(machines).filter((one) => one !== holder) };
  }

  /** A replacement's container has another name than its predecessor's. */
  async function containerAt(address) {
    const ids = (await docker('ps', '-q', '--filter', `name=^${session.container('')}`)).split('\n');
    const format = '{{.Id}} {{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}';
    const rows = (await docker('inspect', '--format', format, ...ids)).split('\n').map((row) => row.split(' '));
    return rows.find((row) => row.includes(address))[0];
  }

  const isRunning = async ({ id }) => (await docker('inspect', '--format', '{{.State.Running}}', id)) === 'true';

  /** The machines still reach each other and their cloud, and PostgreSQL's published port stays open. */
  async function cutOff(...side) {
    const peers = side.map(({ address }) => `iptables -I INPUT -s ${address} -j ACCEPT`);
    const script = ['iptables -I INPUT ! -i lo -j DROP', ...peers].join(' && ');
    for (const { id } of side) expect((await sh('docker', ['exec', id, 'sh', '-c', script])).code).toBe(0);
    await sleep(15_000);
  }

  async function run(command, code) {
    const { stdout, stderr, ...result } = await session.tried(command);
    console.log(`$ belt ${command}\n${stdout}${stderr}`);
    expect(result.code).toBe(code);
    return stdout + stderr;
  }

  async function recover(flags = '') {
    const result = await session.timed('recover', () => session.tried(`recover ${flags} --yes --json`));
    console.log(`$ belt recover ${flags}\n${result.stderr}${result.stdout}`);
    expect(result.code).toBe(0);
    const recovered = JSON.parse(result.stdout);
    losses.push(...recovered.lostWrites);
    return recovered;
  }

  async function expectRows() {
    const { holder } = await findMachines();
    const count = writer.acknowledged.length;
    await until('new rows', MINUTES, () => writer.acknowledged.length > count + 2);
    const acknowledged = [...writer.acknowledged];
    const found = new Set((await query(holder.address, 'select id from rows')).split('\n').map(Number));
    const isReported = (at) => losses.some(({ from, until: end }) => Date.parse(from) <= at && at <= Date.parse(end));
    expect(acknowledged.filter((id) => !found.has(id) && !isReported(writer.times.get(id)))).toEqual([]);
  }

  afterAll(async () => {
    await writer?.stop();
    await session.close();
    await s3?.stop();
  }, 5 * MINUTES);

  test('a cluster with a database, the controller and a schedule', async () => {
    writeFileSync(file('belt.cluster.yml'), CLUSTER);
    writeFileSync(file('compose.yaml'), JSON.stringify(COMPOSE));
    writePostgresContext(file('db'));
    await session.belt('cluster new cut-off');
    await session.belt('cluster update driver=docker docker.share_socket=true');
    await session.belt('apply --yes --timeout 15m');
    await session.belt('deploy --yes --healthy-for 1s');

    const format = '{{range .NetworkSettings.Networks}}{{.Gateway}}{{end}}';
    s3 = await startMinio(file('minio'), await docker('inspect', '--format', format, session.container('mg0')));
    Object.assign(session.env, s3.env);
    await findMachines();
    writer = new PostgresWriter(addresses);
    await session.belt('controller install --yes --every 10s');
    await session.belt('backup schedule --every 5m --to s3://backups/shop --yes');
  });

  test('a rebuild beside a running majority requires consent, fences it, and loses no row', async () => {
    const { holder, others } = await findMachines();
    const before = MANAGERS.map((name) => machines[name].id);
    await cutOff(holder, others[0]);

    expect(await run('recover --yes', 5)).toContain('--allow-split-brain');
    expect(await isRunning(holder)).toBe(true);
    const { lostWrites } = await recover('--allow-split-brain');

    expect(lostWrites).toEqual([]);
    await expectRows();
    expect(MANAGERS.map((name) => machines[name].id)).toEqual(before);
    await run('doctor --fail-on warning', 0);
  });

  test('the restore uses the backup that the plan names', async () => {
    const { holder } = await findMachines();
    await session.belt('backup create');
    await docker('rm', '-f', '-v', holder.id);
    const [latest] = await json('backup ls');

    const { steps, lostWrites } = await recover('--allow-data-loss');

    expect(steps.map(({ why }) => why)).toContain(`restore volume shop_data from backup ${latest.id}`);
    expect(lostWrites).toMatchObject([
      { volume: 'shop_data', from: latest.takenAt.replace(/\.\d+/, '.000'), keptOn: null },
    ]);
    await expectRows();
    await run('doctor --fail-on warning', 0);
  });

  test('a machine that hangs beside its database is restarted, and no second database starts', async () => {
    const { holder, others } = await findMachines();
    await docker(
      'exec',
      holder.id,
      'systemctl',
      'kill',
      '--kill-whom=main',
      '-s',
      'STOP',
      'belt-agent',
      'docker',
      'ssh',
    );
    const advice = await until('the node is down', 2 * MINUTES, async () => {
      const { problems } = JSON.parse((await session.tried('swarm status --json')).stdout);
      return problems.find(({ id }) => id === 'data/shop_data')?.commands;
    });

    expect(advice).toEqual(['belt recover']);
    await run(`backup restore --volume shop_data --node ${others[0].name}`, 5);
    const { steps, lostWrites } = await recover();

    expect(steps).toContainEqual(expect.objectContaining({ do: 'reboot', on: [holder.name] }));
    expect(lostWrites).toEqual([]);
    await expectRows();
  });

  test('replaced machines that are powered on are stopped again, and their writes are reported', async () => {
    const { holder, others } = await findMachines();
    const side = [holder, others[0]];
    await cutOff(...side);

    const places = side.map(({ datacenter }) => datacenter.replace('docker:', ''));
    const { lostWrites, givenUp } = await recover(`--relocate ${places}=d,e --allow-data-loss --allow-split-brain`);
    expect(givenUp.map(({ name }) => name).sort()).toEqual(side.map(({ name }) => `${name}-lost`).sort());
    // belt copies the data instead if the old machine answers after a start.
    for (const { keptOn } of lostWrites) expect(keptOn).toBe(`${holder.name}-lost`);

    await until(
      'the old machines are off',
      2 * MINUTES,
      async () => !(await isRunning(holder)) && !(await isRunning(others[0])),
    );
    await docker('start', ...side.map(({ id }) => id));
    await until(
      'the controller has stopped them',
      3 * MINUTES,
      async () => !(await isRunning(holder)) && !(await isRunning(others[0])),
    );
    await expectRows();
    await recover();
  });
});
