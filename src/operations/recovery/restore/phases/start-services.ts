/** The phases that record the restored data, and start each service once all its data and dependencies are there. */
import { failureIn } from '../../../../errors.ts';
import type { CopyDecision } from '../../../../planning/recovery/decide-data.ts';
import { isRestoreOf } from '../../../../planning/recovery/unfinished.ts';
import type { Service } from '../../../../planning/tasks/workload.ts';
import { omissionWarnings } from '../../../../planning/volumes/omissions.ts';
import type { VolumeCopy } from '../../../../planning/volumes/restore.ts';
import { stoppedIn } from '../../../../planning/volumes/stopped.ts';
import { endDataRestores, readRestores } from '../../../../swarm/records/restores.ts';
import { readReleaseFacts } from '../../../../swarm/stacks/release-facts.ts';
import { noteSuperseded, restoreDataRecord } from '../../../../swarm/volumes/restored-data.ts';
import { attachVolume, awaitStarted, startService } from '../../../../swarm/volumes/volume-services.ts';
import { switchData } from '../../../volumes/switch-data.ts';
import { warnOfMigrations } from '../../../volumes/warn-migrations.ts';
import { isAheadOf } from '../../../../planning/backups/migrations.ts';
import { describeData } from '../../../../planning/volumes/copies.ts';
import type { CopyProgress, DataStage } from '../context.ts';
import type { DataSource } from '../../../backup/data/restore-copy.ts';
import { openCopy } from '../source.ts';
import { startInOrder } from '../start-order.ts';
import { failCopy } from './place-data.ts';
import { noteReplacedSurvivor } from './absent-data.ts';

/** How long restored services may take to start, ms. */
const START_MS = 120_000;

export function restoreRecordOfData({ plan, volumes }: DataStage): Promise<void> {
  return restoreDataRecord(volumes().swarm, plan.backup.data ?? [], plan.copies);
}

/** Records the volume's copies that are in place, and starts the services that wait for nothing else. */
export async function startServicesOf(
  stage: DataStage,
  volume: string,
  { isPinned }: { readonly isPinned: boolean },
): Promise<void> {
  const { byVolume, changeSlot } = stage.data;
  for (const copy of byVolume.get(volume) ?? []) {
    const { placed, decision } = copy;
    if (placed === null || decision.isHome !== isPinned) continue;
    await changeSlot(() => finishCopy(stage, copy, placed)).catch((error: unknown) => failCopy(copy, error));
  }
}

async function finishCopy(
  stage: DataStage,
  progress: CopyProgress,
  placed: NonNullable<CopyProgress['placed']>,
): Promise<void> {
  const { ws, data } = stage;
  const { swarm } = stage.volumes();
  const decision = { ...progress.decision, node: placed.node };
  const { volume, node, action, isHome, services } = decision;
  const mount = decision.copy.mount;
  const backup = placed.backup ?? (await placedEarlier(stage, decision));

  const isWaiting = action !== 'keep' || services.some(({ labels }) => stoppedIn(labels) !== null);
  if ((isHome && isWaiting) || backup !== null) {
    const session = isHome ? stage.transfers.session(node, stage.volumes().signal) : null;
    await switchData(ws, stage.volumes(), {
      volumes: [volume],
      node,
      origin: backup ?? 'moved',
      before: null,
      isHome,
      session,
    });
  }
  const unused = decision.others.filter((other) => other !== node);
  if (isHome) await noteSuperseded(swarm, volume, unused);
  await warnOfGaps(stage, decision, backup);
  if (backup === null) await noteReplacedSurvivor(stage, decision);

  if (mount && backup !== null && services.length === 0)
    ws.tell(
      'volume_backup',
      `${mount.user} does not get its anonymous volume back. The data is in volume ${volume} on ${node}.`,
    );
  if (mount && isWaiting) for (const service of services) await attachVolume(swarm, service, decision, mount.target);

  progress.isBack = true;
  for (const service of services) if (!data.order.has(service)) await release(stage, service);
  await endDataRestores(swarm, (entry) => isRestoreOf(entry, decision));

  const takenAt = backup && new Date(backup.savedAt).toISOString();
  const status = backup === null ? 'kept' : 'restored';
  progress.outcome = { volume, node, status, takenAt, error: null, stopped: [] };
  progress.ended.resolve();
}

async function warnOfGaps(stage: DataStage, { volume }: CopyDecision, backup: DataSource | null): Promise<void> {
  const { ws, data, source } = stage;
  if (backup === null) {
    if (source.full !== null && isAheadOf(source.full.entry, volume, source.full.catalog))
      ws.tell(
        'stack_warning',
        `The surviving data of ${describeData(volume)} includes a migration from after the restored release. Deploy the current version.`,
      );
    return;
  }

  data.releases ??= await readReleaseFacts(stage.volumes().swarm);
  warnOfMigrations(ws, volume, backup, { workload: data.workload, releases: data.releases });
  for (const warning of omissionWarnings('backup', { ...backup, name: volume })) ws.tell('data_omitted', warning);
}

/** The backup that an interrupted run has put in place. Null if the node's data has another origin. */
async function placedEarlier(stage: DataStage, decision: CopyDecision): Promise<DataSource | null> {
  const { data: awaited } = await readRestores(stage.volumes().swarm);
  const entries = awaited.filter((entry) => isRestoreOf(entry, decision));
  // A later restore of this volume alone has an entry of its own, and may have replaced the data.
  if (entries.length !== 1 || entries[0]?.placed === undefined || decision.copy.node !== decision.node) return null;

  const backup = await openCopy(stage.ws, stage, decision.copy);
  return backup?.savedAt === entries[0].placed ? backup : null;
}

/** Starts a stopped service, unless it still lacks data. */
async function release({ data, volumes }: DataStage, service: Service): Promise<void> {
  const own = (data.byService.get(service) ?? []).filter(({ isBack }) => isBack).map(({ decision }) => decision);
  // An interrupted move or volume restore may have stopped it, and those list no awaited copy.
  if (own.length === 0 && service.mounts.length > 0) return;

  const isBack = (copy: VolumeCopy): boolean =>
    own.some(({ volume, node, isHome }) => copy.volume === volume && (isHome || copy.node === node));
  if (await startService(volumes().swarm, service, isBack)) data.started.push(service);
}

/** Starts the services with `depends_on`. Each waits for its own copies to end, and then for its dependencies. */
export async function startDependents(stage: DataStage, signal: AbortSignal): Promise<void> {
  const { ws, data, report } = stage;
  data.canRunTasks.resolve();

  // After a cancellation, the remaining copies never end.
  const cancelled = Promise.withResolvers<void>();
  signal.addEventListener('abort', () => cancelled.resolve(), { once: true });
  const dataOf = async (service: Service): Promise<void> => {
    signal.throwIfAborted();
    for (const { ended } of data.byService.get(service) ?? []) await Promise.race([ended.promise, cancelled.promise]);
    signal.throwIfAborted();
  };

  const starter = { dataOf, start: (service: Service) => release(stage, service), report };
  await startInOrder(ws.with({}, { signal }), stage.volumes().swarm, data.order, starter);
}

/** The wait of a restore that does not verify the application. It is pointless if the backup lacks stored images. */
export async function awaitTasks({ ws, plan, data, volumes, report }: DataStage): Promise<void> {
  if (data.started.length === 0 || plan.lacksImages) return;

  const { swarm, signal } = volumes();
  await awaitStarted(swarm, data.started, { timeoutMs: START_MS, signal, report, isRecovery: true }).catch(
    (error: unknown) => ws.tell('volume_backup', failureIn(error).message),
  );
}
