/** Creates backup keys. The newest one comes first in `backup.key`, and the others stay for the earlier backups. */
import { existsSync } from 'node:fs';

import { gather } from '../../concurrency/fan-out.ts';
import { BeltError } from '../../errors.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { keyIdOf, writerKeysOf } from '../../swarm/backups/keys.ts';
import { type Identities, newIdentityText, ownIdentities } from '../../swarm/recovery/backup-keys.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import { retiredIds } from '../../workspace/withdrawals.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { storeKeys, writeKeys } from '../../workspace/write-keys.ts';
import { BACKUP_KEY, KEY_FACT, sharedKey } from '../backup-store/backup-facts.ts';
import { readKeyFile } from '../backup-store/backup-files.ts';

/** The folder's keys. Creates the first one if necessary. */
export function ensureBackupKey(ws: WorkspaceView): Promise<Identities> {
  const { backupKey } = ws.cluster().files;
  return ownIdentities(backupKey, (text) => storeKeys(ws, { [backupKey]: text }));
}

export async function addBackupKey(ws: WorkspaceView): Promise<Identities> {
  const { backupKey } = ws.cluster().files;
  const earlier = existsSync(backupKey) ? readKeyFile(backupKey) : '';
  await writeKeys(ws, { [backupKey]: `${await newIdentityText()}${earlier}` });
  return ownIdentities(backupKey);
}

/** Whether the cluster's key is retired, so that no backup may be written with it. */
export function hasRetiredKey(ws: WorkspaceView): boolean {
  return retiredIds(ws, BACKUP_KEY).includes(sharedKey(readFactsCache(ws).facts)?.id ?? '');
}

/**
 * Makes a key that is not retired the cluster's, and returns its ID. A running schedule still has the former key. Naming
 * its destination in `scheduledTo` keeps belt from learning that key again.
 */
export async function leaveRetiredKey(ws: WorkspaceView, scheduledTo: string | null): Promise<string> {
  const { files } = ws.cluster();
  const recorded = sharedKey(readFactsCache(ws).facts)?.id;
  if (recorded !== undefined && !hasRetiredKey(ws)) return recorded;

  const [newest] = await backupKeyIds(files);
  if (newest === undefined || retiredIds(ws, BACKUP_KEY).includes(newest)) await addBackupKey(ws);
  const [id = ''] = await backupKeyIds(files);

  noteFacts(ws, { [KEY_FACT]: { id, scheduledTo } });
  const failure = await confirmFacts(ws);
  if (failure !== null)
    throw new BeltError(failure.code, `Failed to record the new backup key: ${failure.message}`, { cause: failure });
  ws.tell(
    'backup_note',
    `Replace your saved copies of ${files.backupKey}. Earlier backups stay readable with the former key.`,
  );
  return id;
}

/** Newest first. Empty for a folder without a key. */
export async function backupKeyIds({ backupKey }: ClusterFiles): Promise<string[]> {
  const { keys } = existsSync(backupKey) ? await ownIdentities(backupKey) : { keys: [] };
  return gather(keys, 1, async (key) => [keyIdOf(await writerKeysOf(key))]);
}
