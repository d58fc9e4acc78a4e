/**
 * Writes a generation where the cluster that it replaces can read it with one request: as a tag on the managers'
 * machines, which every list shows, and as the owner of the backup destination.
 */
import { existsSync } from 'node:fs';

import { untilAborted, within } from '../../concurrency/clock.ts';
import { eachOf } from '../../concurrency/fan-out.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { asBeltError, BeltError, failureIn } from '../../errors.ts';
import { generationOf, generationTags } from '../../machines/generation.ts';
import type { Machine } from '../../machines/machine.ts';
import { describeMark, pendingMarks } from '../../planning/machines/deferred.ts';
import type { GenerationMark } from '../../state/deferred-entry.ts';
import { claimDestination, readOwners } from '../../swarm/backups/ownership.ts';
import { readBackupState, updateBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDeferred, replaceDeferred } from '../../workspace/deferred-work.ts';
import { publishFacts } from '../../workspace/facts/publish.ts';
import { ownGeneration } from '../../workspace/generation/own-generation.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { STORE_SECRET } from '../backup-store/backup-facts.ts';
import {
  cachedDestination,
  type DestinationChoice,
  openDestination,
  openWriter,
  type WriterTarget,
} from '../backup-store/destination.ts';
import { controllerSecret } from '../controller/controller-secret.ts';
import { readRestoreFile } from '../../state/restore-file.ts';
import type { Destination } from '../../swarm/backups/catalog.ts';
import { SILENT } from '../../workspace/listener.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';

/** Neither a dead API nor a hung store may hold up a recovery, ms. */
const MARK_MS = 10_000;
/** How long a stop or a deletion waits for the destination, ms. An outage of the store must not prevent them. */
const CHECK_MS = 3_000;
const CONCURRENCY = 8;

/** A failure leaves the mark pending, and is only a warning. */
async function attempt(
  ws: WorkspaceView,
  mark: GenerationMark,
  write: (bounded: WorkspaceView) => Promise<void>,
): Promise<void> {
  const signal = within(MARK_MS, ws.signal);
  try {
    await untilAborted(write(ws.with({}, { signal })), signal);
    replaceDeferred(ws, [{ ...mark, isDone: true }]);
  } catch (error) {
    ws.signal.throwIfAborted();
    const why = signal.aborted ? 'it did not respond' : asBeltError(error).message;
    ws.tell('deferred', `Failed to mark the recovery in ${describeMark(mark)}, so belt retries later: ${why}`);
  }
}

async function tagMachines(ws: WorkspaceView, name: string, managers: readonly Machine[]): Promise<void> {
  const { number } = ownGeneration(ws);
  const driver = await ws.driver(name);
  // A driver without tags shows the generation on the next machine that the cluster creates.
  if (driver.tag === undefined) return;

  const own = managers.filter((one) => one.driver === name);
  const untagged = own.filter((one) => generationOf(one).number < number);
  const tags = generationTags({ number, hasAliases: false });
  const tag = async (one: Machine): Promise<void> => driver.tag?.(one, tags, ws.cluster().tag, ws.signal);
  const outcomes = await runAll(untagged, tag, { limit: CONCURRENCY, signal: ws.signal, nameOf: (one) => one.name });

  // One tag is enough. The other managers may be in a region that is down.
  const [first, ...others] = outcomes.filter((one) => !one.ok);
  if (first !== undefined && others.length + 1 === own.length) throw first.error;
}

/** Writes the pending marks of the clouds. It works without quorum. */
export async function markClouds(ws: WorkspaceView, managers: readonly Machine[]): Promise<void> {
  if (ws.ports.env['BELT_NO_CLOUD']) return;

  const write = async (mark: GenerationMark): Promise<void> => {
    const { driver } = mark;
    if (driver !== null) await attempt(ws, mark, (bounded) => tagMachines(bounded, driver, managers));
  };
  await eachOf(pendingMarks(readDeferred(ws)), write);
}

function openOwnDestination(ws: WorkspaceView, choice: DestinationChoice): Promise<Destination> {
  const secret = controllerSecret(ws, STORE_SECRET);
  return secret === null ? openDestination(ws, choice) : openWriter(ws, JSON.parse(secret) as WriterTarget);
}

/** The record comes first, so the cluster's next backup claims the destination even if this write fails. */
async function claimBackups(ws: WorkspaceView, swarm: Swarm, mark: GenerationMark): Promise<void> {
  if ((await readBackupState(swarm)).generation === 0) return;

  const { generation } = await updateBackupState(swarm, (state, now) =>
    mark.isRecorded ? {} : { generation: Math.max(now, state.generation + 1) },
  );
  if (!mark.isRecorded) replaceDeferred(ws, [{ ...mark, isRecorded: true }]);
  await claimDestination(await openOwnDestination(ws, {}), generation);
}

/**
 * Gives the folder's generation to the managers, and writes the marks that are pending. Requires a quorum. A caller that
 * has just tried the clouds leaves them out.
 */
export async function finishMarks(ws: WorkspaceView, swarm: Swarm, { clouds = true } = {}): Promise<void> {
  const pending = pendingMarks(readDeferred(ws));
  if (pending.length === 0) return;

  // The marks stay pending, and the end of the lease publishes the generation again.
  if ((await publishFacts(ws, swarm).catch(failureIn)) !== undefined) return;

  const { machines } = ws.cluster().state;
  const managers = (await swarm.survey()).reachable.flatMap((name) => machines[name] ?? []);
  const store = pending.find(({ driver }) => driver === null);
  await Promise.all([
    clouds && markClouds(ws, managers),
    store && attempt(ws, store, (bounded) => claimBackups(bounded, swarm, store)),
  ]);
}

/** The file that shows another cluster as the destination's owner, or null. */
async function findSuccessorMark(ws: WorkspaceView): Promise<string | null> {
  const { store } = await openOwnDestination(ws, cachedDestination(ws));
  const [owner, former] = await readOwners(store);
  // Only a recovery adds a second owner.
  if (owner === undefined || former === undefined) return null;

  const { generation } = await withSwarm(ws, ws.cluster(), readBackupState);
  return generation > 0 && owner.generation > generation ? `${store.location}/${owner.file}` : null;
}

/** Throws `refused` if the destination shows a recovery of this cluster. That recovery's cloud may have no mark. */
export async function requireOwnDestination(ws: WorkspaceView): Promise<void> {
  const { files } = ws.cluster();
  const isSuccessor = readRestoreFile(files) !== null || pendingMarks(readDeferred(ws)).some(({ driver }) => !driver);
  if (isSuccessor || !(existsSync(files.backupKey) || controllerSecret(ws, STORE_SECRET))) return;

  const signal = within(CHECK_MS, ws.signal);
  const mark = await untilAborted(findSuccessorMark(ws.with({}, { signal, listener: SILENT })), signal).catch(
    () => null,
  );
  ws.signal.throwIfAborted();
  if (mark === null) return;

  throw new BeltError('refused', 'A recovery has replaced this cluster, so belt stops and deletes nothing for it', {
    hint: `Use the folder that ran the recovery. If the recovered cluster no longer exists, delete ${mark}.`,
  });
}
