/** Creates backup keys. The newest one comes first in `backup.key`, and the others stay for the earlier backups. */
import { existsSync } from 'node:fs';

import { gather } from '../../concurrency/fan-out.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import { keyIdOf, writerKeysOf } from '../../swarm/backups/keys.ts';
import { type Identities, newIdentityText, ownIdentities } from '../../swarm/recovery/backup-keys.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { storeKeys, writeKeys } from '../../workspace/write-keys.ts';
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

/** Newest first. Empty for a folder without a key. */
export async function backupKeyIds({ backupKey }: ClusterFiles): Promise<string[]> {
  const { keys } = existsSync(backupKey) ? await ownIdentities(backupKey) : { keys: [] };
  return gather(keys, 1, async (key) => [keyIdOf(await writerKeysOf(key))]);
}
