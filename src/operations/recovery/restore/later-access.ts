/** Finds the access that was taken away after a backup, in the newest backup and in the destination's own records. */
import { failureIn, isBeltError } from '../../../errors.ts';
import { type CatalogEntry, hasClusterState } from '../../../planning/backups/manifest.ts';
import { accessFacts, type Facts, newestFacts } from '../../../planning/facts/fact.ts';
import type { Revoked } from '../../../schemas/revoked.ts';
import { ACCESS_FILE, readAccessFacts, revocationsIn } from '../../../swarm/backups/withdrawn-access.ts';
import type { FullBackup } from '../../../swarm/recovery/backup-archive.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import type { OpenCatalog } from '../../backup-store/formats/full-backups.ts';
import { openState } from '../../backup/inspect-backups.ts';

/** `entry` is the backup that is restored, unless that is a separate file. */
type Source = OpenCatalog & { readonly entry?: CatalogEntry };

const revokedIn = ({ agents }: FullBackup): Revoked[] =>
  agents.certificates.flatMap(({ role, serial, notAfter, revokedAt }): Revoked[] =>
    revokedAt !== null && (role === 'operator' || role === null) ? [[serial, notAfter]] : [],
  );

/** Null if `backup` is the newest one, or if the newest is unreadable. */
async function readNewest(ws: WorkspaceView, open: Source, backup: FullBackup): Promise<FullBackup | null> {
  const entry = open.catalog.entries.find(hasClusterState);
  if (entry === undefined || entry === open.entry || entry.manifest.takenAt <= Date.parse(backup.agents.takenAt))
    return null;

  // Its signer does not matter, because the manifest's signature covers the file.
  const newest = await openState(ws, { ...open, entry }, true).catch(failureIn);
  if (!isBeltError(newest)) return newest.backup;
  ws.tell(
    'backup_damaged',
    `${newest.message}. Check belt certs ls for certificates that only this backup has revoked.`,
  );
  return null;
}

async function readStoredFacts(ws: WorkspaceView, { destination, catalog }: OpenCatalog): Promise<Facts> {
  if (!catalog.files.has(ACCESS_FILE)) return {};

  const facts = await readAccessFacts(destination).catch(failureIn);
  if (!isBeltError(facts)) return facts;
  if (facts.code !== 'state_damaged') throw facts;
  ws.tell('backup_damaged', `${facts.message}. Check belt cluster config for access settings that were changed later.`);
  return {};
}

/** Returns the backup with the later revocations and access settings. */
export async function withLaterAccess(ws: WorkspaceView, open: Source, backup: FullBackup): Promise<FullBackup> {
  const [newest, stored] = await Promise.all([readNewest(ws, open, backup), readStoredFacts(ws, open)]);

  const known = new Set(revokedIn(backup).map(([serial]) => serial));
  const all = new Map([...revocationsIn(open.catalog.files.keys()), ...(newest === null ? [] : revokedIn(newest))]);
  const revokedLater = [...all].filter(([serial]) => !known.has(serial));

  const later = newestFacts(accessFacts(newest?.folder?.facts ?? {}), stored);
  const folder = backup.folder && { ...backup.folder, facts: newestFacts(backup.folder.facts ?? {}, later) };
  return { ...backup, folder, revokedLater };
}
