/**
 * Threat: work that costs the caller nothing. TLS verifies a signature for every certificate that a client presents.
 * With deliberately slow keys, 100 KB of certificates blocked an agent for a second. Regressions: four such connections
 * made every manager unresponsive. Later, when only the second of them was closed, all answered handshakes could still
 * continue simultaneously.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { Duplex } from 'node:stream';
import { connect, type TLSSocket } from 'node:tls';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { newKey } from '../../src/certs/csr.ts';
import { bits, boolean, integer, octets, oid, sequence, set, tagged, time, toPem, utf8 } from '../../src/certs/der.ts';
import { FRAME_LIMITS } from '../../src/swarm-agent/protocol/frames.ts';
import { type AgentListener, ALPN, listen } from '../../src/swarm-agent/transport/listener.ts';
import { testPki } from '../swarm-agent/transport/pki.ts';

const HOST = '127.0.0.1';
const pki = testPki();
const server = pki.issue('manager', 'm1');
let listener: AgentListener;
/** Why callers were rejected, and in which turn of the event loop. */
let reported: { readonly reason: string; readonly turn: number }[];
let accepted: string[];
let joiners: TLSSocket[];
let turn = 0;
let counting: NodeJS.Immediate;

beforeEach(async () => {
  [reported, accepted, joiners] = [[], [], []];
  const count = (): void => {
    turn += 1;
    counting = setImmediate(count);
  };
  count();
  listener = await listen({
    host: HOST,
    port: 0,
    credentials: server,
    identify: pki.identify(),
    handlers: {
      raft: () => undefined,
      call: (socket, { name }) => {
        accepted.push(`${name} from ${socket.remoteAddress}`);
        socket.on('data', (chunk: Buffer) => socket.write(chunk));
      },
      join: (socket) => void joiners.push(socket.on('error', () => undefined).resume()),
      refused: (_address, { message }) => reported.push({ reason: message, turn }),
    },
  });
});
afterEach(() => {
  clearImmediate(counting);
  return listener.close();
});

interface ClientCredentials {
  readonly key: string;
  readonly cert: string;
}

const NONE = Buffer.from([5, 0]);
const RSA = sequence(oid('1.2.840.113549.1.1.11'), NONE);
const named = (name: string): Buffer => sequence(set(sequence(oid('2.5.4.3'), utf8(name))));
/** An odd 3,071-bit number, the slowest possible exponent. */
const number = (): Buffer => {
  const bytes = randomBytes(384);
  bytes[0] = 0x7f;
  bytes[383]! |= 1;
  return bytes;
};

/** Builds a certificate chain with invalid signatures. */
function chainOf(length: number): ClientCredentials {
  const { pem: key, publicKey } = newKey();
  const slow = (): Buffer => {
    const modulus = number();
    modulus[0] = 0xff;
    return sequence(sequence(oid('1.2.840.113549.1.1.1'), NONE), bits(sequence(integer(modulus), integer(number()))));
  };
  const isCa = tagged(3, [sequence(sequence(oid('2.5.29.19'), boolean(true), octets(sequence(boolean(true)))))]);
  const one = (at: number): string => {
    const dates = sequence(time(Date.now() - 1e7), time(Date.now() + 1e9));
    const version = tagged(0, [integer(Buffer.from([2]))]);
    const [issuer, subject] = [named(`c${Math.min(at + 1, length)}`), named(`c${at}`)];
    const of = at === 0 ? [publicKey] : [slow(), isCa];
    const body = sequence(version, integer(randomBytes(8)), RSA, issuer, dates, subject, ...of);
    return toPem(sequence(body, RSA, bits(number())), 'CERTIFICATE');
  };
  return { key, cert: Array.from({ length: length + 1 }, (_, at) => one(at)).join('') };
}

const TLS_OPTIONS = { ca: [...server.ca], ALPNProtocols: [ALPN.call], checkServerIdentity: () => undefined };

/** Sends the text and returns the echo, or null if the connection closes first. */
function exchange(credentials: ClientCredentials, payload: string): Promise<string | null> {
  return new Promise((resolve) => {
    let received = '';
    const socket = connect({ host: HOST, port: listener.port, ...credentials, ...TLS_OPTIONS }, () =>
      socket.write(payload),
    );
    socket.on('data', (chunk: Buffer) => {
      received += chunk.toString();
      if (received.length === payload.length) socket.end(() => resolve(received));
    });
    socket.on('error', () => resolve(null)).on('close', () => resolve(null));
  });
}

/** Pauses a handshake after the server's hello. The returned function sends the client's certificates. */
async function pauseHandshake(credentials: ClientCredentials): Promise<() => void> {
  const socket = connectTcp(listener.port, HOST).on('error', () => undefined);
  const buffered: Buffer[] = [];
  const transport = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, done) => {
      if (socket.bytesRead === 0) socket.write(chunk);
      else buffered.push(chunk);
      done();
    },
  });
  socket.on('data', (chunk: Buffer) => transport.push(chunk));
  await once(connect({ socket: transport, ...credentials, ...TLS_OPTIONS }), 'secureConnect');
  await new Promise((resolve) => setImmediate(resolve));
  return () => void socket.write(Buffer.concat(buffered));
}

/** Pauses `count` handshakes, then sends all their certificates simultaneously. */
async function handshakeConcurrently(count: number, credentials: ClientCredentials): Promise<void> {
  for (const send of await Promise.all(Array.from({ length: count }, () => pauseHandshake(credentials)))) send();
  await vi.waitFor(() => expect(reported).toHaveLength(count), 60_000);
}

test('rejects every oversized certificate chain before verifying it, and serves other callers', async () => {
  await handshakeConcurrently(4, chainOf(20));
  expect(reported.map(({ reason }) => reason)).toEqual(Array(4).fill('The TLS handshake is too large'));
  // The size limit does not apply after the handshake.
  const request = 'belt'.repeat(50_000);
  expect(await exchange(pki.issue('operator', 'ann'), request)).toBe(request);
  expect(accepted).toEqual([`ann from ${HOST}`]);
});

test('spreads simultaneous small but slow handshakes over turns of the event loop', async () => {
  await handshakeConcurrently(12, chainOf(3));
  expect(reported.filter(({ reason }) => !reason.includes('certificate was rejected'))).toEqual([]);
  const max = Math.max(...reported.map((one) => reported.filter((other) => other.turn === one.turn).length));
  expect(max).toBeLessThanOrEqual(3);
});

test('reads no more than a join request from a caller without a certificate', async () => {
  const socket = connect({ host: HOST, port: listener.port, ...TLS_OPTIONS, ALPNProtocols: [ALPN.join] });
  socket.on('error', () => undefined).write(Buffer.alloc(100_000));
  await vi.waitFor(() => expect(joiners[0]?.bytesRead).toBeGreaterThanOrEqual(FRAME_LIMITS.join), 60_000);
  // Another caller's handshake and response take several turns of the event loop.
  await exchange(pki.issue('operator', 'ann'), 'x');
  expect(joiners[0]?.bytesRead).toBeLessThan(3 * FRAME_LIMITS.join);
  socket.destroy();
});

test('limits the data before the server’s hello, because 60 KB of names in a ClientHello used 3 MB', async () => {
  const hello = await new Promise<Buffer>((resolve) => {
    connect({ socket: new Duplex({ read: () => undefined, write: resolve }), ...TLS_OPTIONS });
  });
  const socket = connectTcp(listener.port, HOST).on('error', () => undefined);
  socket.resume().write(Buffer.concat([hello, Buffer.alloc(8_000)]));
  await new Promise((resolve) => socket.once('close', resolve));
  expect(reported.map(({ reason }) => reason)).toEqual(['The TLS ClientHello is too large']);
  expect(socket.bytesRead).toBe(0);
});
