/** The cluster's records of restores: the unfinished ones, and the history of data. */
import { ClusterRecord, CONFLICTS, type RecordClient } from './cluster-record.ts';
import {
  type DataHistory,
  DataSwitch,
  markKey,
  mergeHistories,
  RestoreMark,
  splitHistory,
} from '../../planning/backups/history.ts';
import { type DataRestore, Restores, RESTORES_RECORD } from '../../schemas/restores.ts';
import { isRestoreOf, NO_RESTORES } from '../../planning/recovery/unfinished.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import { PagedRecord } from './paged-record.ts';
import { isBeltError } from '../../errors.ts';
import { whileFailing } from '../../concurrency/poll.ts';

const restoresRecord = new ClusterRecord<Restores>(RESTORES_RECORD, Restores, { empty: NO_RESTORES });
const historyRecord = new PagedRecord<RestoreMark>('restore-history', RestoreMark, markKey);
const switchesRecord = new PagedRecord<DataSwitch>('switches', DataSwitch, ({ stamp }) => stamp.id);

/** Empty for a caller that may not read the record: a reader. */
export async function readRestores(swarm: RecordClient): Promise<Restores> {
  try {
    return await restoresRecord.value(swarm);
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

export async function readDataHistory(swarm: RecordClient): Promise<DataHistory> {
  return mergeHistories(...(await Promise.all([historyRecord.read(swarm), switchesRecord.read(swarm)])));
}

/** Adds the marks that `add` returns for the stored history and the leader's time. Returns the whole history. */
export async function extendHistory(
  swarm: RecordClient,
  add: (stored: DataHistory, now: number) => DataHistory,
): Promise<DataHistory> {
  const marks = await historyRecord.read(swarm);
  let added: DataHistory = [];
  let history: DataHistory = [];
  await retried(() =>
    switchesRecord.update(swarm, (switches, now) => {
      const stored = mergeHistories(marks, switches);
      added = add(stored, now || Date.now());
      history = mergeHistories(stored, added);
      return splitHistory(history).switches;
    }),
  );

  if (splitHistory(added).marks.length > 0)
    await retried(() => historyRecord.update(swarm, (stored) => splitHistory([...stored, ...history]).marks));
  return history;
}

export async function recordMarks(swarm: RecordClient, marks: DataHistory): Promise<void> {
  if (marks.length > 0) await extendHistory(swarm, () => marks);
}

/** Records a restore at the leader's time. `notBefore` keeps a slow clock from dating it before what it abandons. */
export async function markRestore(
  swarm: RecordClient,
  mark: Omit<RestoreMark, 'at'>,
  notBefore: number,
): Promise<void> {
  await extendHistory(swarm, (stored, now) => {
    const earlier = stored.filter(({ name }) => name === mark.name).map(({ at }) => at + 1);
    return [{ ...mark, at: Math.max(now, notBefore, ...earlier) }];
  });
}
