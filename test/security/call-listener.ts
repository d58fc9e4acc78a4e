/** A manager's listener that serves only calls, until the test ends. */
import type { TLSSocket } from 'node:tls';
import { onTestFinished } from 'vitest';

import { listen } from '../../src/swarm-agent/transport/listener.ts';
import type { testPki } from '../swarm-agent/transport/pki.ts';

export const HOST = '127.0.0.1';

/** Returns the port. `call` gets admitted sockets. `refused` gets `ADDRESS: reason` for rejected or dropped ones. */
export async function startCallListener(
  pki: ReturnType<typeof testPki>,
  call: (socket: TLSSocket) => void,
  refused: (line: string) => void,
): Promise<number> {
  const listener = await listen({
    host: HOST,
    port: 0,
    credentials: pki.issue('manager', 'm1'),
    identify: pki.identify(),
    handlers: {
      raft: () => undefined,
      join: () => undefined,
      call,
      refused: (address, { message }) => refused(`${address}: ${message}`),
    },
  });
  onTestFinished(() => listener.close());
  return listener.port;
}
