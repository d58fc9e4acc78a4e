/**
 * `npm run bench -- disks [GB] [COMMIT]`: moving a full disk beside a nearly empty one, and a failover beside its delay.
 * With COMMIT, it compares the builds of HEAD and that release. Requires root, an engine and PostgreSQL.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { DiskCluster } from '../../test/e2e/disk-cluster.ts';
import { query } from '../../test/e2e/postgres.ts';
import { releasedProgram } from '../../test/release/released-agent.ts';
import { median } from '../ratios.ts';

const gb = Number(process.argv[2] ?? 10);
const baseline = process.argv[3];
/** Docker itself takes about 20 s to mark a node as down. */
const DELAY_S = 30;

/** The median time from the start of `act` until the database answers on the other worker, in seconds. */
async function timeToAnswer(cluster, act, afterwards = () => undefined) {
  const times = [];
  for (let round = 0; round < 3; round += 1) {
    const { machine: from } = await cluster.disk();
    const to = await cluster.otherWorker(from);
    const address = await cluster.address(to);

    const start = performance.now();
    await act(from, to);
    while ((await query(address, 'select 1')) === null) {
      if (performance.now() - start > 300_000) throw new Error('The database did not return');
      await delay(200);
    }
    times.push((performance.now() - start) / 1000);
    await afterwards(from);
  }
  return median(times);
}

async function timeToMove(cluster, megabytes) {
  const file = '/var/lib/docker/volumes/shop_data/_data/filler';
  await cluster.inside((await cluster.disk()).machine, `head -c ${megabytes}000000 /dev/zero >${file} && sync ${file}`);
  return timeToAnswer(cluster, (_from, to) => cluster.belt(`volume move shop_data ${to}`));
}

async function measure(commit) {
  const cluster = new DiskCluster();
  try {
    if (commit) cluster.program = await releasedProgram(cluster.folder, commit);
    await cluster.open();
    await cluster.belt(cluster.declare(`${Math.ceil(gb) + 1}gb`));
    const small = await timeToMove(cluster, 10);
    const large = await timeToMove(cluster, gb * 1000);

    await cluster.belt(`cluster update disk_failover=${DELAY_S}s`);
    await cluster.belt('controller install --yes');
    const failover = await timeToAnswer(
      cluster,
      (from) => cluster.shell(`docker kill ${cluster.container(from)}`),
      (from) => cluster.belt(`start ${from}`),
    );
    return { small, large, failover };
  } finally {
    await cluster.close();
  }
}

const ratio = (own, other) => `${own.toFixed(1)} s, ${(own / other).toFixed(2)} times ${other.toFixed(1)} s`;

const { small, large, failover } = await measure(baseline && 'HEAD');
console.log(`moving ${gb} GB: ${ratio(large, small)} for 10 MB`);
console.log(
  `failover: ${failover.toFixed(1)} s with a delay of ${DELAY_S} s, the driver's calls and the database's start`,
);

if (baseline) {
  const before = await measure(baseline);
  console.log(`moving 10 MB: ${ratio(small, before.small)} at ${baseline}`);
  console.log(`failover: ${ratio(failover, before.failover)} at ${baseline}`);
}
