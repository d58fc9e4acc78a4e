/** Opens a destination for new backups with the cluster's key, and records both as facts. */
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { keyIdOf } from '../../swarm/backups/keys.ts';
import { readOwner } from '../../swarm/backups/ownership.ts';
import { type Identities, ownIdentities } from '../../swarm/recovery/backup-keys.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { identitiesFor } from '../backup-store/backup-files.ts';
import { DESTINATION_FACT, KEY_FACT, learnBackupState, sharedKey } from '../backup-store/backup-facts.ts';
import { claimKey, clusterIdentity, otherKeyError, readClusterKey, warnOfOtherKey } from './cluster-key.ts';
import {
  type DestinationChoice,
  type OpenDestination,
  openDestination,
  ownDirectory,
} from '../backup-store/destination.ts';

export interface WriteChoice extends DestinationChoice {
  /** Consent to replace the cluster's backup key. */
  readonly newKey?: boolean | undefined;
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
  const keyForEmpty = async (): Promise<Identities> => {
    const { backupKey } = ws.cluster().files;
    if (!isNamed && !choice.newKey && key.exists && !existsSync(backupKey)) throw otherKeyError(ws, backupKey);
    const given = isNamed ? identitiesFor(ws, choice.identity) : await ownIdentities(backupKey);
    const current = choice.newKey ? undefined : await clusterIdentity(key, given);
    return current === undefined ? given : { ...given, keys: [current] };
  };
  const destination = await openDestination(ws, choice, keyForEmpty);
  if (choice.newKey && !isSchedule) {
    // The backup must already contain this fact, or its restore would bring back the former key's ID.
    noteFacts(ws, { [KEY_FACT]: { id: keyIdOf(destination.keys), scheduledTo: null } });
    await confirmFacts(ws);
  }
  if (choice.newKey) return destination;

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
