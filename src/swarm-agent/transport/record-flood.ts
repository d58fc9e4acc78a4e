/**
 * Guards against tiny TLS records. TLS reads up to 2 MB per connection in one turn, before any message is counted, even
 * on a paused or closing socket. With one byte per record, that is 90,000 JavaScript calls.
 */
import type { Readable } from 'node:stream';

import { monotonicMs } from '../../concurrency/clock.ts';

/** Higher than the message rate limit, which disconnects a caller at a burst of about 500, or 25 per second. */
const FLOOD = { records: 1_024, withinMs: 5_000 } as const;

/** Calls `onFlood` if records arrive too fast. Costs one addition per record, and one clock read per thousand. */
export function watchRecords(socket: Readable, onFlood: () => void): void {
  const { push } = socket;
  let records = 0;
  let since = monotonicMs();
  // Wraps `push`, because a paused socket emits no `data` events.
  socket.push = (record) => {
    if (++records % FLOOD.records === 0) {
      const now = monotonicMs();
      if (now - since < FLOOD.withinMs) onFlood();
      since = now;
    }
    return push.call(socket, record);
  };
}
