/** Restores a cluster that has lost all its managers: observe, plan, ask, and run the stages of phases.ts. */
import { monotonicMs } from '../../../concurrency/clock.ts';
import { BeltError } from '../../../errors.ts';
import type { Report } from '../../../machines/progress.ts';
import { parseRelocations } from '../../../planning/recovery/relocate-regions.ts';
import { planRestore } from '../../../planning/recovery/restore-plan.ts';
import type { Actions } from '../../../planning/steps/step.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import { compressNames } from '../../../range/compress.ts';
import { RestoreWork } from '../../../swarm/recovery/restore.ts';
import { learnDeferred } from '../../../workspace/deferred-work.ts';
import { cacheFacts } from '../../../workspace/facts/learn.ts';
import { propose } from '../../../workspace/propose.ts';
import { type Phase, runPlan, stepsOf } from '../../../workspace/run-plan.ts';
import { withSwarm, withSwarmAccess } from '../../../workspace/swarm-session.ts';
import { withLease } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { ChosenBackup } from '../../backup-store/list-backups.ts';
import { openRecoveryPaths, startRecovery } from '../../machines/recreate-machines.ts';
import { endWithPreview, type Preview } from '../../preview.ts';
import { savedRecords } from '../../resources/copied-records.ts';
import { volumeAccess, withVolumeAccess } from '../../volumes/volume-access.ts';
import { describeBackupAge } from '../relocate/lost-data.ts';
import { recreateFolder, withScratchFolder } from './cluster-from-backup.ts';
import { DataProgress, Findings, type Restore, type SwarmStage } from './context.ts';
import { EarlyTransfers } from './early-transfers.ts';
import {
  answeringMachines,
  forecastOnto,
  type Observation,
  observeRestore,
  observeSurroundings,
  type Surroundings,
} from './observe.ts';
import { addOperatorAccess } from './operator-access.ts';
import { restoreStages } from './phases.ts';
import { planOnto } from './plan-onto.ts';
import { findsManagerAfter, probeEarly, VALID_MS } from '../probe-machines.ts';
import type { RestoreRequest } from './request.ts';
import { readRestoreInputs } from './restore-inputs.ts';
import { fileSource, fullSource, type StateFile } from './source.ts';

/** Everything that is read before the machines are. */
type Opened = Pick<Restore, 'request' | 'source' | 'onto'> & { readonly surroundings: Surroundings };

/**
 * Restores the cluster after confirmation, and returns what the phases have found. Throws `refused` while a manager of
 * the original cluster answers. Safe to rerun with the same backup.
 */
export async function restoreCluster(
  origin: Workspace,
  chosen: ChosenBackup | StateFile,
  request: RestoreRequest,
): Promise<Restore> {
  if (request.create !== false && request.managers.length > 0)
    throw new BeltError('usage', '--create cannot be used with --managers');
  if (parseRelocations(request.relocate ?? []).length > 0 && request.create === false)
    throw new BeltError('usage', '--relocate requires --create');
  if (origin.choice.dryRun)
    endWithPreview(origin, await withScratchFolder(origin, (scratch) => preview(scratch, chosen, request)));

  const opened = await open(origin, chosen, request);
  if (opened.onto !== null) {
    const forecast = planned(origin.with({}), opened, forecastOnto(opened.onto, opened.surroundings));
    for (const note of opened.onto.notes) origin.tell('backup_note', note);
    await confirm(forecast);
    await runStage(forecast, restoreStages(forecast).servers);
  }

  // A new workspace reads the settings again, which the folder and the servers have changed.
  const ws = origin.with({});
  const restore = { ...(await restoreSwarm(ws, opened)), ws };
  const stages = restoreStages(restore);
  await runStage(restore, stages.records);
  if (stages.lateData.length > 0) await withLease(ws, (leased) => runLateData({ ...restore, ws: leased }, stages));
  await runStage({ ...restore, ws: origin.with({}) }, stages.finish);
  return restore;
}

/** Reads the backup, and recreates the cluster's folder from it if that is lost. */
async function open(origin: Workspace, chosen: ChosenBackup | StateFile, request: RestoreRequest): Promise<Opened> {
  if (!('entry' in chosen) && request.onto !== undefined)
    throw new BeltError('usage', '--onto requires a backup of belt backup create', {
      hint: 'Add the servers as machines, and specify the managers with --managers.',
    });

  const state = 'entry' in chosen ? await readRestoreInputs(origin, chosen, request) : chosen;
  await recreateFolder(origin, state, request);
  if (state.backup.agents.clusterId === origin.cluster().tag.clusterId) {
    if ('entry' in state) await learnDeferred(origin, savedRecords(state.setup.records));
    if (request.allowFrom !== undefined) await addOperatorAccess(origin.with({}), request.allowFrom);
  }

  const ws = origin.with({});
  const onto = 'entry' in state && request.onto !== undefined ? await planOnto(ws, request, state) : null;
  const source = await ('entry' in state
    ? fullSource(ws, onto?.inputs ?? state, request)
    : fileSource(ws, state, request));
  return { request, source, onto, surroundings: await observeSurroundings(ws, source) };
}

function planned(ws: Workspace, { request, source, onto }: Opened, observed: Observation): Restore {
  const plan = planRestore(source, observed);
  return { ws, request, source, onto, observed, plan, data: new DataProgress(), findings: new Findings() };
}

async function preview(
  scratch: Workspace,
  chosen: ChosenBackup | StateFile,
  request: RestoreRequest,
): Promise<Preview> {
  const opened = await open(scratch, chosen, request);
  const { onto, source, surroundings } = opened;
  const ws = scratch.with({});
  const restore = planned(ws, opened, onto ? forecastOnto(onto, surroundings) : await observeRestore(ws, opened));

  ws.tell('backup_note', `Using ${source.label}`);
  reportMove(restore);
  return {
    steps: Object.values(restoreStages(restore)).flatMap((phases) => stepsOf(phases)),
    warnings: [...restore.plan.verdict.warnings, ...(onto?.notes ?? []), ...source.notes],
  };
}

/** Prints where the machines go, whom they admit, and how old the data of those that move is. */
function reportMove({ ws, plan, observed }: Restore): void {
  const moved = new Set(observed.recreation?.relocation?.moves.map(({ name }) => name));
  const ages = plan.copies
    .filter(({ node, backup, isRequired }) => moved.has(node) && (backup !== null || isRequired))
    .map((copy) => describeBackupAge({ ...copy, savedAt: copy.backup?.savedAt ?? null }, ws.ports.now()));
  for (const note of [...observed.notes, ...ages]) ws.tell('relocation', note);
}

/** The doubts are reported on their own, because `--yes` prints no prompt. */
async function confirm({ ws, plan, source, observed }: Restore): Promise<void> {
  const { clusterName, takenAt } = plan.backup.agents;
  const items: string[] = [];
  if (observed.order !== null) items.push(`First ${observed.order}.`);
  if (plan.servers.length > 0) items.push('The servers replace the former machines, which belt forgets.');
  items.push(`Restore the backup of ${takenAt} on ${plan.target.name}.`);
  items.push('Changes since the backup will be lost, and the join tokens will change.');

  const copies = plan.copies.filter(({ backup }) => backup !== null).map(({ volume, node }) => `${volume} on ${node}`);
  if (copies.length > 0)
    items.push(`Volumes are restored unless a node still has their current data: ${listSome(copies)}.`);

  const doubts = plan.verdict.warnings;
  for (const doubt of doubts) ws.tell('recovery_unverified', doubt);
  const question = `Restore cluster ${clusterName}${doubts.length > 0 ? ', although it may still be running' : ''}?`;
  const list = [...items, ...source.notes].map((item) => `  - ${item}`);
  await ws.ask({ code: 'restore', message: ['Planned changes:', ...list, question].join('\n'), default: false });
}

/** The caller holds the lease if the stage requires it. */
function runStage<Context extends Pick<Restore, 'ws'>>(
  context: Context,
  phases: readonly Phase<Context>[],
  report: Report = () => undefined,
): Promise<void> {
  return runPlan(context.ws, { phases, context, report, managers: null, journal: 'caller', withoutLease: true });
}

/** Observes, asks, and runs the stages that require the lease, if the managers of an earlier run can grant one. */
async function restoreSwarm(ws: Workspace, opened: Opened): Promise<Restore> {
  // The request for the lease waits for the lost managers too.
  const probing = probeEarly(ws);
  const run = async (leased: Workspace): Promise<Restore> => {
    const { agents, folder } = opened.source.backup;
    if (agents.clusterId === leased.cluster().tag.clusterId) await cacheFacts(leased, folder?.facts ?? {});

    const restore = planned(leased, opened, await observeRestore(leased, opened, probing));
    if (opened.onto === null) await confirmWhileLost(restore, opened);

    const stages = restoreStages(restore);
    await runStage(restore, stages.begin);
    propose(leased, stepsOf(stages.swarm));
    await runSwarmStage(restore, stages.swarm);
    return restore;
  };

  try {
    return await withLease(ws, run, { allowWithoutQuorum: true });
  } finally {
    await probing;
  }
}

/** A manager may return during the prompt. Observing again refuses it, and accepts those of an interrupted restore. */
async function confirmWhileLost(restore: Restore, opened: Opened): Promise<void> {
  const { ws } = restore;
  reportMove(restore);
  const askedAt = monotonicMs();
  await confirm(restore);

  const waitedMs = monotonicMs() - askedAt;
  const cluster = ws.cluster();
  if (await withSwarm(ws, cluster, (swarm) => findsManagerAfter(waitedMs, swarm, cluster.state.machines)))
    await observeRestore(ws, opened);

  const lost = waitedMs > VALID_MS ? (restore.observed.recreation?.relocation?.lost ?? []) : [];
  const returned = await answeringMachines(
    ws,
    lost.map(({ name }) => name),
  );
  if (returned.length > 0)
    throw new BeltError('locked', `${compressNames(returned)} returned during the prompt`, { hint: { rerun: true } });
}

function runSwarmStage(restore: Restore, phases: readonly Phase<SwarmStage>[]): Promise<void> {
  const { ws, plan, observed } = restore;
  const { backup, target, bare, recreated } = plan;
  return withSwarmAccess(ws, (current, open) =>
    ws.during('restore', 'restoring the swarm', 1, async (report) => {
      // The folder forgets the kind of network with its last manager, and a migration may have followed the backup.
      const access = { ...current, cluster: { ...current.cluster, mesh: backup.agents.mesh !== null } };
      const managers = [target, ...plan.others].map(({ name }) => name);
      await using recovery = startRecovery(ws, { access, open, report, managers }, observed.recreation);
      const session = { ...recovery.context, takesWorkers: plan.verdict.isOverridden };

      const volumes = (signal = access.signal) => volumeAccess({ ...access, signal });
      await using transfers = new EarlyTransfers((name, signal) => volumes(signal).open(name));

      const work = new RestoreWork(plan, backup, bare);
      const actions: Actions = {
        ...work.actions(session),
        open: ({ on }) =>
          openRecoveryPaths(ws, open.store, {
            managers: on.filter((name) => !bare.includes(name)),
            joining: on.filter((name) => bare.includes(name)),
          }),
      };
      // Which volumes are restored depends on what every machine holds.
      const required = plan.copies.length > 0 ? [...new Set([target.name, ...recreated])] : [target.name];

      const stage: SwarmStage = {
        ...restore,
        volumes,
        transfers,
        report: (note) => report({ note }),
        session,
        recovery,
        work,
        actions,
        waitingActions: recovery.around(actions, required),
      };
      await recovery.warnOnFailure(() => runStage(stage, phases, report));
    }),
  );
}

/** The cluster's folder is not locked meanwhile, because a transfer can take hours. */
function runLateData(restore: Restore, { lateData }: ReturnType<typeof restoreStages>): Promise<void> {
  return restore.ws.during('restore', 'restoring data', null, (report) =>
    withVolumeAccess(restore.ws, async (access) => {
      await using transfers = new EarlyTransfers(access.open);
      const stage = { ...restore, volumes: () => access, transfers, report: (note: string) => report({ note }) };
      await runStage(stage, lateData, report);
    }),
  );
}
