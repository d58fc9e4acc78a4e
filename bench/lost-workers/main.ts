/**
 * Times `belt recover` of destroyed workers against their `create` and `swarm join`, on the `local` driver.
 *
 *   npm run bench -- lost-workers --workers 40 --rounds 3
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { createDriver } from '../../drivers/local/driver.ts';
import { type Host, Project } from '../cluster/project.ts';
import { describeRatios } from '../ratios.ts';

const { values } = parseArgs({
  options: { workers: { type: 'string', default: '40' }, rounds: { type: 'string', default: '3' } },
});
const WORKERS = `node[1:${values.workers}]`;
/** The managers notice a dead node within this time. A recovery rarely starts earlier. */
const NOTICE_MS = 30_000;

async function measure(): Promise<number> {
  const home = mkdtempSync(path.join(tmpdir(), 'belt-bench-machines-'));
  await using project = new Project({ workers: 0, regions: ['a'], keys: {}, env: { BELT_LOCAL_HOME: home } });
  rmSync(path.join(project.folder, 'belt.cluster.yml'));
  await project.belt('cluster', 'new', 'bench-cluster');
  await project.belt('cluster', 'update', 'driver=local');
  await project.belt('create', '512mb', 'mg[0:2]');
  await project.belt('swarm', 'form', '3/1', 'mg[0:2]');

  const create = await project.time('create', '512mb', WORKERS);
  const join = await project.time('swarm', 'join', 'mg0', WORKERS);

  const machines = JSON.parse(await project.belt('ls', WORKERS, '--json')) as Host[];
  const ids = machines.map(({ id }) => id);
  await createDriver({ home, ssh_port: 2222 }).destroy(ids, new AbortController().signal);
  await sleep(NOTICE_MS);

  const recover = await project.time('recover', '--yes');
  const { workers } = JSON.parse(await project.belt('swarm', 'status', '--json'));
  if (workers.ready !== ids.length) throw new Error(`Only ${workers.ready} workers are back`);

  const peer = create.seconds + join.seconds;
  console.log(`create and join: ${peer.toFixed(1)} s, recover: ${recover.seconds.toFixed(1)} s`);
  return recover.seconds / peer;
}

const ratios: number[] = [];
for (let round = 0; round < Number(values.rounds); round += 1) ratios.push(await measure());
console.log(`recover takes ${describeRatios(ratios, 'create and swarm join')}`);
