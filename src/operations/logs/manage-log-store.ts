/** `belt log-store`, and the section `logs` in `plan` and `apply`. */
import { isDeepStrictEqual } from 'node:util';

import { LogStoreEntry } from '../../config/log-store-keys.ts';
import { parseSection } from '../../config/sections.ts';
import { BeltError, cmd } from '../../errors.ts';
import { pick } from '../../planning/stacks/compose.ts';
import { clusterExists } from '../../state/cluster.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { filesAt, placeClaims, type StoreAccess, storeAccess, testStore } from '../backup-store/store-access.ts';
import { ensureController } from '../controller/ensure-controller.ts';
import type { KindPlan } from '../declaration/resource-kind.ts';
import { requireEngines, withEngines } from '../engines/require-engines.ts';
import type { CollectorSecret } from './collector-duty.ts';
import { logPlaceOf } from './log-objects.ts';
import {
  collectorRecord,
  LOG_STORE_SECRET,
  type LogStore,
  logKeysOf,
  logStoreRecord,
  NEVER_COLLECTED,
} from './records.ts';
import { collectBeforeRemoval, collectNow } from './request-collection.ts';
import { rememberSecret } from '../keys/portable-secrets.ts';
import { warnOfDuration } from '../../workspace/duration.ts';

export const FIRST_RUN_MS = 240_000;

const readLogStore = (ws: WorkspaceView): Promise<LogStore | null> =>
  withSwarm(ws, ws.cluster(), (swarm) => logStoreRecord.value(swarm));

export async function planLogStore(ws: WorkspaceView, wanted: LogStoreEntry | 'off'): Promise<KindPlan> {
  if (wanted !== 'off') warnOfDuration(ws, 'logs.keep', wanted.keep);

  const stored = clusterExists(ws.home, ws.clusterName) && (await hasSwarm(ws)) ? await readLogStore(ws) : null;
  const current = stored?.isEnabled ? stored.entry : 'off';
  if (isDeepStrictEqual(wanted, current)) return { changes: [] };

  const name = wanted === 'off' ? (stored?.entry.to ?? '') : wanted.to;
  const place = wanted !== 'off' && wanted.endpoint ? ` at ${wanted.endpoint}` : '';
  const effect = wanted === 'off' ? 'stop collecting logs' : `store logs, and delete them after ${wanted.keep}`;
  const change = current === 'off' ? 'create' : 'update';
  return { changes: [{ kind: 'log store', name, change, summary: `Log store ${name}${place}: ${effect}` }] };
}

/** Throws `config` without credentials, and `refused` for temporary ones. */
export async function accessForCollector(
  ws: WorkspaceView,
  entry: LogStoreEntry,
  known?: LogStoreEntry,
): Promise<StoreAccess> {
  const shared = known?.to === entry.to ? known : undefined;
  const access = await storeAccess(ws, entry.to, { endpoint: entry.endpoint, region: entry.region, shared });
  if (access.key !== 'role' && access.key.token !== undefined)
    throw new BeltError('refused', "The store's credentials are temporary, so they would expire on the managers", {
      hint: 'Use a permanent access key.',
    });
  return { ...access, profile: undefined };
}

/** Tests the store, gives the controller its access key, and waits for the first run. Throws `partly` if that fails. */
export async function setLogStore(whole: Workspace, entry: LogStoreEntry): Promise<void> {
  requireEngines(whole);
  const { generateX25519Identity } = await import('age-encryption');
  const { to, keep } = entry;

  await withLeasedSwarm(whole, async (ws, swarm) => {
    const before = await logStoreRecord.value(swarm);
    const access = await accessForCollector(ws, entry, before?.resolved);
    await propose(ws, stepOn('update', [ws.clusterName], `have the controller store logs in ${to} for ${keep}`));

    const key = before?.key ?? (await generateX25519Identity());
    const earlier = before?.earlier ?? [];
    const { folder } = await logPlaceOf(logKeysOf({ key, earlier }));
    await testStore((await filesAt(ws, to, access)).within(folder));

    const value = JSON.stringify({ to, access } satisfies CollectorSecret);
    const secrets = [{ name: LOG_STORE_SECRET, value, label: `The access key of ${to}` }];
    await ensureController(ws, { purpose: 'collect logs', secrets });

    const resolved = { ...entry, endpoint: access.endpoint ?? undefined, region: access.region };
    await collectorRecord.merge(swarm, (_state, now) => ({ ...NEVER_COLLECTED, requestedAt: now }), ws.signal);
    await logStoreRecord.update(swarm, () => ({ version: 2 as const, isEnabled: true, entry, resolved, key, earlier }));
    ws.consents.add(placeClaims(ws.cluster().files, [{ to, nodes: [], ...access }]));

    if (before === null)
      ws.tell('logs_note', 'To read the logs without the cluster, keep the output of: belt log-store key');
    else if (before.entry.to !== to)
      ws.tell('left_behind', `The logs in ${before.entry.to} no longer expire. Read them with --from.`);
  });

  const why = await whole.during('check', 'collecting logs', null, () =>
    withSwarm(whole, whole.cluster(), (swarm) => collectNow(whole, swarm, FIRST_RUN_MS)),
  );
  if (why !== null)
    throw new BeltError('partly', `The log store is set, but its first run failed: ${why}`, {
      hint: cmd`belt controller logs`,
    });
}

/** Settings that are left out keep their values, so a plain rerun renews the credentials. */
export async function enableLogStore(
  ws: Workspace,
  changes: { readonly [Key in keyof LogStoreEntry]?: string | undefined },
): Promise<LogStoreEntry> {
  requireEngines(ws);
  const merged = { ...(await readLogStore(ws))?.entry, ...pick(changes, Object.keys(LogStoreEntry.entries)) };
  if (merged.to === undefined) throw new BeltError('usage', '--to is required');

  const entry = parseSection('logs', LogStoreEntry, merged);
  warnOfDuration(ws, '--keep', entry.keep);
  await setLogStore(ws, entry);
  return entry;
}

export function disableLogStore(whole: Workspace): Promise<void> {
  return withLeasedSwarm(whole, async (ws, swarm) => {
    await propose(ws, stepOn('update', [ws.clusterName], "stop collecting logs, and delete the store's access key"));
    await collectBeforeRemoval(ws, swarm);
    if ((await logStoreRecord.update(swarm, (store) => store && { ...store, isEnabled: false })) === null) return;

    const secrets = [{ name: LOG_STORE_SECRET, value: null, label: '' }];
    await ensureController(ws, { purpose: 'stop collecting logs', secrets });
  });
}

/** The keys, one on each line and the newest first. Throws `failed` if the cluster has never stored logs. */
export async function readLogKey(ws: WorkspaceView): Promise<string> {
  const store = await withEngines(ws, (swarm) => logStoreRecord.value(swarm));
  if (store !== null) {
    const keys = logKeysOf(store).join('\n');
    rememberSecret(ws, 'logs', keys);
    return keys;
  }

  throw new BeltError('failed', `Cluster ${ws.clusterName} has no log store`, {
    hint: cmd`belt log-store enable --help`,
  });
}
