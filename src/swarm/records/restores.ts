/** The cluster's records of restores: the unfinished ones, and the history of the finished ones. */
import { ClusterRecord, CONFLICTS, type RecordClient } from './cluster-record.ts';
import { type DataHistory, markKey, mergeHistories, RestoreMark } from '../../planning/backups/history.ts';
import { type DataRestore, Restores, RESTORES_RECORD } from '../../schemas/restores.ts';
import { isRestoreOf, NO_RESTORES } from '../../planning/recovery/unfinished.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import { PagedRecord } from './paged-record.ts';
import { isBeltError } from '../../errors.ts';
import { whileFailing } from '../../concurrency/poll.ts';

const restoresRecord = new ClusterRecord<Restores>(RESTORES_RECORD, Restores, { empty: NO_RESTORES });
const historyRecord = new PagedRecord<RestoreMark>('restore-history', RestoreMark, markKey);

/** Empty for a caller that may not read the record: a reader, or a deploy token with older agents. */
export async function readRestores(swarm: RecordClient): Promise<Restores> {
  try {
    return (await restoresRecord.read(swarm))?.value ?? NO_RESTORES;
  } catch (error) {
    if (isBeltError(error, 'forbidden')) return NO_RESTORES;
    throw error;
  }
}

const retried = <T>(write: () => Promise<T>): Promise<T> =>
  whileFailing('refused', write, CONFLICTS, new AbortController().signal);

export async function updateRestores(
  swarm: RecordClient,
  change: (stored: Restores) => Partial<Restores>,
): Promise<void> {
  await retried(() => restoresRecord.update(swarm, (stored) => ({ ...stored, ...change(stored) })));
}

export function endDataRestores(swarm: RecordClient, hasEnded: (entry: DataRestore) => boolean): Promise<void> {
  return updateRestores(swarm, ({ data }) => ({ data: data.filter((entry) => !hasEnded(entry)) }));
}

/** Records which backup is about to fill an awaited copy, so that a rerun does not take it for newer data. */
export function notePlacement(swarm: RecordClient, copy: VolumeCopy, savedAt: number): Promise<void> {
  return updateRestores(swarm, ({ data }) => ({
    data: data.map((entry) =>
      entry.from === null && isRestoreOf(entry, copy) ? { ...entry, placed: savedAt } : entry,
    ),
  }));
}

export const readDataHistory = async (swarm: RecordClient): Promise<DataHistory> =>
  mergeHistories(await historyRecord.read(swarm));

export function recordMarks(swarm: RecordClient, marks: DataHistory): Promise<void> {
  return retried(() => historyRecord.update(swarm, (stored) => mergeHistories(stored, marks)));
}

/** Records a restore at the leader's time. `notBefore` keeps a slow clock from dating it before what it abandons. */
export function markRestore(swarm: RecordClient, mark: Omit<RestoreMark, 'at'>, notBefore: number): Promise<void> {
  const add = (stored: DataHistory, now: number): DataHistory => {
    const earlier = stored.filter(({ name }) => name === mark.name).map(({ at }) => at + 1);
    return mergeHistories(stored, [{ ...mark, at: Math.max(now, notBefore, ...earlier) }]);
  };
  return retried(() => historyRecord.update(swarm, add));
}
