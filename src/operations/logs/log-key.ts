/** Replaces the key of the stored logs. The earlier keys stay in the record, because they open the earlier lines. */
import { BeltError, cmd } from '../../errors.ts';
import { RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import { doWork, recordAccess, retiredIds } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { updateController } from '../controller/install-controller.ts';
import { FIRST_RUN_MS, readLogKey } from './manage-log-store.ts';
import { LOG_KEY, type LogStore, logKeyId, logStoreRecord } from './records.ts';
import { collectNow } from './request-collection.ts';

const hasController = (ws: Workspace): boolean => ws.cluster().state.hasController === true;

async function readStore(ws: Workspace): Promise<LogStore | null> {
  return (await hasSwarm(ws)) ? withSwarm(ws, ws.cluster(), (swarm) => logStoreRecord.value(swarm)) : null;
}

export async function sharedLogKeys(ws: Workspace): Promise<string[]> {
  const store = await readStore(ws);
  return store === null ? [] : [logKeyId(store.key)];
}

async function replaceRetiredKey(whole: Workspace): Promise<void> {
  const { generateX25519Identity } = await import('age-encryption');

  await withLeasedSwarm(whole, async (ws, swarm) => {
    const stored = await logStoreRecord.read(swarm);
    const { value: store, now = ws.ports.now() } = stored;
    if (store === null || !retiredIds(ws, LOG_KEY).includes(logKeyId(store.key))) return;

    // A controller of an earlier release cannot read the new record.
    if (hasController(ws)) await updateController(ws);

    const key = await generateX25519Identity();
    const earlier = [{ key: store.key, replacedAt: now }, ...store.earlier];
    await logStoreRecord.write(swarm, { ...store, key, earlier }, stored);
    await recordAccess(ws, { inUse: { [LOG_KEY]: [logKeyId(key)] }, due: [RECORD_WORK] });
    ws.tell(
      'logs_note',
      'Replaced the key of the stored logs. Older logs stay readable with their own key until they expire. Replace your saved copy with the output of: belt log-store key',
    );
  });
}

/** Replaces a retired key, and waits for a run of the collector that has the new one. Throws `partly`. */
export async function withdrawLogKey(ws: Workspace, { timeoutMs }: { readonly timeoutMs: number }): Promise<void> {
  const store = await readStore(ws);
  if (store === null) return;

  const isRetired = retiredIds(ws, LOG_KEY).includes(logKeyId(store.key));
  if (isRetired) await replaceRetiredKey(ws);
  if (!store.isEnabled || !hasController(ws) || (!isRetired && store.earlier.length === 0)) return;

  const why = await ws.during('check', 'collecting logs', null, () =>
    withSwarm(ws, ws.cluster(), (swarm) => collectNow(ws, swarm, timeoutMs)),
  );
  if (why !== null)
    throw new BeltError('partly', `The logs have a new key, but none were stored with it yet: ${why}`, {
      hint: { commands: [cmd`belt access finish`, cmd`belt controller logs`] },
    });
}

/** Returns the new key, followed by the earlier ones. Throws `failed` if the cluster has never stored logs. */
export async function rotateLogKey(ws: Workspace): Promise<string> {
  const [current = ''] = (await readLogKey(ws)).split('\n');
  await propose(ws, stepOn('rotate', [ws.clusterName], 'replace the key of the stored logs'));

  await recordAccess(ws, { retired: { [LOG_KEY]: [logKeyId(current)] }, due: [LOG_KEY, RECORD_WORK] });
  await doWork(ws, [LOG_KEY], () => withdrawLogKey(ws, { timeoutMs: FIRST_RUN_MS }));
  return readLogKey(ws);
}
