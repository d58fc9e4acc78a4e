/**
 * Threat: work that costs the caller nothing. A recorded ClientHello can be replayed, and each replay makes the agent
 * generate keys, sign and wait. Regressions: all callers queued behind a single address for longer than the timeouts of
 * operators and managers, and 4,096 answered hellos used 300 MB.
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

/** Records a ClientHello, which requires no credentials. */
async function recordClientHello(protocol: string): Promise<Buffer> {
  const recorder = createServer().listen(0, HOST);
  await once(recorder, 'listening');
  const { port } = recorder.address() as { port: number };
  const client = connect({ host: HOST, port, ALPNProtocols: [protocol] }).on('error', () => undefined);
  const [socket] = (await once(recorder, 'connection')) as [Socket];
  const [hello] = (await once(socket, 'data')) as [Buffer];
  client.destroy();
  recorder.close();
  return hello;
}

/** Opens `times` connections that send only the hello. */
function replay(port: number, hello: Buffer, times: number): { answered: number; open: number } {
  const counts = { answered: 0, open: times };
  const sockets = Array.from({ length: times }, () => {
    const socket = connectPlain({ port, host: HOST, localAddress: ATTACKER });
    socket.on('error', () => undefined).on('close', () => (counts.open -= 1));
    socket.once('data', () => (counts.answered += 1)).write(hello);
    return socket;
  });
  open.push({
    close: () => {
      for (const socket of sockets) socket.destroy();
    },
  });
  return counts;
}

const until = async (condition: () => boolean): Promise<void> => {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 5));
};

test.each([ALPN.call, ALPN.raft])(
  '%s: a new caller does not queue behind all hellos of another address',
  async (name) => {
    const port = await agentPort();
    const hello = await recordClientHello(name);
    const first = replay(port, hello, 100);
    await until(() => first.answered === 100);
    const flood = replay(port, hello, 600);
    const { key, cert } = pki.issue('manager', 'm2');
    const credentials = { key, cert, ca: [...server.ca], checkServerIdentity: () => undefined };
    const socket = connect({ host: HOST, port, ...credentials, ALPNProtocols: [name] });
    await once(socket, 'secureConnect');
    expect(flood.answered).toBeLessThan(400);
    socket.destroy();
  },
);

test('closes the oldest stalled handshake when there are too many', async () => {
  const port = await agentPort({ answered: 20, handshakeMs: 60_000 });
  const flood = replay(port, await recordClientHello(ALPN.call), 100);
  await until(() => flood.answered === 100);
  await until(() => flood.open <= 20);
  expect(flood.open).toBe(20);
});
