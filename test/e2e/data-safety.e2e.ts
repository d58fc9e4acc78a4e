/**
 * A database on a named volume and one on a bind mount go through maintenance and disasters on real engines, beside a
 * job and a broken global service. Clients check every answer for the writes that were acknowledged.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, afterEach, describe, expect, test } from 'vitest';

import { AgentCache } from '../../src/swarm/client/agent-cache.ts';
import { DatabaseClient, DB_COMMAND, DB_TAR } from './database.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';

const CLUSTER_FILE = `cluster: shop
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 3/3, regions: [a, b, c], size: 1gb, names: 'mg[0:9]' }
  workers: { count: 2, regions: [a], size: 1gb, names: 'node[1:9]', heal: { after: 1s, breaker: 100% } }
`;
const MINUTE = 60_000;

describe.skipIf(skipReason !== null)('stateful services', () => {
  const session = new Session('shop');
  const clients = [];
  const docker = (command) => session.docker('mg1', command);
  const json = async (command) => JSON.parse(await session.belt(`${command} --json`));
  const tasksOf = async (service) =>
    (await docker(`service ps ${service} --format '{{.ID}} {{.Node}} {{.CurrentState}}'`)).trim().split('\n');
  const specOf = async (service) => JSON.parse(await docker(`service inspect ${service} --format '{{json .Spec}}'`));
  const destroy = (...names) => sh('docker', ['rm', '-fv', ...names.map((name) => session.container(name))]);

  /** Waits until both clients get another write acknowledged. */
  async function writesContinue() {
    const before = clients.map(({ acknowledged }) => acknowledged.length);
    await until('acknowledged writes', 2 * MINUTE, async () =>
      clients.every(({ acknowledged }, index) => acknowledged.length > before[index]),
    );
  }

  async function refused(command, reason) {
    const { code, stderr } = await session.tried(command);
    expect(stderr.replace(/\s+/g, ' ')).toMatch(reason);
    expect(code, stderr).toBe(5);
  }

  /** Creates a service on one worker without constraining it to that worker. */
  async function createOn(worker, options) {
    const other = worker === 'node1' ? 'node2' : 'node1';
    await session.belt(`swarm availability pause ${other}`);
    await until(`${other} is paused`, MINUTE, async () =>
      (await session.dockerNodes('mg1')).includes(`${other} Ready Pause`),
    );
    for (const [name, rest] of Object.entries(options)) {
      await docker(`service create -d --no-resolve-image --constraint node.role==worker --name ${name} ${rest}`);
      await until(`${name} starts`, MINUTE, async () =>
        (await tasksOf(name)).some((task) => /Running|Complete/.test(task)),
      );
    }
    await session.belt(`swarm activate ${other}`);
  }

  afterEach(() => expect(clients.flatMap(({ faults }) => faults)).toEqual([]));
  afterAll(async () => {
    for (const client of clients) await client.stop();
    await session.tried('cluster rm --yes --force shop');
    await session.close();
  });

  test('apply creates the cluster, and volume ls finds the data', async () => {
    writeFileSync(path.join(session.folder, 'belt.cluster.yml'), CLUSTER_FILE);
    await session.belt('apply --yes');
    await session.shell(DB_TAR);
    await session.belt("--host 'node[1:2]' docker import - db:1 <db.tar");
    await session.belt("exec 'node[1:2]' -- mkdir -p /srv/files </dev/null");
    const serving = (port, mount) =>
      `--endpoint-mode dnsrr --publish mode=host,target=8080,published=${port} --mount ${mount},target=/data db:1 ${DB_COMMAND}`;
    await createOn('node1', { db: serving(8081, 'source=pg'), migrate: '--mode replicated-job db:1 sh -c true' });
    await createOn('node2', {
      files: serving(8082, 'type=bind,source=/srv/files'),
      cache: `--label belt.data=disposable --mount source=scratch,target=/data db:1 sh -c 'echo x >/data/x; trap "exit 0" TERM; busybox sleep 9999 & wait'`,
    });
    await docker('service create -d --no-resolve-image --name monitor --mode global --restart-delay 30s absent:1');
    const addresses = (await session.belt("ip 'node[1:2]'")).match(/\d+(\.\d+){3}/g);
    clients.push(new DatabaseClient(addresses, 8081), new DatabaseClient(addresses, 8082));
    await writesContinue();
    expect(await json('volume ls')).toEqual([
      expect.objectContaining({ node: 'node1', name: 'pg', type: 'volume', users: ['db'], bytes: expect.any(Number) }),
      expect.objectContaining({ node: 'node2', name: '/srv/files', type: 'bind', users: ['files'] }),
    ]);
    expect(await session.belt('volume ls --all node2')).toMatch(/scratch +volume +2B +cache +disposable/);
  });

  test('status and doctor name the broken service, and doctor fails on it', async () => {
    const monitor = {
      name: 'monitor',
      running: 0,
      error: expect.stringContaining('absent:1'),
      node: expect.any(String),
    };
    expect((await json('swarm status')).services).toMatchObject({ total: 5, unhealthy: [monitor] });
    const { code, stdout } = await session.tried('doctor --json');
    expect(JSON.parse(stdout)).toContainEqual(expect.objectContaining({ finding: 'unhealthy service', ...monitor }));
    expect(code).toBe(1);
  });

  test("belt docker finds a manager, and deploys a stack with the operator's variables and files", async () => {
    const stack = {
      version: '3.8',
      services: {
        app: {
          image: 'db:1',
          deploy: { replicas: 0 },
          environment: ['URL=pg://${DB_HOST:-localhost}'],
          secrets: ['key'],
        },
      },
      secrets: { key: { file: 'key.txt' } },
    };
    writeFileSync(path.join(session.folder, 'stack.yml'), JSON.stringify(stack));
    writeFileSync(path.join(session.folder, 'key.txt'), 'secret');
    session.env['DB_HOST'] = 'prod-db';
    await session.belt('docker stack deploy --resolve-image never -c stack.yml mini');
    expect((await specOf('mini_app')).TaskTemplate.ContainerSpec.Env).toEqual(['URL=pg://prod-db']);
    await session.belt('docker stack rm mini');
  });

  test('commands that would separate a service from its data are refused, and dry runs predict that', async () => {
    await refused('swarm promote node1 --yes', /db.*node\.role.*empty volume/);
    await refused('swarm remove node1 --yes', /db will restart on another node with an empty volume/);
    await refused('swarm remove --destroy node2 --dry-run', /only copy of bind mount \/srv\/files/);
    await refused('group scale workers=1 --yes', /holds the only copy/);
    writeFileSync(path.join(session.folder, 'belt.cluster.yml'), CLUSTER_FILE);
    await session.belt('apply --yes');
    await refused('cluster rm shop', /Data will be lost: node1 holds the only copy of volume pg/);
  });

  test('a rolling reboot that is killed and rerun restarts each database on its own node', async () => {
    const command = "swarm upgrade --reboot --healthy-for 1s 'mg[0:2],node[1:2]'";
    const { warnings } = await json(`${command} --dry-run`);
    expect(warnings.join('\n')).toMatch(/db stays with its data on node1.*expected downtime/);
    expect(warnings.join('\n')).toMatch(/monitor is already failing/);
    // Two replicas, each with a volume of its own, that Swarm could also place on the managers.
    const writer = `--mount source=pair,target=/data db:1 sh -c 'echo x >/data/x; trap "exit 0" TERM; busybox sleep 9999 & wait'`;
    await docker(
      `service create -d --no-resolve-image --name pair --replicas 2 --constraint node.role==worker ${writer}`,
    );
    await until(
      'pair runs',
      MINUTE,
      async () => (await tasksOf('pair')).filter((task) => task.includes('Running')).length === 2,
    );
    await docker('service update -d --constraint-rm node.role==worker pair');
    const before = await specOf('db');
    const first = session.begin(command);
    await until('db is stopped', 2 * MINUTE, async () =>
      (await tasksOf('db')).some((task) => task.includes('Shutdown')),
    );
    first.kill('SIGKILL');
    expect((await specOf('db')).Labels).toHaveProperty(['belt.hold']);
    // If the kill came after the request for the reboot, doctor also reports that node1 is down, and then exits 1.
    const { stdout } = await session.tried('doctor --json');
    expect(JSON.parse(stdout).map(({ finding }) => finding)).toEqual(
      expect.arrayContaining(['unfinished operation', 'held service']),
    );
    expect(await session.belt(command)).toMatch(/Services: 1 of 6 unhealthy\n +monitor/);
    await writesContinue();
    expect(await specOf('db')).toEqual(before);
    expect(await docker("service inspect db --format '{{json .PreviousSpec}}'")).not.toContain('node.id');
    const placed = (await tasksOf('pair')).map((task) => task.split(' ')[1]);
    expect(placed.sort()).toEqual(['node1', 'node1', 'node2', 'node2']);
    await docker('service rm pair');
    await until(
      'the volumes of pair are removed',
      MINUTE,
      async () => (await session.tried("--host 'node[1:2]' docker volume rm -f pair </dev/null")).code === 0,
    );
  }, 900_000);

  test('a plain restart keeps the database on its node too', async () => {
    await session.belt('restart node1');
    await writesContinue();
    expect((await specOf('db')).Labels).toEqual({});
  });

  test('a dead manager is recreated as declared, and no task is evicted', async () => {
    const before = await Promise.all(
      ['db', 'files', 'migrate'].map(async (service) => (await tasksOf(service))[0].split(' ')[0]),
    );
    await destroy('mg0');
    await until('mg0 is unreachable', MINUTE, async () =>
      (await session.nodes()).some(({ name, managerStatus }) => name === 'mg0' && managerStatus === 'unreachable'),
    );
    await session.belt('active mg0');
    expect(await session.belt('docker node ls')).toContain('node1');
    await session.belt('swarm replace mg0 --yes');
    expect(
      (await session.nodes())
        .filter(({ role }) => role === 'manager')
        .map(({ name }) => name)
        .sort(),
    ).toEqual(['mg0', 'mg1', 'mg2']);
    expect(await session.belt('swarm replace mg0 --yes')).toContain('Nothing to do');
    const after = await Promise.all(
      ['db', 'files', 'migrate'].map(async (service) => (await tasksOf(service))[0].split(' ')[0]),
    );
    expect(after).toEqual(before);
  });

  test('after a drain, rm still refuses to destroy the only copy', async () => {
    const drain = await session.tried('swarm drain node1');
    expect(drain.stderr.replace(/\s+/g, ' ')).toMatch(/db will wait for node1/);
    expect(drain.code).toBe(0);
    await refused('rm node1 --dry-run', /only copy of volume pg/);
    await refused('rm node1 --yes', /only copy of volume pg/);
    await session.belt('swarm activate node1');
    await writesContinue();
  });

  test('the data outlives the loss of all managers and a restore', async () => {
    const { data } = await json('backup create');
    expect(data.map(({ name }) => name).sort()).toEqual(['/srv/files', 'pg']);
    await session.belt('backup verify latest');
    await destroy('mg0', 'mg1', 'mg2');
    const { code, stdout } = await session.tried('backup restore latest --create --yes --timeout 20s --json');
    const { volumes, services } = JSON.parse(stdout);
    expect([code, volumes.map(({ status }) => status)]).toEqual([3, ['kept', 'kept']]);
    expect(services.unhealthy).toContainEqual(expect.objectContaining({ name: 'monitor' }));
    await writesContinue();
    expect((await json('volume ls')).map(({ node, name }) => `${node} ${name}`)).toEqual([
      'node1 pg',
      'node2 /srv/files',
    ]);
    for (const client of clients) expect(client.acknowledged.length).toBeGreaterThan(100);
  }, 900_000);

  test('a dead worker is judged by its last report: it gets a replacement and stays, also without quorum', async () => {
    for (const client of clients) await client.stop();
    await session.belt('apply --yes');
    await session.belt('kill node1');
    await until('node1 is down', 2 * MINUTE, async () =>
      (await session.dockerNodes('mg1')).includes('node1 Down Active'),
    );
    await refused('keep --once', /node1 is unhealthy and gets a replacement.*volume pg.*last report/);
    expect((await json('ls')).map(({ name }) => name).filter((name) => name.startsWith('node'))).toEqual([
      'node1',
      'node2',
      'node3',
    ]);
    // A former node that another folder bootstrapped has no pinned key here.
    await session.tried('swarm remove node1 --yes');
    expect((await session.nodes()).map(({ name }) => name)).not.toContain('node1');
    new AgentCache(path.join(session.folder, '.belt/shop/agents.json')).forget(['node1']);
    await refused('rm node1 --yes', /only copy of volume pg.*last report/);
    await session.belt("kill --force 'mg[0:1]'");
    await refused('rm node1 --yes', /only copy of volume pg.*last report/);
  });
});
