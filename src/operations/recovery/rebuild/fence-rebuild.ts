/** The managers that a rebuild leaves behind may be cut off rather than dead, and have a quorum of their own. */
import { type Command, cmd } from '../../../hint.ts';
import type { Machine } from '../../../machines/machine.ts';
import type { FenceLists } from '../../../planning/lifecycle/fence.ts';
import type { Succession } from '../../../planning/lifecycle/succession.ts';
import type { RebuildPlan } from '../../../planning/recovery/rebuild-plan.ts';
import { relocateFlags } from '../../../planning/recovery/relocate-regions.ts';
import type { RecoveryScope } from '../../../planning/recovery/witnesses.ts';
import type { Actions } from '../../../planning/steps/step.ts';
import { compressNames } from '../../../range/compress.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { ANSWER_MS } from '../../../workspace/silence-watch.ts';
import type { Workspace, WorkspaceView } from '../../../workspace/workspace.ts';
import { fenceMachines } from '../../lifecycle/fence.ts';
import { finishMarks, startGeneration } from '../../lifecycle/start-generation.ts';
import { planSuccession } from '../../lifecycle/succession.ts';
import { askWitnesses } from '../ask-witnesses.ts';
import { breakLostLease } from '../lost-lease.ts';
import type { DecidedRebuild, RebuildChoice } from './decide-rebuild.ts';

function machinesOf(ws: WorkspaceView, names: readonly string[]): Machine[] {
  const { machines } = ws.cluster().state;
  return names.flatMap((name) => machines[name] ?? []);
}

const survivorsOf = (ws: WorkspaceView, { survivors }: RebuildPlan): Machine[] =>
  machinesOf(
    ws,
    survivors.map(({ machine }) => machine),
  );

/** The survivor may have missed a promotion, so the voters that the folder knows count too. */
export function planRebuildFence(
  ws: WorkspaceView,
  { plan, input }: DecidedRebuild,
  lists: FenceLists | undefined,
): Promise<Succession> {
  const members = plan.survivor.raft.members.filter(({ voter }) => voter);
  const voters = [...new Set([...members, ...input.survey.voters].map(({ name }) => name))];
  // A machine that was recreated under a manager's name has no agent yet, and is no part of the former side.
  const isFormer = (name: string): boolean =>
    voters.includes(name) && input.machines.has(name) && !plan.gone.includes(name);
  // A manager that answers with a wrong certificate is judged by the witnesses.
  const silent = input.answers.flatMap(({ machine, health, wrong }) =>
    health === null && !wrong && isFormer(machine) ? machine : [],
  );
  return planSuccession(ws, { former: machinesOf(ws, silent), voters, marked: survivorsOf(ws, plan), lists });
}

export function rebuildCommand(
  request: RebuildChoice & { readonly relocate?: readonly string[] | undefined },
): Command {
  const { from, managers, create, force, relocate = [] } = request;
  const words: string[] = [];
  if (from !== undefined) words.push('--from', from);
  if (managers.length > 0) words.push('--managers', compressNames(managers));
  if (typeof create === 'string') words.push(`--create=${create}`);
  else if (create || relocate.length > 0) words.push('--create');
  if (force) words.push('--force');
  return cmd`belt swarm rebuild ${words} ${relocateFlags(relocate)}`;
}

interface Fencing {
  readonly plan: RebuildPlan;
  readonly succession: Succession;
  readonly hasAliases: boolean | undefined;
  readonly scope: RecoveryScope;
}

/** The fence takes time, in which the managers that it could not stop may have returned. Throws `refused` then. */
async function refuseReturnedLeader(ws: Workspace, swarm: Swarm, { plan, scope }: Fencing): Promise<void> {
  const names = plan.survivors.map(({ machine }) => machine);
  const answers = await swarm.healths(names, ANSWER_MS);
  try {
    await askWitnesses(ws, swarm, { answers, fleet: null, newestBackupAt: 0 }, scope);
  } catch (error) {
    // The mark would otherwise keep the running swarm from changing anything.
    swarm.forgetSurvey();
    await finishMarks(ws, swarm, { clouds: false });
    throw error;
  }
}

/** The marks precede the power-off, which takes time and can fail. The destination's mark requires the new quorum. */
export function withFence(ws: Workspace, swarm: Swarm, actions: Actions, fencing: Fencing): Actions {
  const { plan, succession, hasAliases } = fencing;
  const fence = async (): Promise<void> => {
    await startGeneration(ws, { managers: survivorsOf(ws, plan), hasAliases });
    await fenceMachines(ws, succession.fence);
  };

  return {
    ...actions,
    stop: fence,
    rebuild: async (step, reportFailure) => {
      if (succession.fence.powerOff.length === 0) await fence();
      await refuseReturnedLeader(ws, swarm, fencing);
      await actions.rebuild?.(step, reportFailure);
      await Promise.all([
        finishMarks(ws, swarm, { clouds: false }),
        breakLostLease(swarm, [...plan.absent, ...plan.gone]),
      ]);
    },
  };
}
