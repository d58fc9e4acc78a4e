import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from '../../cli/line.ts';
import { SSHD_MISSING, startSshd } from '../../ssh/sshd.ts';

test.skipIf(SSHD_MISSING !== false)('warns once about one host with two addresses', async () => {
  using fixture = stage();
  fixture.env['HOME'] = path.join(fixture.folder, 'home');
  const addresses = ['127.0.0.1', '127.0.0.2'];
  expect((await fixture.belt('cluster', 'new', 'rack', '--driver', 'generic')).exit).toBe(0);
  const claims = path.join(fixture.folder, 'claims');
  expect((await fixture.belt('cluster', 'update', `generic.home=${claims}`)).exit).toBe(0);
  const key = readFileSync(path.join(fixture.folder, '.belt/rack/ssh_key.pub'), 'utf8').trim();
  await using host = await startSshd({ authorizedKeys: [key], addresses });
  const hosts = addresses.map((name) => `${host.user}@${name}:${host.port}`);
  writeFileSync(path.join(fixture.folder, '.belt.yml'), `generic:\n  hosts: ${JSON.stringify(hosts)}\n`);
  expect((await fixture.belt('create', 'any', 'h[1:2]')).exit).toBe(0);
  const warns = async (): Promise<boolean> =>
    (await fixture.belt('exec', 'h[1:2]', '--', 'true')).stderr.includes('h[1:2] have the same SSH host key');
  expect([await warns(), await warns()]).toEqual([true, false]);
});
