/**
 * The keys that a restore creates for a cluster without a store. Until the next backup, they would only exist in a
 * directory that may be discarded, so the destination gets each one before anything uses it.
 */
import path from 'node:path';
import * as v from 'valibot';

import { failureIn } from '../../errors.ts';
import { isNotFound, readWhole } from '../../files/file-store.ts';
import { keyIdOf, readDocument, signDocument } from '../../swarm/backups/keys.ts';
import type { KeyChanges } from '../../workspace/key-store-port.ts';
import { retiredIds } from '../../workspace/withdrawals.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Bundle, KEY_FILES, packBundle, readBundle, unpackBundle } from '../keys/bundle.ts';
import { ownRecipient, personalIdentities } from '../keys/own-identity.ts';
import { BACKUP_KEY } from './backup-facts.ts';
import { cachedDestination, type OpenDestination, openDestination } from './destination.ts';

export const SAVED_KEYS = 'restored-keys.json';
const BYTES_MAX = 1024 * 1024;
const SAVED_FILES = KEY_FILES.filter((name) => name !== 'backup.key');

const SavedKeys = v.object({ savedAt: v.number(), isPersonal: v.boolean(), bundle: v.string() });

/** A former holder has a retired backup key, so the operator's own key then takes its place. */
export async function saveKeys(ws: WorkspaceView, changes: KeyChanges): Promise<void> {
  const bundle = new Map(readBundle(ws.cluster().files.folder, SAVED_FILES));
  for (const [file, text] of Object.entries(changes)) {
    if (text === null) bundle.delete(path.basename(file));
    else bundle.set(path.basename(file), text);
  }

  const { store, keys } = await openDestination(ws, cachedDestination(ws));
  const isPersonal = retiredIds(ws, BACKUP_KEY).includes(keyIdOf(keys));
  const savedAt = ws.ports.now();
  const packed = await packBundle(bundle, [isPersonal ? await ownRecipient(ws) : keys.recipient], savedAt);
  const saved = { savedAt, isPersonal, bundle: Buffer.from(packed).toString('base64') };
  await store.put(SAVED_KEYS, signDocument(keys, SAVED_KEYS, saved));
}

/** The keys that were saved after `since` (ms since 1970). Null if there are none, or they cannot be opened. */
export async function readSavedKeys(
  ws: WorkspaceView,
  { store, keys, identities }: OpenDestination,
  since: number,
): Promise<Bundle | null> {
  try {
    const text = String(await readWhole(store, SAVED_KEYS, BYTES_MAX));
    const { savedAt, isPersonal, bundle } = readDocument(keys, SAVED_KEYS, text, SavedKeys);
    if (savedAt <= since) return null;
    return await unpackBundle(
      Buffer.from(bundle, 'base64'),
      isPersonal ? await personalIdentities(ws) : identities,
      SAVED_KEYS,
    );
  } catch (error) {
    if (!isNotFound(error))
      ws.tell('old_backup', `Failed to open the keys of an earlier restore: ${failureIn(error).message}`);
    return null;
  }
}
