/** Power, resize and destroy of named machines over several drivers, the intent of a removal written down first. */
import { asBeltError, BeltError, type Outcome, cmd } from '../errors.ts';
import type { StateStore } from '../state/store.ts';
import { failed } from '../machines/outcome.ts';
import { forget } from '../state/machine-records.ts';
import type { Driver } from './driver.ts';
import type { Machine } from '../machines/machine.ts';
import { DRIVERS_AT_ONCE } from './fleet.ts';
import { forgetConnectionsTo } from './forget-connections.ts';
import { runAll } from '../concurrency/run-all.ts';

/** A workspace, as far as its machines are concerned. */
interface DriverSource {
  readonly signal: AbortSignal;
  readonly ports: { readonly now: () => number };
  driver(name: string): Promise<Driver>;
}

type Act = (driver: Driver, ids: readonly string[]) => Promise<Outcome[]>;

/**
 * Runs `act` once per driver with all its machines; an outcome for each name, in the order given: of several machines
 * of one name the worst. Never rejects.
 */
export async function onMachines(
  machines: readonly Machine[],
  ws: Pick<DriverSource, 'driver'>,
  act: Act,
): Promise<Outcome[]> {
  const groups = Map.groupBy(machines, (machine) => machine.driver);
  const byName = new Map<string, Outcome>();
  const never = new AbortController().signal;
  // Drivers stop by themselves when interrupted and say what they did; a group that has not begun must say so too.
  await runAll(
    [...groups],
    async ([driverName, group]) => {
      const nameOf = new Map(group.map((machine) => [machine.id, machine.name]));
      try {
        const driver = await ws.driver(driverName);
        for (const outcome of await act(
          driver,
          group.map((machine) => machine.id),
        )) {
          const name = nameOf.get(outcome.name);
          if (name !== undefined) byName.set(name, worse({ ...outcome, name }, byName.get(name)));
        }
      } catch (error) {
        for (const { name } of group) byName.set(name, failed(name, asBeltError(error, 'driver')));
      }
    },
    { limit: DRIVERS_AT_ONCE, signal: never, nameOf: ([driverName]) => driverName },
  );
  forgetConnectionsTo(machines);

  const silent = (name: string): Outcome => ({
    name,
    ok: false,
    error: new BeltError('driver', 'The driver returned no result for this machine', { hint: cmd`belt ls` }),
  });
  return [...new Set(machines.map(({ name }) => name))].map((name) => byName.get(name) ?? silent(name));
}

/** What failed counts, and what was done before what was so already. */
function worse(one: Outcome, other: Outcome | undefined): Outcome {
  const rank = (outcome: Outcome): number => (outcome.ok ? (outcome.note === undefined ? 1 : 0) : 2);
  return other === undefined || rank(one) > rank(other) ? one : other;
}

/** Destroys the machines and forgets those that are gone. A run that dies in between is finished by the next list. */
export async function destroyMachines(
  store: StateStore,
  machines: readonly Machine[],
  ws: DriverSource,
): Promise<Outcome[]> {
  if (machines.length === 0) return [];
  const askedAt = new Date(ws.ports.now()).toISOString();
  await store.change((state) => {
    for (const { name, driver, id } of machines) state.removals[name] = { driver, id, askedAt };
  });
  const outcomes = await onMachines(machines, ws, (driver, ids) => driver.destroy(ids, ws.signal));
  await store.change((state) => {
    for (const outcome of outcomes) {
      if (outcome.ok) forget(state, outcome.name);
      else if (outcome.error.code !== 'interrupted' && outcome.error.code !== 'outcome_unknown')
        delete state.removals[outcome.name];
    }
  });
  return outcomes;
}
