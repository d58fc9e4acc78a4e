/**
 * kill -9 of `belt create` and `belt rm` at seeded moments, then the same line again: exactly what was asked, nothing
 * doubled, nothing orphaned. BELT_CRASH_SEEDS (5) is how many moments of each are tried; BELT_CRASH_SEED (1) chooses
 * which.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { CrashSite, deaths } from './crash.ts';

const COUNT = Number(process.env['BELT_CRASH_SEEDS'] ?? 5);
const SEED = Number(process.env['BELT_CRASH_SEED'] ?? 1);
/** Each line is a process of its own. */
const SLOW = { timeout: 120_000 };
const NAMES = ['node1', 'node2', 'node3', 'node4', 'node5', 'node6'];
const CREATE = ['create', '512mb', 'node[1:6]', '--region', 'a,b'];
const REMOVE = ['rm', '--yes', 'node[1:6]'];

interface Listed {
  readonly name: string;
  readonly id: string;
  readonly status: string;
}

async function listed(site: CrashSite): Promise<Listed[]> {
  const { code, stdout, stderr } = await site.belt(['ls', '--json']);
  expect([code, stderr]).toEqual([0, '']);
  return JSON.parse(stdout) as Listed[];
}

describe('kill -9', () => {
  const site = new CrashSite();
  afterAll(() => site.end());

  test(`of create and rm at ${COUNT} moments each (seed ${SEED})`, { timeout: 20_000 + COUNT * 60_000 }, async () => {
    const ofCreate = deaths(SEED, await site.countMoments(CREATE), COUNT);
    const ofRemove = deaths(SEED + 1, await site.countMoments(REMOVE), COUNT);
    await site.belt(['cluster', 'rm', 'default', '--yes']);
    expect(ofCreate.length + ofRemove.length).toBe(2 * COUNT);
    let killed = 0;
    for (const [at, death] of ofCreate.entries()) {
      const where = `create ${JSON.stringify(death)}`;
      if ((await site.die(CREATE, death)).signal === 'SIGKILL') killed += 1;
      const again = await site.belt(CREATE);
      expect([where, again.code, again.stderr.includes('Internal error')]).toEqual([where, 0, false]);
      const machines = await listed(site);
      expect([where, machines.map(({ name }) => name), machines.map(({ status }) => status)]).toEqual([
        where,
        NAMES,
        NAMES.map(() => 'active'),
      ]);
      expect([where, new Set(machines.map(({ id }) => id)).size]).toEqual([where, NAMES.length]);
      expect([where, (await site.belt(['doctor'])).code]).toEqual([where, 0]);

      const removal = ofRemove[at] ?? death;
      const there = `rm ${JSON.stringify(removal)}`;
      if ((await site.die(REMOVE, removal)).signal === 'SIGKILL') killed += 1;
      expect([there, (await site.belt(REMOVE)).code]).toEqual([there, 0]);
      expect([there, await listed(site)]).toEqual([there, []]);
      expect([there, (await site.belt(['doctor'])).code]).toEqual([there, 0]);
      // The next create makes the cluster, too, and may die over it.
      expect([there, (await site.belt(['cluster', 'rm', 'default', '--yes'])).code]).toEqual([there, 0]);
    }
    // Otherwise nothing was tested.
    expect(killed).toBeGreaterThan(COUNT);
  });

  test('of cluster new when all is there but the yes to what was typed: the same line gives it', SLOW, async () => {
    const other = new CrashSite();
    const line = 'cluster new third --define ec2.endpoint=http://127.0.0.1:9';
    expect((await other.dieOn(line, 'state.json')).signal).toBe('SIGKILL');
    await other.done(line);
    expect(readFileSync(path.join(other.folder, '.config/belt/consents'), 'utf8')).toContain('ec2.endpoint');
    other.remove();
  });

  test('of certs operator between key and certificate: the next line puts the pair in force', SLOW, async () => {
    const other = new CrashSite();
    await other.done('create 512mb node1');
    expect((await other.dieOn('certs operator', 'operator.key')).signal).toBe('SIGKILL');
    expect((await other.belt(['swarm', 'status'])).stderr).toContain('has no swarm yet');
    await other.end();
  });

  test('of cluster import: the same line has the cluster whole', SLOW, async () => {
    const mine = new CrashSite();
    const hers = new CrashSite(mine);
    await mine.done('cluster new prod');
    await mine.done(`cluster export prod.age --to ${(await mine.done('cluster import')).trim()}`);
    const line = `cluster import ${mine.folder}/prod.age`;
    for (const file of ['operator.key', 'current']) expect((await hers.dieOn(line, file)).signal).toBe('SIGKILL');
    expect(await hers.done(line)).toBe('Imported cluster prod with 0 machines and switched to it\n');
    for (const one of [mine, hers]) one.remove();
  });

  test('of cluster rm over its last files: nothing of it is left, and no line is about it any more', async () => {
    const line = ['cluster', 'rm', 'second', '--yes'];
    await site.done('cluster new second');
    const moments = await site.countMoments(line);
    for (const back of [1, 3, 5]) {
      await site.done('cluster new second');
      expect((await site.die(line, { at: moments - back, how: 'after' })).signal).toBe('SIGKILL');
      expect([back, (await site.belt(line)).code]).toEqual([back, 0]);
      const isThere = existsSync(path.join(site.folder, '.belt/second'));
      expect([back, isThere, (await site.belt(['ls'])).code]).toEqual([back, false, 0]);
    }
  });
});
