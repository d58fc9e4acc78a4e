/**
 * A real swarm with services loses all managers, or all machines and the operator's folder. The scripts in
 * `examples/recovery/` restore it. BELT_RECOVERY sets the size (default 3/3+3), and BELT_RECOVERY_ROUNDS the number of
 * additional rounds of total loss.
 */
import { copyFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { expireCertificates } from './expire-certificates.ts';
import { killWhileFrozen } from './processes.ts';
import { skipReason, until } from './stage.ts';
import { WorkingSwarm } from './working-swarm.ts';

const MINUTES = 60_000;
const SIZE = process.env['BELT_RECOVERY'] ?? '3/3+3';

describe.skipIf(skipReason !== null)(`recovery of a ${SIZE} swarm`, { timeout: 15 * MINUTES }, () => {
  const swarm = new WorkingSwarm('recovery', SIZE);
  const other = new WorkingSwarm('recovery', SIZE);
  /** The swarm whose folder manages the current machines, so that each test can run without the earlier ones. */
  let current = swarm;
  const { workers, managerRange: mg, workerRange: nodes } = swarm;
  afterAll(async () => {
    await other.close();
    await swarm.close();
  }, 4 * MINUTES);

  /** Restores all machines with one script, and checks their addresses, services and secrets. */
  async function expectRestore(backup: string, key: string, originalAddresses: readonly string[]): Promise<void> {
    // The restore waits for the service, whose image is in no registry.
    const [seconds] = await Promise.all([
      current.script('everything-lost', backup, key),
      current.loadImageWhenBooted(),
    ]);
    const startedAt = Date.now();
    await current.timed('all nodes in Docker’s list', () => current.waitForAllNodes());
    const [first = ['', '']] = await current.timed('the containers', () => current.waitForContainers(workers));
    const rto = (seconds + (Date.now() - startedAt) / 1000).toFixed(1);
    console.log(`from the command to all services: ${rto} s excluding machine creation and engine installation`);
    await current.expectSecret(first);
    expect(await current.addresses()).toEqual(originalAddresses);
    expect(await current.docker('mg0', "node inspect --format '{{.Spec.Labels.disk}}' node1")).toBe('ssd\n');
  }

  test('has services, a config and a secret', () => swarm.create());

  const rounds = Array.from({ length: Number(process.env['BELT_RECOVERY_ROUNDS'] ?? 0) }, (_, at) => at + 1);
  test.each(rounds)('recovers from the loss of all machines, round %i', async () => {
    const originalAddresses = await current.addresses();
    await current.belt('backup create --to safe');
    await current.belt(`rm --yes --force ${mg} ${nodes}`);
    await expectRestore('safe', '.belt/recovery/backup.key', originalAddresses);
  });

  test('recovers from the loss of all machines and the folder', async () => {
    const originalAddresses = await swarm.addresses();
    await swarm.belt(`backup create --to ${path.join(other.folder, 'safe')}`);
    copyFileSync(path.join(swarm.folder, '.belt/recovery/backup.key'), path.join(other.folder, 'my.key'));
    await swarm.belt(`rm --yes --force ${mg} ${nodes}`);
    current = other;
    await expectRestore('safe', 'my.key', originalAddresses);
  });

  test('recovers from the loss of all managers: containers keep running, and new tasks read the secret', async () => {
    const [before, originalAddresses] = [await current.waitForContainers(workers), await current.addresses()];
    await current.belt('backup create');
    await current.belt(`rm --yes --force ${mg}`);
    await current.script('managers-lost');
    await current.waitForAllNodes();
    expect(await current.addresses()).toEqual(originalAddresses);
    expect(await current.containers()).toEqual(before);
    await current.belt(`--host mg0 docker service scale --detach web=${workers + 2}`);
    const fresh = (await current.waitForContainers(workers + 2)).find(([id]) => !before.some(([old]) => old === id));
    await current.expectSecret(fresh ?? ['', '']);
    expect((await current.tried('swarm status')).stderr).not.toMatch(/engine|Docker|in the swarm/);
  });

  test('rebuilds from a survivor whose Docker is stopped', async () => {
    const before = await current.containers();
    await current.on('mg0', 'systemctl stop docker.socket docker');
    await current.belt(`rm --yes --force 'mg[1:${current.managers - 1}]'`);

    await current.belt('swarm rebuild --create --yes');
    await current.waitForAllNodes();
    expect(await current.containers()).toEqual(expect.arrayContaining(before));
    await current.belt('--host mg0 docker service update --detach --label-add rebuilt=yes web');
    await current.waitForContainers(before.length);
  });

  test('unfreezes the engine if agents are killed during a backup, and the next backup is complete', async () => {
    const { leader } = JSON.parse((await current.tried('swarm status --json')).stdout);
    const [killed] = await Promise.all([
      killWhileFrozen(current.tag.clusterId, leader),
      current.tried('backup create'),
    ]);
    console.log(`the agents of the frozen engine and of the leader, ${leader}, are killed:`, killed);

    await until('a complete backup', 5 * MINUTES, async () => (await current.tried('backup create')).code === 0);
  });

  test('recovers after 100 days off with the three commands that status suggests', async () => {
    const [originalAddresses, count] = [await current.addresses(), (await current.containers()).length];
    const range = `'mg[0:${current.managers - 1}],node[1:${workers}]'`;
    const names = originalAddresses.map((row) => row.split(' ')[0] ?? '');
    await expireCertificates(current, range, names);
    await current.belt(`start ${range}`);
    const startedAt = Date.now();
    /** Returns the command that status suggests. Ignores warnings that are not about certificates. */
    const suggestedCommand = async (): Promise<string | false> => {
      const { stderr } = await current.tried('swarm status');
      return /^next: belt (.*)$/m.exec(stderr)?.[1] ?? /expired.*: belt (.*--force)/.exec(stderr)?.[1] ?? false;
    };
    const commands: string[] = [];
    for (let at = 0; at < 3; at += 1) {
      const command = await until('the next suggested command', 2 * MINUTES, suggestedCommand);
      commands.push(command);
      await current.belt(`${command}${command.startsWith('swarm') ? ' --yes' : ''}`);
    }
    const matching = (command: RegExp): string => expect.stringMatching(command) as string;
    const forced = matching(/^swarm rebuild --from mg\d --force$/);
    expect(commands).toEqual(['certs operator', matching(/^certs renew 'mg\[0:2\],node/), forced]);
    await current.waitForAllNodes();
    const [first = ['', '']] = await current.waitForContainers(count);
    console.log(`recovered ${((Date.now() - startedAt) / 1000).toFixed(1)} s after the machines`);
    await current.expectSecret(first);
    expect(await current.addresses()).toEqual(originalAddresses);
  });
});
