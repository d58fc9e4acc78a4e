/**
 * Writes a generation where the cluster that it replaces can read it with one request: as a tag on the managers'
 * machines, which every list shows, and as the owner of the backup destination.
 */
import { untilAborted, within } from '../../concurrency/clock.ts';
import { asBeltError } from '../../errors.ts';
import { generationOf, generationTags } from '../../machines/generation.ts';
import type { Machine } from '../../machines/machine.ts';
import { describeMark, pendingMarks } from '../../planning/machines/deferred.ts';
import type { GenerationMark } from '../../state/deferred-entry.ts';
import { claimDestination } from '../../swarm/backups/ownership.ts';
import { readBackupState, updateBackupState } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readDeferred, replaceDeferred } from '../../workspace/deferred-work.ts';
import { publishFacts } from '../../workspace/facts/publish.ts';
import { ownGeneration } from '../../workspace/generation/own-generation.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { STORE_SECRET } from '../backup-store/backup-facts.ts';
import { openDestination, openWriter, type WriterTarget } from '../backup-store/destination.ts';
import { controllerSecret } from '../controller/controller-secret.ts';

/** Neither a dead API nor a hung store may hold up a recovery, ms. */
const MARK_MS = 10_000;

/** Runs `write`, which returns whether the mark is done. A failure leaves the mark pending, and is only a warning. */
async function attempt(
  ws: WorkspaceView,
  mark: GenerationMark,
  write: (bounded: WorkspaceView) => Promise<boolean>,
): Promise<void> {
  const signal = within(MARK_MS, ws.signal);
  try {
    if (await untilAborted(write(ws.with({}, { signal })), signal)) replaceDeferred(ws, [{ ...mark, isDone: true }]);
  } catch (error) {
    ws.signal.throwIfAborted();
    const why = signal.aborted ? 'it did not respond' : asBeltError(error).message;
    ws.tell('deferred', `Failed to mark the recovery in ${describeMark(mark)}, so belt retries later: ${why}`);
  }
}

async function tagMachines(ws: WorkspaceView, name: string, managers: readonly Machine[]): Promise<boolean> {
  const { number } = ownGeneration(ws);
  const driver = await ws.driver(name);
  // A driver without tags shows the generation on the next machine that the cluster creates.
  if (driver.tag === undefined) return true;

  const own = managers.filter((one) => one.driver === name);
  const untagged = own.filter((one) => generationOf(one).number < number);
  const tags = generationTags({ number, hasAliases: false });
  const results = await Promise.allSettled(
    untagged.map(async (one) => driver.tag?.(one, tags, ws.cluster().tag, ws.signal)),
  );

  // One tag is enough. The other managers may be in a region that is down.
  const failures = results.filter((one) => one.status === 'rejected');
  if (failures[0] !== undefined && failures.length === own.length) throw failures[0].reason;
  return true;
}

/** Writes the pending marks of the clouds. It works without quorum. */
export async function markClouds(ws: WorkspaceView, managers: readonly Machine[]): Promise<void> {
  if (ws.ports.env['BELT_NO_CLOUD']) return;

  const write = async (mark: GenerationMark): Promise<void> => {
    const { driver } = mark;
    if (driver !== null) await attempt(ws, mark, (bounded) => tagMachines(bounded, driver, managers));
  };
  await Promise.all(pendingMarks(readDeferred(ws)).map(write));
}

/** The record comes first, so the cluster's next backup claims the destination even if this write fails. */
async function claimBackups(ws: WorkspaceView, swarm: Swarm): Promise<boolean> {
  if ((await readBackupState(swarm)).generation === 0) return true;

  const startedAt = ownGeneration(ws).number * 1000;
  const { generation } = await updateBackupState(swarm, (state, now) =>
    state.generation > startedAt ? {} : { generation: Math.max(now, startedAt + 1) },
  );
  const secret = controllerSecret(ws, STORE_SECRET);
  const destination = await (secret === null
    ? openDestination(ws, {})
    : openWriter(ws, JSON.parse(secret) as WriterTarget));
  await claimDestination(destination, generation);
  return true;
}

/** Gives the folder's generation to the managers, and writes the marks that are pending. Requires a quorum. */
export async function finishMarks(ws: WorkspaceView, swarm: Swarm): Promise<void> {
  const pending = pendingMarks(readDeferred(ws));
  if (pending.length === 0) return;

  await publishFacts(ws, swarm);
  const { machines } = ws.cluster().state;
  const managers = (await swarm.survey()).reachable.flatMap((name) => machines[name] ?? []);
  const store = pending.find(({ driver }) => driver === null);
  await Promise.all([markClouds(ws, managers), store && attempt(ws, store, (bounded) => claimBackups(bounded, swarm))]);
}
