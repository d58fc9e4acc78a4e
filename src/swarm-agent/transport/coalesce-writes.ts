/** Batches the small messages of one event loop turn, because a socket write costs more than encoding a message. */
import type { Duplex } from 'node:stream';

import { corkUntilNextTick } from '../../concurrency/turns.ts';

/** Batches this turn's writes into one TLS record. They are lost if the socket is destroyed before the turn ends. */
export function coalesceWrites(socket: Duplex, bytes: Buffer, done?: () => void): void {
  corkUntilNextTick(socket);
  socket.write(bytes, done);
}
