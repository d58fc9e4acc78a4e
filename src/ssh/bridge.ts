/** Forwards a local port over SSH to a remote address, for plain TCP clients. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';

import { joinHostPort } from '../net/addresses.ts';

export interface Bridge extends AsyncDisposable {
  /** `127.0.0.1:PORT`. Every local user can connect, so the destination must authenticate its clients. */
  readonly address: string;
  close(): Promise<void>;
}

/** Listens on a local port. Each connection is piped to its own stream from `open`, and is closed if `open` fails. */
export async function openBridge(open: () => Promise<Duplex>): Promise<Bridge> {
  const sockets = new Set<Duplex>();
  const server = createServer({ noDelay: true }, (socket) => void pipeConnection(socket, open, sockets));
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const close = async (): Promise<void> => {
    for (const socket of sockets) socket.destroy();
    if (server.listening) {
      server.close();
      await once(server, 'close');
    }
  };
  const { port } = server.address() as AddressInfo;
  return { address: joinHostPort('127.0.0.1', port), close, [Symbol.asyncDispose]: close };
}

/** How long a local port waits for its one connection, ms. */
const UNCLAIMED_MS = 30_000;

/**
 * Returns `127.0.0.1:PORT`, where the first connection is piped to `upstream`. The port then closes. With
 * `allowHalfOpen`, a client that has ended its input still receives the rest of the output.
 */
export async function bridgeOnce(upstream: Duplex, { allowHalfOpen = false } = {}): Promise<string> {
  const server = createServer({ noDelay: true, allowHalfOpen }).listen(0, '127.0.0.1');
  upstream.on('error', () => {});
  await once(server, 'listening');

  const timer = setTimeout(() => upstream.destroy(), UNCLAIMED_MS);
  const stopListening = (): void => {
    clearTimeout(timer);
    server.close();
  };
  upstream.once('close', stopListening);
  server.once('connection', (socket) => {
    stopListening();
    void pipeConnection(socket, () => Promise.resolve(upstream), new Set());
  });
  return joinHostPort('127.0.0.1', (server.address() as AddressInfo).port);
}

async function pipeConnection(socket: Socket, open: () => Promise<Duplex>, sockets: Set<Duplex>): Promise<void> {
  sockets.add(socket);
  socket.on('error', () => socket.destroy());
  socket.once('close', () => sockets.delete(socket));
  try {
    const upstream = await open();
    sockets.add(upstream);
    upstream.on('error', () => socket.destroy());
    upstream.once('close', () => {
      sockets.delete(upstream);
      // A slow client may not have read the end of the output yet.
      socket.destroySoon();
    });
    socket.once('close', () => upstream.destroy());
    if (socket.destroyed) upstream.destroy();
    socket.pipe(upstream).pipe(socket);
  } catch {
    socket.destroy();
  }
}
