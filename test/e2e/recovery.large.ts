/**
 * A real swarm with services loses all managers, or all machines and the operator's folder. The scripts in
 * `examples/recovery/` restore it. BELT_RECOVERY sets the size (default 3/3+3), and BELT_RECOVERY_ROUNDS the number of
 * additional rounds of total loss.
 */
import { copyFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { letExpire } from './let-expire.ts';
import { asOneSession } from './one-session.ts';
import { killWhileFrozen } from './processes.ts';
import { skipReason, until } from './stage.ts';
import { WorkingSwarm } from './working-swarm.ts';

const MINUTES = 60_000;
const SIZE = process.env['BELT_RECOVERY'] ?? '3/3+3';

describe.skipIf(skipReason !== null)(`recovery of a ${SIZE} swarm`, { timeout: 15 * MINUTES }, () => {
  const swarm = new WorkingSwarm('recovery', SIZE);
  const other = new WorkingSwarm('recovery', SIZE);
  /** The swarm whose folder manages the current machines, so that each test can run without the earlier ones. */
  let now = swarm;
  const { workers, managerRange: mg, workerRange: nodes } = swarm;
  asOneSession();
  afterAll(async () => {
    await other.close();
    await swarm.close();
  }, 4 * MINUTES);

  /** Restores all machines with one script, and checks their addresses, services and secrets. */
  async function expectRestore(backup: string, key: string, where: readonly string[]): Promise<void> {
    const seconds = await now.script('everything-lost', backup, key);
    const began = Date.now();
    await now.timed('all nodes in Docker’s list', () => now.whole());
    await now.loadImage();
    const [first = ['', '']] = await now.timed('services after the image import', () => now.running(workers));
    const rto = (seconds + (Date.now() - began) / 1000).toFixed(1);
    console.log(`from the command to all services: ${rto} s excluding machine creation and engine installation`);
    await now.readsSecret(first);
    expect(await now.addresses()).toEqual(where);
    expect(await now.docker('mg0', "node inspect --format '{{.Spec.Labels.disk}}' node1")).toBe('ssd\n');
  }

  test('has services, a config and a secret', () => swarm.make());

  const rounds = Array.from({ length: Number(process.env['BELT_RECOVERY_ROUNDS'] ?? 0) }, (_, at) => at + 1);
  test.each(rounds)('recovers from the loss of all machines, round %i', async () => {
    const where = await now.addresses();
    await now.belt('swarm backup');
    await now.belt(`rm --yes --force ${mg} ${nodes}`);
    await expectRestore('latest', '.belt/recovery/backup.key', where);
  });

  test('recovers from the loss of all machines and the folder', async () => {
    const where = await swarm.addresses();
    await swarm.belt('swarm backup b.age');
    for (const [from, to] of [
      ['b.age', 'b.age'],
      ['.belt/recovery/backup.key', 'my.key'],
    ] as const)
      copyFileSync(path.join(swarm.folder, from), path.join(other.folder, to));
    await swarm.belt(`rm --yes --force ${mg} ${nodes}`);
    now = other;
    await expectRestore('b.age', 'my.key', where);
  });

  test('recovers from the loss of all managers: containers keep running, and new tasks read the secret', async () => {
    const [before, where] = [await now.running(workers), await now.addresses()];
    await now.belt('swarm backup');
    await now.belt(`rm --yes --force ${mg}`);
    await now.script('managers-lost');
    await now.whole();
    expect(await now.addresses()).toEqual(where);
    expect(await now.containers()).toEqual(before);
    await now.belt(`--host mg0 docker service scale --detach web=${workers + 2}`);
    const fresh = (await now.running(workers + 2)).find(([id]) => !before.some(([old]) => old === id));
    await now.readsSecret(fresh ?? ['', '']);
    expect((await now.tried('swarm status')).stderr).not.toMatch(/engine|Docker|in the swarm/);
  });

  test('unfreezes the engine and retries the backup if agents are killed during a backup', async () => {
    await now.timed('a schedule with its first backup', () =>
      now.belt(`swarm backup --every 1h --keep 3 --to node:${mg}`),
    );
    interface Status {
      readonly leader: string;
      readonly backup: { readonly last: { readonly at: string } | null };
    }
    const status = async () => JSON.parse((await now.tried('swarm status --json')).stdout) as Status;
    const { leader, backup } = await status();
    const killing = killWhileFrozen(now.tag.clusterId, leader);
    await now.belt('swarm token --rotate worker');
    console.log(`the agents of the frozen engine and of the leader, ${leader}, are killed:`, await killing);
    const newer = async () => {
      const { last } = (await status()).backup;
      return last !== null && last.at > (backup.last?.at ?? '') && last;
    };
    console.log(await now.timed('a newer backup', () => until('a newer backup', 2 * MINUTES, newer)));
  });

  test('recovers after 100 days off with the three commands that status suggests', async () => {
    const [where, count] = [await now.addresses(), (await now.containers()).length];
    const range = `'mg[0:${now.managers - 1}],node[1:${workers}]'`;
    const names = where.map((row) => row.split(' ')[0] ?? '');
    await letExpire(now, range, names);
    await now.belt(`start ${range}`);
    const began = Date.now();
    /** Returns the command that status suggests. Ignores warnings that are not about certificates. */
    const named = async (): Promise<string | false> => {
      const { stderr } = await now.tried('swarm status');
      return /^next: belt (.*)$/m.exec(stderr)?.[1] ?? /expired.*: belt (.*--force)/.exec(stderr)?.[1] ?? false;
    };
    const lines: string[] = [];
    for (let at = 0; at < 3; at += 1) {
      const line = await until('the next suggested command', 2 * MINUTES, named);
      lines.push(line);
      await now.belt(`${line}${line.startsWith('swarm') ? ' --yes' : ''}`);
    }
    const like = (line: RegExp): string => expect.stringMatching(line) as string;
    const forced = like(/^swarm rebuild --from mg\d --force$/);
    expect(lines).toEqual(['certs operator', like(/^certs renew 'mg\[0:2\],node/), forced]);
    await now.whole();
    const [first = ['', '']] = await now.running(count);
    console.log(`recovered ${((Date.now() - began) / 1000).toFixed(1)} s after the machines`);
    await now.readsSecret(first);
    expect(await now.addresses()).toEqual(where);
  });
});
