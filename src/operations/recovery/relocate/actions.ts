/** What the phases of a relocation do. They run under the lease, so that the controller does not heal the same nodes. */
import { driverIn } from '../../../planning/groups/providers.ts';
import { lostMachines } from '../../../planning/machines/deferred.ts';
import { reservationsIn } from '../../../planning/recovery/relocate-orders.ts';
import type { VolumeCopy } from '../../../planning/volumes/restore.ts';
import type { PendingReplacement } from '../../../state/deferred-entry.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { noteDeferred, readDeferred, shareDeferred } from '../../../workspace/deferred-work.ts';
import { withLeasedSwarm } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { readControllerSetup } from '../../controller/ensure-controller.ts';
import { installController, updateController } from '../../controller/install-controller.ts';
import type { LostMachineAccess } from '../../deferred/open-lost.ts';
import { declareLost } from '../relocate-machines.ts';
import type { VolumeOutcome } from '../volume-outcome.ts';
import { followRelocation } from '../follow-relocation.ts';
import { requireBackups, restoreLostCopy } from '../lost-data.ts';
import { findRunning, type SwarmMove } from './plan-move.ts';
import type { RecoveryContext } from '../shared-phases.ts';
import { RESUME_MS } from '../../../swarm/records/journal.ts';
import { notePendingNodes } from '../../../swarm/records/pending-nodes.ts';
import { finishAdmissions } from '../../lifecycle/finish-admissions.ts';
import { afterNodesChanged } from '../../lifecycle/nodes-changed.ts';
import { fenceMachines, planFence } from '../../lifecycle/fence.ts';
import { finishMarks, startGeneration } from '../../lifecycle/start-generation.ts';

export interface Relocating extends RecoveryContext {
  /** In the stage `settle`, it has only the replacements that have joined. */
  readonly move: SwarmMove;
  readonly lostMachines: LostMachineAccess;
  readonly volumes: VolumeOutcome[];
}

/** A new workspace reads the machines and the settings again. */
const withManagers = <T>({ ws }: Relocating, act: (current: Workspace, swarm: Swarm) => Promise<T>): Promise<T> =>
  withLeasedSwarm(ws.with({}), act);

/** The entries of the lost machines record what a rerun has left to do. */
function noteProgress(ws: Workspace, name: string, change: (pending: PendingReplacement) => PendingReplacement): void {
  for (const entry of lostMachines(readDeferred(ws)))
    if (entry.machine.name === name && entry.replacement !== null)
      noteDeferred(ws, [{ ...entry, replacement: change(entry.replacement) }]);
}

export function openBackups({ ws, move }: Relocating): Promise<void> {
  const rules = new Set([...move.replacements.values()].flatMap((one) => one.rules));
  return requireBackups(ws, [...rules]);
}

/** The new machines are its mark in the cloud. It works without quorum. */
export async function beginGeneration({ ws, move }: Relocating): Promise<void> {
  const { moves, misplaced } = move.relocation;
  const reserved = reservationsIn(ws.cluster().state.orders);
  // A rerun keeps the generation of its orders.
  if (misplaced.length === 0 && reserved.some(({ name }) => moves.some((one) => one.name === name))) return;

  await startGeneration(ws, { managers: [], hasAliases: true });
}

/** After a rebuild, the lost managers may be a majority that returns with its controller. */
export function beginGenerationIfRebuilt(context: Relocating): Promise<void> {
  return withManagers(context, async (ws, swarm) => {
    if ((await swarm.survey()).epoch === 0) return;

    await beginGeneration({ ...context, ws });
    await finishMarks(ws, swarm);
  });
}

export const findReturned = (context: Relocating, names: readonly string[]): Promise<string[]> =>
  withManagers(context, async (ws, swarm) => (await findRunning(ws, swarm, names)).running);

export const declareNodesLost = ({ ws, move }: Relocating): Promise<void> =>
  declareLost(ws, move.relocation, (name) => move.replacements.get(name) ?? null);

/** Status prints the rules of the last attempt. */
export function shareProgress(context: Relocating): Promise<void> {
  return withManagers(context, async (ws, swarm) => {
    const { replacements } = context.move;
    for (const [name, { rules }] of replacements)
      noteProgress(ws, name, (pending) => (pending.isDone ? pending : { ...pending, rules }));
    await shareDeferred(ws, swarm);
    await notePendingNodes(swarm, replacements, RESUME_MS);
  });
}

/** A lost manager that returns before its removal can win an election, and could then not remove the others. */
export function leadElsewhere(context: Relocating): Promise<void> {
  return withManagers(context, async (_ws, swarm) => {
    const { leader, reachable } = await swarm.survey();
    const isMoving = (name: string | null): boolean => context.move.relocation.moves.some((one) => one.name === name);
    const successor = reachable.find((name) => !isMoving(name));
    if (!isMoving(leader) || successor === undefined) return;

    await swarm.cluster('nodes.lead', { node: successor });
    swarm.forgetSurvey();
  });
}

/** The clouds are asked again, because the order of the replacements has taken time. */
export async function fenceLost({ ws, move }: Relocating, names: readonly string[]): Promise<void> {
  const machines = move.relocation.lost.filter(({ name }) => names.includes(name));
  await fenceMachines(ws, await planFence(ws, machines));
}

export const finishNodes = ({ ws }: Relocating): Promise<void> => finishAdmissions(ws.with({}));

export const replaceRegions = (context: Relocating): Promise<void> =>
  withManagers(context, (ws, swarm) => followRelocation(ws, swarm, context.move.relocation));

export async function bringBack(context: Relocating, { volume, node }: VolumeCopy): Promise<void> {
  const ws = context.ws.with({});
  const outcome = await restoreLostCopy(ws, context.lostMachines, { volume, node });
  if (outcome !== null) context.volumes.push(outcome);
  if (outcome?.status !== 'failed')
    noteProgress(ws, node, (pending) => ({ ...pending, volumes: pending.volumes.filter((one) => one !== volume) }));
  await withLeasedSwarm(ws, shareDeferred);
}

export const followNodes = (context: Relocating): Promise<void> => withManagers(context, afterNodesChanged);

/** An earlier release's controller would destroy a lost machine as a duplicate. Another cloud requires credentials. */
export async function refreshController(context: Relocating): Promise<void> {
  const ws = context.ws.with({});
  const { moves } = context.move.relocation;
  const setup = await readControllerSetup(ws);
  if (setup === null) return;

  const hasNewCloud = moves.some(({ datacenter, to }) => driverIn(datacenter) !== driverIn(to));
  if (hasNewCloud && setup.heals) await installController(ws, { heals: true });
  else await updateController(ws);
}

export async function endRelocation({ ws, move, findings, volumes }: Relocating): Promise<void> {
  if (findings.failures.length > 0) return;

  for (const name of move.replacements.keys())
    if (!volumes.some(({ node, status }) => node === name && status === 'failed'))
      noteProgress(ws, name, (pending) => ({ ...pending, isDone: true }));
}
