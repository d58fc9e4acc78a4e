/** The machines that an operator has stopped with belt. They are off on purpose, so healing leaves them alone. Pure. */
import { incarnationOf } from '../../machines/identity.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import type { StopEntry } from '../../state/stop-entry.ts';

/** A node that is ready this long after its stop was started in another way, such as in the cloud's console, ms. */
const SHUTDOWN_MS = 600_000;

export const newStopEntry = (machine: Machine, change: Pick<StopEntry, 'isStopped' | 'at'>): StopEntry => ({
  name: machine.name,
  key: machineKey(machine),
  incarnation: incarnationOf(machine),
  ...change,
});

/** Keeps the last entry of each name. */
export const latestEntries = (entries: readonly StopEntry[]): StopEntry[] => [
  ...new Map(entries.map((entry) => [entry.name, entry])).values(),
];

/** Applies a folder's unshared entries to the shared stops. An old start does not end another operator's later stop. */
export function mergeStops(shared: readonly StopEntry[], unshared: readonly StopEntry[]): StopEntry[] {
  const stoppedAt = new Map(shared.map(({ name, at }) => [name, at]));
  const current = unshared.filter(({ name, isStopped, at }) => isStopped || at >= (stoppedAt.get(name) ?? 0));
  return latestEntries([...shared, ...current]).filter(({ isStopped }) => isStopped);
}

/** Returns a test for machines. A later machine with the name of a stopped one is not stopped. */
export function stoppedTest(stops: readonly StopEntry[]): (machine: Machine) => boolean {
  const byKey = new Map(stops.map((entry) => [entry.key, entry]));
  return (machine) => {
    const entry = byKey.get(machineKey(machine));
    const incarnation = incarnationOf(machine);
    return entry !== undefined && (entry.incarnation ?? incarnation) === (incarnation ?? entry.incarnation);
  };
}

/** Drops the stops of machines that have been removed or run again. `ready` has the names of the ready nodes. */
export function currentStops(
  stops: readonly StopEntry[],
  seen: { readonly machines: readonly Machine[]; readonly ready: ReadonlySet<string>; readonly now: number },
): StopEntry[] {
  const existing = new Set(seen.machines.map(machineKey));
  return stops.filter(({ name, key, at }) => {
    const isBack = seen.ready.has(name) || !existing.has(key);
    return !isBack || seen.now - at < SHUTDOWN_MS;
  });
}
