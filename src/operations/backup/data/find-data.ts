/** Finds the backup of one volume or bind mount, for a restore into the running cluster or for an extraction. */
import { BeltError, cmd, failureIn, isBeltError } from '../../../errors.ts';
import { isNotFound } from '../../../files/file-store.ts';
import { isFileId } from '../../../planning/backups/choose.ts';
import {
  type Archive,
  chooseArchive,
  chooseData,
  chooseVersion,
  type HistoryView,
  recordedBackup,
} from '../../../planning/backups/choose-data.ts';
import type { DataVersion } from '../../../planning/backups/manifest.ts';
import { stampOf } from '../../../planning/volumes/backups.ts';
import { describeData, isBindPath } from '../../../planning/volumes/copies.ts';
import { isVolumeName, type VolumeView } from '../../../planning/volumes/locate.ts';
import { clusterExists } from '../../../state/cluster.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import type { OpenCatalog } from '../../backup-store/formats/full-backups.ts';
import type { FileEntry } from '../../backup-store/formats/separate-files.ts';
import { listArchives } from '../../backup-store/formats/volume-archives.ts';
import { type BackupChoice, findBackup } from '../../backup-store/list-backups.ts';
import { knownDestinations, resolveLocation } from '../../backup-store/volume-storage.ts';
import { changesLine, mergeHistories } from '../../../planning/backups/history.ts';
import { pendingMarks, withoutCancelled } from '../../../planning/recovery/unfinished.ts';
import type { Restores } from '../../../schemas/restores.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readDataHistory, readRestores } from '../../../swarm/records/restores.ts';
import { archiveDestinations } from '../../volumes/publish-history.ts';
import { foundSwitches } from '../../volumes/switch-data.ts';

/** Which backup of which data. `node` selects among the copies of several nodes. */
export interface DataChoice extends BackupChoice {
  readonly volume: string;
  readonly node?: string | undefined;
  /** Restore it under this name. */
  readonly as?: string | undefined;
}

/** What a running cluster adds to the search. */
export interface ClusterData {
  readonly view: HistoryView;
  /** The destinations of its volume archives. */
  readonly archiveDestinations: () => Promise<readonly (string | null)[]>;
}

/** The history includes the current copies of `volumes`, and the backups that unfinished restores have chosen. */
export async function readClusterData(
  ws: WorkspaceView,
  swarm: Swarm,
  view: VolumeView,
  volumes: readonly string[],
): Promise<ClusterData & { readonly restores: Restores }> {
  const restores = withoutCancelled(await readRestores(swarm), view.workload);
  const stored = await readDataHistory(swarm);
  const history = mergeHistories(stored, foundSwitches(view, volumes, stored), pendingMarks(restores));
  return { view: { ...view, history }, restores, archiveDestinations: () => archiveDestinations(ws, swarm) };
}

export type FoundVersion = OpenCatalog & { readonly version: DataVersion };
export type FoundData = FoundVersion | { readonly archive: Archive };

export const noVersion = ({ id, volume, location, identity }: DataChoice): BeltError =>
  new BeltError(
    'failed',
    `${id === 'latest' ? 'No backup has' : `Backup ${id} does not have`} ${describeData(volume)}`,
    {
      hint: cmd`belt backup show ${id} ${location === undefined ? [] : ['--from', location]} ${identity === undefined ? [] : ['--identity', identity]}`,
    },
  );

/** The result of searching the full backups of one destination. `missing` says why it has none to offer. */
interface VersionSearch {
  readonly found?: FoundVersion | undefined;
  readonly isForeign?: boolean;
  readonly missing?: BeltError;
  /** Set if the location is a file. */
  readonly named?: FileEntry;
}

async function searchFullBackups(
  ws: WorkspaceView,
  choice: DataChoice,
  view: HistoryView | null,
): Promise<VersionSearch> {
  const search = async (): Promise<VersionSearch> => {
    const chosen = await findBackup(ws, { ...choice, purpose: 'data', anyCluster: true });
    if (chosen.format !== 'backup') return { named: chosen };

    const { destination, catalog } = chosen;
    const { isForeign } = destination;
    const id = choice.id === 'latest' ? choice.id : chosen.id;
    const version = chooseVersion(catalog, { ...choice, id }, isForeign ? null : view);
    return { found: version && { destination, catalog, version }, isForeign };
  };

  const result = await search().catch(failureIn);
  if (!isBeltError(result)) return result;
  if (!isNotFound(result)) throw result;
  return { missing: result };
}

/** An archive that the operator has named goes into any volume. Other entries must have one of that volume. */
function archiveIn({ archives }: FileEntry, choice: DataChoice, view: HistoryView | null): Archive | undefined {
  const [first] = archives;
  if (first === undefined) return undefined;
  if (first.manifest === undefined) return chooseArchive(archives, { ...choice, id: first.stamp }, view);

  if (isBindPath(choice.as ?? choice.volume))
    throw new BeltError('usage', `${first.file} is an archive of volume ${first.volume}, not of a bind mount`);
  return first;
}

/** The newest archive in `location`, or in all known destinations. */
async function findArchive(
  ws: WorkspaceView,
  choice: DataChoice,
  cluster: ClusterData | null,
): Promise<Archive | undefined> {
  const { volume, location } = choice;
  if (!isVolumeName(volume) || isBindPath(volume) || !clusterExists(ws.home, ws.clusterName)) return undefined;

  const known = async (): Promise<readonly (string | null)[]> => {
    if (cluster === null) return [null, ...knownDestinations(ws)];
    // After a cluster restore, only the data record may know where a colleague has saved the volume.
    return [...(await cluster.archiveDestinations()), recordedBackup(choice, cluster.view)?.to ?? null];
  };
  const destinations = location === undefined ? await known() : [resolveLocation(ws, location)];
  const { archives } = await listArchives(ws, destinations, { volumes: [volume], history: cluster?.view.history });
  return chooseArchive(archives, choice, cluster?.view ?? null);
}

/** The copy's last backup may have gone to another destination than the usual one. */
async function newerElsewhere(
  ws: WorkspaceView,
  choice: DataChoice,
  view: HistoryView,
  { found, archive }: { readonly found: FoundVersion | undefined; readonly archive: Archive | undefined },
): Promise<FoundVersion | undefined> {
  const recorded = recordedBackup(choice, view);
  if (recorded?.to == null || recorded.to === found?.destination.to) return undefined;
  if (stampOf(recorded.at) <= (archive?.stamp ?? '')) return undefined;

  const { found: other } = await searchFullBackups(ws, { ...choice, location: recorded.to }, view);
  return other !== undefined && other.version.savedAt > (found?.version.savedAt ?? 0) ? other : undefined;
}

/**
 * Undefined if no backup has the data. `latest` takes a newer archive, but with `--from` only if no full backup there
 * has the data. Throws `failed` if the destination has no backup, or only those that a restore has abandoned.
 */
export async function findData(
  ws: WorkspaceView,
  choice: DataChoice,
  cluster: ClusterData | null,
): Promise<FoundData | undefined> {
  const { id, volume, location } = choice;
  const view = cluster?.view ?? null;
  if (isFileId(id)) {
    const run = await findBackup(ws, { ...choice, purpose: 'data' });
    const archive = run.format === 'backup' ? undefined : archiveIn(run, choice, view);
    return archive && { archive };
  }

  const usual = await searchFullBackups(ws, choice, view);
  if (usual.named !== undefined) {
    const archive = archiveIn(usual.named, choice, view);
    return archive && { archive };
  }

  const isOpenSearch = id === 'latest' && location === undefined && !isBindPath(volume);
  const usesArchives = isOpenSearch || (id === 'latest' && usual.found === undefined && usual.isForeign !== true);
  const archive = usesArchives ? await findArchive(ws, choice, cluster) : undefined;

  let { found } = usual;
  if (isOpenSearch && view !== null) found = (await newerElsewhere(ws, choice, view, { found, archive })) ?? found;

  const chosen = chooseData(found?.version, archive);
  if (chosen !== null) return 'archive' in chosen ? chosen : found;

  // After a restore, the error says why the earlier backups do not count.
  const explains =
    !isOpenSearch || view === null || view.history.some((one) => one.name === volume && changesLine(one));
  if (usual.missing !== undefined && explains) throw usual.missing;
  return undefined;
}
