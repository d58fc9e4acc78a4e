/** Reads frames with limits on size, time and total memory of partial frames, so a stalled caller holds little. */
import type { Duplex } from 'node:stream';
import { BeltError } from '../../errors.ts';
import { FrameDecoder, type Frame } from '../protocol/frames.ts';

/** For a frame from its first byte on: ms, and beyond them the slowest way that is waited for, bytes a ms. */
const FRAME_PACE = { ms: 10_000, bytesPerMs: 64 } as const;

/** Memory for frames of many connections that are not whole yet. */
export class FrameMemory {
  readonly #most: number;
  #taken = 0;

  /** `most`: bytes. */
  constructor(most: number) {
    this.#most = most;
  }

  get taken(): number {
    return this.#taken;
  }

  /** Throws `BeltError('refused')`, retryable, where there is not so much left. */
  take(bytes: number): void {
    if (this.#taken + bytes > this.#most)
      throw new BeltError('refused', 'Too many large messages at once', { retryable: true, retryAfterMs: 1_000 });
    this.#taken += bytes;
  }

  give(bytes: number): void {
    this.#taken -= bytes;
  }
}

export interface FrameReaderOptions {
  /** Most bytes of a payload. */
  readonly limit: number;
  readonly memory: FrameMemory;
  /** In order, within the turn in which the last byte came. */
  readonly onFrame: (frame: Frame) => void;
  /** After the frames of one piece of the stream. */
  readonly onPause?: () => void;
  /** What came is no frame, too long or too slow, or `onFrame` has thrown. Nothing more is read. */
  readonly onFailure: (error: unknown) => void;
  /** Calls `act` once after `ms`; the function returned calls it off. Default: the system's timers. */
  readonly after?: (ms: number, act: () => void) => () => void;
}

/** Reads frames until the connection closes or `onFailure` is called. */
export function readFrames(socket: Duplex, options: FrameReaderOptions): void {
  const { limit, memory, onFrame, onPause, onFailure, after = systemTimer } = options;
  let held = 0;
  let whole = 0;
  let late: { readonly frame: number; readonly cancel: () => void } | null = null;
  const release = (): void => {
    memory.give(held);
    held = 0;
  };
  const decoder = new FrameDecoder(
    limit,
    (frame) => {
      whole += 1;
      release();
      onFrame(frame);
    },
    (bytes) => {
      memory.take(bytes);
      held = bytes;
    },
  );
  const end = (): void => {
    late?.cancel();
    late = null;
    release();
  };
  const fail = (error: unknown): void => {
    socket.off('data', read);
    // What is still to come is thrown away: a caller that is told why reads on only when it has written.
    socket.resume();
    end();
    onFailure(error);
  };
  /** A frame has its time from its first byte on; bytes that drip do not prolong it. */
  const watch = (): void => {
    const isMiddle = decoder.isMiddle;
    if (late !== null && (!isMiddle || late.frame !== whole)) {
      late.cancel();
      late = null;
    }
    if (!isMiddle || late !== null) return;
    const ms = FRAME_PACE.ms + limit / FRAME_PACE.bytesPerMs;
    late = { frame: whole, cancel: after(ms, () => fail(new BeltError('timeout', 'Timed out receiving a message'))) };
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

function systemTimer(ms: number, act: () => void): () => void {
  const timer = setTimeout(act, ms).unref();
  return () => clearTimeout(timer);
}
