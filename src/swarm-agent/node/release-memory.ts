/** Frees memory after a burst. V8 keeps 40 to 90 MB of young generation until a full GC, which idling never causes. */
import { type EventLoopUtilization, performance } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

import type { Clock } from '../../concurrency/clock.ts';

/** The delay in ms after which a worker frees the 1 to 2 MB that it used during startup. */
const STARTED_MS = 10_000;
/** The sampling interval in ms, and the number of consecutive idle samples before a collection. */
const SAMPLE_MS = 10_000;
const IDLE_SAMPLES = 2;
/** The event loop utilization below which the agent counts as idle. */
const IDLE_UTILIZATION = 0.25;
/** The heap growth that justifies a collection, in bytes. */
const MIN_GROWTH_BYTES = 24 * 1_048_576;

export interface MemorySample {
  /** The total heap size. */
  readonly heapBytes: number;
  /** The event loop utilization since the last sample, from 0 to 1. */
  readonly utilization: number;
}

/** Returns a test for when to collect: the process is idle, and the heap has grown since the last collection. */
export function createGcTrigger(): (sample: MemorySample) => boolean {
  let idleSamples = 0;
  /** The smallest heap size since the last collection. */
  let minBytes = 0;
  return ({ heapBytes, utilization }) => {
    minBytes = Math.min(minBytes, heapBytes);
    idleSamples = utilization < IDLE_UTILIZATION ? idleSamples + 1 : 0;
    if (idleSamples < IDLE_SAMPLES || heapBytes - minBytes < MIN_GROWTH_BYTES) return false;
    idleSamples = 0;
    minBytes = Number.POSITIVE_INFINITY;
    return true;
  };
}

/** Tunes the process for the manager role. Call once. */
export function tuneForManager(clock: Clock): void {
  setCompilersEnabled(true);
  startReleasingMemory(clock);
}

/** Enables or disables V8's optimizing compilers. They cost 7 MB, and a mostly idle worker does not need them. */
export function setCompilersEnabled(enabled: boolean): void {
  // V8 crashes if a compiler is enabled in a process that was started without executable memory.
  if ([...process.execArgv, process.env['NODE_OPTIONS']].join(' ').includes('--jitless')) return;
  for (const compiler of ['opt', 'maglev', 'sparkplug']) setFlagsFromString(`--${enabled ? '' : 'no-'}${compiler}`);
}

/** Schedules a full collection for a worker, which is mostly idle after startup. */
export function collectAfterStartup(clock: Clock): void {
  clock.after(STARTED_MS, () => collect('last-resort'));
}

/** Starts sampling the heap, and frees the memory that a burst leaves behind. */
export function startReleasingMemory(clock: Clock): void {
  const shouldCollect = createGcTrigger();
  let before: EventLoopUtilization = performance.eventLoopUtilization();
  const sample = (): void => {
    const now = performance.eventLoopUtilization();
    const { total_heap_size: heapBytes } = getHeapStatistics();
    if (shouldCollect({ heapBytes, utilization: performance.eventLoopUtilization(now, before).utilization })) collect();
    before = now;
    clock.after(SAMPLE_MS, sample);
  };
  clock.after(SAMPLE_MS, sample);
}

/** A regular GC takes 20 to 30 ms and frees pages gradually. Freeing all at once stalls a leader into an election. */
function collect(flavor: 'regular' | 'last-resort' = 'regular'): void {
  // V8 exposes `gc` only to contexts that are created while the flag is set, which is just this one.
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc') as (options: { type: 'major'; flavor: string }) => void;
  setFlagsFromString('--no-expose-gc');
  gc({ type: 'major', flavor });
}
