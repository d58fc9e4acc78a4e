import type { Duplex } from 'node:stream';

import { corkUntilNextTick } from '../concurrency/turns.ts';

/**
 * Batches the writes of one event loop turn. ssh2 writes each packet in three parts, which would be sent separately.
 */
export function batchWrites(socket: Duplex): void {
  const write = socket.write.bind(socket) as (...all: unknown[]) => boolean;
  socket.write = (...all: unknown[]): boolean => {
    corkUntilNextTick(socket);
    return write(...all);
  };
}
