/**
 * Keeps the controller of a replaced cluster from changing what its successor owns. Both have the same credentials and
 * cluster ID. Every change to a cloud checks the generations of its machines (workspace/generation/). A successor in
 * another cloud, or on existing machines, only shows in the backup destination, so the controller also asks who owns that.
 */
import { within } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import type { AbandonedGeneration } from '../../planning/recovery/restore-generation.ts';
import { readOwner } from '../../swarm/backups/ownership.ts';
import { readBackupState } from '../../swarm/backups/record.ts';
import { listedSuccessors, requireNewestGeneration } from '../../workspace/generation/require-newest.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { continueAfter, findAbandoned, readAbandoned } from '../backup-store/abandoned-restores.ts';
import { STORE_SECRET } from '../backup-store/backup-facts.ts';
import { openWriter, type WriterTarget } from '../backup-store/destination.ts';
import { controllerSecret } from '../controller/controller-secret.ts';

const QUERY_MS = 10_000;
/** How long an answer is used, ms. */
const VALID_MS = 20_000;
/** A controller that has had no quorum, or has not run, for this long counts as returning, ms. */
const ABSENCE_MS = 90_000;
/** How long a returning controller waits for the destination. An outage of the store must not end healing, ms. */
const GRACE_MS = 120_000;

interface Ownership {
  checkedAt: number;
  /** Null once the destination has answered. */
  returnedAt: number | null;
  refusal: BeltError | null;
}

/** By environment, which all workspaces of a process share. */
const known = new WeakMap<object, Ownership>();

async function check(ws: Workspace, target: WriterTarget, before: Ownership | undefined): Promise<Ownership> {
  const { generation } = await withSwarm(ws, ws.cluster(), readBackupState);
  const checkedAt = ws.ports.now();
  try {
    const { store } = await openWriter(ws.with({}, { signal: within(QUERY_MS, ws.signal) }), target);
    const owner = await readOwner(store);
    if (owner === undefined || generation === 0 || owner.generation <= generation)
      return { checkedAt, returnedAt: null, refusal: null };

    const message = `A recovered copy of this cluster has taken over ${store.location}, so this controller no longer heals or changes DNS. If this cluster is the current one, schedule its backups to another destination.`;
    return { checkedAt, returnedAt: null, refusal: new BeltError('refused', message) };
  } catch {
    ws.signal.throwIfAborted();
    const isReturning = before === undefined || checkedAt - before.checkedAt > ABSENCE_MS;
    const returnedAt = before?.returnedAt ?? (isReturning ? checkedAt : null);
    return { checkedAt, returnedAt, refusal: before?.refusal ?? null };
  }
}

/** Throws `refused` if the machines of a newer generation still exist, unless their restore was abandoned. */
async function checkSuccessors(ws: Workspace, target: WriterTarget | null): Promise<void> {
  const bounded = ws.with({}, { signal: within(QUERY_MS, ws.signal) });
  const read = async (): Promise<AbandonedGeneration[]> =>
    target === null ? findAbandoned(bounded) : readAbandoned((await openWriter(bounded, target)).store);
  const abandoned = await read().catch(() => []);
  ws.signal.throwIfAborted();

  await continueAfter(ws, abandoned);
  await requireNewestGeneration(ws, { signal: ws.signal });
}

/**
 * Throws `refused` if a recovery has replaced this cluster, or owns its scheduled destination. With `waits`, throws `locked` for a while if that
 * is unknown. A process that ends at its first error must not wait, or it would never heal while the store is down.
 */
export async function requireCurrentCluster(ws: Workspace, { waits }: { readonly waits: boolean }): Promise<void> {
  const secret = controllerSecret(ws, STORE_SECRET);
  const target = secret === null ? null : (JSON.parse(secret) as WriterTarget);
  if (listedSuccessors(ws).length > 0) await checkSuccessors(ws, target);
  if (target === null) return;

  const before = known.get(ws.ports.env);
  const isFresh = before !== undefined && Math.abs(ws.ports.now() - before.checkedAt) < VALID_MS;
  const { refusal, returnedAt, checkedAt } = isFresh ? before : await check(ws, target, before);
  known.set(ws.ports.env, { refusal, returnedAt, checkedAt });

  if (refusal !== null) throw refusal;
  if (waits && returnedAt !== null && checkedAt - returnedAt < GRACE_MS)
    throw new BeltError('locked', `Waiting for ${target.to} to confirm that no recovery has replaced this cluster`);
}
