/** The controller's duty. It never holds the lease, so a slow store delays nothing else. */
import { within } from '../../concurrency/clock.ts';
import { together } from '../../concurrency/together.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { durationMs } from '../../input/duration.ts';
import { retiredIn } from '../../planning/facts/withdrawals.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { factsRecord } from '../../workspace/facts/learn.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { filesAt, type StoreAccess } from '../backup-store/store-access.ts';
import { controllerSecret, redactorOf } from '../controller/controller-secret.ts';
import { collectLogs } from './collect-logs.ts';
import { Journals } from './journals.ts';
import { findLiveLogs } from './live-logs.ts';
import { logTime } from './log-line.ts';
import { expireObjects, type LogWriter, logPlaceOf } from './log-objects.ts';
import {
  type CollectorState,
  collectorRecord,
  LOG_KEY,
  LOG_STORE_SECRET,
  logKeyId,
  logKeysOf,
  logStoreRecord,
} from './records.ts';
import { findStartedTasks } from './started-tasks.ts';

const INTERVAL_MS = 60_000;
const EXPIRY_INTERVAL_MS = 3_600_000;
const LIMIT_MS = { collect: 180_000, expire: 60_000 } as const;
const RETRY_MS = 10_000;
const SOURCE_BYTES = 32 << 20;
const BEHIND_MAX = 20;

export interface CollectorSecret {
  readonly to: string;
  readonly access: StoreAccess;
}

type Target = CollectorSecret & Awaited<ReturnType<typeof logPlaceOf>>;

const RETIRED = 'the key of the stored logs is retired, so new lines wait on their nodes. Run belt access finish.';

/** Returns why `act` failed, or null. */
async function attempt(
  whole: Workspace,
  { to, access, folder, recipient }: Target,
  limitMs: number,
  act: (ws: Workspace, writer: LogWriter) => Promise<void>,
): Promise<string | null> {
  const ws = whole.with({}, { signal: within(limitMs, whole.signal) });
  try {
    const root = await filesAt(ws, to, { ...access, retryMs: RETRY_MS });
    await act(ws, { store: root.within(folder), recipient });
    return null;
  } catch (error) {
    whole.signal.throwIfAborted();
    if (ws.signal.aborted) return `${to} or a node did not finish within ${limitMs / 1000}s`;
    return redactorOf(ws)(asBeltError(error).message).slice(0, 500);
  }
}

/** Collects once a minute, and when a command has asked for it. Returns why that failed, or null. */
export async function collectIfDue(whole: Workspace, swarm: Swarm): Promise<string | null> {
  const text = controllerSecret(whole, LOG_STORE_SECRET);
  const stored = await collectorRecord.read(swarm);
  if (text === null) return null;

  const { value: state, now = whole.ports.now() } = stored;
  if (state.requestedAt <= state.ranAt && Math.abs(now - state.ranAt) < INTERVAL_MS) return null;

  // A rotation requests a run after it has stored the new key, so the key is read after the request.
  const [store, { facts }] = await together(logStoreRecord.value(swarm), factsRecord.value(swarm));
  if (store === null) return null;

  const secret: Target = { ...(JSON.parse(text) as CollectorSecret), ...(await logPlaceOf(logKeysOf(store))) };
  const keepMs = durationMs(store.entry.keep);
  let behind: CollectorState['behind'] = {};
  const error = await attempt(whole, secret, LIMIT_MS.collect, async (ws, writer) => {
    if (retiredIn(facts, LOG_KEY).includes(logKeyId(store.key))) throw new BeltError('refused', RETIRED);

    await using journals = new Journals(ws);
    const logs = await findLiveLogs(ws, swarm, journals);
    const reasons = await collectLogs(writer, logs, {
      now: ws.ports.now,
      keepMs,
      sourceBytes: SOURCE_BYTES,
      findStarted: (period) => findStartedTasks(swarm, period, ws.signal),
    });
    behind = Object.fromEntries(
      Object.entries(reasons)
        .slice(0, BEHIND_MAX)
        .map(([source, why]) => [source, why.slice(0, 300)]),
    );
  });
  const save = (changes: Partial<CollectorState>) =>
    collectorRecord.merge(swarm, (current) => ({ ...current, ...changes }), whole.signal);
  await save({ ranAt: now, error, behind });
  if (now - state.expiredAt < EXPIRY_INTERVAL_MS) return error;

  // This also runs after a failure, because it frees a full store.
  const expiryError = await attempt(whole, secret, LIMIT_MS.expire, (_ws, writer) =>
    expireObjects(writer.store, logTime(now - keepMs)),
  );
  await save({ expiryError, expiredAt: expiryError === null ? now : state.expiredAt });
  return error ?? expiryError;
}
