/** Gives a backup the stamps of the data that it saves. */
import { type DataHistory, markKey } from '../../../planning/backups/history.ts';
import { currentSwitch, recordedPlace } from '../../../planning/backups/switches.ts';
import type { VolumeView } from '../../../planning/volumes/locate.ts';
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
  const switched = new Set(later.map(({ name }) => name));

  for (const one of draft.data.filter(({ name }) => !switched.has(name))) {
    const place = recordedPlace(view.record.get(one.name), view);
    if (place?.nodeId === one.nodeId) one.stamp ??= currentSwitch(one.name, place, history)?.stamp.id;
  }
}
