/** What operators exchange through the cluster: machine records, pinned keys, and whether it has a controller. */
import { existsSync } from 'node:fs';

import { isBeltError } from '../errors.ts';
import { isUnwritable } from '../files/atomic-file.ts';
import { forget, record } from '../provision/create.ts';
import { compressNames } from '../range/compress.ts';
import { readInstallation } from '../swarm/controller/record.ts';
import type { RecordClient } from '../swarm/records/cluster-record.ts';
import { changedMachines, entriesOf, learned, published } from '../swarm/records/merge-machines.ts';
import {
  type MachineList,
  readSharedMachines,
  type SharedMachine,
  updateSharedMachines,
} from '../swarm/records/shared-machines.ts';
import { agentCache, withSwarm } from './swarm-session.ts';
import type { Workspace, WorkspaceView } from './workspace.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { recordDepartures } from './former-managers.ts';
import { type Machine, SPEC_TAG } from '../machines/machine.ts';

/** The timeout of each call after an operation, which may have stopped the managers, ms. */
const SHARE_MS = 3_000;

/** This directory's machines and keys, as they would be shared. */
function ownEntries(ws: WorkspaceView, list: MachineList): SharedMachine[] {
  const { files, state } = ws.cluster();
  const cache = agentCache(files);
  return entriesOf(state, (name) => cache.keyOf(name), list);
}

/** Records the machines and keys that other operators have shared. It never replaces a machine's pinned key. */
async function learnMachines(ws: Workspace, swarm: RecordClient): Promise<void> {
  const shared = await readSharedMachines(swarm);
  const cache = agentCache(ws.cluster().files);
  const isController = Boolean(ws.ports.env['BELT_CONTROLLER']);
  if (isController || (await ws.settings()).blocks['generic']?.['hosts'] !== undefined) {
    const hosts = await readSharedMachines(swarm, 'hosts');
    shared.push(...hosts.filter(({ machine }) => isController || SPEC_TAG in machine.tags));
  }
  const changed = ws.choice.followsShared === true ? changedMachines(ws.cluster().state, shared) : [];
  if (changed.length > 0)
    await ws.change(({ store }) =>
      store.change((state) => {
        const replaced = changed.filter(({ name, id }) => state.machines[name]?.id !== id).map(({ name }) => name);
        for (const name of replaced) forget(state, name);
        for (const machine of changed) record(state, machine);
        cache.forget(replaced);
      }),
    );
  const newsFor = (nodes: readonly string[], state = ws.cluster().state) =>
    learned(state, (name) => cache.keyOf(name), shared, new Set(nodes));
  const updates = newsFor(shared.map(({ machine }) => machine.name));
  if (updates.conflicts.length > 0)
    ws.tell(
      'host_key_conflict',
      `Another operator pinned a different SSH host key for ${compressNames(updates.conflicts)}. Your pinned key stays in use.`,
    );
  if (updates.forget.length + updates.machines.length + updates.hostKeys.size + updates.agentKeys.size === 0) return;
  const rows = updates.machines.length === 0 ? [] : (await swarm.cluster('cluster.nodes', {})).nodes;
  await ws.change(async ({ store }) => {
    const nodes = rows.map(({ name }) => name);
    const news = newsFor(nodes, store.state);
    await releaseHosts(
      ws,
      news.forget.flatMap((name) => store.state.machines[name] ?? []),
    );
    await store.change((state) => {
      for (const name of news.forget) forget(state, name);
      for (const machine of news.machines) record(state, machine);
      for (const [name, key] of news.hostKeys) state.hostKeys[name] = key;
    });
    cache.forget(news.forget);
    if (news.forget.length + news.machines.length > 0) ws.reopenDrivers();
    cache.learnAgents([...news.agentKeys].map(([machine, key]) => ({ machine, key, expires: null })));
    const replaced = news.forget.filter((name) => store.state.machines[name] !== undefined);
    if (replaced.length > 0)
      ws.tell(
        'machine_replaced',
        replaced.length === 1
          ? `${replaced[0]} was replaced. belt uses the new machine's shared host key.`
          : `${compressNames(replaced)} were replaced. belt uses the new machines' shared host keys.`,
      );
  });
}

/** Drops this computer's claims on existing hosts that another operator has released. The hosts are not contacted. */
async function releaseHosts(ws: Workspace, machines: readonly Machine[]): Promise<void> {
  const ids = machines.flatMap(({ driver, id }) => (driver === 'generic' ? id : []));
  if (ids.length > 0 && !ws.ports.env['BELT_NO_CLOUD']) await (await ws.driver('generic')).destroy(ids, ws.signal);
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

/** Updates this directory from the cluster. If that fails, as it does without quorum, the local records serve. */
export async function learnShared(ws: Workspace, swarm?: RecordClient): Promise<void> {
  const cluster = ws.cluster();
  if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return;
  const applyShared = async (client: RecordClient): Promise<void> => {
    await learnMachines(ws, client);
    await recordController(ws, (await readInstallation(client)) !== null);
  };
  const follow = (own: Swarm): Promise<void> => {
    own.followManagers();
    return applyShared(own);
  };
  await (swarm === undefined ? withSwarm(ws, cluster, follow) : applyShared(swarm)).catch((error: unknown) => {
    if (ws.signal.aborted || !(isBeltError(error) || isUnwritable(error))) throw error;
  });
}

/**
 * Returns a function that shares this directory's changes since the last call, and installs the controller on new
 * managers. It requires the lease. It never fails an operation, because the next lease holder repeats its work.
 * With `'machines'`, it only shares machine records and keys.
 */
export function changeSharer(ws: Workspace, swarm: RecordClient | null): (only?: 'machines') => Promise<void> {
  const before = { machines: ownEntries(ws, 'machines'), hosts: ownEntries(ws, 'hosts') };
  let managers = agentCache(ws.cluster().files).managers;
  const publish = async (over: RecordClient, only?: 'machines'): Promise<void> => {
    const client: RecordClient = { cluster: (call, params) => over.cluster(call, params, { timeoutMs: SHARE_MS }) };
    const machines = [...before.machines, ...before.hosts].map(({ machine }) => machine);
    for (const list of ['machines', 'hosts'] as const) {
      const after = ownEntries(ws, list);
      if (list === 'hosts' && before.hosts.length + after.length === 0) continue;
      await updateSharedMachines(client, after, (shared, now) => published(shared, before[list], after, now), list);
      before[list] = after;
    }
    if (only !== undefined) return;
    if (managers.length > 1) await recordDepartures(ws, client, managers, machines);
    managers = agentCache(ws.cluster().files).managers;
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
