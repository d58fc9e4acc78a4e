/** Records the work that waits for an unavailable region, and shares it (`planning/machines/deferred.ts`). */
import { isDeepStrictEqual } from 'node:util';

import { whileFailing } from '../concurrency/poll.ts';
import { isUnwritable } from '../files/atomic-file.ts';
import { isSameMachine } from '../machines/identity.ts';
import {
  deferredKey,
  isLostDatacenter,
  lostMachines,
  mergeDeferred,
  pendingFirewalls,
  withoutObsolete,
} from '../planning/machines/deferred.ts';
import type { Outage } from '../planning/machines/fleet.ts';
import { clusterFiles } from '../state/cluster.ts';
import type {
  DeferredEntry,
  FencedNode,
  FirewallUpdate,
  GenerationMark,
  LostMachine,
} from '../state/deferred-entry.ts';
import { readDeferredFile, writeDeferredFile } from '../state/deferred-file.ts';
import { forget } from '../state/machine-records.ts';
import type { StateStore } from '../state/store.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import { CONFLICTS, type RecordClient } from '../swarm/records/cluster-record.ts';
import { deferredRecord } from '../swarm/records/deferred.ts';
import type { WorkspaceView } from './workspace.ts';

const folderOf = ({ home, clusterName }: WorkspaceView): string => clusterFiles(home, clusterName).folder;

export const readDeferred = (ws: WorkspaceView): DeferredEntry[] => readDeferredFile(folderOf(ws));

/** Merges entries into this folder's copy. The next lease holder in this folder shares them. */
export function noteDeferred(ws: WorkspaceView, entries: readonly DeferredEntry[]): void {
  if (entries.length === 0) return;

  const before = readDeferred(ws);
  const merged = mergeDeferred([...before, ...entries], ws.ports.now());
  if (!isDeepStrictEqual(merged, before)) writeDeferredFile(folderOf(ws), merged);
}

/** Updates this folder's copy from the cluster or a backup, unless the folder is read-only. Returns all entries. */
export async function learnDeferred(ws: WorkspaceView, client: RecordClient): Promise<DeferredEntry[]> {
  const shared = await deferredRecord.read(client);
  try {
    noteDeferred(ws, shared);
  } catch (error) {
    if (!isUnwritable(error)) throw error;
  }
  return mergeDeferred([...readDeferred(ws), ...shared], ws.ports.now());
}

export async function shareDeferred(ws: WorkspaceView, client: RecordClient): Promise<void> {
  const own = readDeferred(ws);
  if (own.length === 0) return;

  const merge = (shared: readonly DeferredEntry[]): DeferredEntry[] =>
    mergeDeferred([...shared, ...withoutObsolete(own, shared)], ws.ports.now());
  const shared = await deferredRecord.read(client);
  if (!isDeepStrictEqual(merge(shared), shared))
    await whileFailing('refused', () => deferredRecord.update(client, merge), CONFLICTS, ws.signal);
  noteDeferred(ws, own);

  const current = readDeferred(ws);
  const remaining = withoutObsolete(current, merge(shared));
  if (remaining.length < current.length) writeDeferredFile(folderOf(ws), remaining);
}

/** Replaces entries of which the latest counts. Another computer's clock may be ahead, so each gets a later time. */
export function replaceDeferred(
  ws: WorkspaceView,
  entries: readonly (Omit<FencedNode, 'changedAt'> | Omit<GenerationMark, 'changedAt'>)[],
): void {
  const known = new Map(readDeferred(ws).map((one) => [deferredKey(one), one.changedAt]));
  const dated = entries.map((one) => ({ ...one, changedAt: ws.ports.now() }));
  noteDeferred(
    ws,
    dated.map((one) => ({ ...one, changedAt: Math.max(one.changedAt, (known.get(deferredKey(one)) ?? 0) + 1) })),
  );
}

/** Records the result of an update of all firewalls. Those that have not failed are up to date, or no longer in use. */
export function noteFirewalls(ws: WorkspaceView, failures: readonly Pick<Outage, 'driver' | 'region'>[]): void {
  const known = readDeferred(ws).filter((entry) => entry.kind === 'firewall');
  // Another computer's clock may be ahead.
  const changedAt = Math.max(ws.ports.now(), ...known.map((one) => one.changedAt + 1));
  const failed = failures.map(
    ({ driver, region }): FirewallUpdate => ({ kind: 'firewall', driver, region, isDone: false, changedAt }),
  );

  const failing = new Set(failed.map(deferredKey));
  const updated = pendingFirewalls(known).filter((one) => !failing.has(deferredKey(one)));
  noteDeferred(ws, [...failed, ...updated.map((one) => ({ ...one, isDone: true, changedAt }))]);
}

/** Takes machines out of the inventory. Their entries are written first, so that a crash orphans no machine. */
export async function setMachinesAside(
  ws: WorkspaceView,
  store: StateStore,
  lost: readonly LostMachine[],
): Promise<void> {
  noteDeferred(ws, lost);

  const recorded = lost.filter(({ machine }) => isSameMachine(store.state.machines[machine.name], machine));
  const names = recorded.map(({ machine }) => machine.name);
  agentCacheIn(folderOf(ws)).forgetDestroyed(names);
  await store.change((state) => {
    for (const name of names) forget(state, name);
  });
}

export const isDeclaredLost = (ws: WorkspaceView, { datacenter }: { readonly datacenter: string }): boolean =>
  isLostDatacenter(datacenter, lostMachines(readDeferred(ws)), ws.cluster().state.machines);
