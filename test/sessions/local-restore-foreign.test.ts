/** Another cluster has taken over the only manager's host. */
import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { viewCluster } from '../../src/state/cluster.ts';
import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
const other = new CrashSite();

afterAll(async () => {
  await site.end();
  await other.end();
});

const clusterIdOf = ({ folder }) => viewCluster({ folder: `${folder}/.belt`, projectFile: null }, 'default').cluster.id;

function rootOf({ env }) {
  const [state] = globSync('**/var/lib/belt', { cwd: env.BELT_LOCAL_HOME });
  return path.join(env.BELT_LOCAL_HOME, state, '../../..');
}

/** Leaves what `belt bootstrap --reset` in the other cluster's folder would. */
async function takeOver() {
  await other.done('create 512mb mg0');
  await other.done('bootstrap mg0');
  await site.done('stop mg0 --force');

  const root = rootOf(site);
  for (const folder of ['pki', 'raft']) rmSync(`${root}/var/lib/belt/${folder}`, { recursive: true });
  cpSync(`${rootOf(other)}/var/lib/belt/pki`, `${root}/var/lib/belt/pki`, { recursive: true });
  const config = `${root}/etc/belt/agent.json`;
  writeFileSync(config, readFileSync(config, 'utf8').replaceAll(clusterIdOf(site), clusterIdOf(other)));
  await site.done('start mg0');
}

test('a restore takes the manager back after a confirmation that names it', { timeout: 300_000 }, async () => {
  for (const command of ['create 512mb mg0', 'swarm init mg0', 'swarm label mg0 disk=ssd', 'backup create'])
    await site.done(command);
  await takeOver();
  const certificate = () => readFileSync(`${rootOf(site)}/var/lib/belt/pki/agent.crt`, 'utf8');
  const foreign = certificate();

  const plan = async () => JSON.stringify(await site.quick('backup restore latest --dry-run'));
  await expect.poll(plan, { timeout: 60_000 }).toMatch(/mg0 +- +erase another cluster's identity/);
  expect(await site.quick('backup restore latest')).toMatchObject({ code: 5 });
  expect(certificate()).toBe(foreign);

  await site.done('backup restore latest --yes');
  const nodes = JSON.parse(await site.done('swarm nodes --json'));
  expect(nodes).toMatchObject([{ name: 'mg0', status: 'ready', labels: { disk: 'ssd' } }]);
});
