/**
 * Orders the machines of a relocation while their predecessors still have the names.
 *
 * The folder stores only the order, so the inventory leaves the new machines out, as after an interrupted `create`. The
 * recovery resumes that order once the old machines are declared lost. Until then the cluster is as it was.
 */
import { BeltError, failureIn, isBeltError, TARGET_FULL } from '../../errors.ts';
import { newLostMachine } from '../../planning/machines/deferred.ts';
import { type Reservation, reservationsIn } from '../../planning/recovery/relocate-orders.ts';
import { sweep } from '../../provision/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import { forget } from '../../state/machine-records.ts';
import type { ClusterState, OrderRecord } from '../../state/state.ts';
import { StateStore } from '../../state/store.ts';
import { noteDeferred } from '../../workspace/deferred-work.ts';
import { runPreHooks } from '../../workspace/hooks.ts';
import { isolatedListers } from '../../workspace/provider-outage.ts';
import type { LockedCluster, Workspace } from '../../workspace/workspace.ts';
import { finishDeferred } from '../deferred/finish-deferred.ts';
import { orderFor, orderWithoutHooks } from '../lifecycle/order.ts';
import { batchesOfMoves } from './recreate-machines.ts';
import { dropLostOrders, type RegionMove } from './relocate-machines.ts';

/** A copy of the state without the lost machines. Only its orders for `names` reach the folder, and stay open there. */
function draftOf({ store, files }: LockedCluster, relocation: RegionMove, names: readonly string[]): StateStore {
  const draft = structuredClone(store.state);
  for (const { name } of relocation.lost) forget(draft, name);
  dropLostOrders(draft, relocation.rules);

  const isOwn = ({ machines }: OrderRecord): boolean => machines.some(({ name }) => names.includes(name));
  const keepOrders = (state: ClusterState): void => {
    for (const order of Object.values(draft.orders).filter(isOwn)) state.orders[order.id] ??= structuredClone(order);
    for (const order of Object.values(state.orders).filter(isOwn)) {
      const mayExist = (name: string): boolean =>
        draft.machines[name]?.tags['belt.order'] === order.id ||
        draft.orders[order.id]?.machines.some((one) => one.name === name) === true;
      order.machines = order.machines.filter(({ name }) => mayExist(name));
      if (order.machines.length === 0) delete state.orders[order.id];
    }
  };
  return new StateStore(files.state, draft, () => store.change(keepOrders));
}

/** Throws the cloud's error, such as `driver_capacity`. The machines that it did create serve a rerun. */
export async function orderReplacements(origin: Workspace, relocation: RegionMove): Promise<void> {
  const presumedLost = relocation.lost.map((machine) => newLostMachine(machine, undefined, origin.ports.now()));
  const ws = origin.with({ presumedLost });
  const { machines } = ws.cluster().state;
  const moves = relocation.moves.filter(({ name }) => machines[name] === undefined);
  const names = moves.map(({ name }) => name);
  await runPreHooks(origin, { create: names });

  await origin.change(async (open) => {
    const draft = { ...open, store: draftOf(open, relocation, names) };
    for (const batch of await batchesOfMoves(ws, { ...relocation, moves })) {
      const order = await orderFor(ws, batch);
      const { failure, refused } = await orderWithoutHooks(ws, draft, order, { wait: false });
      await draft.store.flush();
      if (failure === null) continue;

      const created = names.filter((name) => draft.store.state.machines[name] !== undefined);
      if (created.length > 0)
        ws.tell(
          'machines_billed',
          `The replacements of ${compressNames(created)} are billed. A rerun uses or destroys them.`,
        );
      const isFull = refused.some(({ error }) => ['driver_capacity', 'driver_quota'].includes(error.code));
      throw orderFailure(failure, refused.length > 0 ? refused.map(({ name }) => name) : order[0].names, { isFull });
    }
  });
}

function orderFailure(cause: BeltError, names: readonly string[], { isFull }: { readonly isFull: boolean }): BeltError {
  const text = `Nothing was declared lost. Rerun the command, with another target if this one cannot take the machines.`;
  const advice = cause.hint?.rerun ? undefined : cause.hint?.text;
  return new BeltError(cause.code, `Failed to recreate ${compressNames(names)}: ${cause.message}`, {
    cause,
    reason: isFull ? TARGET_FULL : undefined,
    hint: { rerun: true, text: [advice ?? [], text].flat().join(' ') },
  });
}

/** Gives up ordered machines that never became part of the inventory. They have neither keys nor data. */
export async function cancelReplacements(origin: Workspace, unused: readonly Reservation[]): Promise<void> {
  if (unused.length === 0) return;

  const drivers = [...new Set(unused.map(({ driver }) => driver))];
  const ws = origin.with({ drivers });
  const sweeps = await sweep(await isolatedListers(ws, drivers), ws.cluster().tag, ws.signal).catch(failureIn);
  const isUnused = (name: string, id: string | undefined): boolean =>
    unused.some((one) => one.name === name && one.order === id);
  const listed = isBeltError(sweeps) ? [] : sweeps.flatMap(({ machines }) => machines);
  const found = listed.filter(({ name, tags }) => isUnused(name, tags['belt.order']));

  noteDeferred(
    ws,
    found.map((machine) => ({ ...newLostMachine(machine, undefined, ws.ports.now()), state: 'removing' })),
  );
  await ws.change(({ store }) =>
    store.change(({ orders }) => {
      for (const order of Object.values(orders)) {
        order.machines = order.machines.filter(({ name }) => !isUnused(name, order.id));
        if (order.machines.length === 0) delete orders[order.id];
      }
    }),
  );

  const unlisted = unused.filter(({ name }) => !found.some((machine) => machine.name === name));
  for (const [place, same] of Map.groupBy(unlisted, (one) => one.place)) {
    const names = compressNames(same.map(({ name }) => name));
    ws.tell('left_behind', `An earlier attempt may have created ${names} in ${place}. Run belt doctor to find out.`);
  }
  if (found.length === 0) return;

  const names = compressNames(found.map(({ name }) => name));
  ws.tell('relocation', `The replacements of ${names} were never used. belt destroys them under the names NAME-lost.`);
  await finishDeferred(ws, 'brief');
}

/** Cancels the replacements of `names`, or of all machines, because their predecessors stay. Only warns if it fails. */
export async function cancelUnneeded(ws: Workspace, names?: readonly string[]): Promise<void> {
  if (ws.choice.dryRun === true) return;

  const { state } = ws.cluster();
  const hasPredecessor = ({ name, order }: Reservation): boolean =>
    state.machines[name] !== undefined && state.machines[name].tags['belt.order'] !== order;
  const unused = reservationsIn(state.orders).filter(
    (one) => hasPredecessor(one) && (names?.includes(one.name) ?? true),
  );
  const failure = await cancelReplacements(ws, unused).catch(failureIn);
  if (failure !== undefined)
    ws.tell('left_behind', `Failed to destroy the unused replacements: ${failure.message}. Run belt doctor.`);
}
