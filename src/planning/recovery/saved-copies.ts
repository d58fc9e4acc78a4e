/** Lists the copies of data that a cluster restore brings back, each with its backup. Pure. */
import type { Backup } from '../../schemas/backup-state.ts';
import { type Archive, type ChosenData, chooseData, type SavedVersions } from '../backups/choose-data.ts';
import type { WantedData } from '../backups/coverage.ts';
import { currentLine } from '../backups/history.ts';
import { type DataVersion, dataVersions, type SavedData } from '../backups/manifest.ts';
import { type IncludedVolumes, newestBackup } from '../volumes/backups.ts';
import { copiesIn, type DataEntry, isBindPath, isSetAside } from '../volumes/copies.ts';
import type { Excluded } from '../volumes/excluded.ts';
import { isPinned, isVolumeName } from '../volumes/locate.ts';
import type { VolumeCopy } from '../volumes/restore.ts';

export interface SavedCopy extends VolumeCopy {
  /** Null if there is none. The copy's services must then stay stopped, unless its node has the data. */
  readonly backup: ChosenData | null;
  /** Whether it counts even if no service uses it. */
  readonly isRequired: boolean;
  /** Set if it had no files during the backup, so that its services may start without any. */
  readonly wasEmpty?: boolean;
  /** For an anonymous volume: the service that mounts it, and where. */
  readonly mount: SavedData['mount'];
  /** Whether the operator has specified the backup, instead of `latest`. */
  readonly isChosen: boolean;
  /** The arguments of `belt backup restore` that select the same backup of this volume. */
  readonly selection: readonly string[];
}

export const savedCopy = (
  { volume, node }: VolumeCopy,
  backup: ChosenData | null,
  { isRequired }: { readonly isRequired: boolean },
): SavedCopy => ({ volume, node, backup, isRequired, mount: null, isChosen: false, selection: [] });

export interface FullBackupData {
  readonly wanted: readonly WantedData[];
  /** The data that is labeled `belt.backup=false`. */
  readonly skipped: readonly Pick<WantedData, 'name' | 'node'>[];
  /** The archives that may replace an older version. */
  readonly archives: readonly Archive[];
  readonly isChosen: boolean;
  /** The destination, if the operator has specified it or an ID. A recreated folder has no default one yet. */
  readonly from: string | null;
}

/** The copies of a backup of `belt backup`. */
export function copiesOfFullBackup({ wanted, skipped, archives, isChosen, from }: FullBackupData): SavedCopy[] {
  const current = Map.groupBy(
    archives.filter(({ isCurrent }) => isCurrent),
    ({ volume }) => volume,
  );
  const saved = wanted.map(({ name: volume, node, version }): SavedCopy => {
    if (version === undefined)
      return { ...savedCopy({ volume, node }, null, { isRequired: !isSetAside(volume) }), isChosen };

    const own = (current.get(volume) ?? []).filter((one) => one.wasInUse || one.node === version.node);
    const backup = chooseData(version, newestBackup(own, version.node, true));
    const selection = from === null ? [] : [isChosen ? version.id : 'latest', '--from', from];
    return { volume, node, backup, isRequired: true, mount: version.mount, isChosen, selection };
  });

  // The services of this data must not start empty either.
  return [...saved, ...skipped.map(({ name, node }) => savedCopy({ volume: name, node }, null, { isRequired: false }))];
}

/** What a state file says about data. */
interface StateFile {
  readonly agents: Pick<Backup, 'nodes'>;
  readonly volumes?: IncludedVolumes | undefined;
  readonly excluded?: Excluded | undefined;
  readonly data?: readonly DataEntry[] | undefined;
}

export interface FileData {
  readonly archives: readonly Archive[];
  /** False if a destination of archives could not be read. */
  readonly isComplete: boolean;
  /** The full backups, which may have newer data than the archives. */
  readonly versions: SavedVersions | null;
  /** Whether the operator has specified the file. The archives that were taken with it then win over newer data. */
  readonly isChosen: boolean;
}

const ANONYMOUS = /^[0-9a-f]{64}$/;

function listedCopies({ volumes, excluded }: StateFile): VolumeCopy[] {
  const unsaved = (excluded?.volumes ?? []).filter(({ name }) => isVolumeName(name) && !ANONYMOUS.test(name));
  return [...(volumes?.volumes ?? []), ...unsaved.map(({ name, node }) => ({ volume: name, node }))];
}

/** Whether a search for archives can find anything that the file's cluster used. */
export const mayHaveVolumes = (file: StateFile): boolean =>
  file.agents.nodes.some(({ engine }) => engine === 'docker') || listedCopies(file).length > 0;

/** The copies of a volume that the file does not list: on its pinned nodes, or else on those of its last archives. */
function unlistedCopies({ agents: { nodes } }: StateFile, volume: string, archives: readonly Archive[]): VolumeCopy[] {
  const pinned = nodes.filter((node) => isPinned(node, volume));
  const lastRun = archives
    .map(({ stamp }) => stamp)
    .sort()
    .at(-1);
  const saved = nodes.filter(({ name }) => archives.some(({ node, stamp }) => node === name && stamp === lastRun));
  return (pinned.length > 0 ? pinned : saved).map(({ name }) => ({ volume, node: name }));
}

type Place = VolumeCopy & { /** The only copy may have been saved before it moved. */ readonly isOnly: boolean };

/** The copy's newest intact version. */
function versionOf({ volume, node, isOnly }: Place, saved: SavedVersions | null): DataVersion | undefined {
  if (saved === null) return undefined;

  const versions = currentLine(
    dataVersions(saved.entries).filter(({ name }) => name === volume),
    saved.history,
  );
  const wasOnly = (one: DataVersion): boolean => versions.every((other) => other === one || other.id !== one.id);
  return versions.find((one) => one.isIntact && (one.node === node || (isOnly && wasOnly(one))));
}

function archiveOf({ node, isOnly }: Place, archives: readonly Archive[]): Archive | undefined {
  try {
    return newestBackup(archives, node, isOnly);
  } catch {
    // The newest run has copies of several other nodes.
    return newestBackup(archives, node, false);
  }
}

/** `stamp` is that of the archive that was taken with the file, if there is one. */
function backupOf(place: Place, stamp: string | null, data: FileData): { backup: ChosenData | null; warning?: string } {
  const own = data.archives.filter((one) => one.stamp === stamp);
  if (data.isChosen && own.length > 0) return { backup: chooseData(undefined, archiveOf(place, own)) };

  const oldest = own.some(({ isCurrent }) => !isCurrent) ? '' : (stamp ?? '');
  const archive = archiveOf(
    place,
    data.archives.filter((one) => one.isCurrent && one.stamp >= oldest),
  );
  const backup = chooseData(versionOf(place, data.versions), archive);
  if (backup === null || stamp === null || !data.isChosen) return { backup };

  const used = 'archive' in backup ? backup.archive.file : `backup ${backup.version.id}`;
  const warning = `The backup of volume ${place.volume} that belongs to this file was deleted. Using ${used} instead.`;
  return { backup, warning };
}

/** Only `belt backup` saves bind mounts, so they come from there even if the file has the newer state. */
function savedBindMounts({ data = [] }: StateFile, versions: SavedVersions | null): SavedCopy[] {
  const copies: SavedCopy[] = [];
  for (const entry of data.filter(({ name }) => isBindPath(name)))
    for (const { node } of copiesIn(entry, 'current')) {
      const place = { volume: entry.name, node, isOnly: !entry.perNode };
      const backup = chooseData(versionOf(place, versions), undefined);
      if (backup !== null) copies.push(savedCopy(place, backup, { isRequired: true }));
    }
  return copies;
}

/**
 * The copies of a state file. A volume without a backup is left out, unless it is pinned or its backup
 * should exist.
 */
export function copiesOfFile(file: StateFile, data: FileData): { copies: SavedCopy[]; warnings: string[] } {
  const listed = Map.groupBy(listedCopies(file), ({ volume }) => volume);
  const archives = Map.groupBy(data.archives, ({ volume }) => volume);
  // The file's own list has a size limit, so the data record and the destinations count too.
  const recorded = file.excluded?.omitted ? (file.data ?? []).map(({ name }) => name).filter(isVolumeName) : [];

  const copies: SavedCopy[] = [];
  const warnings: string[] = [];
  for (const volume of new Set([...listed.keys(), ...recorded, ...archives.keys()])) {
    const found = archives.get(volume) ?? [];
    const own = listed.get(volume) ?? unlistedCopies(file, volume, found);
    const mustNotStartEmpty = !data.isComplete || file.agents.nodes.some((node) => isPinned(node, volume));

    for (const copy of own) {
      const stamp = file.volumes?.volumes.includes(copy) ? file.volumes.stamp : null;
      const { backup, warning } = backupOf({ ...copy, isOnly: own.length === 1 }, stamp, { ...data, archives: found });
      if (warning !== undefined) warnings.push(warning);
      if (backup === null && stamp === null && !mustNotStartEmpty) continue;

      copies.push(savedCopy(copy, backup, { isRequired: stamp !== null || (backup !== null && listed.has(volume)) }));
    }
  }
  return { copies: [...copies, ...savedBindMounts(file, data.versions)], warnings };
}
