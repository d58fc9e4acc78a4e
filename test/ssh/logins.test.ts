/** Shared logins on a real OpenSSH server. A relay counts the connections, and can delay or cut them. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { Bastion, routeKey } from '../../src/ssh/bastion.ts';
import { loadPrivateKey } from '../../src/ssh/client.ts';
import { dialSsh, forgetConnections, nextTurn, probeSsh } from '../../src/ssh/dial.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { hasLogin, holdLogins } from '../../src/ssh/logins.ts';
import { connectShared } from '../../src/ssh/shared-connection.ts';
import { SSHD_MISSING, startSshd } from './sshd.ts';

/** Passes data on in small pieces, so that two replies never arrive together. */
const trickle = () =>
  Duplex.from(async function* (chunks) {
    for await (const chunk of chunks)
      for (let at = 0; at < chunk.length; at += 16) yield await sleep(10, chunk.subarray(at, at + 16));
  });

describe.skipIf(SSHD_MISSING !== false)('a command', { timeout: 120_000 }, () => {
  const key = generateSshKeyPair('test');
  let sshd;
  beforeAll(async () => {
    sshd = await startSshd({ authorizedKeys: [key.publicKey], first: ['MaxSessions 2'] });
  });
  afterAll(() => sshd[Symbol.asyncDispose]());

  async function begin({ delayMs = 0 } = {}) {
    const sockets = [];
    const upstreams = [];
    const relay = createServer((socket) => {
      sockets.push(socket.on('error', () => {}));
      setTimeout(() => {
        const upstream = connect(sshd.port, sshd.host).on('error', () => {});
        upstreams.push(upstream);
        socket
          .once('close', () => upstream.destroy())
          .pipe(upstream)
          .pipe(socket);
      }, delayMs);
    }).listen(0, '127.0.0.1');
    await once(relay, 'listening');
    const held = holdLogins();
    onTestFinished(() => {
      held[Symbol.dispose]();
      relay.close();
    });

    const target = { host: '127.0.0.1', port: relay.address().port, user: sshd.user };
    const endpoint = `127.0.0.1:${target.port}`;
    const hostKeys = Object.values(sshd.hostKeys);
    const sharing = { route: routeKey([target]), endpoint, dial: () => dialSsh(target.host, target.port) };
    const own = { agent: null, identityFiles: [], identitiesOnly: true, ownKey: loadPrivateKey(key.privateKey) };
    return {
      sockets,
      upstreams,
      held,
      endpoint,
      bastion: new Bastion([{ ...target, ...own, hostKeys }]),
      misled: new Bastion([{ ...target, ...own, hostKeys: [key.publicKey] }]),
      open: (more = {}) =>
        connectShared({ ...target, privateKey: key.privateKey, hostKey: { pinned: hostKeys }, ...more }, sharing),
    };
  }

  test('logs in once for its tunnel and its remote commands, and logs out at its end', async () => {
    const { sockets, held, endpoint, bastion, open } = await begin();
    for (let round = 0; round < 7; round += 1) {
      (await bastion.forward(sshd.host, sshd.port)).destroy();
      await using connection = await open();
      expect((await connection.exec(`echo ${round}`)).stdout).toBe(`${round}\n`);
    }
    expect(await hasLogin(endpoint)).toBe(true);
    expect(sockets).toHaveLength(1);

    held[Symbol.dispose]();
    held[Symbol.dispose] = () => {};
    await once(sockets[0], 'close');
    expect(await hasLogin(endpoint)).toBe(false);
  });

  test('waits for a login that takes 11 s', async () => {
    const { sockets, bastion, open } = await begin({ delayMs: 11_000 });
    const [channel, connection] = await Promise.all([bastion.forward(sshd.host, sshd.port), open()]);
    expect(String(await once(channel, 'data'))).toMatch(/^SSH-/);
    expect(sockets).toHaveLength(1);
    channel.destroy();
    await connection.close();
  });

  test('logs in again after the connection was lost', async () => {
    const { sockets, bastion, open } = await begin();
    await (await open()).close();
    sockets[0].resetAndDestroy();
    (await bastion.forward(sshd.host, sshd.port)).destroy();
    sockets[1].resetAndDestroy();

    await using connection = await open();
    expect((await connection.exec('true')).code).toBe(0);
    expect(sockets).toHaveLength(3);
  });

  test('uses a login that was opened in advance without a check, but only once', async () => {
    const { upstreams, open } = await begin();
    await (await open({ isAhead: true })).close();
    upstreams[0].pause();
    await (await open()).close();

    const second = open();
    expect(await Promise.race([second, sleep(300, 'is checking')])).toBe('is checking');
    upstreams[0].resume();
    await (await second).close();
  });

  test('replaces a lost login only once for all callers that notice it', async () => {
    const { sockets, open } = await begin();
    await (await open()).close();
    sockets[0].resetAndDestroy();

    const connections = await Promise.all([open(), open(), open()]);
    expect(sockets).toHaveLength(2);
    await Promise.all(connections.map((connection) => connection.close()));
  });

  test('keeps its login while the server stalls for 11 s', async () => {
    const { sockets, open } = await begin();
    await (await open()).close();
    sockets[0].cork();
    setTimeout(() => sockets[0].uncork(), 11_000);

    await using connection = await open();
    expect((await connection.exec('true')).code).toBe(0);
    expect(sockets).toHaveLength(1);
  });

  test('opens a tunnel whose request is held up for 5 s, as behind an upload', async () => {
    const { sockets, upstreams, bastion } = await begin();
    await bastion.logIn();
    upstreams[0].cork();
    setTimeout(() => upstreams[0].uncork(), 5_000);
    upstreams[0].unpipe().pipe(trickle()).pipe(sockets[0].setNoDelay());

    const channel = await bastion.forward(sshd.host, sshd.port);
    expect(String(await once(channel, 'data'))).toMatch(/^SSH-/);
    channel.destroy();
  });

  test('does not reuse a login for another key or another pinned host key', async () => {
    const { open } = await begin();
    await using _connection = await open();
    const other = generateSshKeyPair('other');

    await expect(open({ privateKey: other.privateKey })).rejects.toMatchObject({ code: 'ssh_auth' });
    await expect(open({ hostKey: { pinned: [other.publicKey] } })).rejects.toMatchObject({ code: 'host_key_changed' });
  });

  test('logs in again with forceLogin, and keeps the open login', async () => {
    const { sockets, open } = await begin();
    await using first = await open();
    await using _second = await open({ forceLogin: true });

    expect(sockets).toHaveLength(2);
    expect((await first.exec('true')).code).toBe(0);
  });

  test('connects only once to a bastion whose host key has changed', async () => {
    const { sockets, misled, bastion } = await begin();
    for (let round = 0; round < 3; round += 1)
      await expect(misled.logIn()).rejects.toMatchObject({ code: 'host_key_changed' });
    expect(sockets).toHaveLength(1);
    await bastion.logIn();
  });

  test('logs in again if the sessions of one login are used up', async () => {
    const { sockets, open } = await begin();
    await using first = await open();
    await using second = await open();
    await Promise.all([first.stream('cat'), first.stream('cat')]);

    expect((await second.exec('echo third')).stdout).toBe('third\n');
    expect(sockets).toHaveLength(2);
  });

  test("ends a closed connection's commands, and no others", async () => {
    const { open } = await begin();
    const first = await open();
    await using second = await open();
    const [ending, lasting] = [await first.stream('cat'), await second.stream('cat')];

    await first.close();
    await ending.exit.catch(() => {});
    lasting.stdin.write('still here');
    expect(String(await once(lasting.stdout, 'data'))).toBe('still here');
    await expect(first.exec('true')).rejects.toMatchObject({ code: 'unreachable' });
  });
});

const FIVE = [40_000, 45_000, 50_000, 55_000, 59_000];
const REFUSED = [60_000, 60_000];

test.each([
  ['without recent connections', { attempts: REFUSED, accepted: [1_000, 2_000, 3_000] }, 0, null],
  ['after many refusals alone', { attempts: [...FIVE, ...REFUSED], accepted: [] }, 0, null],
  ['after five connections', { attempts: [...FIVE, ...REFUSED], accepted: FIVE }, 0, 80_500],
  ["after three, and the user's own", { attempts: [...FIVE.slice(2), ...REFUSED], accepted: FIVE.slice(2) }, 0, 80_500],
  ['behind five waiting processes', { attempts: [...REFUSED, ...Array(5).fill(90_000)], accepted: [] }, 0, 120_500],
  ['that follows a wait', { attempts: REFUSED, accepted: [] }, 1, 90_500],
  ['that follows three waits', { attempts: REFUSED, accepted: FIVE }, 3, null],
])('the next turn after a refusal %s', (_title, history, waits, expected) => {
  expect(nextTurn(history, waits, 60_000)).toBe(expected);
});

/** A port that has accepted three connections, and refuses the next ones. */
async function refusingPort() {
  // Only the name makes belt keep a history for the loopback interface.
  const host = 'localhost';
  const server = createServer((socket) => socket.destroy()).listen(0, host);
  await once(server, 'listening');
  const { port } = server.address();
  for (let count = 0; count < 3; count += 1) (await dialSsh(host, port)).destroy();
  await once(server.close(), 'close');

  // A later test may get the same port.
  onTestFinished(() => forgetConnections(host, port, { until: Number.POSITIVE_INFINITY }));
  return { host, port, server };
}

test("a new machine's refusal is no rate limit, whatever its predecessor has accepted", async () => {
  const { host, port } = await refusingPort();

  forgetConnections(host, port, { until: Date.now() });
  await expect(probeSsh(host, port, {})).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});

test('nothing connects to a server until the rate limit that a probe has met is over', async () => {
  const { host, port, server } = await refusingPort();
  forgetConnections(host, port, { until: Date.now() - 20_000 });
  await expect(probeSsh(host, port, {})).rejects.toMatchObject({ code: 'ERATELIMIT' });

  await once(server.listen(port, host), 'listening');
  onTestFinished(() => void server.close());
  await expect(probeSsh(host, port, {})).rejects.toMatchObject({ code: 'ERATELIMIT' });

  const waiting = new AbortController();
  const dialed = dialSsh(host, port, { signal: waiting.signal, onWait: () => waiting.abort() });
  await expect(dialed).rejects.toMatchObject({ name: 'AbortError' });
});
