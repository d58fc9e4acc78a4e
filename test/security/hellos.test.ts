/**
 * Class: work that costs a caller nothing. A hello that was recorded once can be sent again and again, and each has the
 * agent make keys, sign and wait. Seen to fail on the code before: all callers waited in one row behind those of a single
 * address, for longer than operators and managers do, and 4,096 answered ones held 300 MB.
 */
import { once } from 'node:events';
import { connect as connectPlain, createServer, type Socket } from 'node:net';
import { connect } from 'node:tls';
import { afterEach, expect, test } from 'vitest';

import { ALPN, listen } from '../../src/swarm-agent/transport/listener.ts';
import type { AdmissionLimits } from '../../src/swarm-agent/transport/admission.ts';
import { testPki } from '../swarm-agent/transport/pki.ts';

const HOST = '127.0.0.1';
const ATTACKER = '127.0.0.2';
const pki = testPki();
const server = pki.issue('manager', 'm1');

const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const one of open.splice(0).toReversed()) await one.close();
});

async function agentPort(limits: Partial<AdmissionLimits> = {}): Promise<number> {
  const ignore = (): void => undefined;
  const handlers = { raft: ignore, call: ignore, join: ignore };
  const listener = await listen({
    host: HOST,
    port: 0,
    credentials: server,
    identify: pki.identify(),
    limits,
    handlers,
  });
  open.push(listener);
  return listener.port;
}

/** A hello as anybody can record it. */
async function recorded(protocol: string): Promise<Buffer> {
  const trap = createServer().listen(0, HOST);
  await once(trap, 'listening');
  const { port } = trap.address() as { port: number };
  const client = connect({ host: HOST, port, ALPNProtocols: [protocol] }).on('error', () => undefined);
  const [socket] = (await once(trap, 'connection')) as [Socket];
  const [hello] = (await once(socket, 'data')) as [Buffer];
  client.destroy();
  trap.close();
  return hello;
}

/** Sends the hello so many times, and nothing after it. */
function replay(port: number, hello: Buffer, times: number): { answered: number; open: number } {
  const seen = { answered: 0, open: times };
  const sockets = Array.from({ length: times }, () => {
    const socket = connectPlain({ port, host: HOST, localAddress: ATTACKER });
    socket.on('error', () => undefined).on('close', () => (seen.open -= 1));
    socket.once('data', () => (seen.answered += 1)).write(hello);
    return socket;
  });
  open.push({
    close: () => {
      for (const socket of sockets) socket.destroy();
    },
  });
  return seen;
}

const until = async (isSo: () => boolean): Promise<void> => {
  while (!isSo()) await new Promise((resolve) => setTimeout(resolve, 5));
};

test.each([ALPN.call, ALPN.raft])(
  '%s: who comes waits for a few of another address’s hellos, not all',
  async (name) => {
    const port = await agentPort();
    const hello = await recorded(name);
    const first = replay(port, hello, 100);
    await until(() => first.answered === 100);
    const flood = replay(port, hello, 600);
    const { key, cert } = pki.issue('manager', 'm2');
    const shown = { key, cert, ca: [...server.ca], checkServerIdentity: () => undefined };
    const socket = connect({ host: HOST, port, ...shown, ALPNProtocols: [name] });
    await once(socket, 'secureConnect');
    expect(flood.answered).toBeLessThan(400);
    socket.destroy();
  },
);

test('hellos that were answered and not gone on with: of too many the oldest ends', async () => {
  const port = await agentPort({ answered: 20, handshakeMs: 60_000 });
  const flood = replay(port, await recorded(ALPN.call), 100);
  await until(() => flood.answered === 100);
  await until(() => flood.open <= 20);
  expect(flood.open).toBe(20);
});
