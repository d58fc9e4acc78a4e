import { monotonicMs } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Actions, Step } from '../../planning/steps/step.ts';
import { forget } from '../../state/machine-records.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { type Restored as RestoredSwarm, RestoreWork } from '../../swarm/recovery/restore.ts';
import { agentCache, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type PlannedRestore, prepareRestore, requireManagersStillLost, type RestoreTarget } from './plan-restore.ts';
import { namesIn, openRecoveryPaths, startRecovery, describeRecreation } from '../machines/recreate-machines.ts';
import { type VolumeOutcome, type VolumeRestore, volumeFailure } from './restore-volumes.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { volumeAccess } from '../volumes/volume-access.ts';
import { layersOf, restoreImages } from '../images/image-backup.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { EarlyTransfers } from './early-transfers.ts';
import type { Layers } from '../images/push-images.ts';
import { findsManagerAfter, probeEarly } from './probe-machines.ts';
import { checkSshAccess } from './ssh-access.ts';
import { cacheFacts } from '../../workspace/facts/learn.ts';
import { confirmRecovery } from './ask-witnesses.ts';
import type { ClusterRestore } from '../../schemas/restores.ts';
import { type RestoreTask, runTasks, stepsOf, taskOn } from './restore-tasks.ts';
import { handOverRecord } from './restore-record.ts';
import { readRestoreFile, writeRestoreFile } from '../../state/restore-file.ts';

export interface Restored extends RestoredSwarm {
  readonly volumes: readonly VolumeOutcome[];
}

/** What a backup has besides the swarm. */
export interface RestoreParts {
  /** Written before the first change. A task in `after` ends it. */
  readonly record?: ClusterRestore;
  /** A rerun recognizes its file by this digest. */
  readonly digest?: string;
  readonly volumes?: VolumeRestore;
  /** The services are stopped, but a task in `after` restores their data. */
  readonly defersData?: boolean;
  /** Images that are stored outside the backup's file. */
  readonly images?: { readonly layers: Layers; readonly restore: (swarm: Swarm) => Promise<unknown> } | undefined;
  /** Sentences for the prompt. */
  readonly notes?: readonly string[];
  /** The caller has already asked. */
  readonly isConfirmed?: boolean;
  /** Learns whether the former cluster is known to be gone. A rerun cannot tell, because it finds its own machines. */
  readonly onVerified?: (isVerified: boolean) => void;
  /** The tasks before and after the swarm's own steps. */
  readonly before?: readonly RestoreTask[];
  readonly after?: readonly RestoreTask[];
}

/** The tasks whose transfers begin during the swarm's steps. Each waits for its part. */
function overlappingTasks(
  { backup, target }: Pick<PlannedRestore, 'backup' | 'target'>,
  { volumes, images, defersData }: RestoreParts,
  running: { readonly prepared?: Promise<unknown>; readonly data?: Promise<unknown> | undefined } = {},
): RestoreTask[] {
  const hasImages = images !== undefined || backup.images != null;
  const what = hasImages ? "the stored images, and the nodes' labels" : "the nodes' labels";
  return [
    ...taskOn('label', [target.name], `restore ${what} and availability`, async () => running.prepared),
    ...(defersData ? [] : (volumes?.tasks(async () => running.data) ?? [])),
  ];
}

/** Everything that {@link restoreBackup} does. */
export function allSteps(plan: Pick<PlannedRestore, 'steps' | 'backup' | 'target'>, parts: RestoreParts): Step[] {
  const { before = [], after = [] } = parts;
  return [...stepsOf(before), ...plan.steps, ...stepsOf([...overlappingTasks(plan, parts), ...after])];
}

/** `lockedOut` is the error for the surviving machines that reject the SSH key. */
type RestoreResult = Restored & { readonly lockedOut: BeltError | null };

/** Restores a backup that is already open, after confirmation. */
export async function restoreBackup(
  ws: Workspace,
  backup: FullBackup,
  target: RestoreTarget,
  parts: RestoreParts = {},
): Promise<RestoreResult> {
  const { record, digest, volumes, notes = [], before = [], after = [] } = parts;
  // The request for the lease waits for the lost managers too.
  const probing = probeEarly(ws);
  const restore = async (leased: Workspace): Promise<RestoreResult> => {
    if (backup.agents.clusterId === leased.cluster().tag.clusterId)
      await cacheFacts(leased, backup.folder?.facts ?? {});
    const plan = await prepareRestore(leased, backup, target, probing);
    const plannedAt = monotonicMs();
    if (parts.isConfirmed !== true) await confirm(leased, plan, [...volumeLines(volumes), ...notes]);
    const [waitedMs, cluster] = [monotonicMs() - plannedAt, leased.cluster()];
    // Planning again refuses a manager that has returned, and accepts those of an interrupted restore.
    if (await withSwarm(leased, cluster, (swarm) => findsManagerAfter(waitedMs, swarm, cluster.state.machines)))
      await prepareRestore(leased, backup, target);

    parts.onVerified?.(plan.verdict.isVerified && readRestoreFile(cluster.files) === null);
    if (record !== undefined) writeRestoreFile(cluster.files, record);
    await runTasks(leased, before);
    const cache = agentCache(leased.cluster().files);
    if (digest !== undefined) cache.beginRestore(digest);
    // Otherwise the new machines would count as bootstrapped, and fail their first join.
    cache.forget(namesIn(plan.recreation));
    const gone = plan.recreation?.gone ?? [];
    if (gone.length > 0)
      await leased.change(({ store }) =>
        store.change((state) => {
          for (const name of gone) forget(state, name);
        }),
      );

    const restored = await execute(leased, plan, parts);
    const lockedOut = await checkSshAccess(
      leased,
      restored.manager,
      plan.workers.map(({ name }) => name),
    );
    return { ...restored, lockedOut };
  };

  try {
    const result = await withLease(ws, restore, { allowWithoutQuorum: true });
    await runTasks(ws, after);
    return result;
  } finally {
    await probing;
  }
}

async function confirm(
  ws: Workspace,
  { backup, target, recreation, verdict }: PlannedRestore,
  notes: readonly string[],
): Promise<void> {
  const { takenAt } = backup.agents;
  const recreatesMachines = recreation !== null && namesIn(recreation).length > 0;
  const first = recreatesMachines ? `First ${await describeRecreation(ws, recreation)}, then restore` : 'Restore';
  const lost = 'Changes since the backup will be lost, and the join tokens will change.';
  const message = `${first} the backup of ${takenAt} on ${target.name}? ${[lost, ...notes].join(' ')}`;
  await confirmRecovery(ws, 'restore', message, verdict.warnings);
}

export function volumeLines(volumes: VolumeRestore | undefined): string[] {
  const copies = (volumes?.copies ?? []).map(({ volume, node }) => `${volume} on ${node}`);
  return copies.length === 0 ? [] : [`Volumes are restored unless their node still has data: ${listSome(copies)}.`];
}

function execute(ws: Workspace, plan: PlannedRestore, parts: RestoreParts): Promise<Restored> {
  const { record, volumes, images, defersData = false } = parts;
  const { steps, backup, recreation, bare } = plan;
  return withSwarmAccess(ws, (current, open) =>
    ws.during('restore', 'restoring the swarm', 1, async (report) => {
      // The folder forgets the kind of network with its last manager, and a migration may have followed the backup.
      const access = { ...current, cluster: { ...current.cluster, mesh: backup.agents.mesh !== null } };
      const managers = [plan.target, ...plan.others].map(({ name }) => name);
      await using recovery = startRecovery(ws, { access, open, report, managers }, recreation);
      const context = { ...recovery.context, takesWorkers: plan.verdict.isOverridden };
      const job = new RestoreWork(plan, backup, bare);
      const jobActions = job.actions(context);
      await using early = new EarlyTransfers((name, stop) =>
        volumeAccess({ ...access, signal: AbortSignal.any([access.signal, stop]) }).open(name),
      );
      const progress = (note: string): void => report({ note });
      const actions: Actions = {
        open: async ({ on }) => {
          const joining = on.filter((name) => bare.includes(name));
          await openRecoveryPaths(ws, open.store, { managers: on.filter((name) => !joining.includes(name)), joining });
        },
        ...jobActions,
        restore: async (step, reportFailure) => {
          await requireManagersStillLost(ws, access.swarm, plan);
          if (backup.docker !== null) {
            early.sendLayers(plan.target.name, images?.layers ?? layersOf(backup.images));
            if (!defersData) early.sendVolumes(volumes?.requiredOn([...managers, ...bare]) ?? [], progress);
            const survivors = plan.workers.map(({ name }) => name);
            await volumes?.markEmpty(volumeAccess(access), plan.target.name, survivors);
          }
          await jobActions.restore?.(step, reportFailure);
          if (record !== undefined) await handOverRecord(access.swarm, record);
          await volumes?.stopServices(volumeAccess(access), Object.keys(open.store.state.machines), early);
        },
      };
      // Which volumes are restored depends on what every machine holds.
      const holders = volumes?.isNeeded ? namesIn(recreation) : [];
      const unstarted = await recovery.run(steps, actions, [plan.target.name, ...holders]);
      const prepareServices = async (): Promise<string[]> => {
        await early.layers;
        await images?.restore(access.swarm);
        const warnings = await restoreImages(ws, access.swarm, backup.images);
        await job.restoreSettings(context);
        return warnings;
      };
      const prepared = prepareServices();
      const ready = prepared.then(async (warnings) => ({ ...(await job.end(context)), warnings }));
      ready.catch(() => undefined);
      const data = defersData
        ? undefined
        : volumes?.restore(ws, volumeAccess(access), progress, { prepared, ready, early });
      data?.catch(() => undefined);
      try {
        await runTasks(ws, overlappingTasks(plan, parts, { prepared, data }));
      } finally {
        await data;
      }

      const restored = await ready;
      await early.discardRest();
      const why = `from the backup of ${backup.agents.takenAt}`;
      if (!restored.already)
        await journalDecision(access.swarm, { action: 'swarm restore', on: [restored.manager], why });
      return {
        ...restored,
        joined: [...restored.joined, ...unstarted],
        volumes: volumes?.outcomes ?? [],
      };
    }),
  );
}

/** The error for the nodes and volumes that were not recovered; null if there are none. */
export function restoreFailure({ rejoined, joined, volumes }: Restored): BeltError | null {
  const [nodes, data] = [outcomeError([...rejoined, ...joined], 'recovered'), volumeFailure(volumes)];
  if (nodes === null || data === null) return nodes ?? data;
  return new BeltError('partly', `${nodes.message}\n${data.message}`, { hint: { rerun: true } });
}
