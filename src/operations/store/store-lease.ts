/** The cluster's lease as the store grants it, for the times when no manager can. `swarm/records/lease.ts` has the rules. */
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { readStoreFile } from '../../state/store-file.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { acquireLease, type LeaseOptions } from '../../swarm/records/lease.ts';
import type { StoreLease } from '../../workspace/key-store-port.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { readBundle } from '../keys/bundle.ts';
import { SIGNING_KEY } from './draft.ts';
import { openStore, STORE_WAIT_MS, type StoreClient, withinWait } from './store-client.ts';
import { removedMeanwhile } from './store-errors.ts';

interface NoteParams {
  readonly text: string;
  readonly revision: number;
}

/** Answers the two calls with which the lease reads and writes its record on the managers. */
function asRecords(ws: WorkspaceView, to: string, store: StoreClient): RecordClient {
  const write = async ({ text, revision }: NoteParams): Promise<{ revision: number }> => {
    if (await store.appendLease(revision + 1, text)) return { revision: revision + 1 };
    throw new BeltError('refused', 'Another member has taken the lease');
  };
  const read = async (): Promise<object> => ({ ...(await store.readLease()), now: ws.ports.now() });

  const cluster = (call: string, params: NoteParams): Promise<object> =>
    withinWait(ws, to, STORE_WAIT_MS.optional, () => (call === 'notes.read' ? read() : write(params)));
  return { cluster } as RecordClient;
}

/**
 * Null for a folder that cannot write a store. `ws` must outlive an interruption, so that the lease is released. Throws
 * `locked` if another member keeps it, `refused` if the cluster was removed meanwhile, and as the store does.
 */
export async function leaseFromStore(
  ws: WorkspaceView,
  options: Omit<LeaseOptions, 'reconnect'>,
): Promise<StoreLease | null> {
  const { files, tag } = ws.cluster();
  const to = readStoreFile(files)?.to;
  if (to === undefined || readBundle(files.folder, [SIGNING_KEY]).size === 0) return null;

  // The client is opened once, because a removal deletes the folder with its settings before the lease ends.
  const ended = new AbortController();
  const own = ws.with({}, { signal: AbortSignal.any([ws.signal, ended.signal]) });
  try {
    const store = await openStore(own, to);
    const records = asRecords(own, to, store);
    const lease = await acquireLease(records, { ...options, reconnect: (send) => send(records) });
    const release = (): Promise<void> => lease.release().finally(() => ended.abort());

    const head = await withinWait(own, to, STORE_WAIT_MS.optional, () => store.newest()).catch(failureIn);
    const isGone = head !== null && !isBeltError(head) && head.isRemoved && head.clusterId === tag.clusterId;
    if (!isGone) return { lost: lease.lost, previousFolder: lease.previousFolder, release };

    await release();
    throw removedMeanwhile(tag.cluster);
  } catch (error) {
    ended.abort();
    throw error;
  }
}
