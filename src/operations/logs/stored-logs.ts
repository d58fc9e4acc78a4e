/** Finds the stored lines of services and machines. */
import { BeltError, failureIn, type Outcome } from '../../errors.ts';
import { isNotFound } from '../../files/file-store.ts';
import { clusterExists, LOST_FOLDER } from '../../state/cluster.ts';
import { type Identities, recipientsOf } from '../../swarm/recovery/backup-keys.ts';
import { keepHeapSmall } from '../../workspace/small-heap.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { identitiesFor } from '../backup-store/backup-files.ts';
import { filesAt } from '../backup-store/store-access.ts';
import { resolveLocation } from '../backup-store/volume-storage.ts';
import { AMBIGUOUS_SERVICE, selectsTask } from '../engines/find-service.ts';
import { type LogReader, listObjects, logFolder, logPlaceOf, readObject, subfolders } from './log-objects.ts';
import type { LogQuery } from './log-query.ts';
import type { LogPart } from './merge-logs.ts';
import { type LogStore, logKeysOf } from './records.ts';
import { rotationGap, type Positions, readPositions } from './positions.ts';
import { EARLIEST, gapIn, LATEST, type LineBatches, type LogOrigin } from './log-line.ts';
import { type LiveLog, ROTATED_UNREAD } from './collect-logs.ts';

const RETRY_MS = 5_000;
/** A longer log is assumed to have reached its size limit. */
const MEASURED_BYTES_MAX = 16 << 20;

export interface StoreFlags {
  /** Read only this store, and ask no machine for lines. */
  readonly from?: string | undefined;
  readonly identity?: string | undefined;
}

const identitiesOf = (keys: string[]): Identities => ({ file: "the cluster's log key", keys });

const isSelected = (selector: string | undefined, { task, id }: { task: string; id: string }): boolean =>
  selectsTask(selector, [task.slice(task.indexOf('.') + 1)], id);

type ReadableLog = LogOrigin & Pick<LiveLog, 'read' | 'rotatedSince'>;

/** No stored line shows where such a log began, so only its size can reveal a rotation. */
async function* gapBeforeFirstRead(log: ReadableLog): LineBatches {
  if (log.rotatedSince === undefined) return;

  let first: string | undefined;
  let bytes = 0;
  for await (const batch of log.read(EARLIEST)) {
    first ??= batch[0]?.time;
    bytes += Buffer.byteLength(JSON.stringify(batch));
    if (bytes > MEASURED_BYTES_MAX) break;
  }
  if (first === undefined) return;

  const began = await log.rotatedSince(first, bytes > MEASURED_BYTES_MAX ? Infinity : bytes);
  if (began) yield [gapIn(log, began, first, ROTATED_UNREAD)];
}

/** A store that fails becomes an outcome, so that the live lines are still shown. */
export class StoredLogs {
  readonly failures: Outcome[] = [];
  readonly #open: () => Promise<LogReader>;
  #reader: Promise<LogReader> | undefined;
  #positions: Promise<Positions> | undefined;
  #hasFailed = false;

  constructor(open: () => Promise<LogReader>) {
    this.#open = open;
  }

  /** The names of the services or machines that have stored lines. Throws as the store does. */
  async names(kind: string): Promise<string[]> {
    this.#reader ??= this.#open();
    return subfolders((await this.#reader).store, kind);
  }

  /** The full name of a stored service, which may be given without its stack. Throws `usage` if several match. */
  async findService(name: string): Promise<string | undefined> {
    const names = await this.names('services');
    const found = names.includes(name) ? [name] : names.filter((one) => one.endsWith(`_${name}`));
    if (found.length < 2) return found[0];
    throw new BeltError('usage', `Several stacks had a service ${name}: ${found.join(', ')}`, {
      reason: AMBIGUOUS_SERVICE,
    });
  }

  /** `selector` is `SLOT` or `SLOT.ID`. */
  async parts(source: string, query: LogQuery, selector?: string): Promise<LogPart[]> {
    if (this.#hasFailed) return [];
    keepHeapSmall();
    try {
      this.#reader ??= this.#open();
      const reader = await this.#reader;
      const objects = await listObjects(reader.store, source, query);
      return objects
        .filter((object) => isSelected(selector, object))
        .map((object) => ({
          ...object,
          read: () => this.#unlessFailed(readObject(reader, object, query.grep)),
          // An object may expire during the search.
          onError: (error) => (isNotFound(error) ? undefined : this.#fail(error)),
        }));
    } catch (error) {
      this.#fail(failureIn(error));
      return [];
    }
  }

  /**
   * Warns if a log continued after its last stored line, unless `liveIds` has it. The collector records that gap only
   * at its next run, which a removed or lost cluster never has.
   */
  async warnIfUnfinished(
    ws: Pick<WorkspaceView, 'tell'>,
    source: string,
    { until }: LogQuery,
    { selector, liveIds = [] }: { readonly selector?: string | undefined; readonly liveIds?: readonly string[] } = {},
  ): Promise<void> {
    if (this.#hasFailed) return;
    try {
      this.#reader ??= this.#open();
      this.#positions ??= this.#reader.then(({ store }) => readPositions(store));
      const [end] = Object.entries((await this.#positions).logs)
        .filter(([id, log]) => log.source === source && !log.isDone && !liveIds.includes(id))
        .filter(([id, { task }]) => isSelected(selector, { task, id }))
        .map(([, { completeAt }]) => completeAt)
        .sort();
      if (end === undefined || end >= until) return;

      const name = source.slice(source.indexOf('/') + 1);
      ws.tell('logs_omitted', `Lines of ${name} after ${end.slice(0, 19)}Z may be missing: they have not been stored`);
    } catch (error) {
      this.#fail(failureIn(error));
    }
  }

  /**
   * A part with the gap that rotation has left in a live log since the last run, which only the next run records.
   * Call {@link warnIfUnfinished} first, which loads the positions.
   */
  async rotatedPart(log: ReadableLog, { until }: LogQuery): Promise<LogPart[]> {
    const { id } = log;
    const positions = await this.#positions?.catch(() => undefined);
    const position = positions?.logs[id];
    if (positions === undefined || position?.isDone) return [];

    // The part with the live lines reports a node that fails.
    const part = { id, last: LATEST, onError: () => undefined };
    if (position?.time == null) return [{ ...part, first: EARLIEST, read: () => gapBeforeFirstRead(log) }];
    if (position.time >= until) return [];

    const read = async function* (): LineBatches {
      for await (const [first] of log.read(EARLIEST)) {
        if (first === undefined) continue;
        const gap = rotationGap(position, first);
        if (gap !== null) yield [gap];
        return;
      }
    };
    return [{ ...part, first: position.time, read }];
  }

  /** After an outage, each remaining object would wait for its own retries. */
  async *#unlessFailed<T>(batches: AsyncIterable<T>): AsyncIterable<T> {
    if (!this.#hasFailed) yield* batches;
  }

  #fail(error: BeltError): void {
    const isKnown = this.failures.some((one) => !one.ok && one.error.message === error.message);
    if (!this.#hasFailed && !isKnown) this.failures.push({ name: 'log-store', ok: false, error });
    this.#hasFailed ||= error.code !== 'state_damaged';
  }
}

/** The cluster's own store. Nothing is contacted until lines are requested. */
export function ownStoredLogs(ws: WorkspaceView, store: LogStore): StoredLogs {
  const { resolved } = store;
  return new StoredLogs(async () => {
    const identities = identitiesOf(logKeysOf(store));
    const { folder } = await logPlaceOf(identities.keys);
    const root = await filesAt(ws, resolved.to, { shared: resolved, retryMs: RETRY_MS });
    return { store: root.within(folder), identities };
  });
}

/** The store of `--from`. Throws `usage` without a key, and `config` if the key has no logs there. */
export async function storedLogsAt(ws: WorkspaceView, from: string, identity: string | undefined): Promise<StoredLogs> {
  if (identity === undefined && !clusterExists(ws.home, ws.clusterName))
    throw new BeltError('usage', `No cluster found here. Specify the log key with --identity. ${LOST_FOLDER}`);
  const identities =
    identity === undefined
      ? identitiesOf((await (await import('./manage-log-store.ts')).readLogKey(ws)).split('\n'))
      : identitiesFor(ws, identity);

  const root = await filesAt(ws, resolveLocation(ws, from), { retryMs: RETRY_MS });
  const folders = await subfolders(root, '');
  const folder = (await recipientsOf(identities)).map(logFolder).find((one) => folders.includes(one));
  if (folder === undefined)
    throw new BeltError('config', `No logs for ${identities.file} found in ${root.location}`, {
      hint: 'Check --from. --identity takes the output of belt log-store key, and not the backup key.',
    });
  return new StoredLogs(() => Promise.resolve({ store: root.within(folder), identities }));
}

export const noStoredLogs = (name: string, stored: readonly string[]): BeltError =>
  new BeltError(
    'failed',
    `No stored logs found for ${name}. The store has: ${stored.slice(0, 20).join(', ') || 'none'}`,
  );
