/** A replaced copy can accept writes after the restore, until belt has stopped its machine for the last time. Pure. */
import { lostMachines, lostNaming } from '../machines/deferred.ts';
import type { KeptCopy, StrandedWrites } from './stranded-writes.ts';

type DeferredEntry = Parameters<typeof lostMachines>[0][number];

function entryOf({ kind, on }: KeptCopy, deferred: readonly DeferredEntry[]): DeferredEntry | undefined {
  if (kind === 'node') return deferred.find((one) => one.kind === 'node' && one.machine.name === on);

  const lost = lostMachines(deferred);
  return kind === 'lost' ? lost.find((one) => lostNaming(lost)(one) === on) : undefined;
}

/** Extends the interval of the writes to the moment when belt last stopped their machine, or took it back. */
export function untilLastRun(writes: StrandedWrites, deferred: readonly DeferredEntry[]): StrandedWrites {
  const entry = entryOf(writes.copy, deferred);
  if (entry === undefined) return writes;

  const mayRun = writes.copy.mayRun || (entry.kind === 'node' && entry.state === 'running');
  return { ...writes, until: Math.max(writes.until, entry.changedAt), copy: { ...writes.copy, mayRun } };
}
