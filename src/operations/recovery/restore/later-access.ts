/** Finds the access that was taken away after a backup, in later backups and in the destinations' own records. */
import { gather } from '../../../concurrency/fan-out.ts';
import { failureIn, isBeltError } from '../../../errors.ts';
import { type CatalogEntry, hasClusterState } from '../../../planning/backups/manifest.ts';
import { accessFacts, type Facts, newestFacts } from '../../../planning/facts/fact.ts';
import type { Revoked } from '../../../schemas/revoked.ts';
import { readBackupCatalog } from '../../../swarm/backups/catalog.ts';
import {
  ACCESS_FILE,
  lastingRevocations,
  readAccessFacts,
  revocationsIn,
} from '../../../swarm/backups/withdrawn-access.ts';
import type { FullBackup } from '../../../swarm/recovery/backup-archive.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import type { DestinationChoice, OpenDestination } from '../../backup-store/destination.ts';
import type { OpenCatalog } from '../../backup-store/formats/full-backups.ts';
import { foldersOfKeys } from '../../backup-store/key-folders.ts';
import { nextDestination } from '../../backup-store/moved-schedule.ts';
import { type OpenState, openState } from '../../backup/inspect-backups.ts';

/** `entry` is the backup that is restored, unless that is a separate file. */
type Source = OpenCatalog & { readonly entry?: CatalogEntry };

/** What the cluster has written since a backup. */
export interface Later {
  /** The folders of every backup key that the operator has, the newest key first, and those that the schedule has moved to. */
  readonly folders: readonly OpenCatalog[];
  /** Null if no later backup can be read. */
  readonly newest: OpenState | null;
}

/** Pointers to the next destination can form a loop. */
const FOLDERS_MAX = 32;

function revokedIn({ agents: { certificates, nodes } }: FullBackup): Revoked[] {
  const ids = new Set(nodes.map(({ id }) => id));
  return lastingRevocations(
    certificates.filter(({ revokedAt }) => revokedAt !== null),
    (id) => ids.has(id),
  );
}

/** A folder that cannot be opened has a later key or is out of reach. The former folder then has the record. */
async function findFolders(ws: WorkspaceView, open: Source, choice: DestinationChoice): Promise<OpenCatalog[]> {
  const ofKeys = await foldersOfKeys(ws, open.destination, { identity: choice.identity }).catch(failureIn);
  const queue: OpenDestination[] = isBeltError(ofKeys) ? [open.destination] : ofKeys;

  const folders: OpenCatalog[] = [];
  for (const destination of queue) {
    if (folders.length === FOLDERS_MAX || folders.some((one) => one.destination.to === destination.to)) continue;
    const catalog =
      destination.to === open.destination.to ? open.catalog : await readBackupCatalog(destination).catch(failureIn);
    if (isBeltError(catalog)) continue;

    folders.push({ destination, catalog });
    const next = catalog.files.has('moved.json')
      ? await nextDestination(ws, destination, choice).catch(failureIn)
      : null;
    if (next !== null && !isBeltError(next)) queue.push(next);
  }
  return folders;
}

export async function readLater(
  ws: WorkspaceView,
  open: Source,
  { agents }: FullBackup,
  choice: DestinationChoice,
): Promise<Later> {
  const folders = await findFolders(ws, open, choice);
  const [last] = folders
    .flatMap((folder) =>
      [folder.catalog.entries.find(hasClusterState) ?? []].flat().map((entry) => ({ ...folder, entry })),
    )
    .toSorted((a, b) => b.entry.manifest.takenAt - a.entry.manifest.takenAt);
  if (last === undefined || last.entry === open.entry || last.entry.manifest.takenAt <= Date.parse(agents.takenAt))
    return { folders, newest: null };

  // Its signer does not matter, because the manifest's signature covers the file.
  const newest = await openState(ws, last, true).catch(failureIn);
  if (!isBeltError(newest)) return { folders, newest };
  ws.tell('backup_damaged', `${newest.message}. Check belt access for anything that only this backup has taken away.`);
  return { folders, newest: null };
}

async function readStoredFacts(ws: WorkspaceView, { destination, catalog }: OpenCatalog): Promise<Facts> {
  if (!catalog.files.has(ACCESS_FILE)) return {};

  const facts = await readAccessFacts(destination).catch(failureIn);
  if (!isBeltError(facts)) return facts;
  if (facts.code !== 'state_damaged') throw facts;
  ws.tell('backup_damaged', `${facts.message}. Check belt access for anything that was taken away later.`);
  return {};
}

/** Returns the backup with the later revocations, retired keys and access settings. */
export async function withLaterAccess(
  ws: WorkspaceView,
  { folders, newest }: Later,
  backup: FullBackup,
): Promise<FullBackup> {
  const known = new Set(revokedIn(backup).map(([serial]) => serial));
  const recorded = folders.flatMap(({ catalog }) => revocationsIn(catalog.files.keys()));
  const all = new Map([...recorded, ...(newest === null ? [] : revokedIn(newest.backup))]);
  const revokedLater = [...all].filter(([serial]) => !known.has(serial));

  const stored = await gather(folders, 1, async (folder) => [await readStoredFacts(ws, folder)]);
  const later = stored.reduce(newestFacts, accessFacts(newest?.backup.folder?.facts ?? {}));
  const folder = backup.folder && { ...backup.folder, facts: newestFacts(backup.folder.facts ?? {}, later) };
  return { ...backup, folder, revokedLater };
}
