/** Keeps lost machines out of a driver's lists, and tells the driver which names they still have. */
import type { Machine } from '../machines/machine.ts';
import { lostTest } from '../planning/machines/deferred.ts';
import type { LostMachine } from '../state/deferred-entry.ts';
import type { ClusterState } from '../state/state.ts';
import { type Driver, ListedInPart } from './driver.ts';

interface Known {
  /** Is read for every call, because a recovery declares machines lost while its drivers are open. */
  readonly lost: () => readonly LostMachine[];
  readonly recorded: () => ClusterState['machines'];
}

export function hideLost(driver: Driver, known: Known): Driver {
  const own = (): LostMachine[] => known.lost().filter(({ machine }) => machine.driver === driver.name);
  const withoutLost = (machines: readonly Machine[]): Machine[] => {
    const lost = own();
    if (lost.length === 0) return [...machines];
    const isLost = lostTest(lost, known.recorded());
    return machines.filter((machine) => !isLost(machine));
  };

  return {
    ...driver,
    create: (order, signal) => {
      const takenNames = own().map(({ machine }) => machine.name);
      return driver.create(takenNames.length === 0 ? order : { ...order, takenNames }, signal);
    },
    list: (cluster, signal, scope) =>
      driver.list(cluster, signal, scope).then(withoutLost, (error: unknown) => {
        throw error instanceof ListedInPart ? new ListedInPart(withoutLost(error.machines), error.regions) : error;
      }),
  };
}
