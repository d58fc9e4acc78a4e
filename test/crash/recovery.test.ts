/**
 * Sends kill -9 to `belt swarm backup`, `rebuild` and `restore` at seeded points, then reruns the command. Every
 * manager and worker must exist once, with its labels, and no partial backup may be accepted. BELT_CRASH_RECOVERY sets
 * the number of crash points per command (default 1; ten in `npm run test:crash`).
 */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { CrashSite, deaths } from './crash.ts';

const COUNT = Number(process.env['BELT_CRASH_RECOVERY'] ?? 1);
const SEED = Number(process.env['BELT_CRASH_SEED'] ?? 1);
const WHOLE = ['mg0 manager', 'mg1 manager', 'mg2 manager', 'node1 worker ssd'];

interface Node {
  readonly name: string;
  readonly role: string;
  readonly status: string;
  readonly labels: Readonly<Record<string, string>>;
}

describe('kill -9', () => {
  const site = new CrashSite();
  afterAll(() => site.end());
  const backups = path.join(site.folder, '.belt/default/backups');
  /** Backups that are already verified. */
  const good = new Set<string>();

  /** Kills and reruns the command at each crash point. Destroys the `lost` machines before each round. */
  async function killed(line: string, lost: string | null): Promise<void> {
    const words = line.split(' ');
    const lose = async (): Promise<void> => void (lost !== null && (await site.done(`rm --yes --force ${lost}`)));
    await lose();
    const moments = await site.countMoments(words);
    let died = 0;
    for (const death of deaths(SEED, moments, COUNT)) {
      const where = `${line} ${JSON.stringify(death)} of ${moments}`;
      const began = Date.now();
      await lose();
      if ((await site.die(words, death)).signal === 'SIGKILL') died += 1;
      for (const file of existsSync(backups) ? readdirSync(backups) : []) {
        if (!file.endsWith('.age') || good.has(file)) continue;
        await site.done(`swarm backup verify .belt/default/backups/${file}`);
        good.add(file);
      }
      const again = await site.belt(words);
      expect([where, again.code, again.code === 0 ? '' : again.stderr]).toEqual([where, 0, '']);
      const nodes = async (): Promise<string[]> =>
        (JSON.parse(await site.done('swarm nodes --json')) as Node[]).map(({ name, role, status, labels }) =>
          [name, role, ...Object.values(labels), ...(status === 'ready' ? [] : [status])].join(' '),
        );
      await expect.poll(nodes, { message: where, timeout: 30_000 }).toEqual(WHOLE);
      expect([where, (await site.belt(['doctor'])).code]).toEqual([where, 0]);
      if (COUNT > 1) console.log(`${where}: ${((Date.now() - began) / 1000).toFixed(1)} s`);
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
    await killed('swarm backup', null);
  });
  test(`during a rebuild at ${COUNT} points`, limits, () => killed('swarm rebuild --create --yes', 'mg[0:1]'));
  test(`during a restore at ${COUNT} points`, limits, async () => {
    await site.done('swarm backup');
    await killed('swarm restore latest --create --yes', 'mg[0:2]');
  });
});
