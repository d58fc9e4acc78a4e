/** Rolling maintenance while the application is in use. */
import { expect, test } from 'vitest';

import { nightlyTest } from '../../nightly.ts';
import { patchRepositoryScript } from '../upgrade-packages.ts';
import { balancer, databaseNode, withRequests, withWrites } from './clients.ts';

export function upgrades(cluster) {
  const underLoad = (command) => withWrites(cluster, () => withRequests(cluster, () => cluster.belt(command)));

  test('a rolling reboot of all workers fails no request and loses no row', async () => {
    const { address } = await balancer(cluster);
    cluster.expectOutage();
    await underLoad(`swarm upgrade --reboot --yes --healthy-for 1s ${(await cluster.workers()).join(' ')}`);
    expect(await balancer(cluster)).toMatchObject({ address, members: [{ health: 'healthy' }, { health: 'healthy' }] });
  });

  nightlyTest("upgrade --engine installs a new package revision on the leader and on the database's node", async () => {
    const names = [(await cluster.read('swarm status')).leader, await databaseNode(cluster)];
    const onBoth = (script) => Promise.all(names.map((name) => cluster.inside(name, script)));
    const daemons = () => onBoth('systemctl show -p InvocationID --value docker');
    await onBoth(`apt-get -q update; ${patchRepositoryScript('docker.io')}`);
    const before = await daemons();
    const command = `swarm upgrade --engine 26.1 --yes --healthy-for 1s ${names.join(' ')}`;
    await underLoad(command);
    for (const version of await onBoth('dpkg-query -W docker.io')) expect(version).toContain('+patch1');
    for (const daemon of await daemons()) expect(before).not.toContain(daemon);
    // The stock server covers the containerd image store and the Rust tools.
    for (const software of await onBoth('docker info; timeout --version')) {
      expect(software).toMatch(/Storage Driver.*GNU coreutils/s);
      expect(software).not.toContain('io.containerd.snapshotter');
    }
    await cluster.shown('mg0', 3, 5);
    expect(await cluster.belt(command)).toContain('Nothing to do');
  });
}
