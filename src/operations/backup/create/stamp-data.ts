/** Gives a backup the stamps of the data that it saves. */
import { type CopyPlace, type DataHistory, markKey, marksOf, type Stamp } from '../../../planning/backups/history.ts';
import type { SavedData } from '../../../planning/backups/manifest.ts';
import { currentSwitch, recordedPlace } from '../../../planning/backups/switches.ts';
import { currentDisk } from '../../../planning/disks/record.ts';
import type { VolumeView } from '../../../planning/volumes/locate.ts';
import { holderOf } from '../../../planning/volumes/locate-disks.ts';
import type { DataRestore } from '../../../schemas/restores.ts';
import { readDataHistory } from '../../../swarm/records/restores.ts';
import type { BackupRun } from '../../backup-schedules/backup-run.ts';
import { recordFoundSwitches } from '../../volumes/switch-data.ts';
import type { SaveRun } from './save-data.ts';

/** Stamps the current copies that have no stamp yet, and returns the history. `known` was read before `view`. */
export async function stampData(
  { ws, nodes }: BackupRun,
  view: VolumeView,
  known: DataHistory,
  restores: readonly DataRestore[],
): Promise<DataHistory> {
  if (view.record.size === 0) return known;

  // The record names the copy that a restore is to fill, and not the one that has the data.
  const awaited = new Set(restores.map(({ volume }) => volume));
  const names = [...view.record.keys()].filter((name) => !awaited.has(name));
  return recordFoundSwitches(ws, nodes, { view, names, known });
}

/** Data that was switched during the backup gets no stamp, because it is unknown which copy was read. */
export async function addStamps({ nodes, draft }: SaveRun, view: VolumeView, history: DataHistory): Promise<void> {
  if (history.length === 0 || draft.data.length === 0) return;

  const seen = new Set(history.map(markKey));
  const later = (await readDataHistory(nodes.swarm)).filter((mark) => !seen.has(markKey(mark)));

  for (const one of draft.data) {
    const place = savedPlace(one, view);
    if (place === undefined) continue;

    const isSwitched = marksOf(one, later).some(({ stamp }) => !isMoveOfDisk(stamp, place));
    if (!isSwitched) one.stamp ??= currentSwitch(one.name, place, history)?.stamp.id;
  }
}

/** The current copy, if that was saved. A disk is the same copy on any node, also before the data record names that node. */
function savedPlace({ name, node, nodeId }: SavedData, view: VolumeView): CopyPlace | undefined {
  const recorded = recordedPlace(view.record.get(name), view);
  if (recorded?.nodeId === nodeId) return recorded;

  const disk = currentDisk(name, view);
  const isHolder = disk !== undefined && holderOf(disk, view)?.nodeId === nodeId;
  return isHolder ? { node, nodeId, machine: null, since: 0, disk: disk.key } : undefined;
}

const isMoveOfDisk = (stamp: Stamp | undefined, { disk }: CopyPlace): boolean =>
  disk !== null && stamp?.how === 'moved' && stamp.place.disk === disk;
