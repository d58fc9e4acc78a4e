/** Closes a store, so that no checkout uses its keys any more. Its revisions stay. */
import { rmSync } from 'node:fs';

import { BeltError, failureIn } from '../../errors.ts';
import { NO_BUCKET } from '../../files/object-store-replies.ts';
import { readStoreFile } from '../../state/store-file.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { SIGNING_KEY } from './draft.ts';
import type { Revision } from './revision.ts';
import { changeStore, oneAtATime } from './save-store.ts';
import { decryptPart, ownMember, STORE_WAIT_MS, type StoreClient, withStore } from './store-client.ts';

type Mark = Pick<Revision, 'isRemoved'> | Pick<Revision, 'movedTo'>;

/** The closing revision repeats the newest one, so it gives no secret to a store that belt no longer trusts. */
async function tryMarking(ws: WorkspaceView, store: StoreClient, mark: Mark): Promise<boolean> {
  const head = await store.newest();
  if (head?.clusterId !== ws.cluster().tag.clusterId || head.isRemoved || head.movedTo !== null) return true;

  const keys = await decryptPart(head.keys, await ownMember(ws, head.members));
  return (await store.append(head, { ...head, ...mark }, keys.get(SIGNING_KEY) ?? '')) !== null;
}

/** Returns why the mark could not be written, or undefined. A store that is empty or deleted requires none. */
async function writeMark(ws: WorkspaceView, to: string, mark: Mark): Promise<BeltError | undefined> {
  const write = async (store: StoreClient): Promise<undefined> => {
    while (!(await tryMarking(ws, store, mark))) ws.signal.throwIfAborted();
  };
  const failure = await oneAtATime(ws, () => withStore(ws, to, STORE_WAIT_MS.required, write)).catch(failureIn);
  ws.signal.throwIfAborted();
  return failure?.reason === NO_BUCKET ? undefined : failure;
}

function notClosed(what: string, cause: BeltError): BeltError {
  return new BeltError('partly', `${what}: ${cause.message}`, {
    cause,
    hint: {
      rerun: true,
      text: 'Rerun the command when that store is back. A deleted bucket or an empty directory counts as closed.',
    },
  });
}

/** Makes the folder the only place of its keys again. */
export function leaveStore(ws: WorkspaceView): void {
  rmSync(ws.cluster().files.storeCache, { force: true });
  ws.unsaved.unusableStore = undefined;
}

async function closeOwn(ws: WorkspaceView, mark: Mark, what: string): Promise<void> {
  const cached = readStoreFile(ws.cluster().files);
  if (cached === null) return;

  const failure = await writeMark(ws, cached.to, mark);
  if (failure !== undefined) throw notClosed(what, failure);
  leaveStore(ws);
}

/** Marks the cluster as removed. Throws `partly`, and the folder then keeps its store for a rerun. */
export const closeStore = (ws: WorkspaceView): Promise<void> =>
  closeOwn(ws, { isRemoved: true }, 'Failed to mark the cluster as removed in its store');

/** For `store: off`. Throws `partly`. */
export const giveUpStore = (ws: WorkspaceView): Promise<void> =>
  closeOwn(ws, { movedTo: 'off' }, 'Failed to close the store');

/** Closes the stores that the cluster has left. The current store lists them until then. Throws `partly`. */
export async function closeFormerStores(ws: WorkspaceView, movedTo: string): Promise<void> {
  for (const former of readStoreFile(ws.cluster().files)?.unclosed ?? []) {
    const failure = await writeMark(ws, former, { movedTo });
    if (failure !== undefined) throw notClosed(`Failed to close the former store ${former}`, failure);
    await changeStore(ws, { closed: [former] }, STORE_WAIT_MS.required);
  }
}
