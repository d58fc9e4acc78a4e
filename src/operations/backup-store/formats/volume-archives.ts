/** Lists the volume archives of belt 0.8 and earlier. They are stored under the cluster's ID, so they require its folder. */
import { existsSync } from 'node:fs';

import { BeltError, failureIn } from '../../../errors.ts';
import type { Archive } from '../../../planning/backups/choose-data.ts';
import { type DataHistory, isOnLine, mergeHistories } from '../../../planning/backups/history.ts';
import { wasCurrentAt } from '../../../planning/backups/switches.ts';
import { timeOfStamp } from '../../../planning/volumes/backups.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { isStoreUrl } from '../store-access.ts';
import { listBackups, storedVolumes } from '../volume-storage.ts';

export interface ArchiveList {
  readonly archives: readonly Archive[];
  /** False if a destination could not be read, so that a volume without an archive may still have one. */
  readonly isComplete: boolean;
}

interface ArchiveSearch {
  /** Default: all. */
  readonly volumes?: readonly string[];
  /** Restores that the destinations may not know. */
  readonly history?: DataHistory | undefined;
}

/** The volumes to look for in a destination. One listing saves a request for each volume without archives. */
async function volumesIn(
  ws: WorkspaceView,
  to: string | null,
  wanted: readonly string[] | undefined,
): Promise<readonly string[]> {
  if (to !== null && !isStoreUrl(to) && !existsSync(to)) throw new BeltError('failed', `Directory ${to} not found`);
  if (wanted !== undefined && wanted.length <= 1) return wanted;

  const stored = new Set(await storedVolumes(ws, to));
  return wanted?.filter((volume) => stored.has(volume)) ?? [...stored];
}

/** Null is the cluster's own `backups` directory. Warns about the destinations that cannot be read. */
export async function listArchives(
  ws: WorkspaceView,
  destinations: readonly (string | null)[],
  { volumes, history = [] }: ArchiveSearch = {},
): Promise<ArchiveList> {
  const found: Omit<Archive, 'isCurrent' | 'wasInUse'>[] = [];
  const histories = [history];
  let isComplete = true;
  for (const to of volumes?.length === 0 ? [] : new Set(destinations))
    try {
      for (const volume of await volumesIn(ws, to, volumes)) {
        const listed = await listBackups(ws, to, volume);
        const runs = Map.groupBy(listed.backups, ({ stamp }) => stamp);
        for (const one of listed.backups)
          found.push({ ...one, volume, to, isOnlyCopy: runs.get(one.stamp)?.length === 1 });
        histories.push(listed.history);
      }
    } catch (error) {
      isComplete = false;
      ws.tell(
        'volume_backup',
        `Failed to list ${to}, which may have newer volume backups: ${failureIn(error).message}`,
      );
    }

  const marks = Map.groupBy(histories.flat(), ({ name }) => name);
  const archives = found.map((one) => {
    const moment = { name: one.volume, node: one.node, savedAt: timeOfStamp(one.stamp) };
    const own = mergeHistories(marks.get(one.volume) ?? []);
    return { ...one, isCurrent: isOnLine(moment, own), wasInUse: wasCurrentAt(moment, own) };
  });
  return { archives, isComplete };
}
