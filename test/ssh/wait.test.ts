import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { BeltError, type ErrorCode } from '../../src/errors.ts';
import { connectError, type ConnectContext } from '../../src/ssh/connect-error.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { mismatch, readOpening } from '../../src/ssh/opening.ts';
import { readLines } from '../../src/ssh/lines.ts';
import { nextAttempt, waitForSsh } from '../../src/ssh/wait.ts';
import { errorOf } from './client.suite.ts';

const state = (code: ErrorCode, attempt = 1, elapsedMs = 0) => ({
  error: new BeltError(code, 'no', code === 'ssh_auth' ? { retryable: true } : {}),
  attempt,
  elapsedMs,
  budgetMs: 60_000,
  machine: 'node1',
  refusals: code === 'ssh_auth' ? attempt : 0,
  mayLackKey: true,
});

describe('when to try again', () => {
  test.each([
    ['unreachable', 125],
    ['ssh_auth', 2_500],
  ] as const)('%s is retried while the machine boots', (code, delayMs) => {
    expect(nextAttempt(state(code), 0)).toEqual({ retry: true, delayMs });
  });

  test('a host that is no young machine is not asked twice with a key that it refuses', () => {
    expect(nextAttempt({ ...state('ssh_auth'), mayLackKey: false }, 0)).toMatchObject({ retry: false });
    expect(nextAttempt({ ...state('unreachable'), mayLackKey: false }, 0)).toMatchObject({ retry: true });
  });

  test('a server that keeps refusing connections gets a quiet time, unless it is new', () => {
    const error = new BeltError('unreachable', 'refused', { reason: 'ECONNREFUSED', retryable: true });
    const refused = { ...state('unreachable', 9, 21_000), error };
    expect(nextAttempt({ ...refused, mayLackKey: false }, 0).delayMs).toBeGreaterThan(30_000);
    expect(nextAttempt(refused, 0).delayMs).toBeLessThanOrEqual(5_000);
    expect(nextAttempt({ ...refused, mayBeLimited: true }, 0).delayMs).toBeGreaterThan(30_000);
  });

  test('waits for a machine that turns users away during its boot, also if it has accepted the key before', () => {
    const seen = { asked: true, banner: 'System is booting up. Unprivileged users are not permitted to log in yet.' };
    const rejection = Object.assign(new Error('failed'), { level: 'client-authentication' });
    const error = connectError(rejection, { machine: 'node1', host: '127.0.0.1', port: 22, user: 'ops', seen });
    expect(nextAttempt({ ...state('ssh_auth'), error, mayLackKey: false }, 0)).toEqual({ retry: true, delayMs: 2_500 });
  });

  test('refused keys of a whole budget never add up to a penalty of OpenSSH', () => {
    let [elapsedMs, expiry, worst, tries] = [0, 0, 0, 0];
    for (;;) {
      tries += 1;
      expiry = Math.max(elapsedMs, expiry) + 5_000;
      worst = Math.max(worst, expiry - elapsedMs);
      const next = nextAttempt({ ...state('ssh_auth', tries, elapsedMs), budgetMs: 120_000 }, 0);
      if (!next.retry) break;
      elapsedMs += Math.max(1, next.delayMs);
    }
    expect(worst).toBeLessThan(15_000);
    expect(tries).toBeLessThan(16);
  });

  test.each(['host_key_changed', 'config', 'interrupted'] as const)('%s never is', (code) => {
    expect(nextAttempt(state(code), 0)).toMatchObject({ retry: false, error: { code } });
  });

  test.each([
    [1, 0, 125],
    [1, 0.999, 250],
    [3, 0, 500],
    [6, 0, 2_500],
    [6, 0.999, 4_998],
    [1_000_000, 0, 2_500],
  ])('attempt %i with chance %d waits %i ms', (attempt, chance, delayMs) => {
    expect(nextAttempt(state('unreachable', attempt), chance)).toEqual({ retry: true, delayMs });
  });

  test('the last attempt is when the budget ends; then the error says how long was waited', () => {
    expect(nextAttempt(state('unreachable', 20, 59_900), 0)).toEqual({ retry: true, delayMs: 100 });
    expect(nextAttempt(state('ssh_auth', 21, 60_000), 0)).toMatchObject({
      retry: false,
      error: { code: 'ssh_auth', message: 'no (waited 60s)' },
    });
  });

  test('no budget: one attempt, its own error', async () => {
    const options = {
      host: '127.0.0.1',
      port: 1,
      user: 'x',
      privateKey: generateSshKeyPair('').privateKey,
      hostKey: 'first-sight',
      budgetMs: 0,
      mayLackKey: false,
    } as const;
    expect((await errorOf(waitForSsh(options))).message).toBe('Cannot reach 127.0.0.1:1 over SSH: connection refused');
  });

  test('waiting ends with its signal', async () => {
    const stop = new AbortController();
    const options = {
      host: '127.0.0.1',
      port: 1,
      user: 'x',
      privateKey: generateSshKeyPair('').privateKey,
      hostKey: 'first-sight',
      budgetMs: 60_000,
      mayLackKey: false,
      signal: stop.signal,
      onRetry: () => stop.abort(),
    } as const;
    expect((await errorOf(waitForSsh(options))).code).toBe('interrupted');
  });
});

describe('what a failed connection means', () => {
  const context: ConnectContext = {
    machine: 'node1',
    host: '10.0.0.1',
    port: 22,
    user: 'root',
    interrupted: false,
    timedOut: false,
  };
  test.each([
    [{ code: 'ECONNREFUSED' }, {}, 'unreachable', 'Cannot reach node1 (10.0.0.1:22) over SSH: connection refused'],
    [{ code: 'EHOSTUNREACH' }, {}, 'unreachable', 'Cannot reach node1 (10.0.0.1:22) over SSH: no route to host'],
    [new Error('aborted'), { timedOut: true }, 'unreachable', 'Cannot reach node1 (10.0.0.1:22) over SSH: timed out'],
    [new Error('aborted'), { interrupted: true }, 'interrupted', 'Interrupted while connecting to node1 (10.0.0.1:22)'],
    [
      Object.assign(new Error('x'), { level: 'client-authentication' }),
      {},
      'ssh_auth',
      'node1 (10.0.0.1:22) rejected the SSH key for user root',
    ],
    [
      new Error('no matching cipher'),
      {},
      'unreachable',
      'Cannot reach node1 (10.0.0.1:22) over SSH: no matching cipher',
    ],
  ] as const)('%o %o', (error, change, code, message) => {
    expect(connectError(error, { ...context, ...change })).toMatchObject({ code, message, machine: 'node1' });
  });

  test('a key that is refused is told of with the line that lets it in', () => {
    const { next } = connectError(Object.assign(new Error('x'), { level: 'client-authentication' }), {
      ...context,
      port: 2222,
      keyFile: '.belt/c/ssh_key',
    });
    expect(next).toContain('ssh-copy-id -f -i .belt/c/ssh_key.pub -p 2222 root@10.0.0.1');
  });
});

const ours = {
  kex: ['curve25519-sha256'],
  hostKey: ['ssh-ed25519'],
  cipher: ['aes128-gcm@openssh.com'],
  mac: ['hmac-sha2-256'],
};
const refusal = Object.assign(new Error('x'), { level: 'client-authentication' });
/** A key exchange packet as a server sends it, after its version. */
function packet(lists: readonly string[]): Buffer {
  const names = lists.flatMap((list) => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(list.length);
    return [length, Buffer.from(list)];
  });
  const payload = Buffer.concat([Buffer.from([20]), Buffer.alloc(16, 7), ...names, Buffer.alloc(5)]);
  const head = Buffer.alloc(5);
  head.writeUInt32BE(payload.length + 5);
  head[4] = 4;
  return Buffer.concat([head, payload, Buffer.alloc(4)]);
}
const OLD = [
  'diffie-hellman-group1-sha1',
  'ssh-rsa',
  'aes128-cbc',
  'aes128-cbc',
  'hmac-sha1',
  'hmac-sha1',
  'none',
  'none',
  '',
  '',
];

describe('what a server says for itself', () => {
  const context: ConnectContext = {
    machine: 'node1',
    host: '10.0.0.1',
    port: 22,
    user: 'ops',
    interrupted: false,
    timedOut: false,
  };
  const seen = (opening: string | Buffer, more: object = {}) => ({
    opening: readOpening(Buffer.from(opening)),
    ours,
    banner: '',
    asked: false,
    methods: null,
    partial: false,
    ...more,
  });
  const handshake = Object.assign(new Error('Handshake failed'), { level: 'handshake' });
  const old = Buffer.concat([Buffer.from('SSH-2.0-OpenSSH_5.3\r\n'), packet(OLD)]);
  const after = { asked: true, methods: ['publickey', 'password'] };
  test.each([
    [
      'a password besides the key',
      refusal,
      seen('SSH-2.0-x\r\n', { asked: true, methods: ['password'], partial: true }),
      'ssh_auth',
      'accepted the SSH key for user ops but also requires a password',
      false,
    ],
    [
      'a code besides the key',
      refusal,
      seen('SSH-2.0-x\r\n', { asked: true, methods: ['keyboard-interactive'], partial: true }),
      'ssh_auth',
      'also requires keyboard-interactive authentication',
      false,
    ],
    [
      'passwords only',
      refusal,
      seen('SSH-2.0-x\r\n', { asked: true, methods: ['password', 'keyboard-interactive'] }),
      'ssh_auth',
      'does not accept SSH keys, only a password or keyboard-interactive',
      false,
    ],
    [
      'a refusal with a banner',
      refusal,
      seen('SSH-2.0-x\r\n', { ...after, banner: 'Account\nlocked\n' }),
      'ssh_auth',
      'rejected the SSH key for user ops ("Account locked")',
      true,
    ],
    [
      'an old server',
      handshake,
      seen(old),
      'ssh_protocol',
      'has no key exchange algorithm in common with belt. It offers diffie-hellman-group1-sha1',
      false,
    ],
    [
      'penalties',
      new Error('closed'),
      seen('Not allowed at this time\r\n'),
      'unreachable',
      'refuses connections for now: "Not allowed at this time"',
      true,
    ],
    ['too many logins at once', new Error('closed'), seen('Exceeded MaxStartups\r\n'), 'unreachable', 'for now', true],
    [
      'a web server',
      new Error('bad'),
      seen('HTTP/1.1 400 Bad Request\r\n'),
      'ssh_protocol',
      'is not an SSH server. It responded: "HTTP/1.1 400 Bad Request"',
      false,
    ],
    ['SSH 1', new Error('bad'), seen('SSH-1.5-x\r\n'), 'ssh_protocol', 'uses SSH-1.5-x', false],
    [
      'a login that is ended with a reason',
      Object.assign(new Error('Too many authentication failures'), { code: 2 }),
      seen('SSH-2.0-x\r\n', { asked: true }),
      'ssh_auth',
      'disconnected user ops during login: Too many authentication failures',
      false,
    ],
    ['a name that is nowhere', { code: 'ENOTFOUND' }, undefined, 'unreachable', 'could not resolve hostname', false],
  ] as const)('%s', (_what, error, heard, code, message, retryable) => {
    const told = connectError(error, { ...context, seen: heard });
    expect(told).toMatchObject({ code, retryable, machine: 'node1' });
    expect(told.message).toContain(message);
    expect(told.next).toBeTruthy();
  });

  test.each([
    ['', null],
    ['SSH-2.0-x\r\n', null],
    [old.subarray(0, 60), null],
    [Buffer.concat([Buffer.from('hello\r\n'), old]), 'diffie-hellman-group1-sha1'],
  ])('an opening is read as far as it goes: %#', (bytes, kex) => {
    expect(readOpening(Buffer.from(bytes)).offers?.kex[0] ?? null).toBe(kex);
  });

  test.each([
    [{}, null],
    [{ kex: ['x'] }, 'key exchange'],
    [{ hostKey: ['x'] }, 'host key'],
    [{ cipher: ['x'] }, 'cipher'],
    [{ mac: ['x'] }, null],
    [{ mac: ['x'], cipher: ['aes128-ctr'] }, 'MAC'],
  ])('what is not in common: %j', (theirs, purpose) => {
    const mine = { ...ours, cipher: [...ours.cipher, 'aes128-ctr'] };
    expect(mismatch({ ...mine, ...theirs }, mine)?.purpose ?? null).toBe(purpose);
  });
});

describe('lines', () => {
  const linesOf = async (chunks: string[], limit?: number): Promise<string[]> => {
    const lines: string[] = [];
    const bytes = Readable.from(chunks.map((chunk) => Buffer.from(chunk)));
    for await (const line of readLines(bytes, limit)) lines.push(line);
    return lines;
  };
  test.each([
    [[], []],
    [['a\nb\n'], ['a', 'b']],
    [
      ['a', 'b\n', '\nc'],
      ['ab', '', 'c'],
    ],
    [
      ['x\r\ny\r', '\n'],
      ['x', 'y'],
    ],
    [['é'.repeat(3), '\n'], ['ééé']],
  ])('%j', async (chunks, lines) => expect(await linesOf(chunks)).toEqual(lines));

  test.each([[['abcd\n']], [['ab', 'cd']], [['ab', 'cd\n']]])('%j is too long for three bytes', async (chunks) => {
    expect((await errorOf(linesOf(chunks, 3))).code).toBe('remote_command');
  });
});
