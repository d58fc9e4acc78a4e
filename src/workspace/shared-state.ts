/** Shares an operation's changes with other operators: machine records, pinned keys and the controller. */
import { existsSync } from 'node:fs';

import { together } from '../concurrency/together.ts';
import { isBeltError } from '../errors.ts';
import { readInstallation } from '../swarm/controller/record.ts';
import type { RecordClient } from '../swarm/records/cluster-record.ts';
import { entriesOf, published } from '../planning/machines/shared-entries.ts';
import { updateSharedMachines } from '../swarm/records/shared-machines.ts';
import type { MachineList, SharedMachine } from '../planning/machines/shared-entries.ts';
import { shareDeferred } from './deferred-work.ts';
import { agentCache, withSwarm } from './swarm-session.ts';
import type { Workspace, WorkspaceView } from './workspace.ts';
import { recordDepartures } from './former-managers.ts';
import { readInventoryFile } from '../state/inventory-file.ts';
import { publishFacts } from './facts/publish.ts';
import { shareStops } from './planned-stops.ts';
import type { StateStore } from '../state/store.ts';

/** The timeout of each call after an operation, which may have stopped the managers, ms. */
const SHARE_MS = 3_000;

/** This directory's machines and keys, as they would be shared. */
function ownEntries(ws: WorkspaceView, list: MachineList): SharedMachine[] {
  const { files, state } = ws.cluster();
  const cache = agentCache(files);
  return entriesOf(state, (name) => cache.keyOf(name), list);
}

/** Records whether the managers run the controller, because every operator's firewall rules must admit it. */
export async function recordController(ws: Workspace, isInstalled: boolean): Promise<void> {
  if ((ws.cluster().state.hasController ?? false) === isInstalled) return;
  await ws.change(({ store }) =>
    store.change((state) => {
      state.hasController = isInstalled || undefined;
    }),
  );
}

/**
 * Returns a function that shares this directory's changes since the last call, and installs the controller on new
 * managers. It requires the lease. It never fails an operation, because the next lease holder repeats its work.
 * With `'machines'`, it only shares machine records and keys.
 */
export function changeSharer(ws: Workspace, swarm: RecordClient | null): (only?: 'machines') => Promise<void> {
  const before = { machines: ownEntries(ws, 'machines'), hosts: ownEntries(ws, 'hosts') };
  let managers = agentCache(ws.cluster().files).managers;
  const publishMachines = async (client: RecordClient): Promise<void> => {
    // Other folders read this list when they find that the machines have changed.
    await shareDeferred(ws, client);
    await shareStops(ws, client);
    for (const list of ['machines', 'hosts'] as const) {
      const after = ownEntries(ws, list);
      if (list === 'hosts' && before.hosts.length + after.length === 0) continue;
      const merge = (shared: readonly SharedMachine[], now: number): SharedMachine[] =>
        published(shared, before[list], after, now, new Set(readInventoryFile(ws.cluster().files.folder).removed));
      await updateSharedMachines(client, after, merge, list);
      before[list] = after;
    }
  };
  const publishDepartures = async (client: RecordClient): Promise<void> => {
    const machines = [...before.machines, ...before.hosts].map(({ machine }) => machine);
    if (managers.length > 1) await recordDepartures(ws, client, managers, machines);
    managers = agentCache(ws.cluster().files).managers;
  };
  const publishOthers = (client: RecordClient): Promise<unknown> =>
    together(publishDepartures(client), publishFacts(ws, client));
  const publish = async (over: RecordClient, only?: 'machines'): Promise<void> => {
    const client: RecordClient = { cluster: (call, params) => over.cluster(call, params, { timeoutMs: SHARE_MS }) };
    await together(only === undefined && publishOthers(client), publishMachines(client));
  };
  const isOver = (): boolean => {
    const { files } = ws.cluster();
    return ws.signal.aborted || !agentCache(files).managers.some(({ name }) => ws.cluster().state.machines[name]);
  };
  const share = async (only?: 'machines'): Promise<void> => {
    if (isOver()) return;
    const reconnectAndPublish = (): Promise<void> => withSwarm(ws, ws.cluster(), (own) => publish(own, only));
    // The operation may have replaced the managers that `swarm` is connected to.
    await (swarm === null ? reconnectAndPublish() : publish(swarm, only).catch(reconnectAndPublish));
    if (only === undefined && ws.cluster().state.hasController === true) await equipManagers(ws);
  };
  return (only) =>
    share(only).catch((error: unknown) => {
      if (!isBeltError(error) && !ws.signal.aborted) throw error;
    });
}

/** Shares the changes so far beside an operation's last checks, so that its end only has to compare. */
export async function shareEarly(ws: Workspace, store: StateStore): Promise<void> {
  await store.flush();
  // Installing the controller requires the folder's lock, which the operation still holds.
  await ws.choice.share?.(store.state.hasController === true ? 'machines' : undefined);
}

async function equipManagers(ws: Workspace): Promise<void> {
  const { files } = ws.cluster();
  // An operator without these keys leaves it to the controller.
  if (![files.sshKey, files.caKey].every(existsSync)) return;
  const installation = await withSwarm(ws, ws.cluster(), readInstallation);
  if (installation === null) return;
  const { spreadController } = await import('./spread-controller.ts');
  await spreadController(ws, installation).catch((error: unknown) => {
    if (!isBeltError(error) || ws.signal.aborted) throw error;
    ws.tell('controller_problem', `Not every manager has the controller: ${error.message}`);
  });
}
