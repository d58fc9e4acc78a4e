/** Writes revocations and access settings to the backup destination, so that a restore does not undo them. */
import { existsSync } from 'node:fs';

import { within } from '../../concurrency/clock.ts';
import { asBeltError, BeltError, failureIn, isBeltError } from '../../errors.ts';
import type { Revoked } from '../../schemas/revoked.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { storeAccessFacts, storeRevocations } from '../../swarm/backups/withdrawn-access.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { sharedDestination } from './backup-facts.ts';
import { cachedDestination, openDestination, ownDirectory, unapprovedDirectory, usedLocations } from './destination.ts';
import { isStoreUrl } from './store-access.ts';

const EARLIER_MS = 15_000;

type Write = (destination: Destination) => Promise<void>;

/** An earlier destination may be gone for good, so its failure does not fail the command. */
async function saveToEarlier(ws: WorkspaceView, current: string | undefined, write: Write): Promise<void> {
  for (const location of usedLocations(ws).filter((one) => one !== current)) {
    if (!isStoreUrl(location) && !existsSync(location)) continue;

    const bounded = ws.with({}, { signal: within(EARLIER_MS, ws.signal) });
    const failure = await openDestination(bounded, { location }).then(write).catch(asBeltError);
    ws.signal.throwIfAborted();
    if (failure !== undefined && failure.reason !== 'not_found')
      ws.tell(
        'old_backup',
        `Failed to update the earlier destination ${location}, so a restore from there would undo this change: ${failure.message}`,
      );
  }
}

/** Returns why the write failed, or null. A cluster that has no backups requires none. */
async function save(ws: WorkspaceView, write: Write): Promise<BeltError | null> {
  const choice = cachedDestination(ws);
  const unapproved = unapprovedDirectory(ws);
  await saveToEarlier(ws, unapproved ?? choice.location, write);
  if (unapproved !== null)
    return new BeltError(
      'protected',
      `This folder has not approved the backup directory ${unapproved} with belt cluster config --trust`,
    );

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
