/** The routes by which a member leaves. Each ends their access, as the agents and sshd see it. Real agents. */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { readStoreHolders } from '../../src/operations/store/read-holders.ts';
import { startTeam } from './team.ts';

const SLOW = { timeout: 180_000 };

let team;
beforeAll(async () => {
  team = await startTeam({ topology: '1/1', workers: 0 });
}, 180_000);
afterAll(() => team?.close(), 60_000);

test("a reader's removal revokes a certificate that only a discarded checkout has noted", SLOW, async () => {
  const onSpawn = (child) => {
    team.proxy.onAnswer = (method, url) => method === 'PUT' && url.endsWith('.json') && child.kill('SIGKILL');
  };
  expect((await team.checkout('ci').belt('apply --yes', { onSpawn })).code).toBeNull();
  team.proxy.onAnswer = undefined;
  await team.job('ci', 'apply --yes');
  const reader = team.checkout('review');
  await reader.done('swarm nodes');
  const { members } = await readStoreHolders(reader.workspace());
  const { serialNumber } = new X509Certificate(readFileSync(path.join(reader.keys, 'operator.crt')));
  expect(members.find(({ name }) => name === 'review')).toMatchObject({
    role: 'reader',
    certificates: [{ name: 'reader.review', serial: BigInt(`0x${serialNumber}`).toString(16) }],
  });

  team.file.members.review = undefined;
  await team.job('ci', 'apply --yes');

  expect(await reader.belt('swarm nodes')).toMatchObject({ code: 1, stderr: expect.stringContaining('revoked') });
});

test('store: off removes every member but the one who applies it', SLOW, async () => {
  const bob = team.checkout('bob');
  await bob.done('exec mg0 -- true');
  const admin = team.checkout('admin');
  await admin.done('ls');

  admin.pull({ ...team.file, store: 'off', members: undefined });
  const { stdout } = await admin.done('apply --yes');

  expect(stdout).toMatch(/remove member bob, and replace every shared key/);
  expect(stdout).not.toContain('member admin');
  for (const command of ['exec mg0 -- true', 'swarm nodes']) {
    expect({ command, code: (await bob.belt(command)).code }).not.toEqual({ command, code: 0 });
    await admin.done(command);
  }
  const caKeyOf = ({ keys }) => readFileSync(path.join(keys, 'ca.key'), 'utf8');
  expect(caKeyOf(bob)).not.toBe(caKeyOf(admin));
  expect((await admin.belt('plan --detailed-exitcode')).code).toBe(0);
});
