/** The machines that a cluster restore replaces may be cut off rather than dead. */
import { cmd } from '../../../hint.ts';
import { mayBeRunning } from '../../../planning/lifecycle/fence.ts';
import type { Succession } from '../../../planning/lifecycle/succession.ts';
import type { MachineFleet } from '../../../planning/machines/fleet.ts';
import { formerManagers } from '../../../planning/recovery/recreate-plan.ts';
import type { ObservedMachines } from '../../../planning/recovery/restore-machines.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { fenceMachines, planFence } from '../../lifecycle/fence.ts';
import { confirmSuccession, planSuccession } from '../../lifecycle/succession.ts';
import type { RegionMove } from '../relocate-machines.ts';
import type { RestoreRequest } from './request.ts';
import type { RestoreSource } from './source.ts';

/** The part of a restore that its fence requires. */
interface Fenced {
  readonly ws: WorkspaceView;
  readonly request: Pick<RestoreRequest, 'allowSplitBrain'>;
  readonly source: RestoreSource;
  readonly observed: { readonly succession: Succession };
}

interface Replaced {
  readonly source: RestoreSource;
  readonly machines: ObservedMachines;
  /** The managers of the restored swarm. */
  readonly successors: readonly string[];
  readonly relocation: RegionMove | null;
  readonly fleet: MachineFleet | null;
}

const restoredNodes = ({ copies }: RestoreSource): string[] =>
  copies.flatMap(({ node, backup }) => (backup === null ? [] : node));

/** The lost machines of a relocation, and the unreachable former managers that the restore does not use again. */
export function planRestoreFence(ws: WorkspaceView, replaced: Replaced): Promise<Succession> {
  const { source, machines, successors, relocation, fleet } = replaced;
  const recorded = ws.cluster().state.machines;
  const lost = relocation?.lost ?? [];
  const known = machines.survey.voters.length > 0 ? machines.survey.voters : formerManagers(source.backup.agents.nodes);
  const voters = known.map(({ name }) => name);

  const isLeftBehind = (name: string): boolean =>
    voters.includes(name) && !successors.includes(name) && !lost.some((one) => one.name === name);
  const silent = machines.answers.flatMap(({ machine, health, wrong }) =>
    health === null && !wrong && isLeftBehind(machine) ? (recorded[machine] ?? []) : [],
  );
  return planSuccession(ws, { former: [...lost, ...silent], voters, restored: restoredNodes(source), lists: fleet });
}

const confirm = (
  { ws, request, source }: Fenced,
  doubts: Pick<Succession, 'runningQuorum' | 'copied'>,
): Promise<void> =>
  confirmSuccession(ws, doubts, {
    allowSplitBrain: request.allowSplitBrain,
    command: cmd`belt ${source.record.resume}`,
  });

export const confirmRestoreFence = (restore: Fenced): Promise<void> => confirm(restore, restore.observed.succession);

/** The clouds are asked again, because the new machines have taken time. A dead API is left to the deferred work. */
export async function fenceFormerMachines(restore: Fenced): Promise<void> {
  const { ws, source, observed } = restore;
  const { fence } = observed.succession;
  const current = fence.powerOff.length === 0 ? fence : await planFence(ws, mayBeRunning(fence));

  const unfenced = (await fenceMachines(ws, current)).map(({ machine }) => machine.name);
  await confirm(restore, {
    runningQuorum: [],
    copied: unfenced.filter((name) => restoredNodes(source).includes(name)),
  });
}
