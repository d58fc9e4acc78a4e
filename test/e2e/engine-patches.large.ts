/** Security updates on a real Debian machine: new package revisions of runc, containerd and the engine. */
import { afterAll, describe, expect, test } from 'vitest';

import { patchRepositoryScript } from './upgrade-packages.ts';
import { Session } from './session.ts';
import { skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('patches of the same version', { timeout: 600_000 }, () => {
  const session = new Session('patches');
  afterAll(() => session.close());

  const pid = (unit) => session.on('mg0', `systemctl show -p MainPID --value ${unit}`);
  const version = (name) => session.on('mg0', `dpkg-query -W ${name}`);
  const ENGINE = 'swarm upgrade --engine 26.1 --force mg0';

  test('a current node is left alone', async () => {
    await session.belt('cluster new --driver docker patches');
    await session.belt('create 1gb mg0');
    await session.belt('swarm init mg0');
    expect(await session.belt(ENGINE)).toMatch(/^Nothing to do\n/);
  });

  test('--os patches containerd, and leaves the engine’s package alone', async () => {
    await session.on('mg0', patchRepositoryScript('containerd docker.io'));
    const before = await pid('containerd');
    await session.belt('swarm upgrade --os --force mg0');
    expect(await version('containerd')).toContain('+patch1');
    expect(await version('docker.io')).not.toContain('+patch1');
    expect(await pid('containerd')).not.toBe(before);
  });

  test('--engine patches runc, and restarts the daemon for a new revision', async () => {
    await session.on('mg0', patchRepositoryScript('runc'));
    const before = await pid('docker');
    await session.belt(ENGINE);
    for (const name of ['runc', 'docker.io']) expect(await version(name)).toContain('+patch1');
    expect(await pid('docker')).not.toBe(before);
    expect(await session.belt(ENGINE)).toMatch(/^Nothing to do\n/);
  });

  test('a daemon that still runs the replaced program is restarted', async () => {
    await session.on('mg0', 'cp /usr/sbin/dockerd /usr/sbin/dockerd.new && mv /usr/sbin/dockerd.new /usr/sbin/dockerd');
    const before = await pid('docker');
    await session.belt(ENGINE);
    expect(await pid('docker')).not.toBe(before);
  });
});
