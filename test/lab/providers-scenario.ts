/** One cluster file over two clouds and an existing host. One cloud loses its API and its machines, and returns. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

import { until } from '../e2e/stage.ts';
import { DigitalOceanCloud } from './digitalocean.ts';
import { Ec2Cloud } from './ec2.ts';
import { checkPaths, waitForOverlayTraffic, SECRET } from './checks.ts';
import { deployAndFetch } from './run-scenario.ts';
import { Site } from './site.ts';
import { OPERATOR, PublicAddresses } from './model.ts';

const HEAL_S = 30;
const clusterFile = (host) => `cluster: shop
allow_from: [${OPERATOR}]
open: [8080]
ec2: { region: eu-west-1, regions: [eu-west-1] }
generic: { hosts: [${host}] }
groups:
  managers:
    role: manager
    topology: 3/3
    names: 'mg[0:9]'
    size: ['ec2:2gb', 'digitalocean:2gb']
    regions: ['ec2:eu-west-1', 'digitalocean:fra1', 'generic:generic']
    heal: { after: ${HEAL_S}s }
  web: { driver: ec2, count: 0, size: [2gb, 4gb] }
  api: { driver: digitalocean, regions: [fra1], count: 1, size: 2gb, heal: { after: ${HEAL_S}s } }
`;

export async function openProviders(lab) {
  const addresses = new PublicAddresses();
  const site = new Site(addresses, 1);
  site.added.push({ verdict: 'accept', protocol: 'tcp', ports: { first: 8080, last: 8080 }, from: OPERATOR });
  const droplets = await DigitalOceanCloud.start(addresses);
  const instances = await Ec2Cloud.start(addresses, ['eu-west-1'], {});
  for (const cloud of [site, droplets, instances]) lab.add(cloud);
  return {
    config: '',
    env: {
      DIGITALOCEAN_ACCESS_TOKEN: 'right',
      DIGITALOCEAN_API_URL: droplets.fake.apiUrl,
      AWS_ACCESS_KEY_ID: 'AKIAFAKE',
      AWS_SECRET_ACCESS_KEY: 'x',
      AWS_ENDPOINT_URL: instances.fake.url,
    },
    files: { owner: site.owner.privateKey, 'belt.cluster.yml': clusterFile(site.hosts()[0].publicIpv4) },
    clouds: { site, droplets, instances },
    close: () => droplets.fake.close().finally(() => instances.fake.close()),
  };
}

/** Requests the page from each address in turn while `act` runs. Fails if any request does. */
async function whileServing(session, addresses, act) {
  const failures = [];
  let [requests, isOver] = [0, false];
  const client = async () => {
    for (; !isOver; await sleep(500)) {
      const address = addresses[requests++ % addresses.length];
      const { stdout, stderr } = await session.shell(`curl -sS -m 10 http://${address}:8080/`);
      if (!stdout.startsWith(SECRET)) failures.push(`${address}: ${stderr}`);
    }
  };
  const serving = client();
  try {
    await act();
  } finally {
    isOver = true;
    await serving;
  }
  assert.deepEqual(failures, []);
  session.comment(`${requests} requests, none failed`);
}

export async function playProviders(session) {
  const { lab } = session;
  const { site, droplets, instances } = session.setup.clouds;
  const host = site.hosts()[0].publicIpv4;
  const dropletIds = () => [...droplets.fake.account.droplets.keys()];
  const nodes = async () => JSON.parse((await session.beltQuietly('swarm nodes --json')).stdout);
  const ready = async () => (await nodes()).flatMap(({ name, status }) => (status === 'ready' ? name : [])).sort();

  await session.belt('cluster new shop');
  await session.runShell(
    `mkdir -m 700 ~/.ssh; ssh-copy-id -f -i .belt/shop/ssh_key.pub -o IdentityFile=owner -o ConnectionAttempts=60 -o StrictHostKeyChecking=no -o UserKnownHostsFile=known root@${host}`,
  );
  await session.belt('cluster config --trust --yes');
  const applied = await session.tryBelt('apply --yes');
  assert.equal(applied.code, 0);
  assert.match(applied.stdout, /survives the loss of any one provider/);
  assert.doesNotMatch(applied.stderr, /cannot form a swarm/);
  await deployAndFetch(session, ['api1', 'mg0', 'mg1', 'mg2']);
  const before = { droplets: dropletIds(), nodes: (await nodes()).map(({ id }) => id) };

  await whileServing(session, [host, instances.hosts()[0].publicIpv4], async () => {
    session.comment('DigitalOcean goes away');
    droplets.fake.faults.add({ kind: 'refused', times: Number.POSITIVE_INFINITY });
    droplets.setState('stopped');
    await lab.settled();
    await until('its nodes are down', 120_000, async () => String(await ready()) === 'mg0,mg2');
    await sleep(HEAL_S * 1000);
    for (const command of ['keep --once', 'group scale web=1 --yes']) {
      const { code, stderr } = await session.tryBelt(command);
      assert.equal(code, 5);
      assert.match(stderr, /digitalocean is unavailable/);
    }
    await waitForOverlayTraffic(session, ['mg0', 'mg2', 'web1'], 240_000);

    session.comment('its API returns before its machines');
    droplets.fake.faults.clear();
    await session.belt('keep --once');
    droplets.setState('running');
    await lab.settled();
    await waitForOverlayTraffic(session, ['api1', 'mg0', 'mg1', 'mg2', 'web1'], 300_000);
    await session.belt('apply --yes');
  });

  assert.deepEqual(dropletIds(), before.droplets);
  assert.equal(instances.fake.region('eu-west-1').instances.size, 2);
  const added = (await nodes()).flatMap(({ id, name }) => (before.nodes.includes(id) ? [] : name));
  assert.deepEqual(added, ['web1']);
  await checkPaths(session);
}
