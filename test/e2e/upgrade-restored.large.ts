/** The installed package upgrades a server that 0.6.0 has restored onto another address. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ZONE } from '../domains/knot.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { startDomainRig } from './domain-rig.ts';
import { installPackage } from './installed-package.ts';
import { startRegistry } from './npm-registry.ts';
import { startMinio } from './minio.ts';
import { Site } from './own-servers/site.ts';
import { eventually } from './production/cluster.ts';
import { writeWebContext } from './stack-images.ts';
import { sh, skipReason } from './stage.ts';

const IMAGE = 'belt-test-upgrade-restored';
const DEPLOY = 'deploy --healthy-for 1s --yes';
const DESTINATION = 's3://backups/shop';
const WEB = {
  build: 'web',
  image: IMAGE,
  init: true,
  env_file: '.env',
  volumes: ['data:/data'],
  labels: { 'belt.domain': `shop.${ZONE}` },
};

describe.skipIf(skipReason !== null)('the upgrade from 0.6.0', { timeout: 1_800_000 }, () => {
  const site = new Site(['vps1', 'spare', 'second', 'third'], 'upgrade-restored');
  const { user } = site;
  let registry;
  let store;
  let rig;
  let token;
  let tasks;
  let oldBackup;

  const status = async () => JSON.parse((await user.tried('swarm status --json')).stdout);
  const readTasks = () => site.on('spare', "docker inspect -f '{{.Name}} {{.State.StartedAt}}' $(docker ps -q | sort)");
  const withToken = (command) => user.shell(`BELT_TOKEN=${token} "${user.program}" ${command}`);

  async function expectSite(page) {
    await eventually(`the site shows ${page}`, async () => (await rig.fetch('shop', site.addresses.spare)) === page);
    expect(await user.belt("service exec shop_web -- sh -c 'busybox cat /data/rows; echo $PASSWORD'")).toBe(
      'row\npa$s\n',
    );
  }

  function awaitCheck() {
    const since = Date.now();
    return eventually('a check of the controller', async () => {
      const { checkedAt, problem } = (await status()).controller;
      return new Date(checkedAt) > since && problem === null;
    });
  }

  beforeAll(async () => {
    user.program = await releasedProgram(site.provider.folder, 'b617b9f8');
    registry = await startRegistry();
    await site.createHosts();

    const gateway = await site.on('vps1', "ip route | awk '/^default/ { print $3 }'");
    store = await startMinio(site.provider.folder, gateway);
    Object.assign(user.env, store.env);
    rig = await startDomainRig(`${site.provider.folder}/rig`, gateway);
  }, 1_800_000);

  afterAll(async () => {
    registry?.close();
    await rig?.stop();
    await store?.stop();
    await site.close();
    await sh('docker', ['image', 'rm', '--force', IMAGE]);
  });

  test('0.6.0 restores a site with a domain and stored variables, and runs a controller', async () => {
    const { image, acme_server: server, acme_ca: ca } = rig.settings;
    writeWebContext(site.file('web'), 'one');
    site.write('compose.yaml', JSON.stringify({ name: 'shop', services: { web: WEB }, volumes: { data: {} } }));
    await rig.knot.point('shop', site.addresses.vps1);
    await user.belt(`swarm adopt ${site.login('vps1')} --yes`);
    await user.belt('cluster update network=private');
    await user.belt(
      `proxy config --yes --image ${image} --acme-server ${server} --acme-ca ${ca} --resolver ${rig.knot.server}`,
    );
    await user.belt("stack env set --stack shop 'PASSWORD=pa$s'");
    await user.belt(DEPLOY);
    await user.belt("service exec shop_web -- sh -c 'echo row >/data/rows'");
    await user.belt(`backup schedule --every 1h --to ${DESTINATION} --yes`);

    await sh('docker', ['kill', site.provider.container('vps1')]);
    await rig.knot.point('shop', site.addresses.spare);
    await user.belt(`backup restore --from ${DESTINATION} --onto ${site.login('spare')} --allow-data-loss --yes`);
    await user.belt('apply --yes');
    await user.belt('controller install --yes --every 10s');
    ({ token } = await site.json('stack token ci --stack shop'));

    await awaitCheck();
    await expectSite('one');
    oldBackup = (await status()).backups.lastComplete.id;
    tasks = await readTasks();
  });

  test('the upgrade includes the controller, and restarts no task', async () => {
    await installPackage(user, registry);
    expect(await user.nodes()).toMatchObject([{ agentStatus: 'outdated' }]);
    await user.belt('swarm upgrade --agent vps1 --yes --allow-quorum-loss');
    expect((await site.json('deploy --dry-run')).changes).toMatchObject([{ change: 'unchanged' }]);

    const [{ agentStatus, agentVersion }] = await user.nodes();
    expect(agentStatus).toBe('current');
    expect(JSON.parse(await site.on('spare', 'cat /opt/belt/controller/package.json')).version).toBe(agentVersion);
    await awaitCheck();
    await site.expectMatchingFile();
    expect(await readTasks()).toBe(tasks);
  });

  test('neither does a deployment by the new CLI or the old token', async () => {
    await user.belt(DEPLOY);
    expect(await withToken(DEPLOY)).toMatchObject({ code: 0 });

    expect(await readTasks()).toBe(tasks);
    await expectSite('one');
  });

  test('the cluster gains managers, deploys, and restores a backup of 0.6.0', async () => {
    await user.belt(`swarm add --manager --yes ${site.login('second')} ${site.login('third')}`);
    await user.shown('second', 3, 3);
    writeWebContext(site.file('web'), 'two');
    expect(await withToken(DEPLOY)).toMatchObject({ code: 0 });

    await user.belt("service exec shop_web -- sh -c 'echo damaged >/data/rows'");
    await user.belt(`backup restore ${oldBackup} --volume shop_data --overwrite --yes`);
    await expectSite('two');
    expect(await user.belt('backup create --yes')).toContain('complete backup');
    await user.belt('doctor --fail-on critical');
  });
});
