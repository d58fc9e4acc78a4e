/** The pointer that a schedule leaves in its former destination, for folders and scripts that only know that one. */
import * as v from 'valibot';

import { failureIn } from '../../errors.ts';
import { readWhole } from '../../files/file-store.ts';
import { readDocument, signDocument } from '../../swarm/backups/keys.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { SharedDestination } from './backup-facts.ts';
import { type DestinationChoice, type OpenDestination, openDestination } from './destination.ts';

const POINTER = 'moved.json';
const POINTER_BYTES_MAX = 16_384;
const Pointer = v.object({ ...SharedDestination.entries, isSameEndpoint: v.boolean() });

export function writePointer(former: OpenDestination, { to, access }: OpenDestination): Promise<void> {
  const endpoint = access?.endpoint ?? undefined;
  const isSameEndpoint = (former.access?.endpoint ?? undefined) === endpoint;
  const pointer = { to, endpoint, region: access?.region, isSameEndpoint };
  return former.store.put(POINTER, signDocument(former.keys, POINTER, pointer));
}

/** Only warns if that fails, because the former store may be the reason for the move. */
export async function leavePointer(
  ws: WorkspaceView,
  former: SharedDestination | undefined,
  next: OpenDestination,
  { identity, key }: DestinationChoice,
): Promise<void> {
  const { to, access, store } = next;
  await store.remove(POINTER);
  const endpoint = access?.endpoint ?? undefined;
  if (former === undefined || former.to === to) return;

  // The new store's credentials must not go to another provider.
  const isSameEndpoint = former.endpoint === endpoint;
  const reused = isSameEndpoint ? { endpoint, key } : {};
  try {
    const old = await openDestination(ws, { ...reused, identity, location: former.to, shared: former });
    if (old.to !== to) await writePointer(old, next);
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

/** The destination that the schedule has moved to, or null. Another endpoint requires consent. */
export async function nextDestination(
  ws: WorkspaceView,
  former: OpenDestination,
  { identity, key }: DestinationChoice,
): Promise<OpenDestination | null> {
  const shared = await readPointer(former);
  if (shared === null) return null;

  const endpoint = shared.isSameEndpoint ? former.access?.endpoint : undefined;
  return openDestination(ws, { identity, key, location: shared.to, endpoint, shared });
}
