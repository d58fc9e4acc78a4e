/** The controller's duty. It never holds the lease, so a slow store delays nothing else. */
import { within } from '../../concurrency/clock.ts';
import { asBeltError } from '../../errors.ts';
import { durationMs } from '../../input/duration.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { filesAt, type StoreAccess } from '../backup-store/store-access.ts';
import { controllerSecret, redactorOf } from '../controller/controller-secret.ts';
import { collectLogs } from './collect-logs.ts';
import { Journals } from './journals.ts';
import { findLiveLogs } from './live-logs.ts';
import { logTime } from './log-line.ts';
import { expireObjects, type LogWriter, logFolder } from './log-objects.ts';
import { type CollectorState, collectorRecord, LOG_STORE_SECRET, type LogStore } from './records.ts';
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
  readonly recipient: string;
}

/** Returns why `act` failed, or null. */
async function attempt(
  whole: Workspace,
  { to, access, recipient }: CollectorSecret,
  limitMs: number,
  act: (ws: Workspace, writer: LogWriter) => Promise<void>,
): Promise<string | null> {
  const ws = whole.with({}, { signal: within(limitMs, whole.signal) });
  try {
    const root = await filesAt(ws, to, { ...access, retryMs: RETRY_MS });
    await act(ws, { store: root.within(logFolder(recipient)), recipient });
    return null;
  } catch (error) {
    whole.signal.throwIfAborted();
    if (ws.signal.aborted) return `${to} or a node did not finish within ${limitMs / 1000}s`;
    return redactorOf(ws)(asBeltError(error).message).slice(0, 500);
  }
}

/** Collects once a minute, and when a command has asked for it. Returns why that failed, or null. */
export async function collectIfDue(whole: Workspace, swarm: Swarm, { entry }: LogStore): Promise<string | null> {
  const text = controllerSecret(whole, LOG_STORE_SECRET);
  const stored = await collectorRecord.read(swarm);
  if (text === null) return null;

  const { value: state, now = whole.ports.now() } = stored;
  if (state.requestedAt <= state.ranAt && Math.abs(now - state.ranAt) < INTERVAL_MS) return null;

  const secret = JSON.parse(text) as CollectorSecret;
  const keepMs = durationMs(entry.keep);
  let behind: CollectorState['behind'] = {};
  const error = await attempt(whole, secret, LIMIT_MS.collect, async (ws, writer) => {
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
  const expiryError = await attempt(whole, secret, LIMIT_MS.expire, (_ws, { store }) =>
    expireObjects(store, logTime(now - keepMs)),
  );
  await save({ expiryError, expiredAt: expiryError === null ? now : state.expiredAt });
  return error ?? expiryError;
}
