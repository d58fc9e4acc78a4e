/** `belt backup prune` and `rm`. A manifest is removed before its files, so a listed backup is always whole. */
import * as v from 'valibot';

import { eachOf, gather } from '../../concurrency/fan-out.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { type CatalogEntry, contentFile, resticSnapshotsOf, storedFilesOf } from '../../planning/backups/manifest.ts';
import { expiredInFolders, joinFolders, type RetentionFacts } from '../../planning/backups/former-keys.ts';
import { retiredIn } from '../../planning/facts/withdrawals.ts';
import { irreplaceableBackups } from '../../planning/backups/retention.ts';
import { KeepPolicy } from '../../planning/backups/specification.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { counted } from '../../range/counted.ts';
import {
  type Destination,
  type BackupCatalog,
  damageMarker,
  inventoryFile,
  manifestFile,
  readBackupCatalog,
  REQUEST_CONCURRENCY,
  writeInventory,
} from '../../swarm/backups/catalog.ts';
import { repositoryPassword } from '../../swarm/backups/keys.ts';
import { requireOwner } from '../../swarm/backups/ownership.ts';
import { type BackupState, readBackupState, resultsOf, updateBackupState } from '../../swarm/backups/record.ts';
import { runRestic } from '../../swarm/backups/relay.ts';
import { Repository } from '../../swarm/backups/repository.ts';
import { readDataRecord } from '../../swarm/volumes/data-record.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type BackupRun, withBackupRun } from '../backup-schedules/backup-run.ts';
import { BACKUP_KEY, STORE_SECRET } from '../backup-store/backup-facts.ts';
import { type DestinationChoice, openDestination, openWriter, type WriterTarget } from '../backup-store/destination.ts';
import {
  FORMER_KEYS_SECRET,
  type FormerWriter,
  type ReadFolder,
  readFormerFolders,
  writeSuccessors,
} from '../backup-store/former-folders.ts';
import { foldersOfKeys } from '../backup-store/key-folders.ts';
import { controllerSecret } from '../controller/controller-secret.ts';
import { LOCK_OUTS } from '../members/locked-out.ts';
import { factsRecord } from '../../workspace/facts/learn.ts';
import { findEntry } from './inspect-backups.ts';
import { requireBackupId } from '../backup-store/list-backups.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { mergeHistories } from '../../planning/backups/history.ts';
import { pendingMarks } from '../../planning/recovery/unfinished.ts';
import { readRestores, readDataHistory } from '../../swarm/records/restores.ts';
import { deleteBackup } from '../../planning/steps/grants.ts';

export interface PruneResult {
  readonly removed: readonly string[];
  readonly kept: readonly string[];
  /** Why some space was not freed. */
  readonly warnings: readonly string[];
}

/** The backups of the current key and of the former ones, with what decides about them. */
interface Seen extends RetentionFacts {
  readonly catalog: BackupCatalog;
  readonly former: readonly ReadFolder[];
  readonly state: BackupState;
}

type Selection = (seen: Seen) => string[];

/** A first upload that has not finished is kept this long for the next run, ms. */
const UNFINISHED_MS = 7 * 86_400_000;

/** Applies `keep`, or else the schedule's policy, or else the default one. */
export function pruneDestination(
  ws: Workspace,
  choice: DestinationChoice,
  keep: KeepPolicy | undefined,
): Promise<PruneResult> {
  return removeSelected(ws, choice, (seen) =>
    expiredInFolders(seen, keep ?? seen.state.schedule?.entry.keep ?? v.parse(KeepPolicy, {})),
  );
}

/** The schedule's retention. */
export async function pruneOnSchedule(run: BackupRun, keep: KeepPolicy, compacts: boolean): Promise<PruneResult> {
  const { ws } = run;
  const { access } = JSON.parse(controllerSecret(ws, STORE_SECRET) ?? '{}') as WriterTarget;
  const writers = JSON.parse(controllerSecret(ws, FORMER_KEYS_SECRET) ?? '[]') as FormerWriter[];
  const former = writers.filter(({ to }) => to !== run.destination.to).map((writer) => ({ ...writer, access }));

  const select: Selection = (seen) => {
    const expired = expiredInFolders(seen, keep);
    ws.grants.add(expired.map(deleteBackup), 'requested');
    return expired;
  };
  return pruneIn(run, former, select, compacts);
}

/** Throws `refused` for the last backup of any data, unless the operator allows data loss. */
export function removeBackupsById(
  ws: Workspace,
  choice: DestinationChoice,
  names: readonly string[],
): Promise<PruneResult> {
  for (const id of names) requireBackupId(id);
  return removeSelected(ws, choice, ({ catalog, former, record, history }) => {
    const catalogs = [catalog, ...former.map((folder) => folder.catalog)];
    const entries = joinFolders(catalog.entries, former);
    const unreadable = catalogs.flatMap((one) => one.unreadable);
    const ids = names.map((one) => findEntry({ ...catalog, entries }, one)?.manifest.id ?? one);
    const unknown = ids.find((id) => !catalogs.some(({ files }) => files.has(manifestFile(id))));
    if (unknown !== undefined)
      throw new BeltError('usage', `Backup ${unknown} not found`, { hint: cmd`belt backup ls` });
    const reasons = [...irreplaceableBackups(entries, record, history)].flatMap(([id, why]) =>
      ids.includes(id) ? `Backup ${id} is ${why}` : [],
    );
    for (const { id } of unreadable)
      if (ids.includes(id)) reasons.push(`Backup ${id} is unreadable, so it may be the last backup of some data`);
    if (reasons.length > 0 && !ws.choice.allowDataLoss)
      throw new BeltError('refused', reasons.join('\n'), { hint: 'To remove it anyway, pass --allow-data-loss.' });
    return [...ids];
  });
}

async function removeSelected(ws: Workspace, choice: DestinationChoice, select: Selection): Promise<PruneResult> {
  const cluster = requireCluster(ws);
  const opened = await openDestination(ws, choice);
  const [destination = opened, ...former] = await foldersOfKeys(ws, opened, choice);
  const planned = await withSwarm(ws, cluster, async (swarm) => {
    const state = await readBackupState(swarm);
    await requireOwner(destination.store, state.generation || state.now);
    return select(await readFolders(swarm, destination, former, state));
  });
  const steps = stepOn('prune', planned.length === 0 ? [] : [ws.clusterName], `remove backup ${planned.join(', ')}`);
  endDryRun(ws, steps);
  if (planned.length > 0)
    await ws.ask(
      {
        code: 'destroy',
        message: `Remove ${counted(planned.length, 'backup')} (${listSome(planned)}) from ${destination.to}?`,
        default: false,
      },
      planned.map(deleteBackup),
    );
  await propose(ws, steps);
  await refreshInventory(ws, 'shared');
  return withBackupRun(ws, destination, 'Removing backups', (run) =>
    pruneIn(run, former, (seen) => select(seen).filter((id) => planned.includes(id)), true),
  );
}

/** The backup of an unfinished restore is protected like one that was restored. */
async function readFolders(
  swarm: RecordClient,
  destination: Destination,
  earlier: readonly Destination[],
  state: BackupState,
): Promise<Seen> {
  const catalog = await readBackupCatalog(destination);
  const { facts } = await factsRecord.value(swarm);
  const former = await readFormerFolders(catalog.entries, earlier, retiredIn(facts, BACKUP_KEY));

  const stored = [catalog, ...former.map((folder) => folder.catalog)].map(({ history }) => history);
  const pending = pendingMarks(await readRestores(swarm));
  const history = mergeHistories(...stored, await readDataHistory(swarm), pending);
  const lockOuts = retiredIn(facts, LOCK_OUTS).map(Number);
  return { catalog, current: catalog.entries, former, history, lockOuts, record: await readDataRecord(swarm), state };
}

/** With `compacts`, restic also rewrites the repositories without the data that no snapshot uses. */
async function pruneIn(
  run: BackupRun,
  formerKeys: readonly WriterTarget[],
  select: Selection,
  compacts: boolean,
): Promise<PruneResult> {
  const { swarm } = run.nodes;
  const earlier = await gather(formerKeys, 1, async (target) => [await openWriter(run.ws, target)]);
  const seen = await readFolders(swarm, run.destination, earlier, run.state);
  const removed = select(seen);
  run.ws.grants.require(removed.map(deleteBackup));
  await run.confirm();

  for (const folder of seen.former) if (folder.hasNewSuccessors) await writeSuccessors(folder);

  const entries = await removeManifests(run.destination, seen.catalog, removed);
  await updateBackupState(swarm, (state) => resultsOf(run.destination.to, entries, state));
  const warnings = await freeSpace(run, seen.catalog, removed, compacts);

  for (const { destination, catalog, isSetAside } of seen.former) {
    const kept = await removeManifests(destination, catalog, removed);
    entries.push(...kept);
    if (isSetAside && !removed.some((id) => catalog.files.has(manifestFile(id)))) continue;

    // Nothing resumes an upload with a former key.
    const own = { ...run, destination, startedAt: Number.POSITIVE_INFINITY };
    warnings.push(...(await freeSpace(own, catalog, removed, compacts)));
  }
  return { removed, kept: entries.map(({ manifest }) => manifest.id), warnings };
}

const keptIn = ({ entries }: BackupCatalog, removed: readonly string[]): CatalogEntry[] =>
  entries.filter(({ manifest }) => !removed.includes(manifest.id));

/** Returns the folder's other backups. */
async function removeManifests(
  { store }: Destination,
  catalog: BackupCatalog,
  removed: readonly string[],
): Promise<CatalogEntry[]> {
  const files = removed.map(manifestFile).filter((file) => catalog.files.has(file));
  await eachOf(files, (file) => store.remove(file), REQUEST_CONCURRENCY);
  return keptIn(catalog, removed);
}

/** Returns why some space was not freed. */
async function freeSpace(
  run: BackupRun,
  catalog: BackupCatalog,
  removed: readonly string[],
  compacts: boolean,
): Promise<string[]> {
  const unknown = catalog.unreadable.find(({ id }) => !removed.includes(id));
  if (unknown !== undefined)
    return [
      `No space was freed, because the files of the unreadable backup ${unknown.id} are unknown. To give up its data, run: belt backup rm --allow-data-loss ${unknown.id}`,
    ];

  const warnings: string[] = [];
  const note = (what: string) => (error: unknown) =>
    void warnings.push(`Failed to ${what}: ${failureIn(error).message}`);
  const shrunk = await removeUnused(run, keptIn(catalog, removed));
  await run.destination.store.abortUploads(Number.POSITIVE_INFINITY).catch(note('abort unfinished uploads'));
  for (const place of compacts ? shrunk : [])
    await compact(run, place).catch(note(`free the unused space in ${place}`));
  return warnings;
}

/** Notes that a repository has data that no snapshot uses. */
const unusedMarker = (repository: string): string => `${repository}/unused`;

/** Returns the intact repositories that have unused data. */
async function removeUnused(
  { destination: { store }, startedAt }: BackupRun,
  entries: readonly CatalogEntry[],
): Promise<string[]> {
  const snapshots = entries.flatMap(({ manifest }) => resticSnapshotsOf(manifest));
  const places = new Set([
    ...entries.flatMap(({ manifest }) => storedFilesOf(manifest).map(({ file }) => file)),
    ...snapshots.map(({ repository }) => repository),
  ]);
  const used = new Set([...snapshots.map(contentFile), ...[...places].map(damageMarker)]);
  const damaged = new Set(entries.flatMap(({ damage }) => [...damage.keys()].map(placeOf)));
  const remove = (names: readonly string[]): Promise<void> =>
    eachOf(names, (name) => store.remove(name), REQUEST_CONCURRENCY);
  const listed = await store.list('', true);
  const shrunk: string[] = [];
  for (const [place, own] of Map.groupBy(
    listed.filter(({ name }) => name.startsWith('restic/')),
    ({ name }) => placeOf(name),
  )) {
    const names = own.map(({ name }) => name);
    if (places.has(place)) {
      const expired = names.filter((name) => name.startsWith(`${place}/snapshots/`) && !used.has(name));
      if (expired.length > 0)
        await store
          .put(unusedMarker(place), Buffer.from('\n'))
          .catch((error: unknown) => isBeltError(error, 'disk') || Promise.reject(error));
      await remove(expired);
      if (!damaged.has(place) && (expired.length > 0 || names.includes(unusedMarker(place)))) shrunk.push(place);
    } else if (
      names.includes(inventoryFile(place)) ||
      own.every(({ storedAt }) => startedAt - storedAt > UNFINISHED_MS)
    ) {
      // While this file exists, no backup mistakes the remains for an upload that it can resume.
      if (!names.includes(inventoryFile(place))) await store.put(inventoryFile(place), Buffer.from('\n'));
      await remove(names.filter((name) => name !== inventoryFile(place)));
      await store.remove(inventoryFile(place));
    }
  }
  await remove(
    listed.flatMap(({ name }) =>
      /^(state|images|archives|damaged)\//.test(name) && !places.has(name) && !used.has(name) ? name : [],
    ),
  );
  return shrunk;
}

const placeOf = (file: string): string => file.split('/').slice(0, 2).join('/');

/** Runs on a manager, because a worker must never be able to delete anything. */
async function compact({ nodes, destination, report, confirm }: BackupRun, place: string): Promise<void> {
  const { store, keys } = destination;
  const { leader, reachable } = await nodes.swarm.census();
  await using manager = await nodes.open(reachable.find((name) => name !== leader) ?? leader ?? '');
  const problem = await manager.ensureRestic(report);
  if (problem !== null) throw new BeltError('failed', problem);
  report(`freeing space in ${place}`);
  await confirm();
  const repository = await Repository.open(store.within(place));
  await store.remove(inventoryFile(place));
  try {
    await runRestic(manager, {
      action: 'run restic prune',
      words: ['restic_prune'],
      repository,
      password: repositoryPassword(keys, place),
      access: 'prune',
    });
  } finally {
    await writeInventory(destination, place, await Repository.open(repository.store));
  }
  await store.remove(unusedMarker(place));
}
