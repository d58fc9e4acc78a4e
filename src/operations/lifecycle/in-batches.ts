/** Collects results that arrive one by one, so that they continue together without waiting for the slowest. */
import { setTimeout as sleep } from 'node:timers/promises';

import { batchDelayMs } from '../../planning/steps/batch.ts';

/** Timers do not accept infinite delays. */
const WAIT_MS_MAX = 60_000;

/** Yields the results once all have arrived, or none has for `quietMs`. The promises must not reject. */
export async function* inBatches<T>(promises: readonly Promise<T>[], quietMs: number): AsyncGenerator<T[], void> {
  const arrived: { readonly value: T; readonly at: number }[] = [];
  let pending = promises.length;
  let wake = new AbortController();
  for (const promise of promises)
    void promise.then((value) => {
      arrived.push({ value, at: performance.now() });
      pending -= 1;
      wake.abort();
    });

  while (pending + arrived.length > 0) {
    const now = performance.now();
    const delayMs = batchDelayMs({ pending, finishedMs: arrived.map(({ at }) => now - at) }, quietMs);
    wake = new AbortController();
    if (delayMs <= 0) yield arrived.splice(0).map(({ value }) => value);
    else await sleep(Math.min(delayMs, WAIT_MS_MAX), undefined, { signal: wake.signal }).catch(() => undefined);
  }
}
