import { randomUUID } from 'node:crypto';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { blockedUntil, logInWithoutBan } from '../../../src/workspace/access/rejected-logins.ts';

/** Returns the errors of one command for each user, and the users that the server has seen. */
async function tryLogins(cloudConfig, users) {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), 'belt-rejected-'));
  const file = path.join(folder.path, 'mine.yaml');
  writeFileSync(file, cloudConfig);
  const machine = { name: 'web1', driver: 'hetzner', id: randomUUID(), createdAt: null, tags: {} };

  const seen = [];
  const errors = [];
  for (const user of users) {
    const reject = async () => {
      seen.push(user);
      throw new BeltError('ssh_auth', `rejected the SSH key for user ${user}`, { retryable: true });
    };
    const options = { user, privateKey: { publicKey: 'ssh-ed25519 AAAA' } };
    errors.push(await logInWithoutBan(machine, file, options, reject).catch((error) => error));
  }
  return { seen, errors };
}

test('repeats no rejected login beside fail2ban, but tries another user', async () => {
  const { seen, errors } = await tryLogins('packages: [fail2ban]', ['root', 'root', 'root', 'root', 'ops']);
  expect(seen).toEqual(['root', 'ops']);
  for (const error of errors)
    expect(error).toMatchObject({ code: 'ssh_auth', retryable: false, message: expect.stringContaining('mine.yaml') });
});

test('keeps waiting for the key of a machine that cannot ban', async () => {
  const { seen, errors } = await tryLogins('packages: [htop]', ['root', 'root', 'root']);
  expect(seen).toHaveLength(3);
  expect(errors.at(-1).retryable).toBe(true);
});

test('tries again when the rejection has expired', () => {
  const rejections = [{ at: 1_000, login: 'root' }];
  expect(blockedUntil(rejections, 'root', 6_000)).toBe(601_000);
  expect(blockedUntil(rejections, 'root', 601_000)).toBeNull();
});
