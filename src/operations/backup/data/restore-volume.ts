/** Restores one volume or bind mount into a running swarm. */
import { BeltError, cmd } from '../../../errors.ts';
import {
  type VolumeView,
  currentHome,
  itemOn,
  movedName,
  requireVolumeName,
} from '../../../planning/volumes/locate.ts';
import { planRestore, type RestorePlan, stillWaiting } from '../../../planning/volumes/restore.ts';
import { withJournalEntry } from '../../../swarm/records/journal.ts';
import {
  awaitStarted,
  awaitPins,
  pinVolumes,
  startService,
  stopService,
} from '../../../swarm/volumes/volume-services.ts';
import { withLease } from '../../../workspace/with-lease.ts';
import type { Restores } from '../../../schemas/restores.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { OpenOptions } from '../../backup-store/backup-files.ts';
import { archiveSource, type DataSource } from './restore-copy.ts';
import { restartAfter, startingOn } from '../../volumes/stopped-services.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { Service } from '../../../planning/tasks/workload.ts';
import { type VolumeAccess, withVolumeAccess } from '../../volumes/volume-access.ts';
import { syncData } from '../../volumes/sync-data.ts';
import { cleanPath } from '../../../planning/volumes/storage-kinds.ts';
import { describeData, isBindPath } from '../../../planning/volumes/copies.ts';
import { endDryRun, stepOn } from '../../../workspace/propose.ts';
import {
  holdsData,
  requireNoOtherUser,
  activateData,
  nameForReplaced,
  cancelActivation,
} from '../../../swarm/backups/node-data.ts';
import { DataLock } from '../../../swarm/volumes/data-lock.ts';
import { sourceInCluster } from './data-source.ts';
import type { DataRestore } from '../../../schemas/restores.ts';
import type { LaterMigrations } from '../../../planning/backups/migrations.ts';
import { type Switch, type Switched, switchData } from '../../volumes/switch-data.ts';
import { warnOfMigrations } from '../../volumes/warn-migrations.ts';
import { updateRestores, readRestores, endDataRestores } from '../../../swarm/records/restores.ts';
import {
  NO_RESTORES,
  nodesFoundEmpty,
  pendingMarks,
  isRestoreOf,
  withoutCancelled,
} from '../../../planning/recovery/unfinished.ts';
import type { HistoryView } from '../../../planning/backups/choose-data.ts';
import { marksOf } from '../../../planning/backups/history.ts';
import { readReleaseFacts } from '../../../swarm/stacks/release-facts.ts';
import {
  type ClusterData,
  type DataChoice,
  findData,
  type FoundData,
  noVersion,
  readClusterData,
} from './find-data.ts';
import { omissionWarnings } from '../../../planning/volumes/omissions.ts';
import { refuseUnrecordedDisk, stageForDisk } from './restore-disks.ts';
import { createNestedDirectories } from './nested-directories.ts';
import { decideUse, type CopyUse } from '../../../planning/volumes/consistency.ts';
import { formatCommand } from '../../../hint.ts';
import { heldCopyError, keepBeside, loadContext, usableSource } from './load-dump.ts';
import { labelCommand } from '../../../planning/volumes/rules.ts';
import { savedConsistency } from './saved-consistency.ts';
import { overwriteVolume } from '../../../planning/steps/grants.ts';
import { type Confirmation, confirmPlan } from '../../../workspace/confirm-plan.ts';
import type { FencePlan } from '../../../planning/lifecycle/fence.ts';
import { fenceWriters, lossQuestion, planWriterFence, runningNames, writerWarnings } from './fence-writers.ts';
import { ignoringDefects } from '../../../planning/recovery/defects.ts';

export interface DataRequest extends OpenOptions {
  readonly volume: string;
  /** Default: the volume's current node, or else the one that it was backed up on. */
  readonly node: string | undefined;
  /** Replace existing data, which is kept in another volume. */
  readonly overwrite: boolean;
  /** The limit for a service to stop or start, ms. */
  readonly timeoutMs: number;
  /** Runs when the data has arrived, before any service stops. It may throw. */
  readonly beforeSwitch?: () => Promise<void>;
}

export interface RestoredVolume {
  readonly volume: string;
  readonly node: string;
  readonly file: string;
  readonly takenAt: string;
  /** The volume that has the replaced data. */
  readonly replaced: string | null;
  /** The moment of the restored data. */
  readonly savedAt: string;
  /** The migrations that ran after that moment, by stack. */
  readonly migrations: readonly LaterMigrations[];
}

/** The volume or path to read, and the one to write. Throws `usage`. */
export function readDataNames(request: Pick<DataChoice, 'volume' | 'as'>): { volume: string; as: string } {
  const volume = cleanPath(request.volume);
  const as = cleanPath(request.as ?? volume);
  for (const name of [volume, as]) if (!isBindPath(name)) requireVolumeName(name);
  if (as === '/') throw new BeltError('usage', 'Cannot restore into the root directory');
  return { volume, as };
}

/**
 * `belt backup restore --volume`, which also restores bind mounts. Throws `refused` if the volume has data, `failed`
 * without a backup, and `state_damaged` for a damaged one.
 */
export function restoreSavedData(ws: Workspace, request: DataRequest & DataChoice): Promise<RestoredVolume> {
  const { volume, as } = readDataNames(request);
  const choice = { ...request, volume, as };
  return restoreFrom(ws, { ...request, volume: as, original: volume }, async (leased, cluster) => {
    const found = await findData(leased, choice, cluster);
    if (found === undefined) throw noVersion(choice);
    return openFound(leased, found, choice);
  });
}

async function openFound(ws: Workspace, found: FoundData, choice: DataChoice): Promise<DataSource> {
  return 'archive' in found ? archiveSource(ws, found.archive, choice, choice.as) : sourceInCluster(found, choice);
}

/**
 * The default node for data without a home. A copy under another name or from another cluster can go to any node. It
 * prefers the node of the `original` volume, which has the service's other data even if that has moved since the backup.
 */
function originOf({ node, isForeign }: DataSource, original: string, view: VolumeView): string {
  const usable = view.hosts.filter(({ data, isSpot }) => data.source === 'live' && !isSpot).map(({ name }) => name);
  const home = currentHome(original, view)?.name;
  if (home !== undefined && usable.includes(home)) return home;

  return isForeign && !usable.includes(node) ? (usable.at(-1) ?? node) : node;
}

/** Until an interrupted restore has ended, `latest` means its backup. */
function warnIfContinued(ws: Workspace, volume: string, backup: DataSource, restores: Restores): void {
  const { savedAt, newestAt = savedAt } = backup;
  const isContinued = pendingMarks(restores).some(({ name, from }) => name === volume && from === savedAt);
  if (!isContinued) return;

  const newer = newestAt > savedAt ? ' Newer backups exist.' : '';
  ws.tell(
    'old_backup',
    `This continues the interrupted restore of the backup of ${new Date(savedAt).toISOString()}.${newer} To restore another backup, specify its ID from belt backup ls.`,
  );
}

/** The copy that a move has left behind is disposable, but it can be the newest one once the target is lost. */
function warnOfMovedCopy(ws: Workspace, volume: string, { savedAt }: DataSource, view: HistoryView): void {
  const [last, before] = marksOf({ name: volume, node: '' }, view.history);
  if (last?.stamp?.how !== 'moved' || last.at <= savedAt) return;

  const name = movedName(volume);
  const source = view.hosts.find((host) => host.name === before?.stamp?.place.node);
  if (source === undefined || itemOn(source, name) === undefined) return;

  ws.tell(
    'old_backup',
    `Volume ${name} on ${source.name} has the data of ${new Date(last.at).toISOString()}, which is newer than this backup. To use it, run belt backup restore --from-machine ${source.name} --volume ${name} --as ${volume} --overwrite.`,
  );
}

type RestoreRequest = DataRequest & { readonly original?: string; readonly id?: string };
type ChooseSource = (ws: Workspace, cluster: ClusterData) => Promise<DataSource>;

interface PlannedRestore extends Confirmation {
  readonly view: VolumeView;
  readonly backup: DataSource;
  /** The backup, or the source that loads its dump. */
  readonly usable: DataSource;
  readonly use: CopyUse;
  readonly plan: RestorePlan;
  readonly fence: FencePlan;
  readonly migrations: RestoredVolume['migrations'];
}

/** Observes the copies, chooses the backup and its node, and prints the warnings. Ends a dry run. */
async function planVolumeRestore(
  ws: Workspace,
  access: VolumeAccess,
  request: RestoreRequest,
  choose: ChooseSource,
): Promise<PlannedRestore> {
  const { volume } = request;
  const view = await syncData(ws, access, { names: [volume] });
  const { swarm } = access;
  const { restores, ...cluster } = await readClusterData(ws, swarm, view, [request.original ?? volume]);
  const backup = await choose(ws, cluster);
  const savedAt = new Date(backup.savedAt).toISOString();
  if (request.id === 'latest') warnIfContinued(ws, volume, backup, restores);

  const startedEmpty = nodesFoundEmpty(restores, volume);
  const plan = planRestore(
    { ...request, startedEmpty, origin: originOf(backup, request.original ?? volume, view) },
    ws.choice.defects === undefined ? view : ignoringDefects(view),
  );
  const { node, replaces } = plan;
  if (!replaces) warnOfMovedCopy(ws, volume, backup, cluster.view);
  await refuseUnrecordedDisk(ws, swarm, { ...request, node }, view);
  const services = plan.services.map(({ name }) => name);
  let kept = replaces ? ', and keep its current data in another volume' : '';
  if (plan.disk !== undefined) kept = ` to a new disk of ${plan.disk.sizeGb} GB, and keep its current disk`;
  const migrations = warnOfMigrations(ws, volume, backup, { ...view, releases: await readReleaseFacts(swarm) });
  for (const warning of omissionWarnings('backup', { ...backup, name: volume })) ws.tell('data_omitted', warning);
  for (const warning of stillWaiting(plan, volume)) ws.tell('volume_backup', warning);
  const fence = await planWriterFence(ws, { volume, plan, view });
  for (const warning of writerWarnings(volume, fence)) ws.tell('volume_backup', warning);

  // Nothing serves a copy under a new name, which is how an operator reads a dump.
  const isUnusedCopy = services.length === 0 && volume !== (request.original ?? volume);
  const use = decideUse({
    name: volume,
    consistency: await savedConsistency(swarm, backup, plan.services),
    services: plan.services,
    accepts: ws.choice.acceptUnpaused || isUnusedCopy ? 'always' : 'never',
  });
  if (use.action === 'hold') ws.tell('volume_backup', `The services will stay stopped. ${use.why}`);
  const usable = use.action === 'hold' ? backup : usableSource(loadContext(ws, swarm), volume, backup, use);
  endDryRun(ws, [
    ...stepOn('copy', use.action === 'load' ? [node] : [], 'load the dump into an empty volume'),
    ...stepOn(
      'stop',
      fence.powerOff.map(({ name }) => name),
      'power the machine off, and keep its disk',
    ),
    ...stepOn('suspend', services, 'stop the services'),
    ...stepOn('restore', [node], `restore ${volume} from the backup of ${savedAt}${kept}`),
    ...stepOn('update', [volume], 'record the restore, so that latest continues from this backup'),
    ...stepOn('resume', use.action === 'hold' ? [] : services, `start the services on ${node}`),
  ]);

  const origin = backup.machine === undefined ? `the backup of ${savedAt}` : `the data on ${backup.machine}`;
  const message = `Replace the data in ${describeData(volume)} on ${node} with ${origin}?`;
  const overwrites = request.overwrite ? ['--overwrite'] : [];
  const accepting = cmd`belt ${backup.command} --node ${node} ${overwrites} --allow-data-loss`;
  const giveUp = `Give up the newer data on ${runningNames(fence)}, and run ${describeData(volume)} on ${node} from ${origin}?`;
  const question =
    lossQuestion(ws, fence, giveUp, accepting) ??
    (replaces ? ({ code: 'restore', message, default: false } as const) : null);
  return {
    view,
    backup,
    usable,
    use,
    plan,
    fence,
    migrations,
    question,
    acts: [],
    terms: [node, backup.file, savedAt, replaces, runningNames(fence)].join(),
  };
}

/** Restores the data that `choose` returns. That runs under the lease, and again after a prompt. */
export function restoreFrom(ws: Workspace, request: RestoreRequest, choose: ChooseSource): Promise<RestoredVolume> {
  const { volume } = request;
  return withLease(ws, (leased) =>
    withVolumeAccess(leased, async (access) => {
      const { view, backup, usable, use, plan, fence, migrations } = await confirmPlan(leased, () =>
        planVolumeRestore(leased, access, request, choose),
      );
      const { node } = plan;
      const beforeSwitch = async (): Promise<void> => {
        await request.beforeSwitch?.();
        if (use.action !== 'hold') await fenceWriters(leased, { volume, plan, view }, fence);
      };
      const options = { ...request, view, use, beforeSwitch };

      const replaced = await leased.during('restore', `Restoring volume ${volume}`, null, (report) =>
        withJournalEntry(
          access.swarm,
          { action: 'volume restore', subject: [node], keeps: { volume }, why: `restore ${volume}` },
          () => execute(leased, access, plan, usable, { ...options, report: (note) => report({ note }) }),
        ),
      );
      return {
        volume,
        node,
        file: backup.file,
        takenAt: new Date(backup.takenAt).toISOString(),
        savedAt: new Date(backup.savedAt).toISOString(),
        replaced,
        migrations,
      };
    }),
  );
}

/** Returns the volume that has the replaced data. */
async function execute(
  ws: Workspace,
  access: VolumeAccess,
  { node: name, services, pins, replaces, starts, isHome, disk }: RestorePlan,
  backup: DataSource,
  options: DataRequest & { readonly view: VolumeView; readonly use: CopyUse; readonly report: (note: string) => void },
): Promise<string | null> {
  const { swarm, signal } = access;
  const { volume, use, report, timeoutMs } = options;
  const wait = { timeoutMs, signal, report, isRecovery: ws.choice.defects !== undefined };
  await using node = await access.open(name);
  const { source } = backup;
  await using _lock = await DataLock.take(node, [source]);
  await requireNoOtherUser(
    node,
    source,
    services.map((service) => service.name),
    signal,
  );
  // The agent takes an empty file, or an unreadable directory of empty files, for no data.
  const hasFiles = replaces || (await holdsData(node, source));
  if (hasFiles && !options.overwrite)
    throw new BeltError('refused', `The ${describeData(volume)} has data on ${name}. Pass --overwrite to replace it.`);
  if (options.overwrite || disk !== undefined) ws.grants.add([overwriteVolume(node.machine, source)], 'requested');
  const replaced = hasFiles && disk === undefined ? await nameForReplaced(node, source, ws.ports.now()) : null;
  let activate = (): Promise<void> => activateData(node, backup, replaced ?? '', timeoutMs);
  let held: BeltError | undefined;
  if (use.action === 'hold')
    held = heldCopyError(use.why, backup, name, await keepBeside(node, volume, backup, report));
  else if (disk === undefined) await backup.stage(node, report);
  else activate = await stageForDisk(ws, access, { former: disk, node, backup }, options);

  await options.beforeSwitch?.();

  const copy = { volume, node: name, isHome: pins };
  const isOwn = (entry: DataRestore): boolean => isRestoreOf(entry, copy);
  const { data: earlier } = await readRestores(swarm);
  const resume = [...backup.command, '--node', name, '--overwrite'];
  if (ws.choice.acceptUnpaused) resume.push('--accept-unpaused');
  const begun = { ...copy, from: backup.isForeign ? 0 : backup.savedAt, resume };
  // A copy that a cluster restore still awaits keeps that entry too.
  await updateRestores(swarm, ({ data }) => ({
    data: [begun, ...data.filter((one) => !isOwn(one) || one.from === null)],
  }));
  // An interrupted restore may have replaced the data, and the history lacks that switch.
  const followsInterrupted = withoutCancelled({ ...NO_RESTORES, data: earlier }, options.view.workload).data.some(
    (one) => isOwn(one) && one.from !== null,
  );
  let mayBeActive = false;
  try {
    report('stopping services');
    for (const service of services) await stopService(swarm, service, { pins: pins ? [volume] : [] });
    mayBeActive = held === undefined;
    if (mayBeActive) await activate();
  } catch (error) {
    const restart = async (late: Swarm, limit: AbortSignal): Promise<string | null> => {
      // Once the data or the record of its disk may have changed, only a rerun can start the services.
      if (disk !== undefined && mayBeActive) return null;

      const cancel = async ({ open }: VolumeAccess): Promise<boolean> => {
        await using session = await open(name);
        return await cancelActivation(session, source, { hadData: hasFiles });
      };
      if (mayBeActive && !(await withVolumeAccess(ws.with({}, { signal: limit }), cancel, late))) return null;

      if (followsInterrupted) return null;

      // The services require the pin label now. Without the current data here, they must keep waiting for it.
      if (pins && replaces && isHome) await pinVolumes(late, [volume], name);
      for (const service of services) await startService(late, service);
      await updateRestores(late, () => ({ data: earlier }));
      return 'The data is unchanged, and its services are no longer stopped.';
    };
    throw await restartAfter(ws, error, { services, resume: cmd`belt ${resume}`, restart });
  }

  if (held !== undefined) {
    const text =
      hasFiles && pins
        ? `To keep the present data instead, run ${formatCommand(labelCommand(name, volume))}.`
        : undefined;
    throw new BeltError('partly', held.message, {
      machine: name,
      hint: { commands: [cmd`belt ${resume}`], text, verbatim: true },
    });
  }

  const origin: Switch['origin'] = backup.machine !== undefined && !backup.isForeign ? 'moved' : backup;
  const change = { volumes: [volume], node: name, origin, before: options.view, isHome: pins, session: node };
  const started: Service[] = [];
  const start = async (client: Swarm, limit: AbortSignal): Promise<void> => {
    await createNestedDirectories(ws, client, { volume, node, services });
    if (pins) await awaitPins(client, [volume], name, { ...wait, signal: limit });
    for (const service of services)
      if (await startService(client, service, (one) => one.volume === volume && (pins || one.node === name)))
        started.push(service);
  };

  let switched: Switched | undefined;
  try {
    switched = await switchData(ws, access, change);
    await start(swarm, signal);
  } catch (error) {
    const restart = async (late: Swarm, limit: AbortSignal): Promise<string | null> => {
      if (switched === undefined) return null;

      await start(late, limit);
      // Resuming the restore would replace what the services write from now on.
      await endDataRestores(late, isOwn);
      return startingOn(name);
    };
    throw await restartAfter(ws, error, { services, resume: cmd`belt ${resume}`, restart });
  } finally {
    await switched?.published;
  }
  await endDataRestores(swarm, isOwn);

  await awaitStarted(
    swarm,
    started.filter((service) => starts.includes(service)),
    wait,
  );
  return replaced;
}
