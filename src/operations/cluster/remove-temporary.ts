/** Cleanup for the clusters that belt creates for its own use, whose data nobody needs. */
import { machineKey } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import { sweep } from '../../provision/fleet.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** How long the cleanup of a temporary cluster may take, ms. It ignores the first Ctrl-C. */
export const CLEANUP_MS = 900_000;

/**
 * Destroys the cluster's machines without asking, and throws if one remains. `removeCluster` would first inspect
 * machines that may never answer, and refuses if the driver cannot list.
 */
export async function destroyTemporaryMachines(ws: Workspace, driverName: string, title: string): Promise<void> {
  const driver = await ws.driver(driverName);
  if (!driver.abilities.destroys) return;

  await ws.change(async ({ store, tag }) => {
    const listed = (await sweep([driver], tag, ws.signal)).flatMap(({ machines }) => machines);
    const all = new Map([...Object.values(store.state.machines), ...listed].map((one) => [machineKey(one), one]));
    // A killed command leaves an open order. Its listed machines are accounted for, and must not be waited for.
    await store.change(({ orders }) => {
      for (const order of Object.values(orders))
        order.machines = order.machines.filter(({ name }) => !listed.some((one) => one.name === name));
    });

    ws.grants.add([...all.values()].map(destroyMachine), 'own');
    const outcomes = await ws.during('remove', title, all.size, () => destroyMachines(store, [...all.values()], ws));
    const error = outcomeError(outcomes, 'removed');
    if (error !== null) throw error;
  });
}
