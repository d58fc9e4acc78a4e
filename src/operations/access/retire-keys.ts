/** Records keys as retired. `finish-withdrawals.ts` then replaces them. */
import { isBeltError } from '../../errors.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { isSameValue } from '../../planning/facts/fact.ts';
import { inUseIn, RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import { recordAccess, retiredIds, unfinishedWork } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Withdrawal } from '../declaration/way-in.ts';

/** The work of taking a backup that has the new keys. */
export const BACKUP_WORK = 'backup';

/** The IDs of the shared keys in use, for the withdrawals that have any. */
async function readKeys(ws: Workspace, withdrawals: readonly Withdrawal[]): Promise<Record<string, readonly string[]>> {
  const keys: Record<string, readonly string[]> = {};
  for (const { id, sharedKeys } of withdrawals) {
    const ids = (await sharedKeys?.(ws)) ?? [];
    if (ids.length > 0) keys[id] = ids;
  }
  return keys;
}

/** Follows the ID of a withdrawal whose keys could not be read when the others were retired. */
export const UNREAD_WORK = ':retire';

/** Docker may lack its quorum, which must not keep belt's own keys from being retired. */
async function readKeysOrNull(ws: Workspace, withdrawal: Withdrawal): Promise<readonly string[] | null> {
  try {
    return (await withdrawal.sharedKeys?.(ws)) ?? [];
  } catch (error) {
    if (withdrawal.isLast && isBeltError(error) && !ws.signal.aborted) return null;
    throw error;
  }
}

/** The withdrawals whose shared keys the cluster has, or may have. */
export async function findInUse(ws: Workspace, withdrawals: readonly Withdrawal[]): Promise<Withdrawal[]> {
  const found: Withdrawal[] = [];
  for (const withdrawal of withdrawals)
    if ((await readKeysOrNull(ws, withdrawal))?.length !== 0) found.push(withdrawal);
  return found;
}

/** Retires the keys in use in one write. `more` is further work that follows from it. */
export async function retireKeys(
  ws: Workspace,
  withdrawals: readonly Withdrawal[],
  more: readonly string[] = [],
): Promise<void> {
  const keys: Record<string, readonly string[]> = {};
  const due = [RECORD_WORK, ...more];
  for (const withdrawal of withdrawals) {
    const ids = await readKeysOrNull(ws, withdrawal);
    if (ids === null) due.push(withdrawal.id + UNREAD_WORK);
    else if (ids.length > 0) keys[withdrawal.id] = ids;
  }
  await recordAccess(ws, { retired: keys, inUse: keys, due: [...due, ...Object.keys(keys)] });
}

/** Retires the keys that {@link retireKeys} could not read. Throws if they are still unreadable. */
export async function retireUnread(ws: Workspace, withdrawal: Withdrawal): Promise<void> {
  const work = withdrawal.id + UNREAD_WORK;
  const since = unfinishedWork(ws)[work];
  if (since === undefined) return;

  const retired = await readKeys(ws, [withdrawal]);
  await recordAccess(ws, { retired, due: [RECORD_WORK, withdrawal.id], done: { [work]: since } });
}

/** The withdrawals that have a retired key in use. Those without any retired key cost no request. */
export async function findRetired(ws: Workspace, withdrawals: readonly Withdrawal[]): Promise<Withdrawal[]> {
  const candidates = withdrawals.filter(({ id }) => retiredIds(ws, id).length > 0);
  const keys = await readKeys(ws, candidates);
  return candidates.filter(({ id }) => keys[id]?.some((key) => retiredIds(ws, id).includes(key)));
}

/** Retires the keys that another program has replaced since belt last looked, so that no restore brings them back. */
export async function noticeReplacedKeys(ws: Workspace, withdrawals: readonly Withdrawal[]): Promise<void> {
  const before = inUseIn(readFactsCache(ws).facts);
  const keys = await readKeys(
    ws,
    withdrawals.filter(({ isWatched }) => isWatched),
  );
  const changed = Object.entries(keys).filter(([id, ids]) => !isSameValue(ids, before[id]));
  if (changed.length === 0) return;

  const gone = changed.map(([id, ids]) => {
    const known = [...ids, ...retiredIds(ws, id)];
    return [id, (before[id] ?? []).filter((key) => !known.includes(key))] as const;
  });
  await recordAccess(ws, {
    retired: Object.fromEntries(gone),
    inUse: Object.fromEntries(changed),
    due: gone.some(([, ids]) => ids.length > 0) ? [RECORD_WORK] : [],
  });
}
