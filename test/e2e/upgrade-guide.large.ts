/** Upgrades running clusters of 0.4.0 and 0.5.0, each with a controller and a schedule. */
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { connect } from '../../drivers/docker/driver.ts';
import { ensureImage } from '../../drivers/docker/image.ts';
import { ZONE } from '../domains/knot.ts';
import { BELT } from '../program.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { fetchTls, startPebble } from './acme.ts';
import { DiskCluster } from './disk-cluster.ts';
import { startDomainRig } from './domain-rig.ts';
import { startMinio } from './minio.ts';
import { awaitCompleteBackup, DESTINATION } from './production/backups.ts';
import { awaitMembers, balancer } from './production/clients.ts';
import { eventually, MANAGERS, ProductionCluster } from './production/cluster.ts';
import { awaitCheck } from './production/controller.ts';
import { writeWebContext } from './stack-images.ts';
import { OPTIONS, sh, skipReason } from './stage.ts';

const { version: VERSION } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
const IMAGES = { web: 'belt-test-upgrade-web', traefik: 'belt-test-upgrade-traefik', helper: 'traefik-helper' };
const DOMAIN = 'shop.example.com';
const NODES = "'mg[0:2],node[1:2]'";
const DEPLOY = 'deploy -c site/compose.yaml --healthy-for 1s';

/** Serves the files of its volume. */
const WEB = { build: 'web', image: IMAGES.web, volumes: ['pages:/www'] };
const site = (web, networks = {}) => ({ name: 'site', services: { web }, volumes: { pages: {} }, networks });
const TRAEFIK_LABELS = {
  'traefik.enable': 'true',
  'traefik.http.routers.shop.rule': `Host(\`${DOMAIN}\`)`,
  'traefik.http.services.shop.loadbalancer.server.port': '80',
};

describe.skipIf(skipReason !== null)('the upgrade from 0.4.0', { timeout: 1_800_000 }, () => {
  const cluster = new ProductionCluster();
  let pebble;
  let tls;
  let oldBackup;

  const page = async () => (await fetchTls(tls)).trim();
  const awaitPage = (text) => eventually(`the site shows "${text}"`, async () => (await page()) === text);
  const publish = (text) => cluster.belt(`service exec site_web -- sh -c 'echo ${text} >/www/index.html'`);
  const agentVersions = async () => new Set((await cluster.nodes()).map(({ agentVersion }) => agentVersion));
  const containers = async () => {
    const nodes = [...MANAGERS, 'node1', 'node2'];
    return Promise.all(nodes.map((name) => cluster.inside(name, 'docker ps -qf label=com.docker.swarm.task')));
  };

  beforeAll(async () => {
    cluster.program = await releasedProgram(cluster.folder, 'd74d8bfe');
    await cluster.open();
  }, 1_800_000);
  afterAll(async () => {
    await pebble?.stop();
    await cluster.close();
    await sh('docker', ['image', 'rm', '-f', ...Object.values(IMAGES)]);
  });

  test('0.4.0 serves a site through the traefik template, and backs it up on a schedule', async () => {
    const web = { group: 'workers', ports: [80, 443], health: { port: 80, path: '/ping' }, proxy_protocol: true };
    await cluster.apply({ load_balancers: { web } });
    const { address } = await balancer(cluster);
    pebble = await startPebble(cluster.file('pebble'), cluster.gateway, address);
    await pebble.buildTraefik(IMAGES.traefik);
    tls = { host: address, servername: DOMAIN, headers: { host: DOMAIN }, ca: await pebble.root() };

    await cluster.belt('stack init traefik');
    const base = await ensureImage(connect(OPTIONS), OPTIONS, AbortSignal.timeout(600_000));
    const images = `TRAEFIK_IMAGE=${IMAGES.traefik}\nBASE=${base}\n`;
    cluster.write('traefik/.env', `ACME_EMAIL=ops@example.com\nACME_SERVER=${pebble.directory}\n${images}`);
    await cluster.belt('deploy -c traefik/compose.yaml --healthy-for 1s --timeout 20m');
    await awaitMembers(cluster);

    const routed = { networks: ['traefik_public'], deploy: { endpoint_mode: 'dnsrr', labels: TRAEFIK_LABELS } };
    writeWebContext(cluster.file('site/web'), 'empty');
    cluster.write('site/compose.yaml', site({ ...WEB, ...routed }, { traefik_public: { external: true } }));
    await cluster.belt(DEPLOY);
    await publish('before');
    await awaitPage('before');

    await cluster.belt('controller install --yes --every 10s');
    await cluster.apply({ backup: { to: DESTINATION, every: '1h' } });
    oldBackup = (await awaitCompleteBackup(cluster, 0)).id;
    expect(await agentVersions()).toEqual(new Set(['0.4.0']));
  });

  test('the new CLI upgrades the agents and the controller, and restarts no task', async () => {
    cluster.program = BELT;
    const before = await containers();
    await cluster.belt(`swarm upgrade --agent ${NODES}`);

    expect(await agentVersions()).toEqual(new Set([VERSION]));
    await awaitCheck(cluster);
    for (const name of MANAGERS) {
      const installed = JSON.parse(await cluster.inside(name, 'cat /opt/belt/controller/package.json'));
      expect(installed.version).toBe(VERSION);
    }
    expect(await containers()).toEqual(before);
    expect(await page()).toBe('before');
  });

  test('doctor finds no key in the images, and the cluster has the settings of the folder', async () => {
    expect(await cluster.belt('doctor')).not.toContain('exposed key');
    expect(await cluster.belt('cluster config')).toContain(DESTINATION);
    expect(await cluster.json('plan')).toMatchObject({ steps: [], configuration: [] });
    expect((await cluster.json(DEPLOY)).changes).toMatchObject([{ service: 'web', change: 'unchanged' }]);
  });

  test('the site moves to belt.domain with its data', async () => {
    const authority = `--acme-server ${pebble.directory} --acme-ca ${pebble.caFile}`;
    await cluster.belt(`proxy config --image ${IMAGES.traefik} ${authority} --resolver ${cluster.gateway}:8053`);
    cluster.write('site/compose.yaml', site({ ...WEB, labels: { 'belt.domain': DOMAIN } }));

    await cluster.belt('stack rm --yes traefik');
    await cluster.belt(`${DEPLOY} --yes`);
    await awaitPage('before');
  });

  test("the old schedule's backup restores a volume", async () => {
    await publish('after');
    await awaitPage('after');

    const since = Date.now();
    await cluster.belt(`backup restore ${oldBackup} --volume site_pages --overwrite --yes`);
    await awaitPage('before');
    await awaitCompleteBackup(cluster, since);
  });

  test('the same backup restores the whole cluster, with the traefik template', async () => {
    await cluster.destroy(...MANAGERS);
    await cluster.destroy('node1', 'node2');
    renameSync(cluster.file(`.belt/${cluster.cluster}/backup.key`), cluster.file('backup.key'));
    for (const name of ['.belt', 'site', 'traefik', 'belt.cluster.yml'])
      rmSync(cluster.file(name), { recursive: true });

    await cluster.belt(`backup restore ${oldBackup} --from ${DESTINATION} --identity backup.key --create --yes`);
    await awaitPage('before');
    expect((await cluster.json('stack ls')).map(({ name }) => name).sort()).toEqual(['site', 'traefik']);
    await awaitCheck(cluster);
  });
});

describe.skipIf(skipReason !== null)('the upgrade from 0.5.0', { timeout: 1_800_000 }, () => {
  const LOGS = 's3://backups/logs';
  const MACHINES = ['mg0', 'node1', 'node2'];
  const SITE_IMAGE = 'belt-test-upgrade-site';
  const DATABASE_IMAGE = 'belt-test-upgrade-db';
  const cluster = new DiskCluster();
  let rig;
  let address;
  let deployDatabase;
  let oldBackup;
  let oldRows;
  let tasks;

  const awaitPage = () => eventually('the site answers', async () => (await rig.fetch('shop', address)) === 'shop');
  const controllerDigest = () =>
    cluster.inside('mg0', "find /opt/belt/controller/ -name '*js' -type f | sort | xargs cat | sha256sum");
  const removeImages = () => sh('docker', ['image', 'rm', '-f', SITE_IMAGE, DATABASE_IMAGE]);

  /** The containers of the three services, as `SERVICE ID START`. Waits until a replaced one has stopped. */
  function readTasks() {
    const format = '{{index .Config.Labels "com.docker.swarm.service.name"}} {{.Id}} {{.State.StartedAt}}';
    const script = `docker ps -qf label=com.docker.swarm.task | xargs -r docker inspect -f '${format}'`;
    return eventually('each service has one task', async () => {
      const lists = await Promise.all(MACHINES.map((name) => cluster.inside(name, script)));
      const running = lists.join('').trim().split('\n');
      return running.length === 3 && running;
    });
  }

  /** Returns the services whose tasks have stopped or restarted since the last call. */
  async function restartedServices() {
    const before = tasks;
    tasks = await readTasks();
    return before.filter((task) => !tasks.includes(task)).map((task) => task.split(' ')[0]);
  }

  /** Makes the site log a line, and waits until the store has it. Returns all stored lines. */
  async function storeLine(line) {
    await cluster.belt(`service exec site_web -- sh -c 'echo ${line} >/proc/1/fd/1'`);
    return eventually(`"${line}" is stored`, async () => {
      const stored = (await cluster.read(`service logs site_web --lines all --from ${LOGS}`)).map(({ text }) => text);
      return stored.includes(line) && stored;
    });
  }

  beforeAll(async () => {
    cluster.program = await releasedProgram(cluster.folder, '73b2d3bc');
    // 0.5.0 must build the images itself. It would reuse one that a later belt has built, and that belt rebuilds.
    cluster.databaseImage = DATABASE_IMAGE;
    await removeImages();
    await cluster.open();

    const [, gateway] = /via (\S+)/.exec(await cluster.inside('mg0', 'ip route show default'));
    cluster.s3 = await startMinio(cluster.file('minio'), gateway);
    Object.assign(cluster.env, cluster.s3.env);
    rig = await startDomainRig(cluster.file('rig'), gateway);
    address = await cluster.address('mg0');
    await rig.knot.point('shop', address);
  }, 1_800_000);
  afterAll(async () => {
    await rig?.stop();
    await cluster.close();
    await removeImages();
  });

  test('0.5.0 runs a controller, a schedule, a domain, a disk and stored logs', async () => {
    await cluster.belt('controller install --yes --every 10s');
    deployDatabase = cluster.declare('1gb');
    await cluster.belt(deployDatabase);
    await cluster.withWrites();
    oldRows = [...cluster.rows];

    const web = { build: '.', image: SITE_IMAGE, labels: { 'belt.domain': `shop.${ZONE}` } };
    writeWebContext(cluster.file('site'), 'shop');
    cluster.write('site/compose.yaml', { name: 'site', services: { web } });
    await cluster.apply({ proxy: rig.settings });
    await cluster.belt(`${DEPLOY} --yes`);
    await awaitPage();

    await cluster.apply({ logs: { to: LOGS }, backup: { to: DESTINATION, every: '1h' } });
    oldBackup = (await awaitCompleteBackup(cluster, 0)).id;
    await storeLine('before');
    tasks = await readTasks();
  });

  test('before the upgrade, the new CLI refuses to deploy', async () => {
    cluster.program = BELT;
    const refused = await cluster.tried(deployDatabase);
    expect(refused).toMatchObject({ code: 5, stderr: expect.stringContaining('belt swarm upgrade --agent') });
    expect(await restartedServices()).toEqual([]);
  });

  test('the upgrade of the agents includes the controller, and restarts no task', async () => {
    const oldController = await controllerDigest();
    await cluster.withWrites(() => cluster.belt(`swarm upgrade --agent ${MACHINES.join()} --yes --allow-quorum-loss`));
    const since = Date.now();

    expect((await cluster.nodes()).map(({ agentStatus }) => agentStatus)).toEqual(Array(3).fill('current'));
    expect(await controllerDigest()).not.toBe(oldController);
    await eventually('a check of the controller', async () => {
      const { checkedAt, problem } = (await cluster.read('swarm status')).controller;
      return new Date(checkedAt) > since && problem === null;
    });
    expect(await storeLine('after')).toEqual(['before', 'after']);
    await awaitPage();
    expect(await restartedServices()).toEqual([]);
  });

  test('a backup, an apply and a deployment restart no task', async () => {
    await cluster.withWrites(() => cluster.belt('backup create --yes'));
    await cluster.belt('apply --yes');
    expect((await cluster.json(deployDatabase)).changes).toMatchObject([{ change: 'unchanged' }]);
    expect(await restartedServices()).toEqual([]);
  });

  test('a rebuild restarts only the services of that project, and only once', async () => {
    await cluster.belt(`${DEPLOY} --build --yes`);
    await awaitPage();
    expect(await restartedServices()).toEqual(['site_web']);

    await cluster.belt(`${DEPLOY} --yes`);
    expect(await restartedServices()).toEqual([]);
  });

  test('an update of the proxy restarts only the proxy, which keeps its certificate', async () => {
    await cluster.belt('proxy update --yes');
    await awaitPage();

    expect(await restartedServices()).toEqual(['belt-proxy_traefik']);
    expect(rig.pebble.orders()).toBe(1);
    expect((await cluster.json('swarm status')).problems).toEqual([]);
    await cluster.expectRows();
  });

  test('a backup of 0.5.0 restores the disk, and the schedule continues', async () => {
    const since = Date.now();
    await cluster.belt(`backup restore ${oldBackup} --volume shop_data --overwrite --yes`);

    const newest = cluster.rows.at(-1);
    cluster.rows = oldRows;
    expect(await cluster.expectRows()).not.toContain(newest);
    await awaitCompleteBackup(cluster, since);
  });
});
