/**
 * Runs a change under the cluster's lease, which excludes all other operators on any computer. The managers grant it.
 * While they cannot, the cluster's store does: before the first swarm, without quorum, and until the end of a removal.
 */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../errors.ts';
import { userFolder } from '../files/user-folders.ts';
import { requireOwnFolder } from '../files/own-folder.ts';
import { clusterExists, type ClusterFiles, clusterFiles } from '../state/cluster.ts';
import { takeLock } from '../state/lock.ts';
import { type Lease, type LeaseOptions as Request, acquireLease } from '../swarm/records/lease.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { ownCertificate } from './cluster-credentials.ts';
import { changeSharer } from './shared-state.ts';
import { agentCache, hasSwarm, withSwarm } from './swarm-session.ts';
import type { Workspace, WorkspaceView } from './workspace.ts';
import { refreshInventory } from './inventory/refresh.ts';
import type { InventoryNeed } from './inventory/needs.ts';
import { hasStore } from './write-keys.ts';
import { isFew } from '../provision/few-machines.ts';

/** How long a command for a stack waits for the lease, which another deployment may have, ms. */
export const DEPLOYMENT_WAIT_MS = 300_000;

/** The default time to wait for another operator to finish, ms. */
const WAIT_MS = 10_000;
/** How long calls to the managers may continue after Ctrl-C, ms. */
const GRACE_MS = 2_000;

export interface LeaseOptions {
  /** How long to wait for another operator to finish, ms. */
  readonly waitMs?: number;
  /** Run without the lease if the managers cannot grant one, because the operation may restore their quorum. */
  readonly allowWithoutQuorum?: boolean;
  /** Share the new machines afterwards, even if the operation ran without the lease. */
  readonly restoresQuorum?: boolean;
  /** Also take the store's lease, because the operation removes the managers. */
  readonly outlastsManagers?: boolean;
  /** Is called as soon as the lease is held, so that the operation's reads can travel with those of the inventory. */
  readonly onAcquired?: ((ws: Workspace) => Promise<void>) | undefined;
}

/**
 * Runs `action` with a workspace that is aborted if the lease is lost, and whose state includes the changes of other
 * operators. Reentrant. Rejects with `locked` if another operator keeps the lease.
 */
export async function withLease<T>(
  ws: Workspace,
  action: (ws: Workspace) => Promise<T>,
  options: LeaseOptions = {},
): Promise<T> {
  const { waitMs = WAIT_MS, allowWithoutQuorum = false, restoresQuorum = false, onAcquired } = options;
  if (ws.choice.leased === true || ws.choice.dryRun === true || !clusterExists(ws.home, ws.clusterName))
    return action(ws);
  ws.unsaved.hasChangedCluster = true;
  // A deploy token has no machine records to learn or share.
  const isToken = ws.choice.grant !== undefined;
  const { files } = ws.cluster();
  if (!allowWithoutQuorum && agentCache(files).managers.length === 0) await refreshInventory(ws);
  const isFormed = allowWithoutQuorum ? agentCache(files).managers.length > 0 : await hasSwarm(ws, { isFresh: true });
  if (!isFormed)
    return withLocalLock(ws, action, {
      waitMs,
      allowWithoutQuorum,
      outlastsManagers: options.outlastsManagers === true,
    });
  using graceful = withGracePeriod(ws);
  return await withSwarm(graceful.ws, ws.cluster(), async (swarm) => {
    const lease = await acquire(ws, graceful.ws, swarm, waitMs).catch((error: unknown) => {
      if (!allowWithoutQuorum || !isBeltError(error) || error.code === 'locked' || error.code === 'interrupted')
        throw error;
      return null;
    });
    if (lease === null)
      return withStoreLease(ws, options, (held) => (restoresQuorum ? runAndShare(held, null, action) : action(held)));
    const held = leasedWorkspace(ws, allowWithoutQuorum ? ws.signal : AbortSignal.any([ws.signal, lease.lost]));
    try {
      // Another operator may have changed the managers until now.
      ws.choice.link?.forgetObservations();
      await onAcquired?.(held);
      if (isToken) return await action(held);
      await refreshInventory(held, inventoryAfter(ws, lease), { swarm });
      const run = (leased: Workspace): Promise<T> => runAndShare(leased, swarm, action);
      return await (options.outlastsManagers ? withStoreLease(held, options, run) : run(held));
    } finally {
      await lease.release();
    }
  });
}

/**
 * Another folder may have been killed before it shared its machines, so that only the clouds know them. A small cluster
 * is listed even if that folder has released the lease, because the list costs one request.
 */
function inventoryAfter(ws: WorkspaceView, { previousFolder, wasReleased }: Lease): InventoryNeed {
  const isLarge = isFew(1, Object.keys(ws.cluster().state.machines).length);
  return previousFolder === folderId(ws) || (wasReleased && isLarge) ? 'shared' : 'verified';
}

/** {@link withLease} with a connection to the swarm. */
export function withLeasedSwarm<T>(ws: Workspace, action: (ws: Workspace, swarm: Swarm) => Promise<T>): Promise<T> {
  return withLease(ws, (leased) => withSwarm(leased, leased.cluster(), (swarm) => action(leased, swarm)));
}

/** Runs `action`, and then shares its changes with other operators, also if it failed. */
async function runAndShare<T>(held: Workspace, swarm: Swarm | null, action: (ws: Workspace) => Promise<T>): Promise<T> {
  const share = changeSharer(held, swarm);
  try {
    return await action(held.with({ share }));
  } finally {
    await share();
  }
}

function leasedWorkspace(ws: Workspace, signal: AbortSignal): Workspace {
  return ws.with({ leased: true }, { signal });
}

/** Identifies this cluster folder among those of all operators. */
export function folderId(ws: WorkspaceView): string {
  const { folder } = clusterFiles(ws.home, ws.clusterName);
  return hash('sha256', `${hostname()} ${folder}`).slice(0, 12);
}

/** A workspace that is aborted shortly after `ws`, so that an interrupted command can still release its lease. */
function withGracePeriod(ws: Workspace): Disposable & { readonly ws: Workspace } {
  const delayedAbort = new AbortController();
  const end = (): void => void setTimeout(() => delayedAbort.abort(ws.signal.reason), GRACE_MS).unref();
  ws.signal.addEventListener('abort', end, { once: true });
  if (ws.signal.aborted) delayedAbort.abort(ws.signal.reason);
  return {
    ws: ws.with({}, { signal: delayedAbort.signal }),
    [Symbol.dispose]: () => ws.signal.removeEventListener('abort', end),
  };
}

function requestOf(ws: Workspace, waitMs: number): Omit<Request, 'reconnect'> {
  return {
    who: operatorOf(ws.cluster().files),
    folder: folderId(ws),
    command: ws.command,
    timeoutMs: waitMs,
    signal: ws.signal,
    now: ws.ports.now,
    onWait: (message) => ws.tell('another_operator', message),
  };
}

function acquire(ws: Workspace, graceful: Workspace, swarm: Swarm, waitMs: number): Promise<Lease> {
  return acquireLease(swarm, {
    ...requestOf(ws, waitMs),
    reconnect: (call) => withSwarm(graceful, ws.cluster(), call),
  });
}

/** Runs `action` under the store's lease, if the folder has a store. An operation for an outage also runs if that is down. */
async function withStoreLease<T>(
  ws: Workspace,
  { waitMs = WAIT_MS, allowWithoutQuorum = false }: LeaseOptions,
  action: (ws: Workspace) => Promise<T>,
): Promise<T> {
  const store = hasStore(ws) ? await ws.ports.keyStore?.() : undefined;
  if (store === undefined) return action(leasedWorkspace(ws, ws.signal));

  const managersBefore = store.managersDigest(ws);
  using graceful = withGracePeriod(ws);
  const lease = await store.leaseFromStore(graceful.ws, requestOf(ws, waitMs)).catch((error: unknown) => {
    const { code, message } = failureIn(error);
    if (!allowWithoutQuorum || ['locked', 'refused', 'interrupted'].includes(code)) throw error;
    ws.tell(
      'store_problem',
      `Failed to acquire the store's lease, so another member can change the cluster too: ${message}`,
    );
    return null;
  });
  if (lease === null) return await action(leasedWorkspace(ws, ws.signal));

  try {
    if (!allowWithoutQuorum) {
      await store.catchUp(ws);
      return await action(leasedWorkspace(ws, AbortSignal.any([ws.signal, lease.lost])));
    }

    // This command has seen the cluster as it was before the last holder's recovery.
    if (lease.previousFolder !== null && lease.previousFolder !== folderId(ws)) {
      await store.catchUp(ws).catch(failureIn);
      if (hasStore(ws) && store.managersDigest(ws) !== managersBefore) throw recoveredMeanwhile();
    }
    return await action(leasedWorkspace(ws, ws.signal));
  } finally {
    // The next holder must find this one's managers. The end of the command reports a failure.
    if (hasStore(ws) && !ws.signal.aborted) await store.uploadLocation(ws).catch(failureIn);
    await lease.release();
  }
}

const recoveredMeanwhile = (): BeltError =>
  new BeltError('locked', 'Another member has changed the managers since this command began', {
    hint: { commands: [cmd`belt swarm status`], text: 'Let their command finish, and rerun this one if necessary.' },
  });

/** The operator's name as the journal shows it. */
const operatorOf = (files: ClusterFiles): string =>
  existsSync(files.operatorCertificate) ? ownCertificate(files).name : 'somebody';

/** Null without a place for it. */
function lockOnThisComputer(ws: Workspace): { release(): void } | null {
  const { env, now } = ws.ports;
  const home = userFolder('state', env);
  if (home === null) return null;

  const folder = path.join(home, 'forming');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(folder);
  return takeLock(path.join(folder, ws.cluster().state.cluster.id), ws.command, now());
}

/** There is no swarm yet that could grant a lease. Takes a lock for this user on this computer, and the store's lease. */
async function withLocalLock<T>(
  ws: Workspace,
  action: (ws: Workspace) => Promise<T>,
  options: LeaseOptions,
): Promise<T> {
  const lock = lockOnThisComputer(ws);
  if (lock === null && !hasStore(ws)) return action(leasedWorkspace(ws, ws.signal));

  const runUnlessFormed = async (held: Workspace): Promise<{ readonly result: T } | null> => {
    // Another command may have formed the swarm meanwhile. Its managers then grant the lease.
    if (options.allowWithoutQuorum !== true) await refreshInventory(ws);
    if (agentCache(ws.cluster().files).managers.length > 0) return null;
    return { result: await runAndShare(held, null, action) };
  };
  const outcome = await withStoreLease(ws, options, runUnlessFormed).finally(() => lock?.release());
  return outcome === null ? withLease(ws, action, options) : outcome.result;
}
