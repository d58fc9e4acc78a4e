/** A real sshd whose `MaxStartups` is used up by connections that never log in. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';

import { isRunning } from '../../drivers/generic/greeting.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { waitForSsh } from '../../src/ssh/wait.ts';
import { SSHD_MISSING, startSshd } from './sshd.ts';

test.skipIf(SSHD_MISSING)('a busy server is listed as running, and a login waits for it', async () => {
  const { privateKey, publicKey } = generateSshKeyPair('test');
  await using sshd = await startSshd({
    authorizedKeys: [publicKey],
    extra: ['MaxStartups 1'],
    first: ['MaxStartups 1'],
  });
  const { host, port, user } = sshd;
  const scanner = connect({ host, port });
  await once(scanner, 'data');

  const { signal } = new AbortController();
  expect(await isRunning({ address: host, port, through: null }, 10_000, signal)).toBe(true);

  const refusals = [];
  const onRetry = ({ message }) => {
    refusals.push(message);
    scanner.destroy();
  };
  const login = { host, port, user, privateKey, hostKey: 'first-sight', budgetMs: 30_000, mayLackKey: false };
  await using connection = await waitForSsh({ ...login, onRetry });
  expect(refusals[0]).toContain('refuses connections for now');
  expect((await connection.exec('true')).code).toBe(0);
});
