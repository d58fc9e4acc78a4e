/** Chooses the backup of one volume or bind mount, among full backups and volume archives. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { type BackupName, backupsOfHome, newestBackup, timeOfStamp } from '../volumes/backups.ts';
import { type BackupRef, describeData, homeOf, isBindPath } from '../volumes/copies.ts';
import { currentHome, hasOneHome, type VolumeView } from '../volumes/locate.ts';
import { type BackupRequest, listCommand } from './choose.ts';
import { isEmptyDirectory, stampedIn, versionOfCopy } from './coverage.ts';
import { currentLine, type DataHistory, isOnLine, marksOf, mergeHistories, wasBornUndone } from './history.ts';
import { lastSwitches } from './switches.ts';
import { type CatalogEntry, type DataVersion, dataVersions } from './manifest.ts';
import { replacementsOn } from '../volumes/replacements.ts';

/** One copy of a volume, as belt 0.8 and earlier saved it in a file of its own. */
export interface Archive extends BackupName {
  readonly volume: string;
  readonly file: string;
  /** Its destination. Null is the cluster's own `backups` directory. */
  readonly to: string | null;
  readonly bytes: number;
  /** False if a restore has abandoned it. */
  readonly isCurrent: boolean;
  /** Whether a switch shows that its node had the current copy. */
  readonly wasInUse: boolean;
  /** Whether its run saved the volume on no other node, so that the run's ID selects it. */
  readonly isOnlyCopy: boolean;
  /** The location of its manifest. Only set if the operator has named the file, which may then have any name. */
  readonly manifest?: string;
}

/** The full backups in one destination. */
export interface SavedVersions {
  /** Newest first. */
  readonly entries: readonly CatalogEntry[];
  readonly history: DataHistory;
}

/** `savedAt` is the moment of the data, in ms since 1970. */
export type ChosenData = { readonly savedAt: number } & (
  | { readonly version: DataVersion }
  | { readonly archive: Archive }
);

/** The only rule between the formats: an archive is used if it is newer, or if no full backup has the copy. */
export function chooseData(version: DataVersion | undefined, archive: Archive | undefined): ChosenData | null {
  if (archive !== undefined && timeOfStamp(archive.stamp) > (version?.savedAt ?? 0))
    return { archive, savedAt: timeOfStamp(archive.stamp) };
  return version === undefined ? null : { version, savedAt: version.savedAt };
}

/** The cluster's data, and the restores that the cluster knows. */
export type HistoryView = VolumeView & { readonly history: DataHistory };

export interface DataRequest extends Pick<BackupRequest, 'location' | 'identity'> {
  /** The ID of a backup, or `latest`. */
  readonly id: string;
  readonly volume: string;
  /** Selects among the copies of several nodes. */
  readonly node?: string | undefined;
  /** Accept a damaged backup. */
  readonly force?: boolean | undefined;
}

const nodeRequired = (name: string): BeltError =>
  new BeltError('usage', `Each node has its own copy of ${describeData(name)}. Specify one with --node.`);

const isPerNode = (name: string, { record, workload }: VolumeView): boolean =>
  record.get(name)?.perNode === true || !hasOneHome(name, workload);

/** The versions of `name` in one backup. A bind mount is also saved as an empty directory on the nodes that never used it. */
function versionsIn(entry: CatalogEntry, name: string, view: VolumeView | null): DataVersion[] {
  const all = dataVersions([entry]).filter((one) => one.name === name);
  if (!isBindPath(name) || view === null || isPerNode(name, view)) return all;

  const withFiles = all.filter((one) => !isEmptyDirectory(one));
  const isElsewhere = withFiles.length > 0 || entry.manifest.missing.some((part) => part.name === name);
  return isElsewhere ? withFiles : all;
}

/** The version of the copy that the cluster uses. */
function versionInCluster(
  { volume, node }: DataRequest,
  versions: readonly DataVersion[],
  view: VolumeView,
): DataVersion | undefined {
  const recorded = view.record.get(volume);
  if (isPerNode(volume, view)) {
    if (node === undefined) throw nodeRequired(volume);
    return versions.find((one) => one.node === node);
  }

  const stamped = stampedIn(versions);
  if (stamped !== undefined) return stamped;

  const home = homeOf(recorded);
  const known = home && versionOfCopy(volume, home, versions);
  // The record can name an older backup: its own was removed, or a cluster restore brought back an earlier record.
  if (known !== undefined)
    return versions.find(({ lineage, id }) => lineage === known.lineage && id > known.id) ?? known;

  const newest = versions.filter(({ id }) => id === versions[0]?.id);
  return newest.find((one) => one.node === (home?.node ?? node)) ?? newest[0];
}

/** The version of data that an unaccepted copy has replaced. Throws `refused` if `latest` could mean either of them. */
function replacedVersion(
  { id, volume, node }: DataRequest,
  versions: readonly DataVersion[],
  view: VolumeView,
): DataVersion | undefined {
  if (node === undefined && isPerNode(volume, view)) return undefined;
  const [replacement] = replacementsOn(view.record.get(volume), node);
  const backup = replacement?.former.backup;
  if (replacement?.node == null || !backup) return undefined;

  const former = versions.find((one) => one.node === backup.node && one.takenAt <= backup.at);
  if (id !== 'latest') return former?.id === id ? former : undefined;

  const later = versions.find((one) => one.takenAt > backup.at && [replacement.node, backup.node].includes(one.node));
  if (former === undefined || later === undefined) return former;

  const commands = [former, later].map(
    (one) => cmd`belt backup restore ${one.id} --volume ${volume} --node ${node ?? later.node} --overwrite`,
  );
  throw new BeltError(
    'refused',
    `The ${describeData(volume)} was recreated. Backup ${former.id} has its former data, and ${later.id} has the new data. Specify one.`,
    { hint: { commands, verbatim: true } },
  );
}

/**
 * The last backup of the cluster's own copy, if the other side of a split has abandoned it in the destination. `latest`
 * would otherwise replace the lost data with that side's.
 */
function versionOfOwnBranch(
  request: DataRequest,
  versions: readonly DataVersion[],
  history: DataHistory,
  view: HistoryView,
): DataVersion | undefined {
  const recorded = recordedBackup(request, view);
  const own = versions.find(({ id, node }) => id === recorded?.id && node === recorded.node);
  if (own === undefined || isOnLine(own, history) || !isOnLine(own, view.history)) return undefined;

  return wasBornUndone(own, history) || lastSwitches(marksOf(own, history)).length > 1 ? own : undefined;
}

/** The newest version according to the destination alone. */
function versionInDestination(
  { volume, node }: DataRequest,
  versions: readonly DataVersion[],
): DataVersion | undefined {
  const newest = versions.filter(({ id }) => id === versions[0]?.id);
  if (newest.length <= 1) return newest[0];
  if (node === undefined && stampedIn(newest)) return stampedIn(newest);
  if (node === undefined) throw nodeRequired(volume);
  return versions.find((one) => one.node === node);
}

/**
 * The copy's version in the full backups, if there is one. `latest` follows its history. `view` is null without a
 * running cluster. Throws `usage` if a node must be specified, `state_damaged`, and `failed` if all were abandoned.
 */
export function chooseVersion(
  { entries, history }: SavedVersions,
  request: DataRequest,
  view: HistoryView | null,
): DataVersion | undefined {
  const { id, volume } = request;
  const all = entries.flatMap((one) => versionsIn(one, volume, view));
  const merged = mergeHistories(history, view?.history ?? []);
  const own = id === 'latest' && view !== null ? versionOfOwnBranch(request, all, merged, view) : undefined;
  const line = own === undefined ? currentLine(all, merged) : [own];
  if (id === 'latest' && line.length === 0 && all[0] !== undefined)
    throw new BeltError(
      'failed',
      `The ${describeData(volume)} was restored from other data, and has no backup here since`,
      {
        reason: 'not_found',
        hint: `Repeat that restore, or specify an ID. Backup ${all[0].id} has the data that it replaced.`,
      },
    );

  const former = view === null ? undefined : replacedVersion(request, all, view);
  const versions = id === 'latest' ? line : all.filter((one) => one.id === id);
  const version =
    former ?? (view === null ? versionInDestination(request, versions) : versionInCluster(request, versions, view));
  if (version?.isIntact !== false || request.force === true) return version;

  const intact = line.find((one) => one.lineage === version.lineage && one.isIntact);
  throw new BeltError('state_damaged', `Backup ${version.id} of ${describeData(volume)} is damaged`, {
    hint: {
      commands: [listCommand(request)],
      text: `${intact === undefined ? '' : `Backup ${intact.id} is intact. `}Pass --force to try the damaged one. Only verified data is restored.`,
    },
  });
}

/** The copy's archive, if there is one. Throws `usage` if a node must be specified. */
export function chooseArchive(
  archives: readonly Archive[],
  { id, volume, node: named }: DataRequest,
  view: VolumeView | null,
): Archive | undefined {
  const own = archives.filter((one) => one.volume === volume && (id === 'latest' ? one.isCurrent : one.stamp === id));
  if (id !== 'latest') return newestBackup(own, named ?? null, true);
  if (view === null) return newestBackup(own, named ?? null, named === undefined);

  const node = named ?? currentHome(volume, view)?.name ?? null;
  const entry = view.record.get(volume);
  if (isPerNode(volume, view)) {
    if (node === null) throw nodeRequired(volume);
    return newestBackup(own, node, false);
  }

  // After a cluster restore, the record lacks the archives that are newer than its backup.
  const recorded = new Set(backupsOfHome(own, entry));
  const ofHome = own.filter((one) => one.wasInUse || recorded.has(one));
  return newestBackup(ofHome, homeOf(entry)?.node ?? node, true);
}

/** The copy's last backup according to the data record. */
export function recordedBackup({ volume, node }: DataRequest, view: VolumeView): BackupRef | undefined {
  const entry = view.record.get(volume);
  if (!isPerNode(volume, view)) return homeOf(entry)?.backup ?? undefined;

  const holder = node ?? currentHome(volume, view)?.name;
  return entry?.copies.find((copy) => copy.node === holder)?.backup ?? undefined;
}
