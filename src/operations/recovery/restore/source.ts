/** Opens the chosen backup for a cluster restore. From here on, the formats only differ in what they contain. */
import { SPEC_TAG } from '../../../machines/machine.ts';
import { dataVersions } from '../../../planning/backups/manifest.ts';
import { migrationBetween } from '../../../planning/backups/migrations.ts';
import type { DiskEntry } from '../../../planning/disks/record.ts';
import { storedDigest } from '../../../planning/images/reference.ts';
import type { BackupContents } from '../../../planning/recovery/restore-plan.ts';
import {
  copiesOfFile,
  copiesOfFullBackup,
  mayHaveVolumes,
  type SavedCopy,
} from '../../../planning/recovery/saved-copies.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { isVolumeName } from '../../../planning/volumes/locate.ts';
import { unsavedCopies } from '../../../planning/volumes/remains.ts';
import type { ClusterRestore } from '../../../schemas/restores.ts';
import { readOwner } from '../../../swarm/backups/ownership.ts';
import type { FullBackup } from '../../../swarm/recovery/backup-archive.ts';
import { readDisks } from '../../../swarm/volumes/disk-record.ts';
import type { Workspace, WorkspaceView } from '../../../workspace/workspace.ts';
import type { OpenBackup } from '../../backup-store/backup-files.ts';
import type { OpenCatalog } from '../../backup-store/formats/full-backups.ts';
import { destinationNear } from '../../backup-store/formats/named-file.ts';
import { listArchives } from '../../backup-store/formats/volume-archives.ts';
import { knownDestinations } from '../../backup-store/volume-storage.ts';
import { savedRecords } from '../../resources/copied-records.ts';
import { excludedLines } from '../../backup/backup-contents.ts';
import { commonOptions, machineOptions, type RestoreRequest } from './request.ts';
import { sourceOf } from '../../backup/data/data-source.ts';
import { archiveSource, type DataSource } from '../../backup/data/restore-copy.ts';
import { hasSetup, savedGroups } from '../restore-groups.ts';
import { gapsOf, laterData, type RestoreInputs, undoneData } from './restore-inputs.ts';
import { kindsToRestore, restoredCredentials } from './restore-resources.ts';
import { readLater, withLaterAccess } from './later-access.ts';

/** A state file of belt 0.8 or earlier. */
export interface StateFile extends OpenBackup {
  /** Whether the operator has specified it, instead of `latest` or a location. */
  readonly isChosen: boolean;
  /** The full backups, which may have newer data than the archives. */
  readonly beside: OpenCatalog | null;
  /** The arguments after `belt` that continue its restore. */
  readonly resume: readonly string[];
}

export interface RestoreSource extends BackupContents<FullBackup> {
  /** What a dry run calls it. */
  readonly label: string;
  /** A rerun recognizes its state by this digest. */
  readonly digest: string;
  /** Marks the restore as unfinished until it ends. */
  readonly record: ClusterRestore;
  /** Null for a file. */
  readonly full: RestoreInputs | null;
  /** The full backups that the data may come from. */
  readonly catalog: OpenCatalog | null;
  readonly disks: readonly DiskEntry[];
  /** What the operator should know before the restore, and after it. */
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
}

/** Undefined if the copy has no backup. Throws if its archive is damaged or not trusted. */
export async function openCopy(
  ws: WorkspaceView,
  { source: { catalog, full }, request }: { readonly source: RestoreSource; readonly request: RestoreRequest },
  copy: SavedCopy | undefined,
): Promise<DataSource | undefined> {
  const backup = copy?.backup;
  if (!backup) return undefined;
  if ('archive' in backup) return archiveSource(ws, backup.archive, request);
  if (catalog === null) return undefined;

  const newestAt = full === null ? undefined : dataVersions(full.catalog.entries.slice(0, 1)).at(-1)?.savedAt;
  return { ...sourceOf(catalog.destination, backup.version, catalog.catalog.entries), newestAt };
}

/** Where archives may be: in this folder, in `own`, and wherever the cluster or this folder has written any. */
const archiveDestinations = (ws: WorkspaceView, { folder }: FullBackup, own: readonly (string | null)[]) => [
  null,
  ...own,
  ...(folder?.volumeDestinations ?? []),
  ...knownDestinations(ws),
];

async function copiesInFull(ws: WorkspaceView, inputs: RestoreInputs, request: RestoreRequest): Promise<SavedCopy[]> {
  const { backup, destination, catalog, entry, wanted } = inputs;
  const isChosen = request.id !== 'latest';
  // Unless the operator has chosen an ID or a destination, a newer volume archive wins.
  const takesArchives = !isChosen && request.location === undefined;
  const saved = wanted.filter(({ name, version }) => version !== undefined && isVolumeName(name));
  const volumes = takesArchives ? [...new Set(saved.map(({ name }) => name))] : [];

  const destinations = archiveDestinations(ws, backup, [destination.to]);
  const { archives } = await listArchives(ws, destinations, { volumes, history: catalog.history });
  const skipped = entry.manifest.skipped ?? [];
  return copiesOfFullBackup({ wanted, skipped, archives, isChosen, from: takesArchives ? null : destination.to });
}

/** The releases, which name the migrations, can only be read once the swarm is back. */
function olderThanMigrations({ entry, wanted }: RestoreInputs): string[] {
  const isOlder = ({ version }: RestoreInputs['wanted'][number]): boolean => {
    if (version === undefined || version.id >= entry.manifest.id) return false;
    const releases = entry.manifest.releases?.filter(({ stack }) =>
      version.releases?.some((one) => one.stack === stack),
    );
    return migrationBetween(version, { ...version, releases }) !== null;
  };
  return wanted
    .filter(isOlder)
    .map(({ name }) => `The ${describeData(name)} is from before a migration of the restored release.`);
}

async function fullRecord(
  ws: WorkspaceView,
  inputs: RestoreInputs,
  request: RestoreRequest,
  copies: readonly SavedCopy[],
): Promise<ClusterRestore> {
  const { destination, entry, wanted } = inputs;
  const { id } = entry.manifest;
  // The ID alone would not select data that `latest` has taken from other backups.
  const isMixed = request.id === 'latest' && wanted.some(({ version }) => version?.id !== id);
  // Only a plain `latest` selects the newer volume archives again.
  const hasArchives = copies.some(({ backup }) => backup !== null && 'archive' in backup);
  const selection = hasArchives ? ['latest'] : [isMixed ? 'latest' : id, '--from', destination.to];

  // The time is also the generation with which the restored cluster takes over the destination.
  const startedAt = Math.max(ws.ports.now(), ((await readOwner(destination.store))?.generation ?? 0) + 1);
  const resume = ['backup', 'restore', ...selection, ...machineOptions(request), ...commonOptions(request)];
  return { version: 1, backup: `backup ${id}`, startedAt, resume };
}

export async function fullSource(
  ws: Workspace,
  inputs: RestoreInputs,
  request: RestoreRequest,
): Promise<RestoreSource> {
  const { backup, destination, entry, setup, digest } = inputs;
  const hasGroups = setup.records['groups'] != null;
  const gaps = [...gapsOf(inputs), ...laterData(inputs), ...undoneData(inputs), ...unsavedCopies(backup.data ?? [])];

  const notes = [...gaps, ...olderThanMigrations(inputs), `The restored cluster takes over ${destination.to}.`];
  const credentials = await restoredCredentials(ws, inputs);
  if (credentials.length > 0) notes.push(`These go onto the managers: ${credentials.join('; ')}.`);

  const copies = await copiesInFull(ws, inputs, request);
  return {
    backup,
    copies,
    witnesses: { history: inputs.catalog.history, savedAt: entry.manifest.takenAt },
    hasImages: setup.images.length > 0 || backup.images != null,
    lacksImages: false,
    setup: {
      destination: destination.to,
      resources: kindsToRestore(setup).map(({ name }) => name),
      hasController: setup.controller !== null,
      hasGroups,
      hasGroupSetup: Object.values((await savedGroups(setup)).groups).some(hasSetup),
    },
    label: `backup ${entry.manifest.id} in ${destination.to}`,
    digest,
    record: await fullRecord(ws, inputs, request, copies),
    full: inputs,
    catalog: inputs,
    disks: await readDisks(savedRecords(setup.records)),
    notes,
    warnings: gaps,
  };
}

async function copiesInFile(ws: WorkspaceView, { backup, file, beside, isChosen }: StateFile): Promise<SavedCopy[]> {
  if (!mayHaveVolumes(backup)) return [];

  const near = destinationNear(ws, { file, backup });
  const destinations = archiveDestinations(ws, backup, [backup.volumes?.to ?? null, near]);
  const listed = await listArchives(ws, destinations, { history: beside?.catalog.history });

  const { copies, warnings } = copiesOfFile(backup, { ...listed, versions: beside?.catalog ?? null, isChosen });
  for (const warning of warnings) ws.tell('volume_backup', warning);
  return copies;
}

/** What the operator has to restore separately. */
function missingFromFile(backup: FullBackup, copies: readonly SavedCopy[]): string[] {
  const saved = copies.filter((copy) => copy.backup !== null);
  const lines = excludedLines(backup, saved);

  const wasDeclared =
    backup.machines.some(({ tags }) => tags[SPEC_TAG] !== undefined) ||
    backup.agents.journal?.some(({ action }) => action === 'apply');
  if (wasDeclared)
    lines.push(
      'Healing stays off after a restore. Run belt apply to declare the groups again, so that belt keep works.',
    );
  if (backup.isScheduled || backup.folder?.isUnattended)
    lines.push(
      'This backup does not restore backup schedules or the controller. Run belt backup schedule and belt controller install.',
    );
  return lines;
}

export async function fileSource(ws: WorkspaceView, state: StateFile, request: RestoreRequest): Promise<RestoreSource> {
  const { file, digest, beside, resume } = state;
  const saved = request.withoutServices ? { ...state.backup, docker: null } : state.backup;
  const backup =
    beside === null ? saved : await withLaterAccess(ws, await readLater(ws, beside, saved, request), saved);
  const copies = await copiesInFile(ws, state);
  const missing = missingFromFile(backup, copies);
  return {
    backup,
    copies,
    witnesses: { history: beside?.catalog.history ?? [], savedAt: Date.parse(backup.agents.takenAt) },
    hasImages: backup.images != null,
    lacksImages: backup.excluded?.images.some((image) => storedDigest(image) !== null) === true,
    setup: null,
    label: `${file} (${backup.agents.takenAt})`,
    digest,
    record: { version: 1, backup: file, startedAt: ws.ports.now(), resume: [...resume] },
    full: null,
    catalog: beside,
    disks: [],
    notes: missing,
    warnings: missing,
  };
}
