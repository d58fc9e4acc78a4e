/** The states of the engines of three managers, on Debian's engine and on the newest. Select one with `-t 'Debian'`. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { BREAK, EngineSite, START, STOP } from './engine-states/site.ts';
import { eventually } from './production/cluster.ts';
import { skipReason } from './stage.ts';

describe.skipIf(skipReason !== null).each([
  ["Debian's engine", false],
  ['the newest engine', true],
])('three managers with %s', { timeout: 900_000 }, (_, isNewest) => {
  const site = new EngineSite(3);
  beforeEach(({ onTestFailed }) => onTestFailed(() => site.printDiagnostics()));
  beforeAll(() => site.create({ isNewest }), 1_800_000);
  afterAll(() => site.close(), 300_000);

  const idOf = async (name) => (await site.nodes()).find((node) => node.name === name).dockerId;
  const members = async () =>
    (await site.inside('mg0', `docker node ls --format '{{.ManagerStatus}}'`)).split('\n').filter(Boolean).length;

  test('one command starts all stopped managers', async () => {
    for (const name of site.managers) await site.inside(name, STOP);
    await site.repair('docker', /not running on mg\[0:2\]/);
  });

  test('a manager that has left never makes a fourth member', async () => {
    const before = await idOf('mg2');
    await site.inside('mg2', BREAK.leave);
    const counts = new Set();
    await eventually('mg2 is a manager again', async () => {
      const count = await members();
      counts.add(count);
      const state = await site.inside('mg2', `docker info --format '{{.Swarm.ControlAvailable}}'`);
      return count === 3 && state === 'true\n' && (await idOf('mg2')) !== before;
    });
    expect(Math.max(...counts)).toBe(3);
    await site.expectIntact();
  });

  test('a manager whose certificate has expired rejoins by itself', async () => {
    const before = await idOf('mg1');
    await site.expireCertificate('mg1');
    await eventually('mg1 has a new ID', async () => ![before, null].includes(await idOf('mg1')));
    await site.expectIntact();
  });

  test('a damaged Raft log is quoted, costs the fault tolerance, and is kept as a copy', async () => {
    await site.inside('mg1', BREAK.log);
    expect((await site.repair('engine/mg1', /Raft log on mg1 is damaged: ".*WAL/)).tolerance).toBe(0);
    expect(await site.copiesOn('mg1')).toBeGreaterThan(0);
  });

  test('a manager that hangs is restarted, but only with consent', async () => {
    await site.inside('mg2', BREAK.hang);
    await site.reported('engine/mg2', /does not respond on mg2/);
    expect((await site.tried('doctor --fix')).stderr).toMatch(/Confirmation required/);
    await site.repair('engine/mg2', /does not respond on mg2/);
  });

  test('a manager rejoins without its disk, and again when the disk is back with a removed ID', async () => {
    const before = await idOf('mg2');
    await site.inside('mg2', BREAK.disk);
    await eventually('mg2 has a new ID', async () => ![before, null].includes(await idOf('mg2')));
    await site.expectIntact();

    await site.inside('mg2', BREAK.diskBack);
    await site.expectIntact();
  });

  test('a dead member is demoted and removed', async () => {
    await site.belt('create 1gb stray --image debian-13-docker');
    const join = (await site.inside('mg0', 'docker swarm join-token manager')).match(/docker swarm join .*/)[0];
    await eventually('the stray manager has joined', () => site.inside('stray', join));
    const id = (await site.inside('stray', `docker info --format '{{.Swarm.NodeID}}'`)).trim();
    await site.belt('rm --yes stray');

    expect((await site.repair(`swarm/unmanaged/${id}`, /its state is down/)).tolerance).toBe(0);
  });

  test('a manager whose address has changed rejoins at the new one', async () => {
    const address = await site.changeAddress('mg2');
    await site.repair('engine/mg2', /no longer an address of the machine/);
    expect(await site.inside('mg2', `docker node inspect self --format '{{.ManagerStatus.Addr}}'`)).toBe(
      `${address}:2377\n`,
    );
  });

  test('Docker takes writes after the loss of one manager', async () => {
    await site.inside('mg1', STOP);
    await eventually('Docker takes a write', () =>
      site.inside('mg0', 'echo 1 | timeout 10 docker config create probe -'),
    );
    await site.inside('mg1', START);
    await site.expectIntact();
  });

  test('a rebuild repairs two damaged logs from the third', async () => {
    for (const name of ['mg1', 'mg2']) await site.inside(name, BREAK.log);
    const { commands } = await site.repair('docker', /damaged.*lost its quorum/);
    expect(commands[0]).toBe('belt recover');
  });
});
