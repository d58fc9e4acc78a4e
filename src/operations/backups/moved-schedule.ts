/** The pointer that a schedule leaves in its former destination, for folders and scripts that only know that one. */
import * as v from 'valibot';

import { BeltError, failureIn } from '../../errors.ts';
import { readWhole } from '../../files/file-store.ts';
import type { CatalogEntry } from '../../planning/backups/manifest.ts';
import { readDocument, signDocument } from '../../swarm/backups/keys.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { SharedDestination } from '../backup-store/backup-facts.ts';
import { type DestinationChoice, type OpenDestination, openDestination } from '../backup-store/destination.ts';
import { type BackupChoice, chooseEntry, type ChosenBackup } from './inspect-backups.ts';

const POINTER = 'moved.json';
const POINTER_BYTES_MAX = 16_384;
const MOVES_MAX = 16;
const Pointer = v.object({ ...SharedDestination.entries, isSameEndpoint: v.boolean() });

/** Only warns if that fails, because the former store may be the reason for the move. */
export async function leavePointer(
  ws: WorkspaceView,
  former: SharedDestination | undefined,
  { to, access, store }: OpenDestination,
  { identity, key }: DestinationChoice,
): Promise<void> {
  await store.remove(POINTER);
  const endpoint = access?.endpoint ?? undefined;
  if (former === undefined || former.to === to) return;

  // The new store's credentials must not go to another provider.
  const isSameEndpoint = former.endpoint === endpoint;
  const reused = isSameEndpoint ? { endpoint, key } : {};
  try {
    const old = await openDestination(ws, { ...reused, identity, location: former.to, shared: former });
    await old.store.put(
      POINTER,
      signDocument(old.keys, POINTER, { to, endpoint, region: access?.region, isSameEndpoint }),
    );
  } catch (error) {
    ws.tell(
      'old_backup',
      `Failed to record the new destination in ${former.to}: ${failureIn(error).message}. Replace every script of belt backup script, or it restores an old backup.`,
    );
  }
}

async function readPointer({ store, keys }: OpenDestination): Promise<v.InferOutput<typeof Pointer> | null> {
  if (!(await store.list('')).some(({ name }) => name === POINTER)) return null;
  return readDocument(keys, POINTER, String(await readWhole(store, POINTER, POINTER_BYTES_MAX)), Pointer);
}

/** The destinations that the schedule has moved to, in order. Another endpoint requires consent. */
export async function* laterDestinations(
  ws: WorkspaceView,
  first: OpenDestination,
  { identity, key }: DestinationChoice,
): AsyncGenerator<OpenDestination> {
  let destination = first;
  for (let moves = 0; moves < MOVES_MAX; moves += 1) {
    const shared = await readPointer(destination);
    if (shared === null) return;
    const endpoint = shared.isSameEndpoint ? destination.access?.endpoint : undefined;
    destination = await openDestination(ws, { identity, key, location: shared.to, endpoint, shared });
    yield destination;
  }
}

/** Like `chooseEntry`, but `latest` also considers the destinations that the schedule has moved to. */
export async function chooseAcrossMoves(
  ws: WorkspaceView,
  choice: BackupChoice,
  isUsable: (entry: CatalogEntry) => boolean,
): Promise<ChosenBackup> {
  const first = await chooseEntry(ws, choice, isUsable);
  if (choice.id !== 'latest') return first;

  let newest = first;
  try {
    for await (const { to, access } of laterDestinations(ws, first.destination, choice)) {
      const next = await chooseEntry(ws, { ...choice, ...access, location: to }, isUsable);
      if (isUsable(next.entry) && next.entry.manifest.takenAt > newest.entry.manifest.takenAt) newest = next;
    }
  } catch (error) {
    const { code, message } = failureIn(error);
    throw new BeltError(code, `The backup schedule has moved away from ${first.destination.to}. ${message}`, {
      cause: error,
      hint: `Specify the new destination with --from. To restore the last backup in ${first.destination.to}, pass its ID ${first.entry.manifest.id}.`,
    });
  }

  if (newest !== first)
    ws.tell(
      'old_backup',
      `The backup schedule has moved away from ${first.destination.to}. Using the newer backup in ${newest.destination.to}.`,
    );
  return newest;
}
