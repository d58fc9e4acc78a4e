/** Each recovery and the daily commands on every cloud, while regions are down together with their machines. */
import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';

import { declaredAddresses } from '../../src/operations/load-balancers/find-balancers.ts';
import { continueAfterRecovery } from '../after-recovery.ts';
import { OUTAGES } from '../fakes/region-outage.ts';
import { openCloud, REGIONS } from './regional-cloud.ts';

/** A run has time for one outage on each cloud. `applyDuringOutage` has the sixth kind. */
const OUTAGE_BY_CLOUD = {
  ec2: 'throttles',
  azure: 'has a bad gateway',
  openstack: 'hangs',
  digitalocean: 'lists dead machines',
  hetzner: 'refuses',
};

/** `BELT_OUTAGE_SEED` shifts the kinds, so that the nightly runs meet every pair of cloud and outage. */
function outageOn(cloud) {
  const shift = Number(process.env.BELT_OUTAGE_SEED ?? 0);
  return OUTAGES[(OUTAGES.indexOf(OUTAGE_BY_CLOUD[cloud]) + shift) % OUTAGES.length];
}

/** `region` is healthy, and has the manager mg1. */
async function runDailyCommands(belt, region) {
  expect(await belt('ls')).toContain('mg1');
  for (const command of [
    `create 2gb daily --region ${region}`,
    'swarm join mg1 daily',
    'swarm label daily purpose=test',
    'swarm nodes',
    'swarm status',
    'ssh daily true',
    'swarm remove daily --destroy --yes',
    'backup create --to backups --yes',
  ])
    await belt(command);
}

async function recoverThreeTimes(name, outage) {
  const { cloud, belt, fail, close } = await openCloud(name, outage);
  onTestFinished(close);
  const [a, b, c, d, unused] = REGIONS[name];
  const json = async (command) => JSON.parse(await belt(`${command} --json`));
  const deferred = async () =>
    (await json('swarm status')).problems.map(({ id }) => id).filter((id) => id.startsWith('deferred/'));

  async function recover(command, regions) {
    // DigitalOcean and Hetzner list the machines of a dead region as running.
    await belt(`${command} --yes${command.startsWith('swarm replace') ? '' : ' --allow-split-brain'}`);
    expect((await json('ls')).map(({ region }) => region)).toEqual(regions);
    expect(await json('swarm status')).toMatchObject({ reachable: 3, workers: { ready: 1, total: 1 } });
    expect((await json('swarm nodes')).at(-1)).toMatchObject({ name: 'node1', labels: { tier: 'db' } });
    expect(await deferred()).toContain('deferred/power');
  }
  async function afterReturn(endOutage) {
    await endOutage();
    const { rules } = await json('network apply');
    expect(
      rules.flatMap(({ added }) => added),
      'firewall rules that the recovery missed',
    ).toEqual([]);
    expect(await deferred()).toEqual(['deferred/disks']);
  }

  const endUnused = await fail(unused);
  await belt('create 2gb mg[0:2] node1');
  await belt('swarm form 3/3 mg[0:2]');
  await belt('swarm join mg0 node1');
  await belt('swarm label node1 tier=db');

  const endFirst = await fail(a);
  await runDailyCommands(belt, b);
  await recover(`swarm replace --relocate ${a}=${d}`, [d, b, c, d]);
  await afterReturn(endFirst);

  const endMajority = await fail(b, c);
  await recover(`swarm rebuild --create --relocate ${b}=${a} --relocate ${c}=${a}`, [d, a, a, d]);
  await runDailyCommands(belt, a);
  await afterReturn(endMajority);

  const endAll = await fail(d, a);
  await recover(`backup restore latest --from backups --create --relocate ${d}=${b} --relocate ${a}=${c}`, [
    b,
    c,
    c,
    b,
  ]);
  await continueAfterRecovery(belt);
  await afterReturn(endAll);

  await endUnused();
  await belt('cluster rm default --yes');
  expect(cloud.machines()).toBe(0);
}

async function moveBalancer(name) {
  const { folder, workspace, cloud, belt, fail, close } = await openCloud(name, 'refuses');
  onTestFinished(close);
  const [lost, healthy, spare] = REGIONS[name];
  const balancers = async () => JSON.parse(await belt('lb ls --json'));
  writeFileSync(
    `${folder}/belt.cluster.yml`,
    `cluster: default
groups:
  managers: { role: manager, topology: 1/1, regions: [${healthy}], size: 2gb, names: 'mg[0:9]' }
  web: { count: 1, regions: [${lost}], size: 2gb, names: 'node[1:9]' }
load_balancers:
  front: { group: web, ports: [80] }
`,
  );
  await belt('apply --yes');

  const endOutage = await fail(lost);
  await belt(`swarm replace --relocate ${lost}=${spare} --yes`);
  const moved = expect.objectContaining({ region: spare, members: [expect.objectContaining({ name: 'node1' })] });
  expect(await balancers()).toContainEqual(moved);
  const { address } = (await balancers()).find(({ region }) => region === spare);
  expect(await declaredAddresses(workspace()), 'the addresses for DNS').toEqual([{ name: 'front', address }]);
  await belt('disk ls');
  await belt('apply --yes');

  await endOutage();
  await belt('apply --yes');
  expect(await balancers()).toEqual([moved]);
  await belt('cluster rm default --yes');
  expect(cloud.machines()).toBe(0);
}

async function applyDuringOutage(name) {
  const { folder, cloud, belt, fail, close } = await openCloud(name, 'rejects the credentials');
  onTestFinished(close);
  const [lost, b, c, spare] = REGIONS[name];
  const declare = (workers) =>
    writeFileSync(
      `${folder}/belt.cluster.yml`,
      `cluster: default
groups:
  managers: { role: manager, topology: 3/3, regions: [${lost}, ${b}, ${c}], size: 2gb, names: 'mg[0:9]' }
  web: { count: ${workers}, regions: [${lost}, ${b}], spread: prefer, size: 2gb, names: 'node[1:9]' }
`,
    );
  declare(1);
  await belt('apply --yes');

  await fail(lost);
  declare(3);
  const refusal = await belt('apply --yes', 5);
  expect(refusal).toContain(`${lost} is unavailable`);
  expect(refusal).toContain(`--relocate ${lost}=`);
  const placed = JSON.parse(await belt('ls --json')).map(({ region }) => region);
  expect(placed, 'both new workers are in the region that answers').toEqual([lost, b, c, lost, b, b]);
  expect(cloud.machines()).toBe(6);

  await belt(`swarm replace --relocate ${lost}=${spare} --yes`);
  await belt('apply --yes');
}

/** Each cloud has its own file, because these tests mostly wait, and only one can run in a process. */
export function testLostRegions(name) {
  const options = { timeout: 1_800_000 };
  const outage = outageOn(name);
  test(`${name} recovers from a region that ${outage}`, options, () => recoverThreeTimes(name, outage));
  // The others list a dead region's machines, so `apply` waits for `heal.after` there.
  if (['ec2', 'azure', 'openstack'].includes(name))
    test(`${name} applies what it can while a region is down`, options, () => applyDuringOutage(name));
  // Only moto has EC2's load balancers, and its regions cannot fail.
  if (name !== 'ec2') test(`${name} moves a lost region's load balancer`, options, () => moveBalancer(name));
}
