/**
 * Threat: a caller that holds a connection without using it. On every port and protocol, and in every state before
 * authentication, the socket must close at the agent's deadline. Regression: a timed-out handshake was logged but left
 * open.
 */
import { once } from 'node:events';
import { createServer, connect as connectPlain, type Server, type Socket } from 'node:net';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { connect, type TLSSocket } from 'node:tls';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { startSshServer } from '../../src/ssh/server.ts';
import { openEngineProxy } from '../../src/swarm-agent/engine/proxy.ts';
import { refuse } from '../../src/swarm-agent/rpc/server.ts';
import { ALPN, listen } from '../../src/swarm-agent/transport/listener.ts';
import { rejectConnection, type AdmissionLimits } from '../../src/swarm-agent/transport/admission.ts';
import { testPki } from '../swarm-agent/transport/pki.ts';

const HOST = '127.0.0.1';
const HANDSHAKE_MS = 300;
/** A deadline that no test reaches, for handshakes that must complete. */
const NEVER_MS = 3_600_000;
const pki = testPki();
const server = pki.issue('manager', 'm1');

interface Port {
  readonly port: number;
  readonly rejections: string[];
  close(): Promise<void>;
}

async function agentPort(limits: Partial<AdmissionLimits> = {}): Promise<Port> {
  const rejections: string[] = [];
  const listener = await listen({
    host: HOST,
    port: 0,
    credentials: server,
    identify: pki.identify(),
    limits: { handshakeMs: HANDSHAKE_MS, ...limits },
    handlers: {
      raft: () => undefined,
      call: () => undefined,
      join: () => undefined,
      refused: (_address, error) => rejections.push(error.message),
      explain: (socket, error) => refuse(socket, error, HANDSHAKE_MS),
      turnAway: (socket, error) => rejectConnection(socket, error.message, HANDSHAKE_MS),
    },
  });
  return { port: listener.port, rejections, close: () => listener.close() };
}

let folder: string;
let engine: Server;
beforeEach(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-silence-'));
  engine = createServer().listen(path.join(folder, 'docker.sock'));
  await once(engine, 'listening');
});
const open: { close(): unknown }[] = [];
afterEach(async () => {
  vi.useRealTimers();
  for (const one of open.splice(0)) await one.close();
  engine.close();
  rmSync(folder, { recursive: true });
});

async function enginePort(limits: Partial<AdmissionLimits> = {}): Promise<Port> {
  const rejections: string[] = [];
  const proxy = await openEngineProxy({
    host: HOST,
    port: 0,
    socketPath: path.join(folder, 'docker.sock'),
    credentials: server,
    identify: pki.identify(),
    limits: { handshakeMs: HANDSHAKE_MS, ...limits },
    refused: (_address, error) => rejections.push(error.message),
  });
  return { port: proxy.port, rejections, close: () => proxy.close() };
}

const PORTS = { 2378: agentPort, 2376: enginePort } as const;

const realTimers = { setInterval, clearInterval };
const useVirtualTime = () =>
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });

/** Waits until `isDone`. Virtual time advances between turns of I/O, and stops after `limitMs`. */
async function advanceUntil(isDone: () => boolean, limitMs = Number.POSITIVE_INFINITY): Promise<void> {
  const hung = AbortSignal.timeout(60_000);
  for (let ms = 1; !isDone() && !hung.aborted; ms += 1) {
    await turn();
    if (ms < limitMs) vi.advanceTimersByTime(1);
  }
  expect(isDone(), `done within ${limitMs} ms of virtual time`).toBe(true);
}

/** A half-open client detects the close only by writing. The last writes do not wait for virtual time. */
async function expectResetWithin(socket: Socket, ms: number): Promise<void> {
  const poke = () => void socket.write(' ');
  const [virtual, real] = [setInterval(poke, 100), realTimers.setInterval(poke, 100)];
  await advanceUntil(() => socket.closed, ms).finally(() => {
    clearInterval(virtual);
    realTimers.clearInterval(real);
  });
}

const alive = (sockets: Socket[]): number => sockets.filter((one) => !one.destroyed && !one.readableEnded).length;

async function expectClosedWithin(socket: Socket, ms: number): Promise<void> {
  socket.on('error', () => undefined);
  socket.on('end', () => socket.destroy());
  socket.resume();
  await advanceUntil(() => socket.closed, ms);
}

/** The first bytes of a real hello. */
async function helloBytes(): Promise<Buffer> {
  const recorder = createServer().listen(0, HOST);
  await once(recorder, 'listening');
  const client = connect({
    host: HOST,
    port: (recorder.address() as { port: number }).port,
    ALPNProtocols: [ALPN.call],
  });
  client.on('error', () => undefined);
  const [socket] = (await once(recorder, 'connection')) as [Socket];
  const [bytes] = (await once(socket, 'data')) as [Buffer];
  socket.destroy();
  recorder.close();
  return bytes;
}

async function plain(port: number): Promise<Socket> {
  const socket = connectPlain(port, HOST);
  socket.on('error', () => undefined);
  await once(socket, 'connect');
  return socket;
}

describe.each([2378, 2376] as const)('port %i before the handshake is done', (which) => {
  const states: Record<string, (socket: Socket, hello: Buffer) => void> = {
    'no byte': () => undefined,
    'half a hello': (socket, hello) => void socket.write(hello.subarray(0, hello.length >> 1)),
    'a hello and no more': (socket, hello) => void socket.write(hello),
    'a slowly sent hello': (socket, hello) => {
      let at = 0;
      const drip = setInterval(() => {
        if (socket.destroyed || at >= hello.length) return clearInterval(drip);
        socket.write(hello.subarray(at, (at += 1)));
      }, 20);
    },
    'no TLS': (socket) => void socket.write('GET / HTTP/1.1\r\n\r\n'),
  };
  test.each(Object.keys(states))('%s: the connection ends', async (state) => {
    useVirtualTime();
    const { port, rejections, close } = await PORTS[which]();
    open.push({ close });
    const socket = await plain(port);
    states[state]!(socket, await helloBytes());
    await expectClosedWithin(socket, HANDSHAKE_MS * 4);
    expect(rejections.length).toBe(1);
  });

  test('rejects an oversized hello without waiting for it', async () => {
    useVirtualTime();
    const { port, close } = await PORTS[which]();
    open.push({ close });
    expect((await helloBytes()).length).toBeLessThan(3_000);
    const socket = await plain(port);
    socket.write(Buffer.from([22, 3, 1, 0x40, 0, 1]));
    await expectClosedWithin(socket, HANDSHAKE_MS);
  });

  test('does not log a port check', async () => {
    useVirtualTime();
    const { port, rejections, close } = await PORTS[which]();
    open.push({ close });
    const socket = await plain(port);
    socket.end();
    await expectClosedWithin(socket, HANDSHAKE_MS);
    expect(rejections).toEqual([]);
  });

  test('closes the oldest handshakes at the limit, and admits a legitimate caller', async () => {
    const { port, close } = await PORTS[which]({ handshakeMs: NEVER_MS, handshakes: 8, handshakesPerAddress: 8 });
    open.push({ close });
    const idle = await Promise.all(Array.from({ length: 40 }, () => plain(port)));
    open.push({ close: () => idle.map((socket) => socket.destroy()) });
    const { key, cert } = pki.issue('operator', 'ann');
    const socket = connect({
      host: HOST,
      port,
      key,
      cert,
      ca: [...server.ca],
      checkServerIdentity: () => undefined,
      ALPNProtocols: which === 2378 ? [ALPN.call] : [],
    });
    await once(socket, 'secureConnect');
    await expect.poll(() => alive(idle)).toBeLessThanOrEqual(8);
    expect(socket.destroyed).toBe(false);
    socket.destroy();
  });
});

describe('after the handshake, without a certificate', () => {
  test.each([ALPN.raft, ALPN.call])('%s: refused and closed even if the client stays half-open', async (protocol) => {
    useVirtualTime();
    const { port, rejections, close } = await agentPort({ handshakeMs: NEVER_MS });
    open.push({ close });
    const socket = connect({
      host: HOST,
      port,
      ca: [...server.ca],
      checkServerIdentity: () => undefined,
      ALPNProtocols: [protocol],
      allowHalfOpen: true,
    } as never);
    socket.on('error', () => undefined);
    socket.resume();
    await Promise.all([once(socket, 'secureConnect'), advanceUntil(() => rejections.length > 0)]);
    await expectResetWithin(socket, HANDSHAKE_MS * 5);
  });

  test('anonymous callers have a separate connection limit', async () => {
    const { port, close } = await agentPort({ handshakeMs: NEVER_MS, unauthenticated: 5 });
    open.push({ close });
    const sockets = await Promise.all(
      Array.from({ length: 12 }, async () => {
        const socket = connect({
          host: HOST,
          port,
          ca: [...server.ca],
          checkServerIdentity: () => undefined,
          ALPNProtocols: [ALPN.join],
        });
        socket.on('error', () => undefined);
        socket.resume();
        await once(socket, 'secureConnect');
        return socket;
      }),
    );
    await expect.poll(() => alive(sockets)).toBe(5);
    for (const socket of sockets) socket.destroy();
  });
});

describe('with a certificate', () => {
  test('limits connections per caller, and admits a manager when workers have used their share', async () => {
    const perCaller = { operator: 4, reader: 4, manager: 4, worker: 3, machine: 1 };
    const { port, close } = await agentPort({ handshakeMs: NEVER_MS, connections: 10, reserved: 4, perCaller });
    open.push({ close });
    const connectAs = async (role: 'worker' | 'manager', name: string): Promise<TLSSocket> => {
      const { key, cert } = pki.issue(role, name);
      const socket = connect({
        host: HOST,
        port,
        key,
        cert,
        ca: [...server.ca],
        checkServerIdentity: () => undefined,
        ALPNProtocols: [ALPN.call],
      });
      socket.on('error', () => undefined);
      socket.resume();
      await once(socket, 'secureConnect');
      return socket;
    };
    const greedy = [];
    for (let i = 0; i < 8; i += 1) greedy.push(await connectAs('worker', 'w1'));
    const others = [];
    for (let i = 0; i < 6; i += 1) others.push(await connectAs('worker', `w${i + 2}`));
    const manager = await connectAs('manager', 'm2');
    await expect.poll(() => [alive(greedy), alive(others), alive([manager])]).toEqual([3, 3, 1]);
    for (const socket of [...greedy, ...others, manager]) socket.destroy();
  });
});

describe('a local machine’s SSH port, which every user of this computer can reach', () => {
  const sshPort = async (loginMs: number): Promise<number> => {
    const one = await startSshServer({
      address: HOST,
      port: 0,
      user: 'ann',
      hostKeyFile: path.join(folder, 'host_key'),
      authorizedKeysFile: path.join(folder, 'authorized_keys'),
      home: folder,
      env: {},
      loginMs,
    });
    open.push(one);
    return one.port;
  };

  test.each([
    ['no byte', ''],
    ['only a banner', 'SSH-2.0-x\r\n'],
  ])('%s: the connection closes even if the client stays half-open', async (_, sent) => {
    useVirtualTime();
    const socket = connectPlain({ port: await sshPort(HANDSHAKE_MS), host: HOST, allowHalfOpen: true });
    socket.on('error', () => undefined).resume();
    socket.write(sent);
    await expectResetWithin(socket, HANDSHAKE_MS * 4);
  });

  test('serves a new caller when idle connections exceed the limit', async () => {
    const port = await sshPort(NEVER_MS);
    const idle = await Promise.all(Array.from({ length: 70 }, () => plain(port)));
    open.push({ close: () => idle.map((socket) => socket.destroy()) });
    const socket = await plain(port);
    open.push({ close: () => socket.destroy() });
    expect(String((await once(socket, 'data'))[0])).toMatch(/^SSH-2\.0-/);
  });
});
