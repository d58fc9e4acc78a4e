/**
 * Sends kill -9 to `belt backup create`, `swarm rebuild` and `backup restore` at seeded points, then reruns the command. Every
 * manager and worker must exist once, with its labels, and no partial backup may be accepted. BELT_CRASH_RECOVERY sets
 * the number of crash points per command (default 1; ten in `npm run suite -- crash`).
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { CrashSite, deaths } from './crash.ts';
import { createDriver } from '../../drivers/local/driver.ts';
import { until } from '../until.ts';
import { readState } from '../../src/state/store.ts';

const COUNT = Number(process.env['BELT_CRASH_RECOVERY'] ?? 1);
const SEED = Number(process.env['BELT_CRASH_SEED'] ?? 1);
const ALL_NODES = ['mg0 manager', 'mg1 manager', 'mg2 manager', 'node1 worker ssd'];

interface Node {
  readonly name: string;
  readonly role: string;
  readonly status: string;
  readonly labels: Readonly<Record<string, string>>;
}

describe('kill -9', () => {
  const site = new CrashSite();
  afterAll(() => site.end());
  /** Backups that are already verified. */
  const verified = new Set<string>();

  /** Kills and reruns the command at each crash point. Destroys the `lost` machines before each round. */
  async function killAndRerun(command: string, lost: string | null): Promise<void> {
    const args = command.split(' ');
    const destroyMachines = async (): Promise<void> =>
      void (lost !== null && (await site.done(`rm --yes --force ${lost}`)));
    await destroyMachines();
    const crashPoints = await site.countMoments(args);
    let died = 0;
    for (const crashPoint of deaths(SEED, crashPoints, COUNT)) {
      const label = `${command} ${JSON.stringify(crashPoint)} of ${crashPoints}`;
      const startedAt = Date.now();
      await destroyMachines();
      if ((await site.die(args, crashPoint)).signal === 'SIGKILL') died += 1;
      for (const { id } of JSON.parse((await site.quick('backup ls --json')).stdout) as { id: string }[]) {
        if (verified.has(id)) continue;
        await site.done(`backup verify ${id}`);
        verified.add(id);
      }
      const rerun = await site.belt(args);
      expect([label, rerun.code, rerun.code === 0 ? '' : rerun.stderr]).toEqual([label, 0, '']);
      const nodes = async (): Promise<string[]> =>
        (JSON.parse(await site.done('swarm nodes --json')) as Node[]).map(({ name, role, status, labels }) =>
          [name, role, ...Object.values(labels), ...(status === 'ready' ? [] : [status])].join(' '),
        );
      await expect.poll(nodes, { message: label, timeout: 30_000 }).toEqual(ALL_NODES);
      expect([label, (await site.belt(['doctor'])).code]).toEqual([label, 0]);
      if (COUNT > 1) console.log(`${label}: ${((Date.now() - startedAt) / 1000).toFixed(1)} s`);
    }
    // Otherwise nothing was tested.
    expect(died).toBeGreaterThan(COUNT / 2 - 1);
  }

  const limits = { timeout: 120_000 + COUNT * 120_000 };
  test(`during a backup at ${COUNT} points (seed ${SEED})`, limits, async () => {
    await site.done('create 512mb mg[0:2],node1 --region a,b,c');
    await site.done('swarm form 3/3 mg[0:2]');
    await site.done('swarm join mg0 node1');
    await site.done('swarm label node1 disk=ssd');
    await killAndRerun('backup create', null);
  });
  test(`during a rebuild at ${COUNT} points`, limits, () => killAndRerun('swarm rebuild --create --yes', 'mg[0:1]'));
  test(`during a restore at ${COUNT} points`, limits, async () => {
    await site.done('backup create');
    await killAndRerun('backup restore latest --create --yes', 'mg[0:2]');
  });

  test.each([
    ['backup restore latest --create --yes', 'mg[0:2]', 2],
    ['swarm rebuild --create --yes', 'mg[0:1]', 3],
  ])('%s uses the machines that a killed run created but did not record', limits, async (command, lost, write) => {
    const file = path.join(site.folder, '.belt/default/state.json');
    const ids = async () => JSON.parse(await site.done('ls --json')).map(({ id }) => id);
    await site.done(`rm --yes --force ${lost}`);
    // This write of the state stores the order.
    await site.dieOn(command, 'state.json', write);
    const [order] = Object.values(readState(file).orders);
    const withOrder = readFileSync(file);
    await site.done(`create 512mb ${lost}${order.image === null ? '' : ` --image ${order.image}`}`);
    expect(readState(file).machines['mg0'].tags['belt.order']).toBe(order.id);
    const created = await ids();
    writeFileSync(file, withOrder);
    await site.done(command);
    expect(await ids()).toEqual(created);
    const nodes = JSON.parse(await site.done('swarm nodes --json'));
    expect(nodes.filter(({ role }) => role === 'manager').map(({ name }) => name)).toEqual(['mg0', 'mg1', 'mg2']);
  });

  test('a restore is refused if an old manager returns while machines are created', limits, async () => {
    const file = (name) => path.join(site.folder, name);
    await site.done('backup create');
    await site.done('swarm label node1 after=backup');
    const { id } = readState(file('.belt/default/state.json')).machines['mg2'];
    const driver = createDriver({ home: file('m'), ssh_port: 2222 });
    const power = (action) => driver.power([id], action, AbortSignal.timeout(60_000));
    await site.done('rm --yes --force mg[0:1]');
    await power('stop');
    mkdirSync(file('.belt/hooks'));
    const hook = `#!/bin/sh\ntouch ${file('creating')}\nwhile [ -e ${file('creating')} ]; do sleep 0.1; done\n`;
    writeFileSync(file('.belt/hooks/pre-create'), hook, { mode: 0o700 });
    await site.quick('cluster config --trust --yes');

    const restoring = site.belt('backup restore latest --create --yes'.split(' '));
    await until('the restore creates machines', 120_000, () => existsSync(file('creating')));
    await power('start');
    await until('mg2 answers', 120_000, async () => /1 of 3/.test((await site.quick('swarm status')).stderr));
    rmSync(file('.belt/hooks'), { recursive: true });
    rmSync(file('creating'));
    expect(await restoring).toMatchObject({ code: 5, stderr: expect.stringContaining('mg2 is still a manager') });

    await site.done('swarm rebuild --create --yes');
    const nodes = JSON.parse(await site.done('swarm nodes --json'));
    expect(nodes.find(({ name }) => name === 'node1').labels).toMatchObject({ after: 'backup' });
  });
});
