/** Writes the withdrawn access to the backup destinations, so that a restore does not undo it. */
import { existsSync } from 'node:fs';

import { within } from '../../concurrency/clock.ts';
import { asBeltError, BeltError, cmd, failureIn } from '../../errors.ts';
import type { Revoked } from '../../schemas/revoked.ts';
import { readStoreFile } from '../../state/store-file.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { lastingRevocations, storeAccessFacts, storeRevocations } from '../../swarm/backups/withdrawn-access.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { allDestinations } from './all-destinations.ts';
import { sharedDestination, sharedKey } from './backup-facts.ts';
import {
  baseOf,
  cachedDestination,
  type DestinationChoice,
  isInBeltFolder,
  openDestination,
  ownDirectory,
  unapprovedDirectory,
  usedLocations,
} from './destination.ts';
import { foldersOfKeys } from './key-folders.ts';
import { isStoreUrl } from './store-access.ts';

const EARLIER_MS = 15_000;

/** Whether this folder knows of any backup of the cluster. */
export const hasBackups = (ws: WorkspaceView): boolean =>
  sharedKey(readFactsCache(ws).facts) !== undefined ||
  sharedDestination(ws) !== undefined ||
  usedLocations(ws).length > 0 ||
  existsSync(ownDirectory(ws));

/** The record of a retired CA covers all its certificates, and an operator who leaves a store retires the CA. */
async function readRevocations(ws: WorkspaceView): Promise<Revoked[]> {
  if (!(await hasSwarm(ws))) return [];

  const { names: leaving = [] } = readStoreFile(ws.cluster().files)?.removal ?? {};
  const { certificates } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('certs.list', { revoked: true }));
  const kept = certificates.filter(
    ({ name, nodeId, caDropped }) => nodeId === null && !caDropped && !leaving.includes(name ?? ''),
  );
  return lastingRevocations(
    kept.map((one) => ({ ...one, notAfter: Date.parse(one.notAfter) })),
    () => false,
  );
}

type Revocations = readonly Revoked[] | undefined;

/** Without `known`, it asks the managers for the revocations. */
export async function writeWithdrawals(
  ws: WorkspaceView,
  destinations: readonly Destination[],
  known?: Revocations,
): Promise<void> {
  for (const destination of destinations) await storeAccessFacts(destination, readFactsCache(ws).facts);

  const revoked = known ?? (await readRevocations(ws));
  if (revoked.length > 0) for (const destination of destinations) await storeRevocations(destination, revoked);
}

/** A restore with only a former key reads only that key's folder. */
async function writeToAllKeys(ws: WorkspaceView, choice: DestinationChoice, known: Revocations): Promise<void> {
  await writeWithdrawals(ws, await foldersOfKeys(ws, await openDestination(ws, choice), {}), known);
}

/** An earlier destination may be gone for good, so its failure does not fail the command. */
async function saveToEarlier(ws: WorkspaceView, current: string | undefined, known: Revocations): Promise<void> {
  for (const choice of allDestinations(ws).filter(({ location }) => baseOf(location) !== baseOf(current ?? ''))) {
    const { location } = choice;
    const warn = (why: string): void =>
      ws.tell(
        'old_backup',
        `Failed to update the earlier destination ${location}, so a restore from there would undo this change: ${why}`,
      );
    if (!isStoreUrl(location) && !existsSync(baseOf(location))) {
      if (!isInBeltFolder(ws, location)) warn('it is on another computer, is not mounted, or was deleted');
      continue;
    }

    const bounded = ws.with({}, { signal: within(EARLIER_MS, ws.signal) });
    const failure = await writeToAllKeys(bounded, choice, known).catch(asBeltError);
    ws.signal.throwIfAborted();
    if (failure !== undefined && failure.reason !== 'not_found') warn(failure.message);
  }
}

/** A cluster that has no backups requires no record. */
export async function saveWithdrawals(ws: WorkspaceView, known?: Revocations): Promise<void> {
  ws.unsaved.hasAccessChange = false;
  if (!hasBackups(ws)) return;

  const choice = cachedDestination(ws);
  const unapproved = unapprovedDirectory(ws);
  await saveToEarlier(ws, unapproved ?? choice.location, known);
  if (unapproved !== null)
    throw new BeltError('protected', `This folder has not approved the backup directory ${unapproved}`, {
      hint: cmd`belt cluster config --trust`,
    });

  const failure = await writeToAllKeys(ws, choice, known).catch(failureIn);
  const isEmpty = failure?.reason === 'not_found' && choice.location === ownDirectory(ws);
  if (failure === undefined || (isEmpty && sharedDestination(ws) === undefined)) return;
  throw new BeltError(failure.code, `Failed to update ${choice.location}: ${failure.message}`, {
    cause: failure,
    hint: failure.hint,
  });
}
