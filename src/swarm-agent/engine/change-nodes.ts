/** Applies node updates to Docker's Swarm in batches. */
import { chunk } from 'es-toolkit/array';

import { within, type Clock } from '../../concurrency/clock.ts';
import type { Engine } from './engine.ts';
import type { EngineAction } from './reconcile.ts';

/** The number of concurrent updates. Docker's leader serializes writes anyway. */
const CONCURRENCY = 8;
/** The timeout for one update, in ms. */
const CHANGE_MS = 10_000;

export interface ChangeNodesOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Receives the time that Docker's leader took for one commit, in ms. */
  readonly committed: (tookMs: number) => void;
}

/** Applies the node updates in `actions`, in order. Rejects with the engine's error. */
export async function changeDockerNodes(
  engine: Pick<Engine, 'updateNode'>,
  actions: readonly EngineAction[],
  { clock, signal, committed }: ChangeNodesOptions,
): Promise<void> {
  const changes = actions.filter((action) => action.do === 'engine');
  for (const batch of chunk(changes, CONCURRENCY)) {
    const began = clock.monotonic();
    await Promise.all(
      batch.map(({ dockerId, change }) => engine.updateNode(dockerId, change, within(CHANGE_MS, signal))),
    );
    // The commits ran one after another, so report their average.
    committed((clock.monotonic() - began) / batch.length);
  }
}
