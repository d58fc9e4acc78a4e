/** Limits the memory held by pending requests and unread responses. Managers and operators have their own budget. */
import type { Duplex } from 'node:stream';

import { FrameMemory } from '../transport/frame-reader.ts';
import { coalesceWrites } from '../transport/coalesce-writes.ts';

export interface CallMemory {
  readonly requests: FrameMemory;
  readonly responses: ResponseMemory;
}

/**
 * `trusted`: managers and operators. `others`: workers and readers. `strangers`: callers without a certificate, whose
 * budget covers all allowed connections, so that none can block another's join.
 */
export type CallMemories = Readonly<Record<'trusted' | 'others' | 'strangers', CallMemory>>;

const MIB = 1024 * 1024;

export const callMemories = (): CallMemories => ({
  trusted: { requests: new FrameMemory(48 * MIB), responses: new ResponseMemory(48 * MIB) },
  others: { requests: new FrameMemory(16 * MIB), responses: new ResponseMemory(16 * MIB) },
  strangers: { requests: new FrameMemory(16 * MIB), responses: new ResponseMemory(16 * MIB) },
});

/** A connection with at most this many unread bytes is never closed, since updates for all workers are sent at once. */
const UNREAD_FREE = 64 * 1024;

class ResponseMemory {
  readonly #max: number;
  readonly #unread = new Map<Duplex, number>();
  #taken = 0;

  /** `max` is the limit on unread bytes across all connections. */
  constructor(max: number) {
    this.#max = max;
  }

  /** Sends the bytes. Over the limit, closes the connections with the most unread bytes. */
  write(socket: Duplex, bytes: Buffer): void {
    this.#count(socket, bytes.length);
    coalesceWrites(socket, bytes, () => this.#count(socket, -bytes.length));
    while (this.#taken > this.#max) {
      const [largest, held] = [...this.#unread].reduce((a, b) => (a[1] >= b[1] ? a : b));
      if (held <= UNREAD_FREE) return;
      this.release(largest);
      largest.destroy();
    }
  }

  /** Releases the bytes of a closed connection. */
  release(socket: Duplex): void {
    this.#taken -= this.#unread.get(socket) ?? 0;
    this.#unread.delete(socket);
  }

  #count(socket: Duplex, bytes: number): void {
    const before = this.#unread.get(socket);
    // Write callbacks still fire after the socket has been released.
    if (before === undefined && bytes < 0) return;
    this.#taken += bytes;
    const held = (before ?? 0) + bytes;
    if (held === 0) this.#unread.delete(socket);
    else this.#unread.set(socket, held);
  }
}
