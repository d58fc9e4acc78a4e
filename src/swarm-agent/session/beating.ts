import type { Clock } from '../../concurrency/clock.ts';
import { atPace, LIVENESS } from './liveness.ts';

export interface Beating {
  readonly clock: Clock;
  /** When the leader was last heard, monotonic ms. */
  readonly heardAt: () => number;
  readonly beat: () => void;
  /** How often, as the leader said last, ms. */
  readonly beatMs: () => number;
  /** The leader is silent too long: a frozen machine closes no connection. */
  readonly leave: () => void;
}

/** Beats that a leader has let go by before it is left: who was held up itself reads first what has come meanwhile. */
const UNHEARD = 2;

/** A worker's heartbeats, until the function that is returned ends them. */
export function startBeating({ clock, heardAt, beat, beatMs, leave }: Beating): () => void {
  let heard = heardAt();
  let unheard = 0;
  let cancel = (): void => undefined;
  const again = (): void => {
    if (heard !== heardAt()) unheard = 0;
    heard = heardAt();
    const leftMs = heard + atPace(LIVENESS.leaveMs, beatMs()) - clock.monotonic();
    if (leftMs <= 0 && unheard >= UNHEARD) {
      leave();
      return;
    }
    unheard += 1;
    beat();
    cancel = clock.after(leftMs > 0 && unheard > UNHEARD ? Math.min(leftMs, beatMs()) : beatMs(), again);
  };
  cancel = clock.after(beatMs(), again);
  return () => cancel();
}
