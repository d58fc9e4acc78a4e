/**
 * TLS reads up to 2 MB of each connection in one turn, before any message is counted, and also where belt has paused
 * or only waits for the end. With a byte in each record that is 90,000 calls of JavaScript.
 */
import type { Readable } from 'node:stream';

import { monotonicMs } from '../../concurrency/clock.ts';

/** More than a caller whose messages are counted gets through: it is sent away at about 500 at once, or 25 a second. */
const FLOOD = { records: 1_024, withinMs: 5_000 } as const;

/** Calls `onFlood` where records come too fast. A record costs an addition; the clock is read once in a thousand. */
export function watchRecords(socket: Readable, onFlood: () => void): void {
  const { push } = socket;
  let records = 0;
  let since = monotonicMs();
  // Not `data`, which a paused socket does not tell.
  socket.push = (record) => {
    if (++records % FLOOD.records === 0) {
      const now = monotonicMs();
      if (now - since < FLOOD.withinMs) onFlood();
      since = now;
    }
    return push.call(socket, record);
  };
}
