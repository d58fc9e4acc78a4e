/** The states of an only manager's engine and of a worker's. Status names each, and the command that it prints repairs it. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { BREAK, EngineSite, START, STOP } from './engine-states/site.ts';
import { eventually } from './production/cluster.ts';
import { skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('one manager', { timeout: 900_000 }, () => {
  const site = new EngineSite(1);
  beforeEach(({ onTestFailed }) => onTestFailed(() => site.printDiagnostics()));
  beforeAll(() => site.create(), 900_000);
  afterAll(() => site.close(), 300_000);

  test.each([
    ['a stopped manager', 'mg0', STOP, 'docker', /not running on mg0/],
    ['a manager that hangs', 'mg0', BREAK.hang, 'docker', /does not respond on mg0/],
    ['a manager with a damaged database of tasks', 'mg0', BREAK.tasks, 'docker', /failed to load .* on mg0: ".+"/],
    ['a manager that has not loaded its state', 'mg0', BREAK.settings, 'docker', /has not loaded it/],
    ['a worker with an invalid key', 'node1', BREAK.key, 'engine/node1', /failed to load .* on node1: ".+"/],
    ['a worker without firewall rules', 'node1', BREAK.rules, 'engine/node1', /firewall rules on node1 were flushed/],
    ['a manager without IP forwarding', 'mg0', BREAK.forwarding, 'engine/mg0', /IP forwarding is off on mg0/],
  ])('%s', async (_, node, script, id, message) => {
    await site.inside(node, script);
    await site.repair(id, message);
  });

  test("an engine that cannot start is reported with dockerd's error", async () => {
    await site.inside('node1', `[ -e /etc/docker/daemon.json ] || echo {} >/etc/docker/daemon.json; ${BREAK.config}`);
    await site.reported('engine/node1', /failed with ".*daemon\.json/);
    expect((await site.tried('doctor --fix --yes')).code).toBe(3);

    await site.inside('node1', 'cp /root/daemon.json /etc/docker/');
    await site.belt('doctor --fix');
    await site.expectIntact();
  });

  test('an engine that a backup has stopped is not started', async () => {
    await site.inside(
      'node1',
      `${STOP}; setsid flock /var/lib/docker/swarm sh -c 'sleep 45; ${START}' >/dev/null 2>&1 &`,
    );
    await site.reported('engine/node1', /until a cold backup/);
    expect((await site.tried('doctor --fix --dry-run')).stdout).not.toContain('starting Docker');
    await site.expectIntact();
  });

  test('a task that its node has failed to store is restarted', async () => {
    await site.inside('mg0', 'docker service scale --detach shop_db=0');
    await eventually('the task has stopped', async () => (await site.inside('node1', 'docker ps -q')) === '');
    await site.inside('node1', BREAK.writes);
    await site.inside('mg0', 'docker service scale --detach shop_db=1');
    await site.reported('service/shop_db', /stuck/);

    await site.inside('node1', BREAK.writesBack);
    expect((await site.repair('service/shop_db', /stuck.* on node1/)).commands[0]).toBe('belt service restart shop_db');
  });

  test('a worker that has left rejoins, and its former entry is removed', async () => {
    await site.inside('node1', BREAK.leave);
    await site.expectIntact();
  });

  test('a worker without its disk gets no data label, and its data is used when the disk is back', async () => {
    await site.belt('backup create --to backups --yes');
    await site.writeRow();
    await site.inside('node1', BREAK.disk);
    await site.reported('engine/node1', /another data directory.*shop_data/);
    await eventually('the worker has rejoined', async () => {
      const rows = await site.inside('mg0', `docker node ls --format '{{.Status}} {{.Availability}}'`);
      return rows === 'Ready Active\nReady Active\n';
    });
    const labels = await site.inside('mg0', `docker node inspect node1 --format '{{json .Spec.Labels}}'`);
    expect(labels).toContain('belt.driver');
    expect(labels).not.toContain('belt.volume');
    expect(await site.inside('node1', 'docker volume ls -q')).toBe('');
    await site.reported('engine/node1', /^Docker on node1 runs with another data directory/);

    await site.inside('node1', BREAK.diskBack);
    await site.expectIntact();
  });

  test('a manager without its disk resumes when the disk is back', async () => {
    await site.inside('mg0', BREAK.disk);
    await site.reported('docker', /without its data directory.*only unmounted/);
    await site.inside('mg0', BREAK.diskBack);
    await site.expectIntact();
  });

  test.each([
    ['a damaged Raft log', BREAK.log, /Raft log on mg0 is damaged: ".*WAL/],
    ['a manager that has left', BREAK.leave, /mg0 has left the swarm/],
    [
      'a manager of another swarm',
      `${BREAK.leave} && docker swarm init --advertise-addr eth0`,
      /part of another swarm/,
    ],
  ])('a restore repairs %s', async (_, script, message) => {
    await site.belt('backup create --to backups --yes');
    // The worker's data is newer than the backup, and must stay.
    await site.writeRow();
    await site.inside('mg0', script);
    await site.reported('docker', message);
    expect((await site.tried('swarm rebuild --yes')).stderr).toContain('belt recover');
    expect((await site.tried('backup restore latest')).stderr).toMatch(/Confirmation required/);

    expect((await site.repair('docker', message)).commands[0]).toBe('belt recover');
    expect(await site.copiesOn('mg0')).toBeGreaterThan(0);
  });

  test('a manager whose address has changed gets the new one, and its worker follows', async () => {
    const address = await site.changeAddress('mg0');
    await site.repair('engine/mg0', /no longer an address of the machine/);
    expect(await site.inside('mg0', `docker node inspect self --format '{{.ManagerStatus.Addr}}'`)).toBe(
      `${address}:2377\n`,
    );
  });
});
