/** The life of a site on own servers. BELT_E2E_KEEP=DIR keeps them, so that `-t 'own servers NAME:'` can run one chapter. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { project } from './own-servers/project.ts';
import { Site } from './own-servers/site.ts';
import { sh, skipReason, until } from './stage.ts';
import { grow } from './own-servers/grow.ts';
import { invite } from './own-servers/invite.ts';
import { replace, restoreOnSpare } from './own-servers/replace.ts';

describe.skipIf(skipReason !== null)('own servers', () => {
  const kept = process.env['BELT_E2E_KEEP'];
  const site = new Site(['vps1', 'vps2', 'vps3', 'spare'], 'site-provider');
  beforeAll(() => site.open(kept));
  afterAll(() => (kept === undefined ? site.close() : undefined));

  for (const [name, chapter] of Object.entries({ project, grow, invite, replace }))
    describe(`${name}:`, () => chapter(site));
});

describe.skipIf(skipReason !== null)('a single server without the mesh', () => {
  const site = new Site(['vps1', 'spare', 'second'], 'single-provider');
  beforeAll(() => site.open(undefined));
  afterAll(() => site.close());

  test('returns at another address, where a manager can join after a restart', async () => {
    await site.user.belt("service exec web -- sh -c 'echo rows >/data/table'");
    const printed = (command) => site.user.tried(command).then(({ stdout, stderr }) => stdout + stderr);
    for (const command of ['swarm status', 'doctor'])
      expect(await printed(command)).toContain('site_web has no backup');
    const backup = site.user.belt(`backup create --to ${site.file('safe')} --yes`);
    for (const command of ['swarm status', 'backup ls'])
      await until(`${command} reports the backup`, 60_000, async () =>
        /backup is running/.test(await printed(command)),
      );
    await backup;
    expect(await printed('swarm status')).not.toContain('has no backup');

    await sh('docker', ['kill', site.provider.container('vps1')]);
    const heir = await restoreOnSpare(site, 'safe', []);
    expect(await site.cat('/run/secrets/password', heir)).toBe('first');

    await site.on('spare', 'systemctl restart docker');
    await heir.shown('vps1', 1, 1);
    expect(await heir.belt(`swarm add --dry-run ${site.login('second')}`)).toContain('WireGuard mesh');
    await heir.belt('cluster update network=private');
    await heir.belt(`swarm add --manager --yes ${site.login('second')}`);
    await heir.shown('vps1', 2, 2);
  });
});

describe.skipIf(skipReason !== null)('two servers with the mesh', () => {
  const site = new Site(['vps1', 'vps2', 'spare'], 'pair-provider');
  beforeAll(() => site.open(undefined));
  afterAll(() => site.close());

  test('return on one server, which would need no mesh, from the project that has their folder', async () => {
    const asked = await site.user.tried(`swarm add ${site.login('vps2')}`);
    expect(asked.stderr).toMatch(new RegExp(`stop answering.*${site.addresses.vps1}:8080/tcp.*Confirmation`, 's'));
    await site.user.belt(`swarm add --yes ${site.login('vps2')}`);
    expect((await site.user.tried('deploy --dry-run')).stderr).not.toContain('MTU');
    await site.user.belt(`backup create --to ${site.file('safe')} --yes`);
    await sh('docker', ['kill', ...['vps1', 'vps2'].map((name) => site.provider.container(name))]);

    await site.user.belt(
      `backup restore --from ${site.file('safe')} --onto ${site.login('spare')} --allow-data-loss --yes`,
    );
    expect(await site.json('swarm status')).toMatchObject({ network: { kind: 'mesh' } });
    expect(await site.page('spare')).toBe('site');
  });

  test('that server leaves the mesh despite a kill, and then belt', async () => {
    const migrate = 'network migrate private --allow-quorum-loss --yes';
    await site.killAt(migrate, [/Changing nodes/]);
    await site.user.belt(migrate);
    await site.user.belt('cluster detach --yes');

    await site.on('spare', '! ip address show belt0 | grep inet; systemctl restart docker');
    await until('the site answers', 120_000, async () => (await site.page('spare')) === 'site');
    expect(await site.on('spare', "docker node inspect -f '{{.ManagerStatus.Addr}}' self")).toBe(
      `${site.addresses.spare}:2377`,
    );
  });
});
