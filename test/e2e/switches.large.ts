/** An operator goes back to earlier data, and then loses the cluster or the copy. PostgreSQL on real engines. */
import { renameSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { BELT } from '../program.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { DiskCluster } from './disk-cluster.ts';
import { eventually } from './production/cluster.ts';
import { sh, skipReason } from './stage.ts';

/** Takes a backup after new writes, and returns its ID and rows. */
async function backUp(cluster) {
  await cluster.withWrites();
  const { id } = await cluster.json('backup create --yes --to backups');
  return { id, rows: [...cluster.rows] };
}

/** Destroys every machine, and restores into an empty folder. Returns belt's output. */
async function loseCluster(cluster) {
  await cluster.destroy('mg0', 'node1', 'node2');
  renameSync(cluster.file('.belt'), cluster.file('lost'));
  const key = `lost/${cluster.cluster}/backup.key`;
  return cluster.belt(`backup restore latest --yes --create --from backups --identity ${key} 2>&1`);
}

/** Checks that the database has `rows`, and none of `rejected`. */
async function expectOnly(cluster, rows, rejected, node) {
  cluster.rows = [...rows];
  const stored = await cluster.expectRows(node);
  expect(rejected.filter((id) => stored.has(id) && !rows.includes(id))).toEqual([]);
}

describe.skipIf(skipReason !== null)('a disk of a cluster that 0.5.0 has created', { timeout: 1_200_000 }, () => {
  const cluster = new DiskCluster();
  let first;
  let second;
  let rejected;

  const formerDisks = async () => (await cluster.read('disk ls')).filter(({ status }) => status !== 'in use');

  beforeAll(async () => {
    cluster.program = await releasedProgram(cluster.folder, '73b2d3bc');
    await cluster.open();
    await cluster.belt(cluster.declare('1gb'));
    first = await backUp(cluster);
    second = await backUp(cluster);
    cluster.program = BELT;
    await cluster.belt("swarm upgrade --agent 'mg0,node[1:2]' --yes");
  }, 1_800_000);
  afterAll(() => cluster.close());

  test('a former disk is read beside the live data', async () => {
    await cluster.belt(`backup restore ${first.id} --yes --volume shop_data --overwrite`);
    await expectOnly(cluster, first.rows, second.rows);
    await cluster.withWrites();
    rejected = cluster.rows;

    const [{ name }] = await formerDisks();
    const node = await cluster.otherWorker((await cluster.disk()).machine);
    await cluster.belt(`disk use ${name} ${node} --as shop_old`);
    const device = await cluster.inside(node, "docker volume inspect --format '{{.Options.device}}' shop_old");
    const read = `mkdir /mnt/old && mount -o ro ${device.trim()} /mnt/old && find /mnt/old -name PG_VERSION -o -name '*belt*'`;
    expect(await cluster.inside(node, `${read} && umount /mnt/old`)).toMatch(/^(\S+PG_VERSION\s*)+$/);
    await cluster.expectRows();
  });

  test('after disk use, a cluster restore starts on the disk that was last in use', async () => {
    await cluster.belt('disk use --yes shop_old node1 --volume shop_data');
    await expectOnly(cluster, second.rows, rejected);
    await cluster.withWrites();

    // Only the disks know of this switch.
    await sh('sh', [
      '-c',
      `rm ${cluster.file('backups')}/cluster-*/switches.json ${cluster.file('backups')}/cluster-*/history.json`,
    ]);
    expect(await loseCluster(cluster)).toContain('which was last in use');
    await expectOnly(cluster, cluster.rows, rejected);
  });

  test('latest follows disk use', async () => {
    await cluster.belt('backup restore --yes --volume shop_data --overwrite');
    await expectOnly(cluster, second.rows, rejected);
  });
});

describe.skipIf(skipReason !== null)('the copies on two nodes', { timeout: 1_200_000 }, () => {
  const cluster = new DiskCluster();
  let first;
  let second;
  let former;
  let successor;

  const isReady = (name) => async () =>
    (await cluster.nodes()).some((one) => one.name === name && one.status === 'ready');

  /** Restores the first backup on the other node while the data's node is off. */
  async function failOver() {
    await cluster.belt(`kill --yes ${former}`);
    await eventually(`${former} is down`, async () => !(await isReady(former)()));
    await cluster.belt(`backup restore ${first.id} --yes --volume shop_data --overwrite --node ${successor}`);
    await expectOnly(cluster, first.rows, second.rows, successor);
  }

  beforeAll(async () => {
    await cluster.open();
    await cluster.belt(cluster.declare(null, { placement: { constraints: ['node.role==worker'] } }));
    first = await backUp(cluster);
    second = await backUp(cluster);
    [{ node: former }] = await cluster.read('volume ls');
    successor = await cluster.otherWorker(former);
  }, 1_800_000);
  afterAll(() => cluster.close());

  test('latest follows the copy that an operator has chosen', async () => {
    await failOver();
    // belt start would set the outdated copy aside at once.
    await sh('docker', ['start', cluster.container(former)]);
    await eventually(`${former} is back`, isReady(former));
    await cluster.belt(`swarm label --yes ${former} belt.volume.shop_data=true`);
    await expectOnly(cluster, second.rows, [], former);

    await cluster.belt('backup restore --yes --volume shop_data --overwrite');
    await expectOnly(cluster, second.rows, [], former);
  });

  test("a cluster restore sets aside a survivor's copy that a restore has replaced", async () => {
    await failOver();
    await cluster.destroy('mg0', successor);
    await sh('docker', ['start', cluster.container(former)]);
    await eventually(`${former} has started`, () => cluster.inside(former, 'docker info'));

    expect(await cluster.belt('backup restore latest --yes --create 2>&1')).toContain('kept as shop_data.superseded');
    await expectOnly(cluster, first.rows, second.rows, former);

    // The script that restores Docker's state stops the service, and only then removes the lost node.
    const events = await cluster.inside('mg0', 'docker events --since 1h --until 0s --filter scope=swarm');
    expect(events.match(/name=shop_db, replicas.new=0|node remove/g).slice(0, 2)).toEqual([
      'name=shop_db, replicas.new=0',
      'node remove',
    ]);
  });
});
