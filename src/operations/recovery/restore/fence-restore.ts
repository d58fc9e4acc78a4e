/** The machines that a cluster restore replaces may be cut off rather than dead. */
import { BeltError, CONNECT_FAILURE, STILL_RUNNING } from '../../../errors.ts';
import { cmd, RECOVER } from '../../../hint.ts';
import { decideFence, mayBeRunning } from '../../../planning/lifecycle/fence.ts';
import { describeRunningQuorum, reusedQuorum, type Succession } from '../../../planning/lifecycle/succession.ts';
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
  readonly request: Pick<RestoreRequest, 'allowSplitBrain' | 'allowFrom'>;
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

/**
 * A restore cannot power off the former managers that it uses again. Throws `refused` if those that do not answer
 * may be running with a quorum. A refused connection means that no agent runs there.
 */
export function refuseRunningSuccessors(
  source: RestoreSource,
  observed: Pick<Replaced, 'machines' | 'fleet'> & { readonly succession: Succession; readonly isRerun: boolean },
): void {
  // An interrupted run may have left its own managers unreachable.
  if (observed.isRerun) return;
  // New servers have only the names of the former managers.
  if (source.backup.replaced !== undefined) return;

  const { machines, fleet } = observed;
  const { voters } = observed.succession;
  const silent = machines.answers.filter(
    ({ health, wrong, failure }) => health === null && !wrong && failure?.reason !== CONNECT_FAILURE.refused,
  );
  const former = source.backup.machines.filter(
    ({ name }) => voters.includes(name) && silent.some(({ machine }) => machine === name),
  );
  const states = decideFence(former, fleet);
  const quorum = reusedQuorum(states, observed.succession);
  if (machines.allowSplitBrain || quorum.length === 0) return;

  throw new BeltError('refused', describeRunningQuorum(quorum, states).slice(0, -1), {
    reason: STILL_RUNNING,
    hint: {
      commands: [RECOVER],
      text: 'A restore would erase their state. Pass --allow-split-brain to restore onto them anyway.',
    },
  });
}

function confirm(
  { ws, request, source }: Fenced,
  doubts: Pick<Succession, 'fence' | 'runningQuorum' | 'copied'>,
): Promise<void> {
  const { allowSplitBrain, allowFrom } = request;
  // The firewall only changes after the confirmation.
  const access = allowFrom === undefined ? [] : ['--allow-from', allowFrom];
  return confirmSuccession(ws, doubts, { allowSplitBrain, command: cmd`belt ${source.record.resume} ${access}` });
}

export const confirmRestoreFence = (restore: Fenced): Promise<void> => confirm(restore, restore.observed.succession);

/** The clouds are asked again, because the new machines have taken time. A dead API is left to the deferred work. */
export async function fenceFormerMachines(restore: Fenced): Promise<void> {
  const { ws, source, observed } = restore;
  const { fence } = observed.succession;
  const current = fence.powerOff.length === 0 ? fence : await planFence(ws, mayBeRunning(fence));

  const unfenced = (await fenceMachines(ws, current)).map(({ machine }) => machine.name);
  await confirm(restore, {
    fence: current,
    runningQuorum: [],
    copied: unfenced.filter((name) => restoredNodes(source).includes(name)),
  });
}
