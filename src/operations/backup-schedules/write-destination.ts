/** Opens a destination for new backups with the cluster's key, and records both as facts. */
import { existsSync } from 'node:fs';
import { once } from 'es-toolkit';

import { BeltError, cmd } from '../../errors.ts';
import { RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import { keyIdOf, writerKeysOf } from '../../swarm/backups/keys.ts';
import { claimDestination, readOwner } from '../../swarm/backups/ownership.ts';
import type { Identities } from '../../swarm/recovery/backup-keys.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import { recordAccess } from '../../workspace/withdrawals.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { identitiesFor } from '../backup-store/backup-files.ts';
import { BACKUP_KEY, DESTINATION_FACT, KEY_FACT, learnBackupState, sharedKey } from '../backup-store/backup-facts.ts';
import { claimKey, clusterIdentity, otherKeyError, readClusterKey, warnOfOtherKey } from './cluster-key.ts';
import {
  type DestinationChoice,
  keyLocation,
  type OpenDestination,
  openDestination,
  ownDirectory,
} from '../backup-store/destination.ts';
import { beside } from '../backup-store/key-folders.ts';
import { writePointer } from '../backup-store/moved-schedule.ts';
import { addBackupKey, ensureBackupKey } from './new-key.ts';

export interface WriteChoice extends DestinationChoice {
  /** Consent to replace the cluster's backup key. */
  readonly newKey?: boolean | undefined;
}

/** The opened folder if it has this key, or else the key's own folder in the same destination. */
async function folderFor(
  ws: Workspace,
  opened: OpenDestination,
  current: Identities,
  { identity }: DestinationChoice,
): Promise<OpenDestination> {
  const [key = ''] = current.keys;
  const isCurrent = current.keys.includes(opened.identities.keys[0] ?? '');
  // A recipient's personal key opens a destination through its copy of the backup key.
  const isOwn = identitiesFor(ws, identity).keys.includes(opened.identities.keys[0] ?? '');
  if (isCurrent || !isOwn) return opened;

  const location = keyLocation(opened.to, await writerKeysOf(key));
  const next = await openDestination(ws, beside(opened, location, identity), () => Promise.resolve(current));
  // The folder then counts as a destination before its first backup, and a replaced cluster stays fenced.
  const owner = await readOwner(opened.store);
  if (owner !== undefined && (await readOwner(next.store)) === undefined)
    await claimDestination(next, owner.generation);
  await writePointer(opened, next);
  return next;
}

/**
 * Throws `refused` if the cluster would get a second key. A single backup only warns about a key that the operator has
 * named, or that the destination already uses.
 */
export async function openForWriting(
  ws: Workspace,
  choice: WriteChoice,
  { isSchedule = false } = {},
): Promise<OpenDestination> {
  if (choice.newKey && !isSchedule && (await learnBackupState(ws))?.schedule)
    throw new BeltError(
      'refused',
      "The schedule uses the cluster's backup key, so only belt backup schedule can replace it",
      {
        hint: cmd`belt backup schedule --help`,
      },
    );

  const key = await readClusterKey(ws);
  const isNamed = choice.identity !== undefined;
  const { backupKey } = ws.cluster().files;
  const ownKeys = async (): Promise<Identities> => {
    if (isNamed) return identitiesFor(ws, choice.identity);
    if (choice.newKey) return addBackupKey(ws);
    if (key.exists && !existsSync(backupKey)) throw otherKeyError(ws, backupKey);
    return ensureBackupKey(ws);
  };
  const currentKey = once(async (): Promise<Identities> => {
    const given = await ownKeys();
    const [first = ''] = given.keys;
    const current = choice.newKey ? first : await clusterIdentity(key, given);
    return current === undefined ? given : { ...given, keys: [current] };
  });

  const opened = await openDestination(ws, choice, currentKey);
  // The managers of belt 0.8 or earlier may only know the key by its recipient.
  const knowsKey = choice.newKey === true || key.id !== undefined;
  const destination = knowsKey ? await folderFor(ws, opened, await currentKey(), choice) : opened;
  if (choice.newKey && !isSchedule) {
    // The backup must already contain this fact, or its restore would bring back the former key's ID.
    noteFacts(ws, { [KEY_FACT]: { id: keyIdOf(destination.keys), scheduledTo: null } });
    await confirmFacts(ws);
  }
  if (choice.newKey) {
    const former = key.id === undefined || key.id === keyIdOf(destination.keys) ? [] : [key.id];
    if (former.length > 0) await recordAccess(ws, { retired: { [BACKUP_KEY]: former }, due: [RECORD_WORK] });
    return destination;
  }

  const { file } = destination.identities;
  const identity = await clusterIdentity(key, destination.identities);
  if (identity !== undefined) await claimKey(ws, identity, file);
  else if (isSchedule || !(isNamed || (await readOwner(destination.store)))) throw otherKeyError(ws, file);
  else warnOfOtherKey(ws, file);
  return destination;
}

/** Makes a destination every operator's default, if it has the cluster's key. For a cluster without a schedule. */
export async function shareDestination(ws: Workspace, { to, access, keys }: OpenDestination): Promise<void> {
  const id = keyIdOf(keys);
  if ((sharedKey(readFactsCache(ws).facts)?.id ?? id) !== id) return;

  const place = { to, endpoint: access?.endpoint ?? undefined, region: access?.region };
  noteFacts(ws, { [DESTINATION_FACT]: to === ownDirectory(ws) ? null : place });
  await confirmFacts(ws);
}
