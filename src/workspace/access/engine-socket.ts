/** A private local socket for docker, which cannot use a bastion. It forwards to port 2376 as the operator. */
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect } from 'node:tls';

import { factsOf } from '../../certs/identity.ts';
import type { OperatorCredentials } from '../../swarm/client/agent-client.ts';
import { verifyAgent } from '../../swarm/client/verify-agent.ts';
import { tlsSettings } from '../../certs/tls-settings.ts';

export interface EngineSocketOptions {
  /** Opens a connection to port 2376 of the machine. */
  readonly open: () => Promise<Duplex>;
  /** The machine's name, as in its certificate. */
  readonly machine: string;
  readonly credentials: OperatorCredentials;
  /** Whether the certificate of that serial number (lower-case hex) is revoked. */
  readonly isRevoked: (serial: string) => boolean;
  /** The socket path, in a directory that other users cannot access. */
  readonly path: string;
  /** The idle time after which the server closes, in ms. */
  readonly idleMs: number;
  readonly signal: AbortSignal;
}

/** The interval for checking that the socket file still exists, in ms. */
const POLL_MS = 2_000;

/** Serves until the idle timeout expires, the signal aborts or the socket file is removed. */
export async function serveEngineSocket(options: EngineSocketOptions): Promise<void> {
  const { path, idleMs, signal } = options;
  const clients = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (client) => {
    clearTimeout(idle);
    clients.add(client);
    client.once('close', () => {
      clients.delete(client);
      if (clients.size === 0) idle = setTimeout(end, idleMs);
    });
    void pipeConnection(client, options);
  });
  const end = (): void => {
    server.close();
    for (const client of clients) client.destroy();
  };
  let idle = setTimeout(end, idleMs);
  signal.addEventListener('abort', end, { once: true });
  rmSync(path, { force: true });
  server.listen(path);
  const timer = setInterval(() => (existsSync(path) ? undefined : end()), POLL_MS);
  await once(server, 'close');
  clearInterval(timer);
  clearTimeout(idle);
  rmSync(path, { force: true });
}

async function pipeConnection(
  client: Socket,
  { open, machine, credentials, isRevoked }: EngineSocketOptions,
): Promise<void> {
  client.on('error', () => client.destroy());
  try {
    const upstream = await open();
    upstream.on('error', () => client.destroy());
    const { key, cert, roots, clusterId } = credentials;
    const engine = connect({ socket: upstream, key, cert, ca: [...roots], servername: machine, ...tlsSettings() });
    engine.on('error', () => client.destroy());
    engine.once('close', () => client.destroy());
    client.once('close', () => engine.destroy());
    await once(engine, 'secureConnect');
    // The bastion is untrusted, and could forward to a removed node with the same name.
    verifyAgent(engine, { machine, address: 'its engine' }, clusterId, { identify: factsOf, isRevoked });
    client.pipe(engine).pipe(client);
  } catch {
    client.destroy();
  }
}
