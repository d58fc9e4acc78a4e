/**
 * A swarm with a history returns at another address, and grows. Its Docker log exceeds one Raft message (64 kB), and has
 * fewer entries than Docker keeps for slow followers (500), so a new manager would replay the former address.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { BELT } from '../program.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { Site } from './own-servers/site.ts';
import { sh, skipReason, until } from './stage.ts';

const RAFT_SETTINGS = "docker info -f '{{json .Swarm.Cluster.Spec.Raft}} {{json .Swarm.Cluster.Spec.Labels}}'";

/** Leaves the machine vps1 on the host `spare`. `release` is the commit that does so, or null for this one. */
function restoredSite(provider, release) {
  const site = new Site(['vps1', 'spare', 'second', 'third'], provider);
  afterAll(() => (process.env['BELT_E2E_KEEP'] ? undefined : site.close()));

  beforeAll(async () => {
    if (release !== null) site.user.program = await releasedProgram(site.provider.folder, release);
    await site.open(undefined);
    await site.user.belt('cluster update network=private');
    await site.user.belt("service exec web -- sh -c 'echo rows >/data/table'");
    await site.on(
      'vps1',
      'for n in $(seq 10); do head -c 30000 /dev/urandom | docker config create history-$n -; done',
    );
    await site.user.belt(`backup create --to ${site.file('safe')} --yes`);
    site.settings = await site.on('vps1', RAFT_SETTINGS);

    await sh('docker', ['kill', site.provider.container('vps1')]);
    await site.user.belt(
      `backup restore --from ${site.file('safe')} --onto ${site.login('spare')} --allow-data-loss --yes`,
    );
    await site.user.belt('apply --yes');
    expect(Number(await site.on('spare', "docker info -f '{{.Swarm.Cluster.Version.Index}}'"))).toBeLessThan(400);
  }, 1_800_000);
  return site;
}

async function expectUsable(site, host) {
  site.user.env.EDITION = `${site.user.env.EDITION ?? ''}+`;
  await site.user.belt('deploy --healthy-for 1s');
  expect(await site.cat('/data/table')).toBe('rows\n');
  expect((await site.on(host, 'docker config ls -q -f name=history')).split('\n')).toHaveLength(10);
  expect(await site.on(host, RAFT_SETTINGS)).toBe(site.settings);
  expect(await site.user.belt(`backup create --to ${site.file('safe')} --yes`)).toContain('complete backup');
}

describe.skipIf(skipReason !== null).each([
  ['this release', null],
  ['0.6.0', 'b617b9f8'],
])('a swarm that %s has restored', (_, release) => {
  const site = restoredSite(`restored-${release ?? 'now'}`, release);

  test('gains two managers, which have its images', async () => {
    site.user.program = BELT;
    if (release !== null) await site.user.belt('swarm upgrade --agent vps1 --yes');
    await site.user.belt(`swarm add --manager --yes ${site.login('second')} ${site.login('third')}`);

    const blobs = (host) => site.on(host, 'cd /var/lib/belt/images && find . -type f | sort');
    for (const host of ['second', 'third']) expect(await blobs(host)).toBe(await blobs('spare'));
  });

  test('regains its quorum without a rebuild if Docker is only stopped', async () => {
    for (const host of ['second', 'third']) await site.on(host, 'systemctl stop docker.socket docker');
    expect(await site.json('swarm rebuild --yes')).toMatchObject({ reformed: false });
    await site.user.shown('vps1', 3, 3);
  });

  test('keeps an unreachable manager that has the last copy of an image', async () => {
    await site.on('third', 'systemctl stop belt-agent');
    await Promise.all(['spare', 'second'].map((host) => site.on(host, 'rm /var/lib/belt/images/*')));
    await until('third is down', 120_000, async () =>
      (await site.user.nodes()).some(({ status }) => status === 'down'),
    );

    for (const command of ['rm', 'swarm remove', 'swarm leave', 'swarm demote'])
      expect(await site.user.tried(`${command} third --yes`)).toMatchObject({
        code: 5,
        stderr: expect.stringContaining('a copy of image site-web'),
      });
    await site.on('third', 'systemctl start belt-agent');
    await until('the image is back', 120_000, () => site.on('second', 'ls /var/lib/belt/images'));
  });

  test('loses the first manager, and deploys', async () => {
    await site.user.belt('volume move site_data second --yes');
    await sh('docker', ['kill', site.provider.container('spare')]);
    await until('Docker has a new leader', 120_000, () => site.on('second', 'docker node update third'));

    await site.user.belt('rm vps1 --yes --allow-data-loss');
    await expectUsable(site, 'second');
  });
});

describe.skipIf(skipReason !== null)("a swarm whose second manager has ended Docker's quorum under 0.6.0", () => {
  const site = restoredSite('restored-broken', 'b617b9f8');

  test('is rebuilt from the manager with the whole log, although the other one leads the agents', async () => {
    await site.user.tried(`swarm add --manager --yes ${site.login('second')}`);
    await until('Docker has no leader', 120_000, () => site.on('spare', '! timeout 10 docker node ls && echo lost'));
    site.user.program = BELT;
    await site.user.belt('bootstrap vps1 second');
    // The transfer succeeds, but the command then fails to read Docker's leader.
    await site.user.tried('swarm lead second');
    expect(await site.user.nodes()).toContainEqual(
      expect.objectContaining({ name: 'second', managerStatus: 'leader' }),
    );

    const refused = await site.user.tried('swarm rebuild --from second --yes');
    expect(refused).toMatchObject({ code: 5, stderr: expect.stringContaining('--from vps1') });
    expect(await site.json('swarm rebuild --yes')).toMatchObject({ survivor: 'vps1', reformed: true });
    await site.user.shown('vps1', 2, 2);
    await expectUsable(site, 'second');
  });

  test('gets the right Raft address after a forced new cluster at another one', async () => {
    await site.user.belt('swarm demote second');
    const moved = site.addresses.spare.replace(/\d+$/, '250');
    await site.on(
      'spare',
      `ip address add ${moved}/32 dev eth0; docker swarm init --force-new-cluster --advertise-addr ${moved}`,
    );

    await site.user.belt('swarm rebuild --yes');
    expect(await site.on('spare', "docker node inspect -f '{{.ManagerStatus.Addr}}' self")).toBe(`${moved}:2377`);
    await site.user.belt('swarm promote second');
    await expectUsable(site, 'second');
  });
});
