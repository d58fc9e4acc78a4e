/** Resizes machines. Some clouds stop them for a resize, and a run may be interrupted before it restarts them. */
import type { Outcome } from '../../errors.ts';
import type { ClusterState } from '../../state/state.ts';
import type { Machine } from '../../machines/machine.ts';
import { onMachines } from '../../provision/bulk.ts';
import { record } from '../../state/machine-records.ts';
import { sweep } from '../../provision/fleet.ts';
import { isDown, listedByName } from '../../planning/machines/fleet.ts';
import type { LockedCluster, WorkspaceView } from '../../workspace/workspace.ts';
import { lookupOf } from '../../provision/few-machines.ts';

type Open = Pick<LockedCluster, 'store' | 'tag'>;

/** Resizes machines (`types` by driver). Restarts those that were running, even before an interrupted run. */
export async function changeSizes(
  ws: WorkspaceView,
  open: Open,
  machines: readonly Machine[],
  types: ReadonlyMap<string, string>,
): Promise<Outcome[]> {
  await refreshRecords(ws, open, machines);
  await open.store.change((state) => {
    const running = machines.map(({ name }) => name).filter((name) => state.machines[name]?.status === 'active');
    state.resizing = [...new Set([...state.resizing, ...running])];
  });
  const done = await onMachines(machines, ws, (driver, ids) =>
    driver.resize(ids, types.get(driver.name) ?? '', ws.signal),
  );
  const stillStopped = await startLeftStopped(ws, open, machines);
  return done.map((outcome) => stillStopped.find(({ name }) => outcome.ok && name === outcome.name) ?? outcome);
}

/** Starts machines that an interrupted resize left stopped. Returns the outcomes of those that fail to start. */
export async function startLeftStopped(
  ws: WorkspaceView,
  open: Open,
  machines: readonly Machine[],
): Promise<Outcome[]> {
  const { store } = open;
  const pending = machines.filter(({ name }) => store.state.resizing.includes(name));
  await refreshRecords(ws, open, machines);
  const off = pending.filter(({ name }) => store.state.machines[name]?.status === 'off');
  const started = await onMachines(off, ws, (driver, ids) => driver.power(ids, 'start', ws.signal));
  if (off.length > 0) await refreshRecords(ws, open, off);
  const stillStopped = started.filter(({ ok }) => !ok);
  const isStillStopped = (name: string): boolean => stillStopped.some((one) => one.name === name);
  await store.change((draft) =>
    clearPendingRestart(
      draft,
      machines.flatMap(({ name }) => (isStillStopped(name) ? [] : [name])),
    ),
  );
  return stillStopped;
}

/** Clears the pending restart of these machines. */
export function clearPendingRestart(state: ClusterState, names: readonly string[]): void {
  state.resizing = state.resizing.filter((name) => !names.includes(name));
}

/**
 * Refreshes the records, because some clouds change addresses on a power cycle. If a listing fails, the next command
 * catches up. Returns the names of the machines that their drivers no longer list.
 */
export async function refreshRecords(
  ws: WorkspaceView,
  { store, tag }: Open,
  machines: readonly Machine[],
): Promise<string[]> {
  const names = new Set(machines.map(({ name }) => name));
  const drivers = await ws.drivers(machines.map(({ driver }) => driver));
  const sweeps = await sweep(drivers, tag, ws.signal, lookupOf(store.state.machines, [...names]));
  const listed = listedByName(
    sweeps.flatMap((one) => one.machines),
    machines,
  );
  await store.change((state) => {
    for (const machine of listed.values()) if (names.has(machine.name)) record(state, machine);
  });

  const down = sweeps.flatMap((one) => one.down);
  return machines.filter((one) => !listed.has(one.name) && !isDown(down, one)).map(({ name }) => name);
}
