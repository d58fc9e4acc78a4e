/** Reads frames with limits on size, time and total memory of partial frames, so a stalled caller holds little. */
import type { Duplex } from 'node:stream';
import { BeltError } from '../../errors.ts';
import { FrameDecoder, type Frame } from '../protocol/frames.ts';

/** A frame's timeout from its first byte: a base in ms, plus the transfer time at the slowest accepted rate. */
const FRAME_TIMEOUT = { ms: 10_000, bytesPerMs: 64 } as const;

/** A memory budget for partial frames, shared by many connections. */
export class FrameMemory {
  readonly #max: number;
  #taken = 0;

  /** `max` is the budget in bytes. */
  constructor(max: number) {
    this.#max = max;
  }

  get taken(): number {
    return this.#taken;
  }

  /** Reserves bytes. Throws a retryable `BeltError('refused')` if they exceed the remaining budget. */
  reserve(bytes: number): void {
    if (this.#taken + bytes > this.#max)
      throw new BeltError('refused', 'Too many large messages at once', { retryable: true, retryAfterMs: 1_000 });
    this.#taken += bytes;
  }

  release(bytes: number): void {
    this.#taken -= bytes;
  }
}

export interface FrameReaderOptions {
  /** The maximum payload size in bytes. */
  readonly limit: number;
  readonly memory: FrameMemory;
  /** Called for each frame in order, in the event loop turn in which its last byte arrived. */
  readonly onFrame: (frame: Frame) => void;
  /** Called after all frames of one chunk. */
  readonly onPause?: () => void;
  /** Called if a frame is invalid, too large or too slow, or if `onFrame` throws. No more frames are read. */
  readonly onFailure: (error: unknown) => void;
  /** Calls `callback` once after `ms`, and returns a function that cancels the call. Default: the system's timers. */
  readonly after?: (ms: number, callback: () => void) => () => void;
}

/** Reads frames until the connection closes or `onFailure` is called. */
export function readFrames(socket: Duplex, options: FrameReaderOptions): void {
  const { limit, memory, onFrame, onPause, onFailure, after = systemTimer } = options;
  let held = 0;
  let completedFrames = 0;
  let timeout: { readonly frame: number; readonly cancel: () => void } | null = null;
  const release = (): void => {
    memory.release(held);
    held = 0;
  };
  const decoder = new FrameDecoder(
    limit,
    (frame) => {
      completedFrames += 1;
      release();
      onFrame(frame);
    },
    (bytes) => {
      memory.reserve(bytes);
      held = bytes;
    },
  );
  const end = (): void => {
    timeout?.cancel();
    timeout = null;
    release();
  };
  const fail = (error: unknown): void => {
    socket.off('data', read);
    // Discards further input, because the caller only reads the error after it has finished writing.
    socket.resume();
    end();
    onFailure(error);
  };
  /** Times each frame from its first byte. Trickling bytes does not extend the timeout. */
  const watch = (): void => {
    const isMiddle = decoder.isMiddle;
    if (timeout !== null && (!isMiddle || timeout.frame !== completedFrames)) {
      timeout.cancel();
      timeout = null;
    }
    if (!isMiddle || timeout !== null) return;
    const ms = FRAME_TIMEOUT.ms + limit / FRAME_TIMEOUT.bytesPerMs;
    timeout = {
      frame: completedFrames,
      cancel: after(ms, () => fail(new BeltError('timeout', 'Timed out receiving a message'))),
    };
  };
  const read = (chunk: Buffer): void => {
    try {
      decoder.push(chunk);
    } catch (error) {
      fail(error);
      return;
    }
    watch();
    onPause?.();
  };
  socket.on('data', read);
  socket.once('close', end);
}

function systemTimer(ms: number, callback: () => void): () => void {
  const timer = setTimeout(callback, ms).unref();
  return () => clearTimeout(timer);
}
