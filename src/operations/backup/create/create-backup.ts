/** `belt backup create`: saves the data, the images and the cluster's state, reads a sample back, and signs a manifest. */
import { existsSync } from 'node:fs';
import * as v from 'valibot';

import { together } from '../../../concurrency/together.ts';
import { portableConfig } from '../../../config/portable-config.ts';
import { cmd, BeltError, isBeltError, failureIn } from '../../../errors.ts';
import { missingData } from '../../../planning/backups/coverage.ts';
import {
  isBackupName,
  type SavedRelease,
  backupCondition,
  BackupManifest,
  type CatalogEntry,
  nextBackupId,
  storedFilesOf,
} from '../../../planning/backups/manifest.ts';
import { NO_RESTORES } from '../../../planning/recovery/unfinished.ts';
import { type DataRecord, homeOf } from '../../../planning/volumes/copies.ts';
import type { VolumeView } from '../../../planning/volumes/locate.ts';
import { addToHistory, type BackupCatalog, readBackupCatalog, writeManifest } from '../../../swarm/backups/catalog.ts';
import { markDamage } from '../../../swarm/backups/damage-markers.ts';
import { resultsOf, updateBackupState } from '../../../swarm/backups/record.ts';
import { findDamage, SAMPLE_BYTES_MAX, sampleOf, writeEncrypted } from '../../../swarm/backups/stored-files.ts';
import { noSwarm } from '../../../planning/swarm/survey.ts';
import { packArchive } from '../../../swarm/recovery/backup-archive.ts';
import { signerIn, validateRecipients } from '../../../swarm/recovery/backup-keys.ts';
import { editDataRecord, readDataRecord, saveDataRecord } from '../../../swarm/volumes/data-record.ts';
import { readVolumeView } from '../../../swarm/volumes/read-view.ts';
import { readRoots } from '../../../workspace/cluster-credentials.ts';
import { requireCluster } from '../../../workspace/require-cluster.ts';
import { endDryRun, propose, stepOn } from '../../../workspace/propose.ts';
import { hasSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { captureSwarm, missingCaKey } from '../../backup-schedules/capture-swarm.ts';
import { confirmColdCopy, type CopyOptions } from '../../backup-schedules/copy-docker.ts';
import { type BackupRun, withBackupRun } from '../../backup-schedules/backup-run.ts';
import { captureSetup, readSetupAhead } from './capture-setup.ts';
import { baseOf, rememberLocation, shareKey } from '../../backup-store/destination.ts';
import type { ClusterSetup } from '../../backup-store/cluster-setup.ts';
import { lostImages, type SavedImages, saveImages } from '../data/image-layers.ts';
import { type BackupDraft, partFailure, saveData, type SaveRun } from './save-data.ts';
import { refreshInventory } from '../../../workspace/inventory/refresh.ts';
import { openForWriting, shareDestination, type WriteChoice } from '../../backup-schedules/write-destination.ts';
import { type ReleaseFacts, savedReleases, stacksUsing } from '../../../planning/backups/migrations.ts';
import { findEntry } from '../inspect-backups.ts';
import { readDataHistory, readRestores } from '../../../swarm/records/restores.ts';
import { readReleaseFacts } from '../../../swarm/stacks/release-facts.ts';
import { redact } from '../../../input/secrets.ts';
import { CommandLink } from '../../../swarm/client/command-link.ts';
import type { DataHistory } from '../../../planning/backups/history.ts';
import { BACKUP_KEY, refuseRetiredKey, sharedDestination } from '../../backup-store/backup-facts.ts';
import { EarlySessions } from './early-sessions.ts';
import { dropDataOfLateServices } from './late-services.ts';
import { dropData, noteMissing } from './missing-parts.ts';
import { addStamps, stampData } from './stamp-data.ts';
import { problemLine } from '../../../planning/problems/problem.ts';
import { undoneProblem } from '../../backup-schedules/schedule-problems.ts';
import { doWork } from '../../../workspace/withdrawals.ts';
import { listDestination } from '../../backup-store/all-destinations.ts';
import { noticeDockerKeys } from '../../access/notice-keys.ts';
import { requireCurrentSshKey } from '../../../workspace/current-keys.ts';

export interface CreateOptions extends WriteChoice {
  /** Additional age public keys that can decrypt the destination's backups. */
  readonly recipients: readonly string[];
  /** Build on nothing that the destination already has. */
  readonly full: boolean;
  /** Stop the source engine, after confirmation, instead of freezing it. */
  readonly cold: boolean;
  /** Keeps the backup until it is removed. */
  readonly name?: string | undefined;
  /** Host paths to save although no service mounts them yet. */
  readonly paths?: readonly string[] | undefined;
}

export interface CreatedBackup {
  readonly to: string;
  readonly entry: CatalogEntry;
  readonly verifiedBytes: number;
  readonly pausedMs: number;
  /** The data that the cluster had when the backup began. Null if it could not be listed. */
  readonly view: VolumeView | null;
}

/** A run reads back this share of what it added, and at least so many bytes. */
const SAMPLE = { share: 0.15, bytes: 512 * 1024 } as const;
const DAY_MS = 86_400_000;

/** A partial backup is a result. Throws if no backup was written. */
export async function takeFullBackup(whole: Workspace, options: CreateOptions): Promise<CreatedBackup> {
  using own = new CommandLink();
  const ws = whole.with({ link: whole.choice.link ?? own });

  const { files } = requireCluster(ws);
  const { name, cold, paths } = options;
  if (name !== undefined && !isBackupName(name))
    throw new BeltError('usage', `Invalid backup name '${name.slice(0, 100)}'`, {
      hint: 'Use up to 63 letters, digits, ".", "_" and "-", starting with a letter. The name latest is reserved.',
    });
  await validateRecipients(options.recipients);
  if (!existsSync(files.caKey)) throw missingCaKey(files);
  requireCurrentSshKey(ws);
  if (!(await hasSwarm(ws))) throw noSwarm();
  endDryRun(
    ws,
    stepOn(
      'copy',
      [ws.clusterName],
      `back up the cluster, its images and its data to ${options.location ?? 'its backup destination'}`,
    ),
  );
  const destination = await openForWriting(ws, options);
  refuseRetiredKey(ws, destination.keys);
  await propose(ws, stepOn('copy', [ws.clusterName], `back up to ${destination.to}`));

  await refreshInventory(ws, 'shared');
  // No call goes to the managers while the data is saved, and an idle connection would be closed.
  using _pings = ws.choice.link?.connections.keepOpen();
  return await withBackupRun(ws, destination, 'Backing up', async (run) => {
    await shareKey(ws, destination, options.recipients);

    const recordDestination = async (): Promise<void> => {
      await listDestination(ws, destination);
      rememberLocation(ws, destination, (run.state.schedule?.entry.to ?? destination.to) === destination.to);
      if (run.state.schedule === null) await shareDestination(ws, destination);
    };
    // A destination without a backup must not replace one that has some. The first one replaces none.
    const isFirst = run.state.last === null && sharedDestination(ws) === undefined;
    const hooks = isFirst ? { beforeWrite: recordDestination } : { onWritten: recordDestination };
    const created = await writeFullBackup(run, { isFull: options.full, cold, name, paths, resumeMs: 0, ...hooks });
    await retryFailingSchedule(run);
    if (options.newKey) await doWork(ws, [BACKUP_KEY], () => Promise.resolve());
    if (created.entry.manifest.services !== null) await noticeDockerKeys(ws);
    return created;
  });
}

/** Only the controller's own run can end `backup/failing`, and its next attempt may be a whole interval away. */
async function retryFailingSchedule({ ws, nodes, state, destination }: BackupRun): Promise<void> {
  if (state.problem === null || state.partialAt !== undefined || state.schedule?.entry.to !== destination.to) return;

  // The backup exists, so a failure here must not fail the command. The schedule then retries at its own time.
  const result = await updateBackupState(nodes.swarm, ({ dueAt }, now) => ({ dueAt: Math.min(dueAt, now) })).catch(
    failureIn,
  );
  if (!isBeltError(result)) ws.tell('backup_note', 'Scheduled backups were failing. The managers retry now.');
}

interface WriteOptions extends Partial<Pick<CreateOptions, 'cold' | 'name' | 'paths'>> {
  readonly isFull: boolean;
  readonly resumeMs: number;
  /** Runs once everything but the manifest is stored. */
  readonly beforeWrite?: () => Promise<void>;
  /** Runs once the backup exists, while the cluster's records are updated. */
  readonly onWritten?: () => Promise<void>;
}

/** If the newest backup is partial and younger than `resumeMs`, only the data that it lacks is saved. */
export async function writeFullBackup(
  base: BackupRun,
  { isFull, resumeMs, name, cold = false, paths = [], beforeWrite, onWritten }: WriteOptions,
): Promise<CreatedBackup> {
  const { ws, nodes, destination, startedAt } = base;
  const confirmed = cold ? await confirmColdCopy(ws, nodes.swarm) : undefined;

  const knownHistory = readDataHistory(nodes.swarm);
  knownHistory.catch(() => undefined);
  const opened = await openCatalog(base, name);
  const [newest] = opened.entries;
  await using sessions = new EarlySessions(nodes, newest?.manifest);
  const known = await knownHistory;

  const resumed =
    newest && backupCondition(newest) !== 'complete' && Math.abs(startedAt - newest.manifest.takenAt) < resumeMs
      ? newest
      : undefined;
  // The folder of a new key is empty, but its backups are listed with those of the former key.
  const { last } = base.state;
  const previous = last !== null && baseOf(last.to) === baseOf(base.destination.to) ? last.id : '';
  const id = nextBackupId(
    [previous, newest?.manifest.id ?? '', ...opened.unreadable.map((one) => one.id)].sort().at(-1),
    startedAt,
  );
  const takenAt = resumed?.manifest.takenAt ?? startedAt;
  const draft: BackupDraft = {
    data: [],
    missing: [],
    skipped: [],
    resticProblems: new Map(),
    warnings: [],
    addedBytes: 0,
    checks: [],
    pausedMs: 0,
  };

  const view = await readVolumeView(nodes, { now: startedAt, names: paths }).catch((error: unknown) => {
    if (!isBeltError(error, 'no_engine'))
      noteMissing({ draft }, 'node', `Failed to list the data: ${partFailure(ws, error).message}`);
    return null;
  });
  const [restores, factsBefore] =
    view === null ? [NO_RESTORES, []] : await together(readRestores(nodes.swarm), readFacts({ ...base, draft }));
  const history = view === null ? known : await stampData(base, view, known, restores.data);
  const isPublished = history.length === 0 && opened.historyError === null;
  const catalog = isPublished ? opened : { ...opened, history: await addToHistory(destination, history) };
  const run = { ...base, id, catalog, isFull, paths, sessions, draft, now: clockOf(base, catalog) };

  if (view !== null) {
    await saveDataRecord(nodes.swarm, view);
    await saveData(run, view, restores.data, resumed);
  }

  const reviewed = view === null ? [] : reviewData(run, view, { history, factsBefore });
  // A cold copy of the state stops a Docker Engine that the review may ask.
  if (cold) await reviewed;
  const [releases, rest] = await together(reviewed, saveCluster(run, view, { cold, confirmed }));

  const {
    name: cluster,
    tag: { clusterId },
  } = ws.cluster();
  const manifest = v.parse(BackupManifest, {
    id,
    name,
    releases,
    cluster,
    clusterId,
    takenAt,
    ...draft,
    ...rest,
    warnings: [...new Set(draft.warnings.map((text) => redact(text)))],
  });
  const { verifiedBytes, isDamaged } = await checkSample(run, manifest);
  await together(run.confirm(), beforeWrite?.());
  await writeManifest(destination, manifest);
  const written: CatalogEntry = { manifest, storedAt: startedAt, damage: new Map() };
  const entries = isDamaged ? (await readBackupCatalog(destination)).entries : [written, ...catalog.entries];

  await together(recordBackup(run, manifest, entries), onWritten?.());
  return { to: destination.to, entry: entries[0] ?? written, verifiedBytes, pausedMs: draft.pausedMs, view };
}

/** Notes the backup in the data record, and for the cluster's status. */
async function recordBackup(
  { ws, nodes: { swarm }, destination: { to }, startedAt, catalog: { history } }: SaveRun,
  manifest: BackupManifest,
  entries: readonly CatalogEntry[],
): Promise<void> {
  const copiesNoted = editDataRecord(swarm, (record) => {
    for (const { name, node, nodeId } of manifest.data) {
      const copy = record.get(name)?.copies.find((one) => one.nodeId === nodeId);
      if (copy !== undefined) copy.backup = { at: startedAt, node, to, id: manifest.id };
    }
  });
  const resultsNoted = updateBackupState(swarm, (state) => resultsOf(to, entries, state, history));
  const [, { last }] = await together(copiesNoted, resultsNoted);
  for (const name of last?.undone ?? []) ws.tell('old_backup', problemLine(undoneProblem(name, manifest.id)));
}

/** Throws `refused` if a backup has the name. */
async function openCatalog({ destination }: BackupRun, name: string | undefined): Promise<BackupCatalog> {
  const catalog = await readBackupCatalog(destination);
  const same = name === undefined ? undefined : findEntry(catalog, name);
  if (same !== undefined)
    throw new BeltError('refused', `Backup ${same.manifest.id} already has the name ${name}`, {
      hint: {
        commands: [cmd`belt backup show ${same.manifest.id}`],
        text: 'Choose another name, or remove that backup.',
      },
    });
  return catalog;
}

function clockOf({ startedAt, elapsedMs }: BackupRun, { history }: BackupCatalog): () => number {
  return () => Math.max(startedAt + Math.ceil(elapsedMs()), (history[0]?.at ?? 0) + 1);
}

function readFacts({ ws, nodes, draft }: Pick<SaveRun, 'ws' | 'nodes' | 'draft'>): Promise<ReleaseFacts[]> {
  return readReleaseFacts(nodes.swarm).catch((error: unknown) => {
    draft.warnings.push(`Failed to read the releases: ${partFailure(ws, error).message}`.slice(0, 1000));
    return [];
  });
}

/** Finds out what has happened while the data was saved. Returns the releases that the data belongs to. */
async function reviewData(
  run: SaveRun,
  view: VolumeView,
  { history, factsBefore }: { readonly history: DataHistory; readonly factsBefore: readonly ReleaseFacts[] },
): Promise<SavedRelease[]> {
  const { draft } = run;
  const checks = together(noteLostImages(run), dropDataOfLateServices(run, view.workload));
  const [factsAfter] = await together(readFacts(run), together(addStamps(run, view, history), checks));

  const releases = savedReleases(factsBefore, factsAfter);
  for (const one of draft.data) {
    const stacks = stacksUsing(one.name, view.workload);
    one.releases ??= releases.filter(({ stack }) => stacks.includes(stack));
  }
  return releases;
}

async function noteLostImages(run: SaveRun): Promise<void> {
  try {
    run.draft.missing.push(...(await lostImages(run.nodes.swarm)));
  } catch (error) {
    noteMissing(run, 'images', `Failed to list the services' images: ${partFailure(run.ws, error).message}`);
  }
}

/** The state comes before the images, so that the images include those of every service in it. */
async function saveCluster(
  run: SaveRun,
  view: VolumeView | null,
  copy: Pick<CopyOptions, 'cold' | 'confirmed'>,
): Promise<Pick<BackupManifest, 'state' | 'nodes' | 'services' | 'images' | 'layers'>> {
  const {
    ws,
    nodes: { swarm },
    destination,
    draft,
  } = run;
  const { files } = ws.cluster();
  try {
    run.report("saving the cluster's state");
    const { backup, failure } = await captureSwarm(ws, swarm, { ...copy, action: 'backup' });
    const { agents, docker } = backup;
    if (view !== null) dropMovedData(draft, view.record, new Map(backup.data?.map((entry) => [entry.name, entry])));
    if (failure !== null) noteMissing(run, 'state', `Failed to back up Docker's Swarm state: ${failure.message}`);
    if (docker?.facts.locked)
      noteMissing(run, 'state', "Docker's Swarm state cannot be restored, because autolock is enabled");
    if (readRoots(files)[0]?.trim() !== agents.root.trim())
      noteMissing(run, 'state', 'The backup lacks the current CA, because a rotation has not finished');

    const { images, layers, setup } = await saveImagesAndSetup(run, { hasDocker: docker !== null });
    // The driver may come from a variable or a flag.
    const driver = `driver: ${(await ws.settings()).driver}`;
    const folder = backup.folder && { ...backup.folder, config: portableConfig([driver, backup.folder.config]) };
    const archive = await packArchive({ ...backup, folder, setup: JSON.stringify(setup) }, signerIn(files));
    const state = await writeEncrypted(destination, `state/${run.id}.age`, inSlices(archive), archive.length);
    draft.addedBytes += state.bytes;
    return {
      state,
      layers,
      images: images.map(({ name }) => name),
      nodes: agents.nodes.length,
      services: docker?.facts.holds?.services ?? null,
    };
  } catch (error) {
    const failure = partFailure(ws, error);
    if (draft.data.length === 0) throw failure;
    if (view !== null) dropMovedData(draft, view.record, await readDataRecord(swarm));
    noteMissing(run, 'state', `Failed to back up the cluster's state: ${failure.message}`);
    return { state: null, layers: [], images: [], nodes: 0, services: null };
  }
}

async function saveImagesAndSetup(
  run: SaveRun,
  { hasDocker }: { readonly hasDocker: boolean },
): Promise<SavedImages & { readonly setup: ClusterSetup }> {
  using _reads = await readSetupAhead(run.ws);
  const saved = await saveImages(run);
  return { ...saved, setup: await captureSetup(run.ws, run.nodes.swarm, saved.images, hasDocker) };
}

async function* inSlices(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 65_536) yield bytes.subarray(at, at + 65_536);
}

/** Data that got another home during the run does not fit the state, and its saved copy may be outdated. */
function dropMovedData(draft: BackupDraft, before: DataRecord, after: DataRecord): void {
  for (const [name, entry] of after) {
    const [was, is] = [homeOf(before.get(name)), homeOf(entry)];
    if (entry.perNode || was === undefined || is === undefined || was.nodeId === is.nodeId) continue;
    dropData(draft, missingData(name, is.node, 'it was moved or restored during the backup'));
  }
}

/** A small run can afford no whole pack, so the first run of each day reads more. Damaged files get a marker. */
async function checkSample(
  { destination: { store }, draft, catalog, report }: SaveRun,
  manifest: BackupManifest,
): Promise<{ verifiedBytes: number; isDamaged: boolean }> {
  report('verifying a sample');
  const files = [...draft.checks, ...storedFilesOf(manifest).map((one) => ({ ...one, place: one.file }))];
  const isNewDay =
    Math.floor((catalog.entries[0]?.manifest.takenAt ?? 0) / DAY_MS) !== Math.floor(manifest.takenAt / DAY_MS);
  const sample = sampleOf(
    files,
    Math.max(isNewDay ? SAMPLE_BYTES_MAX / 4 : SAMPLE.bytes, draft.addedBytes * SAMPLE.share),
  );
  const damage = await findDamage(store, sample);
  await markDamage(store, damage);
  return { verifiedBytes: sample.reduce((sum, { bytes }) => sum + bytes, 0), isDamaged: damage.length > 0 };
}
