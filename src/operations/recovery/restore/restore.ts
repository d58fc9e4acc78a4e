/** Restores a cluster that has lost all its managers: observe, plan, ask, and run the stages of phases.ts. */
import { assert, BeltError } from '../../../errors.ts';
import type { Report } from '../../../machines/progress.ts';
import { guardMissingVolumes } from '../../../planning/recovery/missing-volumes.ts';
import { parseRelocations } from '../../../planning/recovery/relocate-regions.ts';
import { planRestore } from '../../../planning/recovery/restore-plan.ts';
import type { Actions } from '../../../planning/steps/step.ts';
import { RestoreWork } from '../../../swarm/recovery/restore.ts';
import { learnDeferred } from '../../../workspace/deferred-work.ts';
import { cacheFacts } from '../../../workspace/facts/learn.ts';
import { withoutGeneration } from '../../../workspace/generation/own-generation.ts';
import { propose } from '../../../workspace/propose.ts';
import { type Phase, runPlan, stepsOf } from '../../../workspace/run-plan.ts';
import { refreshAndProbe, withSilenceWatch } from '../../../workspace/silence-watch.ts';
import { withSwarmAccess } from '../../../workspace/swarm-session.ts';
import { withLease } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { ChosenBackup } from '../../backup-store/list-backups.ts';
import { RestoreLease } from '../../backup-store/restore-lease.ts';
import { LostMachineAccess } from '../../deferred/open-lost.ts';
import { openRecoveryPaths, startRecovery } from '../recreate-machines.ts';
import { endWithPreview, type Preview } from '../../preview.ts';
import { savedRecords } from '../../resources/copied-records.ts';
import { volumeAccess } from '../../volumes/volume-access.ts';
import { recreateFolder, withScratchFolder } from './cluster-from-backup.ts';
import { confirmRestore, reportMove } from './confirm-restore.ts';
import { DataProgress, Findings, type Restore, type SwarmStage } from './context.ts';
import { EarlyTransfers } from './early-transfers.ts';
import { forecastOnto, type Observation, observeRestore, observeSurroundings, type Surroundings } from './observe.ts';
import { addOperatorAccess } from '../operator-access.ts';
import { restoreStages } from './phases.ts';
import { currentRecord } from './phases/generation.ts';
import { planOnto } from './plan-onto.ts';
import { probeEarly } from '../probe-machines.ts';
import type { RestoreRequest } from './request.ts';
import { readRestoreInputs, type RestoreInputs } from './restore-inputs.ts';
import { endIfRefused } from './restore-record.ts';
import { fileSource, fullSource, type StateFile } from './source.ts';
import { admitWith } from '../../lifecycle/admit.ts';
import { readIntentWithoutLabels } from '../restore-groups.ts';
import { withHooks } from '../../../workspace/hooks.ts';
import { consentIn, describeSuccession } from '../../../planning/lifecycle/succession.ts';

type Backup = RestoreInputs | StateFile;

/** Everything that is read before the machines are. */
type Opened = Pick<Restore, 'request' | 'source' | 'onto'> & { readonly surroundings: Surroundings };

/** Runs a restore that first looks for its backup. That search asks the lost managers, so it shares their one wait. */
export function withLostManagers<T>(
  origin: Workspace,
  { create, relocate }: Pick<RestoreRequest, 'create' | 'relocate'>,
  restore: (ws: Workspace) => Promise<T>,
): Promise<T> {
  return withSilenceWatch(origin, relocate, async (ws) => {
    if (create !== false && relocate?.length) await refreshAndProbe(ws);
    return restore(ws);
  });
}

/**
 * Restores the cluster after confirmation, and returns what the phases have found. Throws `refused` while a manager of
 * the original cluster answers, and `locked` while another restore runs. Safe to rerun with the same backup.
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

  return withSilenceWatch(origin, request.relocate, (ws) => runRestore(ws, chosen, request));
}

async function runRestore(
  origin: Workspace,
  chosen: ChosenBackup | StateFile,
  request: RestoreRequest,
): Promise<Restore> {
  if (origin.choice.dryRun)
    endWithPreview(origin, await withScratchFolder(origin, (scratch) => preview(scratch, chosen, request)));

  const state = await readBackup(origin, chosen, request);
  await using lease = new RestoreLease(
    origin,
    'entry' in state ? state.destination : (state.beside?.destination ?? null),
  );
  const held = origin.with({}, { signal: AbortSignal.any([origin.signal, lease.lost]) });
  const opened =
    request.onto === undefined ? await open(held, state, request) : await takeServers(held, state, request, lease);

  // A new workspace reads the settings again, which the folder and the servers have changed.
  const ws = held.with({});
  const restore = { ...(await restoreSwarm(ws, opened, lease)), ws };
  const stages = restoreStages(restore);
  await runStage(restore, stages.records);
  await runStage({ ...restore, ws: held.with({}) }, stages.finish);
  return restore;
}

/** Reads the backup, and recreates the cluster's folder from it if that is lost. */
async function readBackup(
  origin: Workspace,
  chosen: ChosenBackup | StateFile,
  request: RestoreRequest,
): Promise<Backup> {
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
  return state;
}

async function open(origin: Workspace, state: Backup, request: RestoreRequest): Promise<Opened> {
  const ws = origin.with({});
  if (request.create !== false) await refreshAndProbe(ws);
  // Only a relocation asks the machines again before its first irreversible step.
  if (!request.relocate?.length) await ws.choice.silence?.settle();

  const onto = 'entry' in state && request.onto !== undefined ? await planOnto(ws, request, state) : null;
  const source = await ('entry' in state
    ? fullSource(ws, onto?.inputs ?? state, request)
    : fileSource(ws, state, request));
  return { request, source, onto, surroundings: await observeSurroundings(ws, source) };
}

function planned(ws: Workspace, { request, source, onto }: Opened, observed: Observation): Restore {
  const choice = { allowDataLoss: ws.choice.allowDataLoss === true, resume: source.record.resume };
  const plan = guardMissingVolumes(planRestore(source, observed), observed.missingVolumes, choice);
  const progress = { data: new DataProgress(), findings: new Findings(), lostMachines: new LostMachineAccess(ws) };
  return { ws, request, source, onto, observed, plan, ...progress };
}

/** `--onto`: asks, and records the servers in place of the former machines. */
async function takeServers(
  ws: Workspace,
  state: Backup,
  request: RestoreRequest,
  lease: RestoreLease,
): Promise<Opened> {
  const forecast = await confirmRestore(ws, async () => {
    await lease.requireFree();
    const opened = await open(ws, state, request);
    assert(opened.onto !== null, '--onto has a plan');
    return planned(ws.with({}), opened, forecastOnto(opened.onto, opened.surroundings));
  });
  await lease.acquire();
  await runStage(forecast, restoreStages(forecast).servers);

  const { disks, hasClusterFile } = forecast.observed;
  return { request, source: forecast.source, onto: forecast.onto, surroundings: { disks, hasClusterFile } };
}

async function preview(
  scratch: Workspace,
  chosen: ChosenBackup | StateFile,
  request: RestoreRequest,
): Promise<Preview> {
  const opened = await open(scratch, await readBackup(scratch, chosen, request), request);
  const { onto, source, surroundings } = opened;
  const ws = scratch.with({});
  const restore = planned(ws, opened, onto ? forecastOnto(onto, surroundings) : await observeRestore(ws, opened));

  ws.tell('backup_note', `Using ${source.label}`);
  if (restore.observed.order !== null) ws.tell('backup_note', `Machines will be ordered to ${restore.observed.order}.`);
  reportMove(restore);
  return {
    steps: Object.values(restoreStages(restore)).flatMap((phases) => stepsOf(phases)),
    ...consentIn(restore.observed.succession),
    warnings: [
      ...restore.plan.verdict.warnings,
      ...describeSuccession(restore.observed.succession),
      ...(onto?.notes ?? []),
      ...source.notes,
    ],
  };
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
async function restoreSwarm(ws: Workspace, opened: Opened, lease: RestoreLease): Promise<Restore> {
  await lease.requireFree();
  // The request for the cluster's lease waits for the lost managers too.
  const probing = probeEarly(ws);
  const run = async (leased: Workspace): Promise<Restore> => {
    const { agents, folder } = opened.source.backup;
    if (agents.clusterId === leased.cluster().tag.clusterId)
      await cacheFacts(leased, withoutGeneration(folder?.facts ?? {}));

    let early: typeof probing | null = probing;
    const observe = async (): Promise<Restore> => {
      if (early === null) await lease.requireFree();
      const observed = await observeRestore(leased, opened, early);
      early = null;
      return planned(leased, opened, observed);
    };
    const confirmed = await (opened.onto === null ? confirmRestore(leased, observe) : observe());
    await lease.acquire();

    const restore = { ...confirmed, source: { ...confirmed.source, record: await currentRecord(confirmed) } };
    const stages = restoreStages(restore);
    const summary = 'restore the cluster from a backup';
    await propose(leased, stepsOf([...stages.begin, ...stages.swarm]), { summary, hasQuorum: false });
    await runStage(restore, stages.begin);
    await runSwarmStage(restore, stages.swarm);
    return restore;
  };

  try {
    const runOrEnd = (leased: Workspace): Promise<Restore> =>
      run(leased).catch((error: unknown) => endIfRefused(leased, opened.source, error));
    return await withLease(ws, runOrEnd, { allowWithoutQuorum: true });
  } finally {
    await probing;
  }
}

function runSwarmStage(restore: Restore, phases: readonly Phase<SwarmStage>[]): Promise<void> {
  const { ws, plan, observed } = restore;
  const { backup, target, bare, recreated } = plan;
  return withSwarmAccess(ws, (current, open) =>
    ws.during('restore', 'restoring the swarm', 1, async (report) => {
      // The folder forgets the kind of network with its last manager, and a migration may have followed the backup.
      const access = { ...current, cluster: { ...current.cluster, mesh: backup.agents.mesh !== null } };
      access.swarm.giveUpManagers(observed.takenOver ?? []);
      const managers = [target, ...plan.others].map(({ name }) => name);
      const admit = admitWith(ws, readIntentWithoutLabels);
      await using recovery = startRecovery(ws, { access, open, report, managers, admit }, observed.recreation);
      const session = { ...recovery.context, takesWorkers: plan.verdict.isOverridden };

      const volumes = (signal = access.signal) => volumeAccess({ ...access, signal });
      await using transfers = new EarlyTransfers((name, signal) => volumes(signal).open(name));

      const work = new RestoreWork(plan, backup, bare);
      const own = work.actions(session);
      const actions: Actions = {
        ...own,
        bootstrap: (step, reportFailure) =>
          withHooks(ws, { bootstrap: step.on }, async () => own.bootstrap?.(step, reportFailure)),
        restore: (step, reportFailure) =>
          withHooks(ws, { join: step.on }, async () => own.restore?.(step, reportFailure)),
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
        required,
        setUp: [],
        actions,
        waitingActions: recovery.around(actions, required),
      };
      await recovery.warnOnFailure(() => runStage(stage, phases, report));
    }),
  );
}
