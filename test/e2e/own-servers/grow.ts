/** One server gains a worker, releases it, and grows to three managers. */
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { addServers, previewAddServers } from '../../../src/library.ts';

export function grow(site) {
  test('refuses a server of another swarm', async () => {
    await site.on('spare', 'docker swarm init');
    const refused = await site.user.tried(`swarm add --yes ${site.login('spare')}`);
    await site.on('spare', 'docker swarm leave --force; ! grep -q adopt /root/.ssh/authorized_keys');
    expect(refused.stderr).toContain('already in a swarm');
  });

  test('migrates to the mesh and adds a worker, despite kills', async () => {
    const add = `swarm add --yes ${site.login('vps2')}`;
    const place = { folder: site.user.folder, env: site.user.env, listener: { ask: async () => true } };
    const request = { hosts: site.login('vps2') };
    expect((await previewAddServers(place, request)).steps).toContainEqual(expect.objectContaining({ do: 'join' }));

    await site.killAt(add, [/pinned SSH/, /Changing nodes/, /Bootstrapping/]);
    expect(await addServers(place, request)).toMatchObject({ added: ['vps2'] });
    expect(await site.json('swarm status')).toMatchObject({ network: { kind: 'mesh' } });
    await site.expectMatchingFile();
    await site.user.shown('vps1', 1, 2);
  });

  test('releases the worker', async () => {
    const file = parse(site.read('belt.cluster.yml'));
    file.generic.hosts.pop();
    site.write('belt.cluster.yml', stringify({ ...file, groups: { managers: file.groups.managers } }));
    expect((await site.user.tried(`swarm add --yes ${site.login('vps3')}`)).stderr).toContain('not applied');

    await site.user.belt('apply --yes');
    await site.on('vps2', '[ ! -e /opt/belt ] && ! grep -q adopt /root/.ssh/authorized_keys');
  });

  test('grows to three managers without restarting the site', async () => {
    const container = await site.on('vps1', 'docker ps -q');
    const add = `swarm add --manager --yes ${site.login('vps2')} ${site.login('vps3')}`;
    await site.killAt(add, [/^join vps/m, /^promote vps/m]);
    await site.user.belt(add);

    await site.user.shown('vps1', 3, 3);
    await site.expectMatchingFile();
    expect([await site.on('vps1', 'docker ps -q'), await site.page('vps1')]).toEqual([container, 'site']);
  });
}
