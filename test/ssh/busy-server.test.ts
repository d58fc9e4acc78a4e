/** A real sshd whose `MaxStartups` is used up by connections that never log in. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, test } from 'vitest';

import { isRunning } from '../../drivers/generic/greeting.ts';
import { execThrough } from '../../src/ssh/bastion.ts';
import { loadPrivateKey } from '../../src/ssh/client.ts';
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

test.skipIf(SSHD_MISSING)("a login with the user's own keys waits for a busy server", async () => {
  const { privateKey, publicKey } = generateSshKeyPair('test');
  await using sshd = await startSshd({ authorizedKeys: [publicKey] });
  // An older sshd has no penalties, so this server sends their refusal to the first two connections.
  let attempts = 0;
  const front = createServer((socket) => {
    attempts += 1;
    socket.on('error', () => {});
    if (attempts <= 2) socket.resume().end('Not allowed at this time\r\n');
    else socket.pipe(connect(sshd.port, sshd.host).on('error', () => {})).pipe(socket);
  }).unref();
  await once(front.listen(0, '127.0.0.1'), 'listening');

  const hop = {
    host: '127.0.0.1',
    port: front.address().port,
    user: sshd.user,
    hostKeys: Object.values(sshd.hostKeys),
    agent: null,
    identityFiles: [],
    identitiesOnly: true,
    ownKey: loadPrivateKey(privateKey),
  };
  const limits = { signal: new AbortController().signal, timeoutMs: 30_000, maxOutputBytes: 100 };
  expect(await execThrough([hop], 'echo reached', limits)).toMatchObject({ code: 0, stdout: 'reached\n' });
  expect(attempts).toBe(3);
  front.close();
});
