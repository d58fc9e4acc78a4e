import type { Clock } from '../../concurrency/clock.ts';
import { atPace, LIVENESS } from './liveness.ts';

export interface Beating {
  readonly clock: Clock;
  /** When the leader's last message arrived, monotonic ms. */
  readonly heardAt: () => number;
  readonly beat: () => void;
  /** The heartbeat interval that the leader last specified. */
  readonly beatMs: () => number;
  /** Called when the leader times out. A frozen machine does not close its connections. */
  readonly leave: () => void;
}

/** Unanswered heartbeats before disconnecting. A stalled worker must first read what arrived meanwhile. */
const UNANSWERED_MAX = 2;

/** Starts a worker's heartbeats, and returns a function that stops them. */
export function startHeartbeats({ clock, heardAt, beat, beatMs, leave }: Beating): () => void {
  let lastContact = heardAt();
  let unanswered = 0;
  let cancel = (): void => undefined;
  const again = (): void => {
    if (lastContact !== heardAt()) unanswered = 0;
    lastContact = heardAt();
    const leftMs = lastContact + atPace(LIVENESS.leaveMs, beatMs()) - clock.monotonic();
    if (leftMs <= 0 && unanswered >= UNANSWERED_MAX) {
      leave();
      return;
    }
    unanswered += 1;
    beat();
    cancel = clock.after(leftMs > 0 && unanswered > UNANSWERED_MAX ? Math.min(leftMs, beatMs()) : beatMs(), again);
  };
  cancel = clock.after(beatMs(), again);
  return () => cancel();
}
