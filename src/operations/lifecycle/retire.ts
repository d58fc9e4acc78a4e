/** Destroys machines, and closes the firewalls to their addresses, which the cloud can give to another customer. */
import type { Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import type { StateStore } from '../../state/store.ts';
import { closePaths } from '../../workspace/network/network-plan.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { destroyOrDefer } from '../deferred/remove-lost.ts';

/**
 * What happens to a machine that its cloud cannot destroy now.
 *
 * - `fail`: its outcome is the error, for a caller that tries again.
 * - `defer`: the removal is recorded for later, if its region is down and the swarm continues elsewhere.
 * - `always-defer`: that also holds for the last region, and for a whole provider.
 */
type WhenUnavailable = 'fail' | 'defer' | 'always-defer';

/** A host that belt did not create is only forgotten. */
export async function retireMachines(
  ws: WorkspaceView,
  store: StateStore,
  machines: readonly Machine[],
  whenUnavailable: WhenUnavailable,
): Promise<Outcome[]> {
  const outcomes = await (whenUnavailable === 'fail'
    ? destroyMachines(store, machines, ws)
    : destroyOrDefer(ws, store, machines, { force: whenUnavailable === 'always-defer' }));

  const gone = new Set(outcomes.flatMap(({ name, ok }) => (ok ? name : [])));
  if (!ws.signal.aborted)
    await closePaths(
      ws,
      store,
      machines.filter(({ name }) => gone.has(name)),
    );
  return outcomes;
}

/** Destroys machines that have no record, and may share their name with one that stays. */
export async function destroyStrays(
  ws: WorkspaceView,
  machines: readonly Pick<Machine, 'name' | 'driver' | 'id'>[],
): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  for (const [driver, own] of Map.groupBy(machines, (one) => one.driver)) {
    const ids = own.map(({ id }) => id);
    const destroyed = await (await ws.driver(driver)).destroy(ids, ws.signal);
    outcomes.push(...destroyed.map((outcome, at) => ({ ...outcome, name: own[at]?.name ?? outcome.name })));
  }
  return outcomes;
}
