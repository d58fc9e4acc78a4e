/** The built `local` host, because minifying changed how its SSH library treats sessions. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import ssh2 from 'ssh2';
import { expect, onTestFinished, test } from 'vitest';

import { readState } from '../../src/state/store.ts';
import { CrashSite } from './crash.ts';

test('a client that leaves before its session runs a command causes no error', { timeout: 120_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(() => site.end());
  await site.done('create 512mb node1');
  const { publicIpv4, sshPort, sshUser } = readState(`${site.folder}/.belt/default/state.json`).machines['node1'];
  const privateKey = readFileSync(`${site.folder}/.belt/default/ssh_key`);
  const client = new ssh2.Client().connect({ host: publicIpv4, port: sshPort, username: sshUser, privateKey });
  await once(client, 'ready');
  // The server opens the session, and rejects the subsystem.
  expect(await new Promise((resolve) => client.subsys('none', resolve))).toBeInstanceOf(Error);
  await once(client.end(), 'close');

  expect(await site.done('exec node1 -- echo reachable')).toContain('reachable');
  expect(readFileSync(`${site.folder}/m/host.log`, 'utf8')).toBe('');
});
