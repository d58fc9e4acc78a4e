/** A manager's port that serves calls alone, for as long as the test runs. */
import type { TLSSocket } from 'node:tls';
import { onTestFinished } from 'vitest';

import { listen } from '../../src/swarm-agent/transport/listener.ts';
import type { testPki } from '../swarm-agent/transport/pki.ts';

export const HOST = '127.0.0.1';

/** Gives the port. `call` gets who is admitted; `refused` hears `ADDRESS: why` of who is not, or is cut. */
export async function hearingPort(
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
