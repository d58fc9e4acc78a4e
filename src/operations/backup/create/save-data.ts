/** Saves the volumes and bind mounts of a backup. A failure affects only its own data. */
import { isDeepStrictEqual } from 'node:util';
import pLimit, { type LimitFunction } from 'p-limit';
import { hash } from 'node:crypto';

import { eachOf, forEach } from '../../../concurrency/fan-out.ts';
import { HeadStart } from '../../../concurrency/head-start.ts';
import { BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { type Batch, batchesOf, batchOfOne, isSmall } from '../../../planning/backups/batches.ts';
import {
  coverData,
  type DataSet,
  missingData,
  previousVersion,
  shrinkWarnings,
} from '../../../planning/backups/coverage.ts';
import {
  type BackupManifest,
  type CatalogEntry,
  type DataVersion,
  dataVersions,
  resticSnapshotsOf,
  type SavedData,
} from '../../../planning/backups/manifest.ts';
import { largeBackups } from '../../../planning/backups/retention.ts';
import { itemsOf } from '../../../planning/volumes/at-risk.ts';
import { ARCHIVE_SUFFIX } from '../../../planning/volumes/backups.ts';
import type { VolumeView } from '../../../planning/volumes/locate.ts';
import { type BackupCatalog, damageMarker, inventoryFile, writeInventory } from '../../../swarm/backups/catalog.ts';
import { repositoryPassword } from '../../../swarm/backups/keys.ts';
import { type ProbedData, probeData } from '../../../swarm/backups/node-data.ts';
import { Repository } from '../../../swarm/backups/repository.ts';
import { ResticSnapshot, type SnapshotTarget } from '../../../swarm/backups/snapshot.ts';
import { type CheckedFile, repositoryChecks, writeEncrypted } from '../../../swarm/backups/stored-files.ts';
import { DataLock } from '../../../swarm/volumes/data-lock.ts';
import { packedCopy, withLocalCopy } from '../../../swarm/volumes/local-copy.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import { compareNames } from '../../../range/compare-names.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import type { BackupRun } from '../../backup-schedules/backup-run.ts';
import { marksOf, currentLine } from '../../../planning/backups/history.ts';
import type { DataRestore } from '../../../schemas/restores.ts';
import { runDumps } from '../../../swarm/volumes/dumps.ts';
import { describeData, isBindPath } from '../../../planning/volumes/copies.ts';
import { RESTIC_SINCE } from '../../../swarm/volumes/restic-release.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import { type DataItem, skipsBackup } from '../../../planning/volumes/model.ts';
import { omissionWarnings } from '../../../planning/volumes/omissions.ts';
import type { EarlySessions } from './early-sessions.ts';
import { consistencyOf, type CopyFacts } from '../../../planning/volumes/consistency.ts';
import { formatCommand } from '../../../hint.ts';
import { replacementProblems } from '../../../planning/volumes/replacements.ts';

/** A run that writes a backup. */
export interface SaveRun extends BackupRun {
  readonly id: string;
  readonly catalog: BackupCatalog;
  /** Build on nothing that the destination already has. */
  readonly isFull: boolean;
  /** The host paths that a deployment is about to mount. */
  readonly paths: readonly string[];
  /** The leader's time, but later than every restore so far, ms since 1970. */
  readonly now: () => number;
  readonly sessions: EarlySessions;
  /** Collects the results. */
  readonly draft: BackupDraft;
}

export interface BackupDraft extends Pick<BackupManifest, 'data' | 'missing' | 'warnings' | 'addedBytes'> {
  /** The files of the repositories in use, for the sample. */
  readonly checks: CheckedFile[];
  readonly skipped: NonNullable<BackupManifest['skipped']>;
  /** Why a node has no usable restic. */
  readonly resticProblems: Map<string, string | null>;
  /** The longest pause of any container, ms. */
  pausedMs: number;
}

type Described = Omit<SavedData, 'content'> &
  Pick<ProbedData, 'hasRawLinks'> &
  Pick<CopyFacts, 'hasDump'> & { readonly previous: DataVersion | undefined };

/** The data as the backup found it, and its earlier versions. */
interface Known {
  readonly view: VolumeView;
  readonly versions: readonly DataVersion[];
}

/** A set of a batch that is being saved. */
interface SetJob {
  readonly node: NodeVolumes;
  readonly set: DataSet;
  /** How many of its volumes are handled at once. */
  readonly slots: number;
  /** The lock of `expected`, which is requested together with the probes. */
  readonly lock: HeadStart<DataLock>;
  readonly expected: readonly string[];
  /** For what only one set of the batch may do at a time. */
  readonly inTurn: LimitFunction;
  items: readonly Described[];
}

/** Each node's uploads pass through this process's memory. */
const NODE_CONCURRENCY = { small: 4, large: 2 } as const;
const DUMP_CONCURRENCY = 8;
const NEARLY_EMPTY_KB = 8;

/** The data of `resumed`, a partial backup, is not saved again. */
export async function saveData(
  run: SaveRun,
  view: VolumeView,
  restores: readonly DataRestore[],
  resumed: CatalogEntry | undefined,
): Promise<void> {
  const { draft, catalog } = run;
  const { sets, missing, skipped } = coverData(view, restores, run.paths);
  const versions = currentLine(dataVersions(catalog.entries), catalog.history);
  draft.missing.push(...missing);
  draft.skipped.push(...skipped);
  const due = sets.filter(({ host: { nodeId }, node, volumes }) => {
    const done = volumes.flatMap((name) => {
      if (resumed?.manifest.missing.some((part) => part.name === name && part.node === node)) return [];
      const last = previousVersion({ name, nodeId, mount: null }, versions, view.record);
      if (!last?.isIntact || last.id !== resumed?.manifest.id || last.nodeId !== nodeId) return [];
      return marksOf(last, catalog.history).some(({ at }) => at >= last.savedAt) ? [] : last;
    });
    if (done.length === volumes.length) draft.data.push(...done);
    return done.length < volumes.length;
  });

  // A dump can take hours, so its data only joins the queue when it has finished.
  const known = { view, versions };
  const plain = due.filter(({ dumps }) => dumps.length === 0);
  let queue = savePlainSets(run, plain, known);
  queue.catch(() => undefined);
  const dumpFirst = (set: DataSet): Promise<void> =>
    attempt(run, set, set.volumes, async () => {
      const dumps = await dumpSet(run, set, view);
      queue = queue.then(() => saveBatch(run, batchOfOne({ ...set, dumps }), known));
      queue.catch(() => undefined);
    });
  try {
    await eachOf(
      due.filter(({ dumps }) => dumps.length > 0),
      dumpFirst,
      DUMP_CONCURRENCY,
    );
  } finally {
    await queue;
  }

  // The order in which the sets finish is random.
  draft.data.sort((a, b) => compareNames(a.node, b.node) || compareNames(a.name, b.name));
  draft.warnings.push(...shrinkWarnings(draft.data, versions, view));
  for (const { message, next } of replacementProblems(view))
    run.ws.tell('volume_backup', `${message} Next: ${formatCommand(next)}`);
  const names = [...new Set(draft.skipped.map(({ name }) => name.slice(0, 200)))];
  if (names.length > 0) draft.warnings.push(`Not backed up, because of belt.backup=false: ${listSome(names)}`);
}

async function savePlainSets(run: SaveRun, sets: readonly DataSet[], known: Known): Promise<void> {
  const saveByNode = (batches: readonly Batch[], nodesMax: number): Promise<void> => {
    const saveInTurn = async (own: readonly Batch[]): Promise<void> => {
      for (const batch of own) await saveBatch(run, batch, known);
    };
    return eachOf([...Map.groupBy(batches, ({ node }) => node).values()], saveInTurn, nodesMax);
  };

  // The controller is close to the nodes, and may run on a manager with little memory.
  const small = new Set(run.ws.ports.env['BELT_CONTROLLER'] ? [] : sets.filter(isSmall));
  const large = sets.filter((set) => !small.has(set));
  await saveByNode(batchesOf([...small], known.view), NODE_CONCURRENCY.small);
  await saveByNode(large.map(batchOfOne), NODE_CONCURRENCY.large);
}

async function saveBatch(run: SaveRun, batch: Batch, known: Known): Promise<void> {
  try {
    await using node = await run.sessions.open(batch.node);
    await saveOnNode(run, node, batch, known);
  } catch (error) {
    for (const { set } of batch.shares) noteFailure(run, set, set.volumes, error);
  }
}

async function saveOnNode(run: SaveRun, node: NodeVolumes, { shares }: Batch, known: Known): Promise<void> {
  const inTurn = pLimit(1);
  const jobs = shares.map(({ set, slots }): SetJob => {
    const expected = expectedSources(set, known);
    const lock = new HeadStart(expected.length === 0 ? undefined : DataLock.take(node, expected));
    return { node, set, slots, lock, expected, inTurn, items: [] };
  });

  try {
    await eachOf(jobs, async (job) => {
      job.items = await describeSet(run, job, known);
    });

    // A volume can be bound to a path, which may overlap with the data of another set.
    const mayOverlap = jobs.some(({ items }) => items.some(({ source }) => isBindPath(source)));
    const save = (job: SetJob): Promise<void> => attempt(run, job.set, job.set.volumes, () => saveSet(run, job));
    await eachOf(jobs, save, mayOverlap ? 1 : jobs.length);
  } finally {
    await eachOf(jobs, ({ lock }) => lock[Symbol.asyncDispose]());
  }
}

/** What restic read of this set in the last backup. It predicts the result of the probes. */
function expectedSources({ host: { nodeId }, volumes }: DataSet, { view, versions }: Known): string[] {
  return volumes.flatMap((name) => {
    const last = previousVersion({ name, nodeId, mount: null }, versions, view.record);
    return last?.nodeId === nodeId && last.content.format === 'restic' ? last.source : [];
  });
}

/** Returns the dumps that ran. The files of a service that is down are still saved, but the backup is partial. */
async function dumpSet(
  { nodes, draft, report }: SaveRun,
  set: DataSet,
  { workload }: VolumeView,
): Promise<DataSet['dumps']> {
  await using node = await nodes.open(set.node);
  const { skipped, warnings } = await runDumps(node, set.dumps, report);
  draft.warnings.push(...warnings);

  for (const { volume, service: name } of skipped) {
    const service = workload.services.find((one) => one.name === name);
    const why = `its dump did not run, because service ${name} has no container there`;
    if (service?.replicas === 1 || service?.mode === 'global') draft.missing.push(missingData(volume, set.node, why));
    else draft.warnings.push(`The ${describeData(volume)} on ${set.node} was saved, but ${why}.`);
  }
  return set.dumps.filter((dump) => !skipped.includes(dump));
}

async function attempt(
  run: SaveRun,
  set: DataSet,
  names: readonly string[],
  act: () => Promise<unknown>,
): Promise<void> {
  try {
    await act();
  } catch (error) {
    noteFailure(run, set, names, error);
  }
}

/** Notes a failure for each of `names` that has no result yet. A full destination ends the whole run. */
function noteFailure({ ws, draft }: SaveRun, { node }: DataSet, names: readonly string[], error: unknown): void {
  const { message } = partFailure(ws, error);
  const open = names.filter(
    (name) => ![...draft.data, ...draft.missing].some((one) => one.name === name && one.node === node),
  );
  draft.missing.push(...open.map((name) => missingData(name, node, message)));
}

/** The failure of one part of a backup. Throws what no part can survive. */
export function partFailure(ws: WorkspaceView, error: unknown): BeltError {
  ws.signal.throwIfAborted();
  if (isBeltError(error, 'disk') && error.machine === undefined) throw error;
  return failureIn(error);
}

async function describeSet(
  run: SaveRun,
  { node, set, slots }: SetJob,
  { view, versions }: Known,
): Promise<Described[]> {
  const { nodeId } = set.host;
  const ids = new Set(run.catalog.entries.map(({ manifest }) => manifest.id));
  const described: Described[] = [];
  const describe = (item: DataItem): Promise<void> =>
    attempt(run, set, [item.name], async () => {
      const {
        name,
        users: [user],
      } = item;
      const probed = await probeData(node, name);
      const { source, kind, kb, holesKb, hasRawLinks, labels, target } = probed;
      // An agent of an earlier release does not report this label.
      if (skipsBackup(labels)) return void run.draft.skipped.push({ name, node: set.node });
      run.draft.warnings.push(...checkShape(probed, set.node));
      if (kind === 'empty' && item.ignored === 'empty' && item.kind !== 'bind') return;
      // An operator may delete a path that nothing mounts.
      if ((kind === 'empty' || kind === 'absent') && item.ignored === 'empty' && user === undefined) return;

      const mount =
        item.kind === 'anonymous' && user !== undefined && target !== null ? { user: user.name, target } : null;
      const previous = previousVersion({ name, nodeId, mount }, versions, view.record);
      if (kind === 'absent' && item.ignored === 'empty' && previous === undefined) return;
      if (kind === 'absent')
        throw new BeltError(
          'failed',
          'it was removed, or is a link to a missing path. Check that its disk is mounted.',
        );

      // A warning in the manifest would stay in the cluster's status for as long as a database has its socket.
      for (const warning of omissionWarnings('backup', { ...probed, name })) run.ws.tell('data_omitted', warning);
      const lineage = previous?.lineage ?? hash('sha256', `${run.id} ${nodeId} ${name}`).slice(0, 12);
      const large = largeBackups(previous, kb, ids, { isEmpty: kind === 'empty' });
      described.push({
        name,
        source,
        node: set.node,
        nodeId,
        lineage,
        isFile: kind === 'file',
        kb,
        holesKb: holesKb || undefined,
        sockets: probed.sockets || undefined,
        flagged: probed.flagged || undefined,
        hasRawLinks,
        hasDump: kind !== 'file' && set.dumps.some(({ service }) => item.users.some((one) => one.name === service)),
        labels,
        mount,
        large,
        previous,
      });
    });

  const items = itemsOf(set.host, view.workload).filter(({ name }) => set.volumes.includes(name));
  await forEach(items, slots, describe);
  return described;
}

/** Returns warnings. Throws `refused` if a restore would not give the containers the files that they see. */
function checkShape({ source, kind, staleUser, isTooDeep }: ProbedData, node: string): string[] {
  if (isTooDeep) throw new BeltError('refused', 'it has a path of more than 3,900 bytes, which cannot be restored');
  if (staleUser === '') return [];

  // Most editors replace a file, and the container gets the new one at its next start.
  if (kind === 'file')
    return [`The backup has the current ${source} of ${node}. Container ${staleUser} still sees an earlier file.`];
  throw new BeltError(
    'refused',
    `container ${staleUser} sees other files than the host, where the path was replaced or mounted over. Save them with docker cp before you restart the container.`,
  );
}

/** Why restic cannot save `items` on the node, or null. A failed installation is not repeated within a run. */
async function whyNoRestic(
  { draft, report }: SaveRun,
  node: NodeVolumes,
  items: readonly Described[],
): Promise<string | null> {
  const problem = draft.resticProblems.get(node.name) ?? (await node.ensureRestic(report));
  draft.resticProblems.set(node.name, problem);

  const odd = items.find(({ hasRawLinks }) => hasRawLinks);
  if (problem !== null || odd === undefined || node.hasResticSince(RESTIC_SINCE.rawLinks)) return problem;
  return `${odd.name} has a link whose target is not UTF-8, which requires restic ${RESTIC_SINCE.rawLinks}.`;
}

async function saveSet(run: SaveRun, job: SetJob): Promise<void> {
  const { node, items, inTurn } = job;
  const resticProblem = items.length === 0 ? null : await inTurn(() => whyNoRestic(run, node, items));

  const sources = items.map(({ source }) => source);
  const isAsExpected = resticProblem === null && isDeepStrictEqual(new Set(sources), new Set(job.expected));
  if (!isAsExpected) await job.lock[Symbol.asyncDispose]();
  if (items.length === 0) return;

  // An archive requires a second copy on the node's disk.
  if (resticProblem !== null) return inTurn(() => saveAsArchives(run, job, resticProblem));

  await using lock = await (job.lock.take() ?? DataLock.take(node, sources));
  await saveWithRestic(run, job, lock);
}

async function saveAsArchives(run: SaveRun, { node, set, items }: SetJob, resticProblem: string): Promise<void> {
  const volumes = items.map(({ source }) => source);
  run.draft.warnings.push(
    `The data on ${node.name} is saved as full archives, because restic is unavailable. ${resticProblem}`,
  );
  await withLocalCopy(node, { ...set, volumes, dumps: [] }, run.report, async () => {
    const savedAt = run.now();
    for (const item of items)
      await attempt(run, set, [item.name], async () => {
        run.report(`archiving ${item.name}`);
        const file = `archives/${run.id}-${placeName(item, '')}${ARCHIVE_SUFFIX}`;
        const stored = await writeEncrypted(run.destination, file, packedCopy(node, item.source), item.kb * 1024);
        run.draft.addedBytes += stored.bytes;
        const kb = await savedSize(node, item, stored.bytes);
        const consistency = consistencyOf({ ...item, pauses: set.pauses });
        run.draft.data.push({ ...item, consistency, kb, savedAt, content: { format: 'archive', ...stored } });
      });
  });
}

/** Retention relies on the size to notice a later loss, and data can fill up between its probe and its snapshot. */
async function savedSize(node: NodeVolumes, { source, kb, isFile }: Described, storedBytes: number): Promise<number> {
  const mayHaveGrown = !isFile && (kb <= NEARLY_EMPTY_KB || storedBytes > kb * 1024);
  return mayHaveGrown ? Math.max(kb, await node.size(source)) : kb;
}

const placeName = ({ name, nodeId }: Described, salt: string): string =>
  `${name.replaceAll(/[^\w]/g, '_').slice(-40)}-${hash('sha256', `${nodeId} ${name} ${salt}`).slice(0, 10)}`;

/** Data keeps its repository. A new one has a predictable name, so that an interrupted first upload is resumed. */
function repositoryFor(
  { catalog, isFull }: SaveRun,
  item: Described,
): { readonly place: string; readonly parent: string | null } {
  const { previous } = item;
  if (
    !isFull &&
    previous?.isIntact &&
    previous.content.format === 'restic' &&
    (item.mount === null || previous.name === item.name)
  )
    // The files of another node have other inodes, and could match the parent's only by accident.
    return {
      place: previous.content.repository,
      parent: previous.nodeId === item.nodeId ? previous.content.snapshot : null,
    };
  const used = new Set(
    catalog.entries.flatMap(({ manifest }) => resticSnapshotsOf(manifest).map(({ repository }) => repository)),
  );
  for (let number = 0; ; number += 1) {
    const place = `restic/${placeName(item, String(number))}`;
    if (!used.has(place) && ![damageMarker(place), inventoryFile(place)].some((file) => catalog.files.has(file)))
      return { place, parent: null };
  }
}

async function saveWithRestic(run: SaveRun, { node, set, items, slots }: SetJob, lock: DataLock): Promise<void> {
  const { destination, draft } = run;
  const targets: (SnapshotTarget & { readonly item: Described; readonly place: string })[] = [];
  for (const item of items) {
    const { place, parent } = repositoryFor(run, item);
    const repository = await Repository.open(destination.store.within(place));
    targets.push({
      item,
      place,
      repository,
      source: item.source,
      password: repositoryPassword(destination.keys, place),
      snapshot: parent,
    });
  }

  const snapshots = new ResticSnapshot(node, lock, { tag: run.id, pauses: set.pauses, slots, report: run.report });
  await snapshots.take(targets);
  const savedAt = run.now();
  draft.pausedMs = Math.max(draft.pausedMs, snapshots.pausedMs);

  await forEach(targets, slots, ({ item, place, repository, snapshot, failure, hasChanged }) =>
    attempt(run, set, [item.name], async () => {
      if (failure !== undefined || snapshot === null) throw failure;
      // The snapshots of earlier passes are inconsistent, and plain restic would offer them.
      for (const file of repository.added)
        if (file.startsWith('snapshots/') && !file.endsWith(snapshot)) await repository.remove(file);
      await writeInventory(destination, place, repository);
      draft.addedBytes += repository.addedBytes;
      for (const check of repositoryChecks(place, snapshot, repository.files)) draft.checks.push(check);
      // Without a new pack, the snapshot only has files that were stored before the probe measured them.
      const hasNewData = repository.added.some((file) => file.startsWith('data/'));
      const kb = hasNewData ? await savedSize(node, item, repository.addedBytes) : item.kb;
      const consistency = consistencyOf({ ...item, pauses: set.pauses, hasChanged });
      draft.data.push({
        ...item,
        consistency,
        kb,
        savedAt,
        content: { format: 'restic', repository: place, snapshot },
      });
    }),
  );
}
