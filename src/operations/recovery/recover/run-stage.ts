/** Hands each stage of `belt recover` to the operation that has its repair. In a dry run, those throw `DryRun`. */
import type { BeltError } from '../../../errors.ts';
import { outcomeError } from '../../../machines/outcome-error.ts';
import type { EngineFinding } from '../../../planning/engines/findings.ts';
import { namesOf, nodesIn } from '../../../planning/recovery/recover/facts.ts';
import type { Stage, StageOf } from '../../../planning/recovery/recover/plan.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { restoreLostCopy } from '../lost-data.ts';
import { rebuildAndRelocate, relocationFailure } from '../relocate/relocate-swarm.ts';
import type { VolumeOutcome } from '../volume-outcome.ts';
import { addOperatorAccess, admitOperator } from '../operator-access.ts';
import { type RestoreRequest, resumedRequest } from '../restore/request.ts';
import { restoreFromBackup } from '../restore/restore-cluster.ts';
import { volumeFailure } from '../volume-outcome.ts';
import { finishDeferred } from '../../deferred/finish-deferred.ts';
import { LostMachineAccess } from '../../deferred/open-lost.ts';
import { fixEngines } from '../../doctor/fix-engines.ts';
import { bootstrapMachines, renewMachines } from '../../machines/bootstrap-machines.ts';
import { powerMachines } from '../../machines/power-machines.ts';
import { recreateWorkers } from './lost-workers.ts';
import type { ObservedRecovery } from './observe-recovery.ts';
import type { RecoverRequest } from './request.ts';
import { abandonMachines, restartHung } from './hung-machines.ts';
import { backUp } from './protection.ts';
import { resumeGroups } from '../../groups/manage-groups.ts';
import { plannedIdOf } from '../../../planning/recovery/planned-backup.ts';
import { reinstallController } from './lost-controller.ts';

export interface StageResult {
  /** What did not succeed. The next observation shows whether it matters. */
  readonly failure?: BeltError | null;
  /** Why this computer could not take the backup. The schedule may still succeed. */
  readonly backupFailure?: BeltError | null;
  readonly volumes?: readonly VolumeOutcome[];
  /** The findings that the repair loop has left, with the repairs that it had not tried. */
  readonly remaining?: readonly EngineFinding[];
}

export interface StageContext {
  readonly facts: ObservedRecovery;
  readonly request: RecoverRequest;
}

function restoreRequest({ rules, resume }: StageOf<'restore'>, { facts, request }: StageContext): RestoreRequest {
  const { backups, onto, allowFrom, timeoutMs } = request;
  const isMoving = facts.nodes.length === 0 || rules.length > 0;
  const create = onto === undefined && (isMoving || facts.nodes.some(({ condition }) => condition === 'gone'));
  const fresh = {
    ...backups,
    id: 'latest',
    managers: [],
    withoutServices: false,
    create,
    onto,
    relocate: rules,
    timeoutMs,
  };
  if (resume === null) return { ...fresh, allowFrom };

  const resumed = resumedRequest(resume);
  const location = backups.location ?? resumed.location;
  return { ...fresh, ...resumed, location, allowFrom, ...(rules.length > 0 && { relocate: rules, create: true }) };
}

async function repairAgents(ws: Workspace, stage: StageOf<'agents'>): Promise<StageResult> {
  const expired = namesOf(nodesIn(stage, 'expired'));
  const stopped = namesOf(nodesIn(stage, 'no-agent'));
  const options = { anew: false, restartEngine: false, acceptNewHostKey: false };

  const renewed = expired.length === 0 ? [] : await renewMachines(ws, expired);
  const bootstrapped = stopped.length === 0 ? [] : await bootstrapMachines(ws, stopped, options);
  return { failure: outcomeError([...renewed, ...bootstrapped], 'repaired') };
}

async function restoreVolumes(ws: Workspace, { copies }: StageOf<'volumes'>): Promise<StageResult> {
  const lostMachines = new LostMachineAccess(ws);
  const volumes: VolumeOutcome[] = [];
  // A bind mount comes after those that contain it.
  for (const copy of copies.toSorted((a, b) => (a.volume < b.volume ? -1 : 1))) {
    const outcome = await restoreLostCopy(ws.with({}), lostMachines, copy);
    if (outcome !== null) volumes.push(outcome);
  }
  return { volumes, failure: volumeFailure(volumes) };
}

async function rebuild(
  ws: Workspace,
  relocate: readonly string[],
  { facts, request }: StageContext,
): Promise<StageResult> {
  const create = relocate.length > 0 || nodesIn(facts, 'gone', 'blank').some(({ role }) => role === 'manager');
  const withoutBackups = relocate.length > 0 && request.withoutBackups;
  const allowSplitBrain = request.allowSplitBrain === true;
  const result = await rebuildAndRelocate(ws, {
    managers: [],
    create,
    force: false,
    relocate,
    withoutBackups,
    allowSplitBrain,
  });
  return { volumes: result.volumes, failure: relocationFailure(result) };
}

export async function runStage(ws: Workspace, stage: Stage, context: StageContext): Promise<StageResult> {
  switch (stage.kind) {
    case 'access':
      await addOperatorAccess(ws, stage.sources, { isDetected: context.request.allowFrom === undefined });
      await admitOperator(ws.with({}));
      return {};
    case 'stop':
      await finishDeferred(ws, 'patient');
      return {};
    case 'start': {
      const outcomes = await powerMachines(ws, 'start', namesOf(stage.nodes), { force: false, drain: false });
      return { failure: outcomeError(outcomes, 'started') };
    }
    case 'agents':
      return repairAgents(ws, stage);
    case 'restart':
      return { failure: await restartHung(ws, namesOf(stage.nodes)) };
    case 'abandon':
      await abandonMachines(ws, namesOf(stage.nodes));
      return {};
    case 'resume':
      await resumeGroups(ws, stage.groups, 'the cluster has recovered');
      return {};
    case 'controller':
      await reinstallController(ws, context.request.backups);
      return {};
    case 'backup':
      return { backupFailure: await backUp(ws, context.facts.protection) };
    case 'engines':
      return { remaining: await fixEngines(ws, [], stage.findings) };
    case 'rebuild':
      return rebuild(ws, [], context);
    case 'workers':
      await recreateWorkers(ws, context.facts, stage.nodes);
      return {};
    case 'volumes':
      return restoreVolumes(ws, stage);
    case 'relocate':
      return rebuild(ws, stage.rules, context);
    case 'restore':
      return restoreFromBackup(ws, {
        ...restoreRequest(stage, context),
        ...(context.request.allowSplitBrain && { allowSplitBrain: true }),
        plannedId: plannedIdOf(ws.choice.plannedBackups),
      });
  }
}
