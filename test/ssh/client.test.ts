import { execFileSync } from 'node:child_process';
import { createServer, type Socket } from 'node:net';
import { once } from 'node:events';
import { describe, expect, test, vi } from 'vitest';
import { connectSsh } from '../../src/ssh/client.ts';
import { waitForSsh } from '../../src/ssh/wait.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { clientSuite, errorOf } from './client.suite.ts';
import { SSHD_MISSING, startSshd } from './sshd.ts';

clientSuite(
  'OpenSSH',
  async (authorizedKey) => {
    const sshd = await startSshd({ authorizedKeys: [authorizedKey] });
    return { ...sshd, hostKey: sshd.hostKeys['ed25519'] as string };
  },
  SSHD_MISSING,
  process.getuid?.() === 0 ? false : 'an OpenSSH server that is not root hands out no terminal',
);

describe.skipIf(SSHD_MISSING !== false)(
  `host keys of OpenSSH${SSHD_MISSING === false ? '' : ` (skipped: ${SSHD_MISSING})`}`,
  () => {
    test.each(['ed25519', 'ecdsa', 'rsa'] as const)(
      'a pinned %s key is asked for, though the server has others',
      async (type) => {
        const pair = generateSshKeyPair('test');
        await using sshd = await startSshd({
          authorizedKeys: [pair.publicKey],
          hostKeyTypes: ['ed25519', 'ecdsa', 'rsa'],
        });
        const pinned = sshd.hostKeys[type] as string;
        await using connection = await connectSsh({
          ...sshd,
          privateKey: pair.privateKey,
          hostKey: { pinned: [pinned] },
        });
        expect(connection.hostKey.openssh).toBe(pinned);
        expect(await connection.exec('echo yes')).toMatchObject({ stdout: 'yes\n' });
      },
    );
  },
);

test.skipIf(SSHD_MISSING !== false)('a machine that is frozen keeps nobody who hangs up', async () => {
  const pair = generateSshKeyPair('test');
  await using sshd = await startSshd({ authorizedKeys: [pair.publicKey] });
  await using connection = await connectSsh({ ...sshd, privateKey: pair.privateKey, hostKey: 'first-sight' });
  const stop = new AbortController();
  const stream = await connection.stream('echo here; exec sleep 60', { signal: stop.signal });
  await once(stream.stdout, 'data');
  const childrenOf = (pids: readonly number[]): number[] =>
    execFileSync('pgrep', ['-P', pids.join()], { encoding: 'utf8' }).trim().split('\n').map(Number);
  // For root one process has the session, for others a child of that.
  const first = childrenOf([sshd.pid]);
  const session = [...first, ...childrenOf(first)];
  session.forEach((pid) => process.kill(pid, 'SIGSTOP'));
  try {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const ended = expect(stream.exit).rejects.toMatchObject({ code: 'unreachable' });
    stop.abort();
    await vi.advanceTimersByTimeAsync(10_000);
    await ended;
  } finally {
    vi.useRealTimers();
    session.forEach((pid) => process.kill(pid, 'SIGCONT'));
  }
});

describe.skipIf(SSHD_MISSING !== false)('servers of OpenSSH that let no key alone in', () => {
  const pair = generateSshKeyPair('test');
  const options = { privateKey: pair.privateKey, hostKey: 'first-sight', machine: 'mg0', budgetMs: 60_000 } as const;
  test.each<[string, string[], string[], string, RegExp]>([
    ['a key that is not let in', [], [], 'ssh_auth', /mg0 \(.*\) rejected the SSH key for user /],
    [
      'a password besides',
      [pair.publicKey],
      ['PasswordAuthentication yes', 'AuthenticationMethods publickey,password'],
      'ssh_auth',
      /accepted the SSH key for user .* but also requires a password/,
    ],
    [
      'no keys at all',
      [pair.publicKey],
      ['PasswordAuthentication yes', 'PubkeyAuthentication no'],
      'ssh_auth',
      /does not accept SSH keys, only a password/,
    ],
    [
      'another key exchange',
      [pair.publicKey],
      ['KexAlgorithms diffie-hellman-group14-sha1'],
      'ssh_protocol',
      /has no key exchange algorithm in common with belt. It offers diffie-hellman-group14-sha1/,
    ],
    [
      'another cipher',
      [pair.publicKey],
      ['Ciphers aes128-cbc'],
      'ssh_protocol',
      /has no cipher algorithm in common with belt. It offers aes128-cbc/,
    ],
    ['a banner', [], ['Banner /etc/hostname'], 'ssh_auth', /rejected the SSH key for user \S+ \("\S+"\)$/],
  ])('%s: ends after one connection', async (_what, authorizedKeys, extra, code, message) => {
    // The first line of a key counts: what stands there for all servers must not come first.
    await using sshd = await startSshd({ authorizedKeys, first: extra });
    let waited = 0;
    const error = await errorOf(waitForSsh({ ...options, ...sshd, mayLackKey: false, onRetry: () => (waited += 1) }));
    expect([error.code, waited]).toEqual([code, 0]);
    expect(error.message).toMatch(message);
  });
});

describe('a machine that is not there', () => {
  const options = { user: 'root', privateKey: generateSshKeyPair('test').privateKey, hostKey: 'first-sight' } as const;

  test('refused', async () => {
    const { port, close } = await listen(() => {});
    await close();
    expect(await errorOf(connectSsh({ ...options, host: '127.0.0.1', port, machine: 'node1' }))).toMatchObject({
      code: 'unreachable',
      retryable: true,
      message: `Cannot reach node1 (127.0.0.1:${port}) over SSH: connection refused`,
    });
  });

  test('accepts and says nothing', async () => {
    const { port, close } = await listen(() => {});
    expect((await errorOf(connectSsh({ ...options, host: '127.0.0.1', port, timeoutMs: 150 }))).message).toMatch(
      /timed out$/,
    );
    await close();
  });

  test('hangs up at once, as a server with too many connections does', async () => {
    const { port, close } = await listen((socket) => socket.end());
    expect(await errorOf(connectSsh({ ...options, host: '127.0.0.1', port }))).toMatchObject({
      code: 'unreachable',
      retryable: true,
    });
    await close();
  });

  test('speaks something else', async () => {
    const { port, close } = await listen((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'));
    expect(await errorOf(connectSsh({ ...options, host: '127.0.0.1', port }))).toMatchObject({
      code: 'ssh_protocol',
      retryable: false,
      message: `127.0.0.1:${port} is not an SSH server. It responded: "HTTP/1.1 400 Bad Request"`,
    });
    await close();
  });

  test('interrupted meanwhile', async () => {
    const { port, close } = await listen(() => {});
    const stop = new AbortController();
    const connecting = errorOf(connectSsh({ ...options, host: '127.0.0.1', port, signal: stop.signal }));
    stop.abort();
    expect((await connecting).code).toBe('interrupted');
    await close();
  });

  test.each(['', 'no key', '-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----\n'])(
    'a key file that is none: %j',
    async (privateKey) => {
      expect((await errorOf(connectSsh({ ...options, privateKey, host: '127.0.0.1', port: 9 }))).code).toBe('config');
    },
  );
});

async function listen(serve: (socket: Socket) => void): Promise<{ port: number; close(): Promise<void> }> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on('error', () => {}));
    serve(socket);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  const close = async (): Promise<void> => {
    const closed = once(server, 'close');
    server.close();
    for (const socket of sockets) socket.destroy();
    await closed;
  };
  return { port: typeof address === 'object' && address !== null ? address.port : 0, close };
}

test.skipIf(SSHD_MISSING !== false)('a host that allows one session at a time runs command after command', async () => {
  const pair = generateSshKeyPair('test');
  await using sshd = await startSshd({ authorizedKeys: [pair.publicKey], first: ['MaxSessions 1'] });
  await using connection = await connectSsh({ ...sshd, privateKey: pair.privateKey, hostKey: 'first-sight' });
  for (let at = 0; at < 30; at += 1) expect((await connection.exec(`echo ${at}`)).stdout).toBe(`${at}\n`);
});
