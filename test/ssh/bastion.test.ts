/** Bastions with real OpenSSH servers on loopback: login with the user's SSH configuration, over one or two hops. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { CONNECT_FAILURE } from '../../src/errors.ts';
import { extractPublicKey } from '../../src/ssh/agent-keys.ts';
import { Bastion, type Hop } from '../../src/ssh/bastion.ts';
import { bridgeOnce, openBridge } from '../../src/ssh/bridge.ts';
import { loadPrivateKey, connectSsh } from '../../src/ssh/client.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { knownKeys, loginOf, readKnownKeys } from '../../src/ssh/user-config.ts';
import { SSHD_MISSING, startSshd, type TestSshd } from './sshd.ts';

const home = mkdtempSync(path.join(tmpdir(), 'belt-home-'));
afterAll(() => rmSync(home, { recursive: true, force: true }));

describe('the user’s own configuration', () => {
  test('follows Include, and prefers the user and port in the target', () => {
    mkdirSync(path.join(home, '.ssh', 'conf.d'), { recursive: true });
    writeFileSync(path.join(home, '.ssh', 'config'), 'Include conf.d/*\nHost *\n  User me\n  Port 2200\n');
    writeFileSync(
      path.join(home, '.ssh', 'conf.d', 'work'),
      'Host gate\n  HostName gate.example.com\n  IdentityFile ~/.ssh/work\n  IdentitiesOnly yes\n  ProxyJump you@first:2022\n',
    );
    const jumpHost = {
      host: 'gate.example.com',
      port: 2200,
      user: 'me',
      hostKeys: [],
      agent: null,
      identityFiles: [path.join(home, '.ssh', 'work')],
      identitiesOnly: true,
      jumps: ['you@first:2022'],
      command: null,
    };
    expect(loginOf('gate', home, {})).toEqual(jumpHost);
    expect(loginOf('root@gate:22', home, {})).toEqual({ ...jumpHost, user: 'root', port: 22 });
    expect(loginOf('a b', home, {})).toBeNull();
  });

  test.each([
    ['ssh -W %h:%p near', ['near'], null],
    ['/usr/bin/ssh -q  me@near:22 -W [%h]:%p', ['me@near:22'], null],
    ['none', [], null],
    ['aws ssm start-session --target %h', [], 'aws ssm start-session --target %h'],
  ])('converts ProxyCommand to a jump where possible: %s', (command, jumps, remainingCommand) => {
    writeFileSync(path.join(home, '.ssh', 'config'), `Host gate\n  ProxyCommand ${command}\n`);
    expect(loginOf('gate', home, {})).toMatchObject({ jumps, command: remainingCommand });
  });

  test('matches known hosts by name, port and pattern', () => {
    // `ssh-keygen -H` of the line for [127.0.0.1]:2022.
    const text = '# one\n[127.0.0.1]:2022,gate ssh-ed25519 AAAA\n@revoked gate ssh-ed25519 BBBB\n';
    expect([knownKeys(text, '127.0.0.1', 2022), knownKeys(text, 'gate', 22), knownKeys(text, 'other', 22)]).toEqual([
      ['ssh-ed25519 AAAA'],
      ['ssh-ed25519 AAAA'],
      [],
    ]);
    const org = '*.example.com,!old.example.com ssh-ed25519 CCCC\n';
    expect([knownKeys(org, 'gate.Example.com', 22), knownKeys(org, 'old.example.com', 22)]).toEqual([
      ['ssh-ed25519 CCCC'],
      [],
    ]);
    writeFileSync(path.join(home, '.ssh', 'known_hosts'), 'gate ssh-ed25519 AAAA\n');
    expect(readKnownKeys([path.join(home, '.ssh', 'known_hosts')], 'gate', 2222)).toEqual(['ssh-ed25519 AAAA']);
  });
});

describe.skipIf(SSHD_MISSING !== false)('a bastion', () => {
  const key = generateSshKeyPair('test');
  const keyFile = path.join(home, 'key');
  let jumpHost: TestSshd;
  let machine: TestSshd;
  beforeAll(async () => {
    writeFileSync(keyFile, key.privateKey, { mode: 0o600 });
    jumpHost = await startSshd({ authorizedKeys: [key.publicKey] });
    machine = await startSshd({ authorizedKeys: [key.publicKey] });
  });
  afterAll(async () => {
    await jumpHost[Symbol.asyncDispose]();
    await machine[Symbol.asyncDispose]();
  });
  const hop = ({ host, port, user, hostKeys }: TestSshd): Hop => ({
    host,
    port,
    user,
    hostKeys: Object.values(hostKeys),
    agent: null,
    identityFiles: [path.join(home, 'missing'), keyFile],
    identitiesOnly: false,
    ownKey: null,
  });

  test('forwards to a machine’s SSH port and other ports, over one or two hops', async () => {
    const server = createServer((socket) => socket.end('hello'));
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    for (const hops of [[hop(jumpHost)], [hop(jumpHost), hop(machine)]]) {
      const bastion = new Bastion(hops);
      await using connection = await connectSsh({
        host: machine.host,
        port: machine.port,
        user: machine.user,
        privateKey: key.privateKey,
        hostKey: { pinned: Object.values(machine.hostKeys) },
        via: bastion.forward,
      });
      expect((await connection.exec('echo $SSH_CONNECTION')).stdout).toMatch(/^127\.0\.0\.1 /);
      const address = await bridgeOnce(await bastion.forward('127.0.0.1', port));
      const socket = connect(Number(address.split(':')[1]), '127.0.0.1');
      expect(String(await once(socket, 'data'))).toBe('hello');
    }
    server.close();
  });

  test('passes the whole input, and the output that follows its end', async () => {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      const chunks = [];
      socket.on('data', (chunk) => chunks.push(chunk)).on('end', () => socket.end(Buffer.concat(chunks)));
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const upstream = await new Bastion([hop(jumpHost)]).forward('127.0.0.1', (server.address() as AddressInfo).port);
    const address = await bridgeOnce(upstream, { allowHalfOpen: true });

    const input = Buffer.alloc(8 << 20, 'row');
    const output = await buffer(connect(Number(address.split(':')[1]), '127.0.0.1').end(input));
    expect(output.equals(input)).toBe(true);
    server.close();
  });

  test('tells a closed port from a server that forwards nothing', async () => {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    await once(server.close(), 'close');
    await using strict = await startSshd({ authorizedKeys: [key.publicKey], extra: ['AllowTcpForwarding no'] });

    const forward = (sshd) => new Bastion([hop(sshd)]).forward('127.0.0.1', port);
    await expect(forward(jumpHost)).rejects.toMatchObject({ reason: CONNECT_FAILURE.refused });
    await expect(forward(strict)).rejects.toMatchObject({ reason: CONNECT_FAILURE.notForwarded });
  });

  test('closes a channel with unread data, so that the SSH session can end', async () => {
    const server = createServer((socket) => {
      const writeTimer = setInterval(() => socket.write('last words'), 1);
      socket.on('error', () => undefined).once('close', () => clearInterval(writeTimer));
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const bastion = new Bastion([hop(jumpHost)]);
    const { port } = server.address() as AddressInfo;
    const channel = await bastion.forward('127.0.0.1', port);
    await once(channel, 'readable');
    channel.destroy();
    await once(channel, 'close', { signal: AbortSignal.timeout(180_000) });
    // The same holds for a local forwarded port.
    const bridged = Promise.withResolvers<Duplex>();
    await using bridge = await openBridge(async () => {
      const opened = await bastion.forward('127.0.0.1', port);
      bridged.resolve(opened);
      return opened;
    });
    const socket = connect(Number(bridge.address.split(':')[1]), '127.0.0.1');
    await once(socket, 'data');
    socket.destroy();
    await once(await bridged.promise, 'close', { signal: AbortSignal.timeout(180_000) });
    server.close();
  });

  test('selects the configured key among many in an ssh-agent, even if its file is encrypted', async () => {
    const socket = path.join(home, 'agent');
    const output = execFileSync('ssh-agent', ['-a', socket], { encoding: 'utf8' });
    const pid = Number(/SSH_AGENT_PID=(\d+)/.exec(output)?.[1]);
    const env = { ...process.env, SSH_AUTH_SOCK: socket };
    try {
      // The server disconnects after six unknown keys.
      for (let other = 0; other < 7; other += 1)
        execFileSync('ssh-add', ['-q', '-'], { env, input: generateSshKeyPair(`other ${other}`).privateKey });
      execFileSync('ssh-add', ['-q', keyFile], { env });
      const locked = path.join(home, 'locked');
      writeFileSync(locked, key.privateKey, { mode: 0o600 });
      execFileSync('ssh-keygen', ['-q', '-p', '-N', 'a passphrase', '-f', locked]);
      expect(extractPublicKey(readFileSync(locked, 'utf8'))).toBe(key.publicKey.split(' ').slice(0, 2).join(' '));
      for (const identitiesOnly of [true, false]) {
        const bastion = new Bastion([{ ...hop(jumpHost), agent: socket, identityFiles: [locked], identitiesOnly }]);
        (await bastion.forward(machine.host, machine.port)).destroy();
      }
      const none = { ...hop(jumpHost), agent: socket, identityFiles: [], identitiesOnly: true };
      await expect(new Bastion([none]).forward('127.0.0.1', 22)).rejects.toMatchObject({ code: 'ssh_auth' });
    } finally {
      process.kill(pid);
    }
    // Key files still work with a stale agent socket, such as one from a closed login session.
    const stale = new Bastion([{ ...hop(jumpHost), agent: socket }]);
    (await stale.forward(machine.host, machine.port)).destroy();
  });

  test('is refused if its host key is unknown or has changed', async () => {
    const unknown = new Bastion([
      {
        ...hop(jumpHost),
        hostKeys: readKnownKeys([path.join(home, '.ssh', 'known_hosts')], jumpHost.host, jumpHost.port),
      },
    ]);
    await expect(unknown.forward('127.0.0.1', 22)).rejects.toMatchObject({ code: 'host_key_changed' });
    const other = new Bastion([{ ...hop(jumpHost), hostKeys: Object.values(machine.hostKeys) }]);
    await expect(other.forward('127.0.0.1', 22)).rejects.toMatchObject({ code: 'host_key_changed' });
    const locked = new Bastion([{ ...hop(jumpHost), identityFiles: [] }]);
    await expect(locked.forward('127.0.0.1', 22)).rejects.toMatchObject({ code: 'ssh_auth' });
  });

  test('trusts a cluster machine on first use, and then requires its pinned key', async () => {
    const own = { ...hop(jumpHost), identityFiles: [], ownKey: loadPrivateKey(key.privateKey) };
    const fresh = new Bastion([{ ...own, hostKeys: [] }]);
    (await fresh.forward(machine.host, machine.port)).destroy();
    const other = new Bastion([{ ...own, hostKeys: Object.values(machine.hostKeys) }]);
    await expect(other.forward(machine.host, machine.port)).rejects.toMatchObject({ code: 'host_key_changed' });
  });
});
