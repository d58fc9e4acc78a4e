/** A malicious agent that sends scripted responses over real TLS, with any certificate. */
import { createServer, type TLSSocket } from 'node:tls';
import type { AddressInfo } from 'node:net';

import { BeltError } from '../../src/errors.ts';
import { FRAME_LIMITS, FrameDecoder } from '../../src/swarm-agent/protocol/frames.ts';
import { decodeRequest, encodeFailure, encodeResult } from '../../src/swarm-agent/protocol/wire.ts';

export interface MaliciousAgent {
  readonly address: string;
  /** The received calls and their parameters. */
  readonly received: { readonly call: string; readonly params: unknown }[];
  close(): Promise<void>;
}

/** Starts the agent on loopback. Calls without a scripted response are refused. */
export async function startMaliciousAgent(
  credentials: { readonly key: string; readonly cert: string; readonly roots: readonly string[] },
  responses: Readonly<Record<string, (params: unknown) => unknown>>,
): Promise<MaliciousAgent> {
  const received: MaliciousAgent['received'] = [];
  const sockets = new Set<TLSSocket>();
  const server = createServer(
    {
      key: credentials.key,
      cert: credentials.cert,
      ca: [...credentials.roots],
      requestCert: true,
      rejectUnauthorized: false,
      ALPNProtocols: ['belt/1', 'belt-join/1'],
      minVersion: 'TLSv1.3',
    },
    (socket) => {
      sockets.add(socket);
      socket.on('error', () => undefined).on('close', () => sockets.delete(socket));
      const decoder = new FrameDecoder(FRAME_LIMITS.call, (frame) => {
        const { id, call, params } = decodeRequest(frame);
        received.push({ call, params });
        const respond = responses[call];
        if (respond === undefined) return void socket.write(encodeFailure(id, new BeltError('forbidden', 'not by me')));
        try {
          socket.write(encodeResult(id, respond(params)));
        } catch (error) {
          socket.write(encodeFailure(id, error as BeltError));
        }
      });
      socket.on('data', (chunk: Buffer) => decoder.push(chunk));
    },
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    received,
    close: async () => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
