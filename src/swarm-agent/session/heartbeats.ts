import type { Clock } from '../../concurrency/clock.ts';
import { atPace, LIVENESS } from './liveness.ts';

export interface HeartbeatOptions {
  readonly clock: Clock;
  /** When the leader's last message arrived, monotonic ms. */
  readonly lastMessageAt: () => number;
  readonly sendHeartbeat: () => void;
  /** The heartbeat interval that the leader last specified. */
  readonly beatMs: () => number;
  /** Called when the leader times out. A frozen machine does not close its connections. */
  readonly onTimeout: () => void;
}

/** Unanswered heartbeats before disconnecting. A stalled worker must first read what arrived meanwhile. */
const UNANSWERED_MAX = 2;

/** Starts a worker's heartbeats, and returns a function that stops them. */
export function startHeartbeats({
  clock,
  lastMessageAt,
  sendHeartbeat,
  beatMs,
  onTimeout,
}: HeartbeatOptions): () => void {
  let lastContact = lastMessageAt();
  let unanswered = 0;
  let cancel = (): void => undefined;
  const tick = (): void => {
    if (lastContact !== lastMessageAt()) unanswered = 0;
    lastContact = lastMessageAt();
    const leftMs = lastContact + atPace(LIVENESS.leaveMs, beatMs()) - clock.monotonic();
    if (leftMs <= 0 && unanswered >= UNANSWERED_MAX) {
      onTimeout();
      return;
    }
    unanswered += 1;
    sendHeartbeat();
    cancel = clock.after(leftMs > 0 && unanswered > UNANSWERED_MAX ? Math.min(leftMs, beatMs()) : beatMs(), tick);
  };
  cancel = clock.after(beatMs(), tick);
  return () => cancel();
}
