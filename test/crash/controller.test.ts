/**
 * Sends kill -9 to `belt keep` during healing and to `belt apply` during an update, on driver `local`. A controller
 * in another folder must resume the work without creating duplicates. BELT_CRASH_CONTROLLERS sets the number of crash
 * points: twenty in `npm run suite -- crash`, none in `npm test`.
 */
import { cpSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';

import { createDriver } from '../../drivers/local/driver.ts';
import { viewCluster } from '../../src/state/cluster.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { CrashSite, deaths } from './crash.ts';

const COUNT = Number(process.env['BELT_CRASH_CONTROLLERS'] ?? 0);
const SEED = Number(process.env['BELT_CRASH_SEED'] ?? 1);
const ALL_NODES = ['mg0', 'web1', 'web2', 'web3'];
/** Maximum number of polls, at one per second. */
const POLLS_MAX = 300;

const first = new CrashSite();
const second = new CrashSite(first);
afterAll(async () => {
  if (COUNT > 0) await first.belt(['cluster', 'rm', 'shop', '--yes', '--force']);
  for (const site of [first, second]) site.remove();
});

function declare(size: string): void {
  const update = 'update: { healthy_for: 0s }, heal: { after: 1s, budget: 99/1h }';
  writeFileSync(
    path.join(first.folder, 'belt.cluster.yml'),
    `cluster: shop
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 1gb, names: 'mg[0:0]' }
  web: { count: 3, regions: [a, b], size: ${size}, names: 'web[1:5]', ${update} }
`,
  );
}

const driver = createDriver({ home: first.env['BELT_LOCAL_HOME'], ssh_port: 2222 });
const machines = (): Promise<Machine[]> => {
  const { id } = viewCluster({ folder: path.join(first.folder, '.belt'), projectFile: null }, 'shop').cluster;
  return driver.list({ cluster: 'shop', clusterId: id }, new AbortController().signal);
};

/** Lists machines as `name size` and nodes as `name status`. */
async function listCluster(): Promise<{ readonly machines: string[]; readonly nodes: string[] }> {
  const nodes = JSON.parse((await second.quick('swarm nodes --json --cluster shop')).stdout) as {
    name: string;
    status: string;
  }[];
  return {
    machines: (await machines()).map(({ name, size }) => `${name} ${size}`).toSorted(),
    nodes: nodes.map(({ name, status }) => `${name} ${status}`).toSorted(),
  };
}

test.skipIf(COUNT === 0)(
  `a second controller takes over from one killed at ${COUNT} moments`,
  { timeout: 3_600_000 },
  async () => {
    declare('512mb');
    await first.done('apply --yes');
    cpSync(path.join(first.folder, '.belt'), path.join(second.folder, '.belt'), { recursive: true });
    const destroyWorker = async (): Promise<void> => {
      const victim = (await machines()).find(({ name }) => name.startsWith('web'));
      await driver.destroy([victim?.id ?? ''], new AbortController().signal);
      for (let polls = 0; !(await listCluster()).nodes.includes(`${victim?.name} down`); polls += 1) {
        expect(polls).toBeLessThan(POLLS_MAX);
        await sleep(1_000);
      }
    };
    await destroyWorker();
    const crashPoints = await first.countMoments(['keep', '--once']);
    let size = '512mb';
    for (const [at, crashPoint] of deaths(SEED, crashPoints, COUNT).entries()) {
      const isUpdate = at % 2 === 1;
      if (isUpdate) declare((size = size === '512mb' ? '1gb' : '512mb'));
      else await destroyWorker();
      const [dead, next] = await Promise.all([
        first.die(isUpdate ? ['apply', '--yes'] : ['keep', '--once'], crashPoint),
        second.belt(['keep', '--once', '--every', '60s']),
      ]);
      const label = `${isUpdate ? 'apply' : 'keep'} ${JSON.stringify(crashPoint)}, killed by ${dead.signal}, then ${next.code}`;
      // Rerun `apply`, which may have been killed before it stored the desired state.
      const resume = () => (isUpdate ? first.quick('apply --yes') : second.quick('keep --once --cluster shop'));
      for (
        let polls = 0;
        (await resume()).code !== 0 || (await listCluster()).nodes.length !== ALL_NODES.length;
        polls += 1
      ) {
        expect([label, polls]).toEqual([label, expect.toSatisfy((count: number) => count < POLLS_MAX)]);
        await sleep(1_000);
      }
      const { machines: existing, nodes } = await listCluster();
      console.log(`${label}: ${existing.join(', ')}`);
      expect([label, existing.length, nodes.filter((row) => !row.endsWith(' ready'))]).toEqual([
        label,
        ALL_NODES.length,
        [],
      ]);
      expect([label, existing.filter((row) => row.startsWith('web') && !row.endsWith(size))]).toEqual([label, []]);
      expect([label, existing.map((row) => row.split(' ')[0])]).toEqual([label, nodes.map((row) => row.split(' ')[0])]);
    }
  },
);
