/** Asks the drivers for their lists of machines. One that is down does not affect the others. */
import type { ClusterState } from '../state/state.ts';
import type { ClusterTag } from '../machines/machine.ts';
import { type Driver, ListedInPart, type NamedMachines } from './driver.ts';
import { runAll } from '../concurrency/run-all.ts';
import type { Sweep } from '../planning/machines/fleet.ts';

/** The drivers that machines, orders or removals of the state are of, sorted. */
export function driversInPlay(state: Readonly<ClusterState>): string[] {
  const records = [...Object.values(state.machines), ...Object.values(state.orders), ...Object.values(state.removals)];
  return [...new Set(records.map((record) => record.driver))].sort();
}

/** Drivers asked at once: as many as there are, so that a slow cloud holds up no other. */
export const DRIVERS_AT_ONCE = 8;

export type Lister = Pick<Driver, 'name' | 'list'>;

/** Lists the machines of all drivers at once, or only the `named` ones. Rejects only when interrupted. */
export async function sweep(
  drivers: readonly Lister[],
  tag: ClusterTag,
  signal: AbortSignal,
  named?: NamedMachines,
): Promise<Sweep[]> {
  const lists = await runAll(drivers, (driver) => driver.list(tag, signal, named && { named }), {
    limit: DRIVERS_AT_ONCE,
    signal,
    nameOf: (driver) => driver.name,
  });
  signal.throwIfAborted();
  const sweeps = lists.map((list): Sweep => {
    const { name: driver } = list;
    if (list.ok) return { driver, machines: list.value, down: [] };
    const { error } = list;
    if (!(error instanceof ListedInPart)) return { driver, machines: [], down: [{ driver, region: null, error }] };
    return {
      driver,
      machines: error.machines,
      down: [...error.regions].map(([region, why]) => ({ driver, region, error: why })),
    };
  });
  return named === undefined ? sweeps : onlyNamed(sweeps, named.names);
}

export function onlyNamed(sweeps: readonly Sweep[], names: readonly string[]): Sweep[] {
  const wanted = new Set(names);
  return sweeps.map((one) => ({ ...one, machines: one.machines.filter(({ name }) => wanted.has(name)) }));
}
