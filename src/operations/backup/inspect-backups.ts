/** Describes, opens and verifies a full backup. */
import { getStreamAsBuffer } from 'get-stream';

import { BeltError, failureIn } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import {
  dataVersions,
  type SavedRelease,
  backupCondition,
  type BackupCondition,
  type CatalogEntry,
  contentFile,
  resticSnapshotsOf,
  type StoredFile,
  storedFilesOf,
} from '../../planning/backups/manifest.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { clusterExists } from '../../state/cluster.ts';
import { checkFolder } from '../../swarm/recovery/encrypted-archive.ts';
import { openForRestore, type BackupCatalog, readBackupCatalog, readInventory } from '../../swarm/backups/catalog.ts';
import { markDamage, unmarkRepaired } from '../../swarm/backups/damage-markers.ts';
import {
  findDamage,
  readChecked,
  repositoryChecks,
  SAMPLE_BYTES_MAX,
  sampleOf,
} from '../../swarm/backups/stored-files.ts';
import { readArchive } from '../../swarm/recovery/backup-archive.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { OpenBackup } from '../backup-store/backup-files.ts';
import { rotatedAt, signatureTrust } from '../backup-store/backup-trust.ts';
import { type ClusterSetup, setupOfBackup } from '../backup-store/cluster-setup.ts';
import { openDestination } from '../backup-store/destination.ts';
import { problemsOf } from '../backup-store/formats/full-backups.ts';
import type { ChosenBackup } from '../backup-store/list-backups.ts';
import { type BackupFormat, otherBackup } from '../../planning/backups/choose.ts';
import { resultsOf, updateBackupState, visibleBackups } from '../../swarm/backups/record.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import { stateMoment, isOnLine } from '../../planning/backups/history.ts';
import { heldBackups } from '../../planning/backups/retention.ts';
import { formatBytes } from '../../range/bytes.ts';

export interface BackupDescription {
  readonly id: string;
  readonly name: string | null;
  /** The command that wrote it. */
  readonly format: BackupFormat;
  readonly cluster: string;
  readonly takenAt: string;
  readonly status: BackupCondition;
  /** What is missing or damaged. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  readonly nodes: number;
  readonly services: number | null;
  readonly images: readonly string[];
  readonly data: readonly {
    readonly name: string;
    readonly node: string;
    readonly bytes: number;
    readonly format: 'restic' | 'archive';
    readonly file: string;
    /** Missing if the backup does not record it. */
    readonly consistency?: 'consistent' | 'dump' | 'torn' | 'unpaused' | undefined;
    /** The data includes no write after this time. */
    readonly savedAt: string;
  }[];
  /** Each stack's release. `deploying` was under way during the backup. */
  readonly releases: readonly Pick<SavedRelease, 'stack' | 'release' | 'deploying'>[];
  readonly addedBytes: number;
}

export function describeEntry(entry: CatalogEntry): BackupDescription {
  const { id, cluster, takenAt, warnings, nodes, services, images, data, addedBytes } = entry.manifest;
  return {
    id,
    name: entry.manifest.name ?? null,
    format: 'backup',
    cluster,
    takenAt: new Date(takenAt).toISOString(),
    status: backupCondition(entry),
    problems: problemsOf(entry),
    warnings,
    nodes,
    services,
    images,
    data: data.map(({ name, node, kb, content, consistency, savedAt = takenAt }) => ({
      name,
      node,
      bytes: kb * 1024,
      format: content.format,
      file: contentFile(content),
      consistency,
      savedAt: new Date(savedAt).toISOString(),
    })),
    releases: (entry.manifest.releases ?? []).map(({ stack, release, deploying }) => ({ stack, release, deploying })),
    addedBytes,
  };
}

/** The error for a backup that is not complete; null otherwise. */
export function whyNotComplete({ id, format, status, problems }: BackupDescription): BeltError | null {
  // The older formats are partial by design.
  if (status === 'complete' || format !== 'backup') return null;
  return new BeltError(
    status === 'partial' ? 'partly' : 'state_damaged',
    `Backup ${id} is ${status}.\n${listSome([...problems], 0, '\n')}`,
    {
      hint:
        status === 'partial'
          ? cmd`belt swarm status`
          : {
              commands: [cmd`belt backup create --full`],
              text: 'A full backup does not build on the damaged files.',
              verbatim: true,
            },
    },
  );
}

export interface ListedBackup extends BackupDescription {
  /** Why the retention policy does not apply for now. */
  readonly held: string | null;
  /** The data in it that a restore has abandoned, which `latest` therefore skips. */
  readonly abandoned: readonly string[];
}

/** The full backups in the default destination, newest first. Throws `failed` if there are none. */
export async function describeFullBackups(ws: WorkspaceView): Promise<ListedBackup[]> {
  const catalog = await readBackupCatalog(await openDestination(ws, {}));
  return catalog.entries.map(describerIn(catalog));
}

/** Describes an entry with its place in the catalog's history. */
export function describerIn({ entries, history }: BackupCatalog): (entry: CatalogEntry) => ListedBackup {
  const held = heldBackups(entries, history);
  return (entry) => ({
    ...describeEntry(entry),
    held: held.get(entry.manifest.id) ?? null,
    abandoned: [stateMoment(entry), ...dataVersions([entry])].flatMap((one) =>
      isOnLine(one, history) ? [] : one.name || 'cluster state',
    ),
  });
}

export const findEntry = ({ entries }: BackupCatalog, idOrName: string): CatalogEntry | undefined =>
  entries.find(({ manifest }) => manifest.id === idOrName || manifest.name === idOrName);

export interface OpenState extends OpenBackup {
  readonly setup: ClusterSetup;
}

/** Decrypts and checks the cluster's state. Throws `state_damaged`, and `refused` if it is missing or untrusted. */
export async function openState(
  ws: WorkspaceView,
  { destination, catalog, entry }: ChosenBackup,
  force = false,
): Promise<OpenState> {
  const { id, state, missing } = entry.manifest;
  if (state === null)
    throw new BeltError('refused', `Backup ${id} is partial. ${missing.find(({ part }) => part === 'state')?.why}`, {
      hint: otherBackup(catalog.entries.map((one) => ({ id: one.manifest.id, condition: backupCondition(one) }))),
    });
  const archive = await getStreamAsBuffer(readChecked(destination.store, state));
  const files = clusterExists(ws.home, ws.clusterName) ? ws.cluster().files : null;
  const current = files === null ? { roots: 'own' as const, revoked: new Set<string>() } : signatureTrust(files);
  // The manifest's signature already covers this file, and a leaked CA cannot backdate what the store receives.
  const roots = force ? null : files !== null && entry.storedAt <= rotatedAt(files) ? 'own' : current.roots;
  const backup = await readArchive(archive, id, {
    ...current,
    roots,
    identities: async () => destination.identities,
  });
  if (backup.docker !== null) await checkFolder(backup.docker.folder, id);
  return { file: `Backup ${id}`, backup, digest: state.sha256, setup: setupOfBackup(backup, id) };
}

export interface VerifiedBackup extends BackupDescription {
  readonly readBytes: number;
  readonly totalBytes: number;
}

/** Checks that every file exists, and the checksums of a sample or of all. Damage is a result, and gets a marker. */
export async function verifyEntry(
  ws: WorkspaceView,
  chosen: ChosenBackup,
  { force, readsAll }: { readonly force: boolean | undefined; readonly readsAll: boolean },
): Promise<VerifiedBackup> {
  const { destination, catalog, entry } = chosen;
  const { id, state } = entry.manifest;
  const files = storedFilesOf(entry.manifest).map((one) => ({ ...one, place: one.file }));
  const unchecked = new Map<string, string>();
  for (const { repository: place, snapshot } of resticSnapshotsOf(entry.manifest)) {
    const repository = await openForRestore(destination, place);
    for (const check of repositoryChecks(place, snapshot, repository.files)) files.push(check);
    const inventory = await readInventory(destination, place);
    if (inventory === null)
      unchecked.set(
        place,
        `The list of the files in ${place} is missing, so a deleted file would go unnoticed. Unless a prune is running, test it with belt backup drill.`,
      );
    else
      files.push({
        place,
        file: `${place}/config`,
        bytes: repository.files.get('config') ?? 0,
        sha256: inventory.config,
      });
  }
  const sample = readsAll
    ? files
    : [
        ...new Set([
          ...files.filter(({ file }) => file === state?.file),
          ...sampleOf(files, SAMPLE_BYTES_MAX, { filesMax: files.length }),
        ]),
      ];
  const bytesIn = (some: readonly StoredFile[]): number => some.reduce((sum, { bytes }) => sum + bytes, 0);
  let readBytes = 0;
  const total = formatBytes(bytesIn(sample));
  const damage = await ws.during('check', `Verifying backup ${id}`, null, (report) =>
    findDamage(destination.store, sample, (bytes) => {
      readBytes += bytes;
      report({ note: `${formatBytes(readBytes)} of ${total}` });
    }),
  );
  let isRepaired = false;
  try {
    // The listing already reveals missing files, and a concurrent prune removes packs that it has rewritten.
    await markDamage(
      destination.store,
      damage.filter(({ isMissing }) => !isMissing),
    );
    isRepaired = readsAll && (await unmarkRepaired(destination.store, catalog.files, files, damage));
  } catch (error) {
    ws.tell(
      'backup_damaged',
      `Failed to record the result in ${destination.to}, so listings and later backups ignore it: ${failureIn(error).message}`,
    );
  }
  const { entries } = isRepaired || damage.length > 0 ? await readBackupCatalog(destination) : catalog;
  if (isRepaired || damage.length > 0 || entry.damage.size > 0) await updateStatus(ws, destination.to, entries);
  const listed = entries.find(({ manifest }) => manifest.id === id) ?? entry;
  const found = new Map([...damage.map(({ place, why }) => [place, why] as const), ...unchecked, ...listed.damage]);
  if (state !== null && !found.has(state.file)) await openState(ws, chosen, force);
  return {
    ...describeEntry({ ...entry, damage: found }),
    readBytes,
    totalBytes: bytesIn(files),
  };
}

/** Corrects what the cluster's status shows of this destination. Without quorum, the next backup does that. */
async function updateStatus(ws: WorkspaceView, to: string, entries: readonly CatalogEntry[]): Promise<void> {
  if (!clusterExists(ws.home, ws.clusterName) || agentCache(ws.cluster().files).managers.length === 0) return;
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const shown = await visibleBackups(swarm);
    if (shown?.last?.to === to || shown?.lastComplete?.to === to)
      await updateBackupState(swarm, (state) => resultsOf(to, entries, state));
  }).catch(failureIn);
}
