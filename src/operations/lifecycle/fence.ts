/**
 * The fence. Whatever starts a successor for a machine that may still run calls it first: unreachable is not dead.
 * It powers machines off and never destroys one. What it cannot do now, the deferred work finishes.
 */
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import {
  decideFence,
  describeUnfenced,
  type FenceLists,
  type FencePlan,
  NO_FENCE,
  type UnfencedMachine,
} from '../../planning/lifecycle/fence.ts';
import { deferredKey, fencedNodes, newLostMachine } from '../../planning/machines/deferred.ts';
import type { FencedNode, PendingReplacement } from '../../state/deferred-entry.ts';
import { noteDeferred, readDeferred, setMachinesAside } from '../../workspace/deferred-work.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { listFor, noteFenced, notePoweredOff } from '../deferred/fenced-nodes.ts';
import { powerOffMachines } from '../deferred/power-off.ts';

/** How long a plan waits for the clouds' lists, ms. */
const LIST_MS = 12_000;

/** Says which machines are gone or off, and which belt can power off. Lists their clouds unless `lists` are given. */
export async function planFence(
  ws: WorkspaceView,
  machines: readonly Machine[],
  lists?: FenceLists,
): Promise<FencePlan> {
  if (machines.length === 0) return NO_FENCE;
  return decideFence(machines, lists === undefined ? await listFor(ws, machines, LIST_MS) : lists);
}

/** Returns the machines that are off now, and warns of those that may still run. */
async function powerOff(
  ws: WorkspaceView,
  plan: FencePlan,
): Promise<{ readonly off: readonly Machine[]; readonly unfenced: UnfencedMachine[] }> {
  const outcomes = await powerOffMachines(ws, plan.powerOff);
  const failed: UnfencedMachine[] = [];
  for (const machine of plan.powerOff) {
    const outcome = outcomes.get(machine);
    if (outcome?.ok) continue;

    failed.push({ machine, why: 'failed' });
    const cause = outcome === undefined ? '' : ` ${outcome.error.message}`;
    ws.tell('deferred', `${describeUnfenced(failed.slice(-1)).join()}${cause}`);
  }
  return { off: plan.powerOff.filter((one) => outcomes.get(one)?.ok), unfenced: [...plan.unfenced, ...failed] };
}

const existing = ({ off, powerOff, unfenced }: FencePlan): Machine[] => [
  ...off,
  ...powerOff,
  ...unfenced.map(({ machine }) => machine),
];

/**
 * Powers off machines that stay in the inventory, and returns those that may still run. With `superseded` data, a
 * machine stays fenced until it is destroyed or taken back. The caller's lease shares the record.
 */
export async function fenceMachines(
  ws: WorkspaceView,
  plan: FencePlan,
  { superseded = [] }: { readonly superseded?: readonly string[] } = {},
): Promise<UnfencedMachine[]> {
  const earlier = fencedNodes(readDeferred(ws));
  const entries = existing(plan).map((machine): FencedNode => {
    const before = earlier.find((one) => isSameMachine(one.machine, machine))?.superseded ?? [];
    return {
      kind: 'node',
      machine: { ...machine, tags: { ...machine.tags } },
      state: plan.off.includes(machine) ? 'off' : 'running',
      superseded: [...new Set([...before, ...superseded])],
      changedAt: ws.ports.now(),
    };
  });
  // The record comes first, so that the deferred work finishes an interrupted fence.
  const hasWork = (one: FencedNode): boolean =>
    one.superseded.length > 0 || (one.state === 'running' && one.machine.driver !== 'generic');
  for (const [state, same] of Map.groupBy(entries.filter(hasWork), (one) => one.state)) noteFenced(ws, same, state);

  const { off, unfenced } = await powerOff(ws, plan);
  notePoweredOff(
    ws,
    entries.filter(({ machine }) => off.some((one) => isSameMachine(one, machine))),
  );
  return unfenced;
}

/**
 * Like {@link fenceMachines}, for machines whose successors take their names. They leave the inventory, and are the
 * lost machines `NAME-lost` from then on. The cluster must not be locked.
 */
export async function fenceAndSetAside(
  ws: Workspace,
  plan: FencePlan,
  replacementOf: (name: string) => PendingReplacement | null = () => null,
): Promise<UnfencedMachine[]> {
  const entries = await ws.change(async ({ store }) => {
    const lost = existing(plan).map((machine) => ({
      ...newLostMachine(machine, store.state.hostKeys[machine.name], ws.ports.now()),
      replacement: replacementOf(machine.name),
    }));
    await setMachinesAside(ws, store, lost);
    return lost;
  });

  const { off, unfenced } = await powerOff(ws.with({ listsLost: true }), plan);
  const stopped = new Set([...plan.off, ...off].map((one) => deferredKey(newLostMachine(one, undefined, 0))));
  noteDeferred(
    ws,
    entries.filter((one) => stopped.has(deferredKey(one))).map((one) => ({ ...one, state: 'dormant' })),
  );
  return unfenced;
}
