/**
 * The fence. Whatever starts a successor for a machine that may still run calls it first: unreachable is not dead.
 * It powers machines off and never destroys one. What it cannot do now, the deferred work finishes.
 */
import { BeltError } from '../../errors.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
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
import { fencedNodes, lostMachines, newLostMachine } from '../../planning/machines/deferred.ts';
import type { FencedNode, LostMachine, PendingReplacement } from '../../state/deferred-entry.ts';
import { noteDeferred, readDeferred, replaceDeferred, setMachinesAside } from '../../workspace/deferred-work.ts';
import type { Question } from '../../workspace/listener.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { listFor, noteOff, reportPoweredOff } from '../deferred/fenced-nodes.ts';
import { powerOffMachines } from '../deferred/power-off.ts';

/** How long a plan waits for the clouds' lists, ms. */
export const LIST_MS = 12_000;

/** The grant of a plan that has asked about a copy beside its running original. */
export const DATA_LOSS = 'data_loss';

export const isLossAccepted = (ws: WorkspaceView): boolean =>
  ws.choice.allowDataLoss === true || ws.grants.covers(DATA_LOSS, []);

/** The machines that a command has failed to power off, by its grants, so that it waits for each only once. */
const failures = new WeakMap<object, Machine[]>();

/** A question that only a person or a flag answers. With `--yes`, nobody is asked, so it throws `protected`. */
export function decision(
  ws: WorkspaceView,
  question: Required<Pick<Question, 'code' | 'message' | 'instead'>>,
): Question {
  if (ws.listener.confirmsInAdvance !== true) return { ...question, default: false };
  throw new BeltError('protected', `--yes does not confirm this: ${question.message}`, {
    hint: [{ shell: question.instead }],
  });
}

/** Says which machines are gone or off, and which belt can power off. Lists their clouds unless `lists` are given. */
export async function planFence(
  ws: WorkspaceView,
  machines: readonly Machine[],
  lists?: FenceLists,
): Promise<FencePlan> {
  if (machines.length === 0) return NO_FENCE;

  const plan = decideFence(machines, lists === undefined ? await listFor(ws, machines, LIST_MS) : lists);
  const hasFailed = (machine: Machine): boolean =>
    (failures.get(ws.grants) ?? []).some((one) => isSameMachine(one, machine));
  return {
    ...plan,
    powerOff: plan.powerOff.filter((one) => !hasFailed(one)),
    unfenced: [
      ...plan.unfenced,
      ...plan.powerOff.filter(hasFailed).map((machine) => ({ machine, why: 'failed' as const })),
    ],
  };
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
    failures.set(ws.grants, [...(failures.get(ws.grants) ?? []), machine]);
    const cause = outcome === undefined ? '' : ` ${outcome.error.message}`;
    ws.tell('deferred', `${describeUnfenced(failed.slice(-1)).join()}${cause}`);
  }
  return { off: plan.powerOff.filter((one) => outcomes.get(one)?.ok), unfenced: [...plan.unfenced, ...failed] };
}

const existingIn = ({ off, powerOff, unfenced }: FencePlan): Machine[] => [
  ...off,
  ...powerOff,
  ...unfenced.map(({ machine }) => machine),
];

function nodeEntries(ws: WorkspaceView, plan: FencePlan, superseded: readonly string[]): FencedNode[] {
  const earlier = fencedNodes(readDeferred(ws));
  const recorded = ws.cluster().state.machines;
  return existingIn(plan)
    .filter((machine) => isSameMachine(recorded[machine.name], machine))
    .map((machine) => {
      const before = earlier.find((one) => isSameMachine(one.machine, machine))?.superseded ?? [];
      return {
        kind: 'node',
        machine: { ...machine, tags: { ...machine.tags } },
        state: plan.off.includes(machine) ? 'off' : 'running',
        superseded: [...new Set([...before, ...superseded])],
        changedAt: ws.ports.now(),
      };
    });
}

/** belt can never power off an existing server, so only its data is worth a record. */
const leavesWork = ({ superseded, state, machine }: FencedNode): boolean =>
  superseded.length > 0 || (state === 'running' && !usesOwnServers(machine.driver));

/**
 * Powers the machines off, and returns those that may still run. One with `superseded` data stays fenced until it is
 * destroyed or taken back, as a lost machine does. The caller's lease shares the record.
 */
export async function fenceMachines(
  ws: WorkspaceView,
  plan: FencePlan,
  { superseded = [] }: { readonly superseded?: readonly string[] } = {},
): Promise<UnfencedMachine[]> {
  // The record comes first, so that the deferred work finishes an interrupted fence.
  const nodes = nodeEntries(ws, plan, superseded);
  replaceDeferred(ws, nodes.filter(leavesWork));

  const { off, unfenced } = await powerOff(ws.with({ listsLost: true }), plan);
  const isOff = ({ machine }: FencedNode | LostMachine): boolean => off.some((one) => isSameMachine(one, machine));
  noteOff(ws, nodes.filter(isOff));
  const lost = lostMachines(readDeferred(ws)).filter(isOff);
  noteDeferred(
    ws,
    lost.map((one) => ({ ...one, state: 'dormant', changedAt: ws.ports.now() })),
  );
  reportPoweredOff(ws, off);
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
  await ws.change(({ store }) => {
    const lost = existingIn(plan).map(
      (machine): LostMachine => ({
        ...newLostMachine(machine, store.state.hostKeys[machine.name], ws.ports.now()),
        state: plan.off.includes(machine) ? 'dormant' : 'lost',
        replacement: replacementOf(machine.name),
      }),
    );
    return setMachinesAside(ws, store, lost);
  });
  return fenceMachines(ws, plan);
}
