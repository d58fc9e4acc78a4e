/** Writes revocations and access settings to the backup destination, so that a restore does not undo them. */
import { existsSync } from 'node:fs';

import { type BeltError, failureIn, isBeltError } from '../../errors.ts';
import type { Revoked } from '../../schemas/revoked.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { storeAccessFacts, storeRevocations } from '../../swarm/backups/withdrawn-access.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { sharedDestination } from './backup-facts.ts';
import { cachedDestination, openDestination, ownDirectory } from './destination.ts';

/** Returns why the write failed, or null. A cluster that has no backups requires none. */
async function save(ws: WorkspaceView, write: (destination: Destination) => Promise<void>): Promise<BeltError | null> {
  const choice = cachedDestination(ws);
  const isDefault = choice.location === ownDirectory(ws);
  if (isDefault && sharedDestination(ws) === undefined && !existsSync(ownDirectory(ws))) return null;

  const failure = await openDestination(ws, choice).then(write).catch(failureIn);
  if (!isBeltError(failure)) return null;
  return isDefault && failure.reason === 'not_found' && sharedDestination(ws) === undefined ? null : failure;
}

export const saveRevocations = (ws: WorkspaceView, revoked: readonly Revoked[]): Promise<BeltError | null> =>
  save(ws, (destination) => storeRevocations(destination, revoked));

/** Only warns, because the change is in effect, and may be what lets an operator reach a cluster in an outage. */
export async function saveAccessSettings(ws: WorkspaceView): Promise<void> {
  const failure = await save(ws, (destination) => storeAccessFacts(destination, readFactsCache(ws).facts));
  if (failure !== null)
    ws.tell(
      'old_backup',
      `Failed to store the access settings with the backups: ${failure.message}. Until the next backup, a restore in another directory would undo this change.`,
    );
}
