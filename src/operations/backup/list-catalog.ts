/** `belt backup ls`, `show` and `verify`, for every format. They require no running cluster. */
import { existsSync } from 'node:fs';
import { memoize } from 'es-toolkit';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { chooseBackup } from '../../planning/backups/choose.ts';
import { hasRunningBackup, readBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { OpenBackup } from '../backup-store/backup-files.ts';
import { type DestinationChoice, usedLocations } from '../backup-store/destination.ts';
import { isNamedFile } from '../backup-store/formats/named-file.ts';
import type { FileEntry } from '../backup-store/formats/separate-files.ts';
import { type AnyEntry, type BackupChoice, findBackup, listBackupsFor } from '../backup-store/list-backups.ts';
import { isStoreUrl, requireDirectory } from '../backup-store/store-access.ts';
import { describerIn, type ListedBackup, type VerifiedBackup, verifyEntry } from './inspect-backups.ts';
import { describeFile, openStateFile } from './inspect-files.ts';
import { archiveSource } from './data/restore-copy.ts';
import { checkAge } from './check-age.ts';

export interface CatalogRow extends ListedBackup {
  /** Whether `latest` stands for it. */
  readonly isLatest: boolean;
}

/** The separate files come last, because scripts take the first row for the newest backup of everything. */
export async function listCatalog(ws: WorkspaceView, choice: DestinationChoice): Promise<CatalogRow[]> {
  if (choice.location !== undefined && !isNamedFile(ws, choice.location)) requireDirectory(ws, choice.location);

  const search = { ...choice, id: 'latest', purpose: 'inspect', anyCluster: true, isListing: true } as const;
  const list = await listBackupsFor(ws, search, { withArchives: true });
  const full = list.catalogs[0]?.entries ?? [];
  const { result: latest, warnings } = chooseBackup<AnyEntry>(list, search);

  const rows: CatalogRow[] = [];
  const describerFor = memoize(describerIn);
  for (const one of full) {
    if (one.error !== null) ws.tell('backup_damaged', `Backup ${one.id} is unreadable: ${one.error.message}`);
    if (one.entry !== null) rows.push({ ...describerFor(one.catalog)(one.entry), isLatest: one === latest });
  }
  for (const one of list.files) rows.push({ ...describeFile(ws, one, one.open), isLatest: one === latest });

  if (!rows.some(({ isLatest }) => isLatest)) for (const { code, message } of warnings) ws.tell(code, message);
  if (rows.length > 0 || !isBeltError(latest)) return rows;

  if (choice.location === undefined) {
    const recorded = await withSwarm(ws, ws.cluster(), (swarm) => explainEmptyList(ws, swarm)).catch(failureIn);
    requireLastDirectory(usedLocations(ws)[0] ?? (isBeltError(recorded) ? undefined : recorded));
  } else if (list.catalogs.length === 0) ws.tell('backup_note', latest.message);
  return rows;
}

/** An empty list would tell a script that there are no backups, although they may be on a disk that is not mounted. */
function requireLastDirectory(last: string | undefined): void {
  if (last === undefined || isStoreUrl(last) || last.startsWith('node:') || existsSync(last)) return;

  throw new BeltError('failed', `Cannot read the backups in ${last}: the directory does not exist`, {
    hint: 'Mount its disk, or specify another destination with --from.',
  });
}

/** Returns the destination of the last backup that the cluster has recorded, if there is one. */
async function explainEmptyList(ws: WorkspaceView, swarm: Swarm): Promise<string | undefined> {
  const { voters, leader } = await swarm.survey();
  if (voters.length === 0) return undefined;
  if (leader === null) {
    ws.tell(
      'old_backup',
      "No manager reported the cluster's backup destination. If it has one, specify it with --from.",
    );
    return undefined;
  }

  const state = await readBackupState(swarm);
  if (hasRunningBackup(state, state.now)) ws.tell('backup_note', 'The first backup is running');
  return state.last?.to;
}

export async function showBackup(
  ws: WorkspaceView,
  choice: BackupChoice,
): Promise<ListedBackup & { readonly location: string }> {
  const found = await findBackup(ws, { ...choice, purpose: 'inspect', anyCluster: true, isListing: true });
  const { location } = found;
  if (found.format === 'backup') return { ...describerIn(found.catalog)(found.entry), location };

  const open = found.isNamed ? found.open : await openStateFile(ws, found, { ...choice, isCheck: true });
  return { ...describeFile(ws, found, open), location };
}

/** `latest` skips a damaged file, so that a restore can continue. A verification must fail instead. */
async function requireIntactNewestFile(ws: WorkspaceView, found: AnyEntry, choice: BackupChoice): Promise<void> {
  const { files } = await listBackupsFor(ws, { ...choice, purpose: 'inspect' });
  const newest = files.find(({ state }) => state !== 'none');
  if (newest === undefined || newest.id === found.id) return;
  if (found.format === 'backup' && newest.takenAt <= found.takenAt) return;

  const result = await openStateFile(ws, newest, { ...choice, isCheck: true }).catch(failureIn);
  if (!isBeltError(result) || (result.code !== 'state_damaged' && result.reason !== 'not_backup')) return;

  const from = choice.location === undefined ? [] : ['--from', choice.location];
  const key = choice.identity === undefined ? [] : ['--identity', choice.identity];
  throw new BeltError('state_damaged', `The newest backup, ${newest.id}, is damaged`, {
    cause: result,
    hint: {
      commands: [cmd`belt backup verify ${[found.id, ...from, ...key]}`],
      text: `Take a new backup. Until then, a restore uses ${found.id}.`,
    },
  });
}

/** `readsAll` compares every checksum of a full backup, instead of a sample. Only `latest` can be `overdue`. */
export async function verifyAnyBackup(
  ws: WorkspaceView,
  choice: BackupChoice,
  { readsAll }: { readonly readsAll: boolean },
): Promise<{ readonly backup: VerifiedBackup; readonly overdue: BeltError | null }> {
  const found = await findBackup(ws, { ...choice, purpose: 'inspect' });
  const isLatest = choice.id === 'latest' && (found.format === 'backup' || !found.isNamed);
  if (isLatest) await requireIntactNewestFile(ws, found, choice);

  const backup =
    found.format === 'backup'
      ? await verifyEntry(ws, found, { force: choice.force, readsAll })
      : (await verifyFiles(ws, found, choice)).backup;
  return { backup, overdue: isLatest ? await checkAge(ws, found) : null };
}

/** An archive has one checksum, so it is always read whole. Throws `state_damaged`. */
export async function verifyFiles(
  ws: WorkspaceView,
  entry: FileEntry,
  choice: BackupChoice,
): Promise<{ readonly backup: VerifiedBackup; readonly open: OpenBackup | null }> {
  const open = await openStateFile(ws, entry, { ...choice, isCheck: true });
  await ws.during('check', `Verifying backup ${entry.id}`, null, async () => {
    for (const archive of entry.archives) for await (const _chunk of (await archiveSource(ws, archive, choice)).read());
  });

  const backup = describeFile(ws, entry, open);
  return { backup: { ...backup, readBytes: backup.addedBytes, totalBytes: backup.addedBytes }, open };
}
