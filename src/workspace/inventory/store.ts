/** Writes the inventory's decisions to the cluster's folder. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isBeltError } from '../../errors.ts';
import { isUnwritable } from '../../files/atomic-file.ts';
import { isCreatedAfter, isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import {
  type InventoryChange,
  type InventorySources,
  type Reconciliation,
  reconcileInventory,
} from '../../planning/machines/inventory.ts';
import { compressNames } from '../../range/compress.ts';
import { readInventoryFile } from '../../state/inventory-file.ts';
import { forget, record } from '../../state/machine-records.ts';
import type { ClusterState } from '../../state/state.ts';
import type { StateStore } from '../../state/store.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import type { ClusterView, Workspace, WorkspaceView } from '../workspace.ts';
import type { OpenCluster } from '../../state/cluster.ts';
import { askClouds } from './clouds.ts';
import { cloudWaitMs } from './needs.ts';

export type Answers = Omit<InventorySources, 'folder'> & { readonly hasController?: boolean | undefined };

/**
 * Merges the answers into the folder. `before` is the folder from before they were requested. If the folder is locked
 * or read-only, the result holds for this command only.
 */
export async function mergeAnswers(ws: Workspace, before: ClusterView, answers: Answers): Promise<Reconciliation> {
  const { folder } = before.files;
  const cache = agentCacheIn(folder);
  const decide = (): Reconciliation => {
    const removed = new Set(readInventoryFile(folder).removed);
    return reconcileInventory({
      ...answers,
      folder: { ...before.state, removed, agentKeyOf: (name) => cache.keyOf(name) },
    });
  };
  const apply = (state: ClusterState, changes: readonly InventoryChange[]): void => {
    applyChanges(state, changes);
    if (answers.hasController !== undefined) state.hasController = answers.hasController || undefined;
  };

  const result = decide();
  const isControllerNews = answers.hasController === !before.state.hasController;
  if (result.changes.length === 0 && !isControllerNews) return result;

  ws.unsaved.add(folder, (state) => apply(state, result.changes));
  await ws
    .change(async ({ store }) => {
      // The command that held the lock may have removed machines.
      const changes = decide().changes.filter((change) => stillApplies(change, store.state));
      await releaseHosts(ws, changes);
      cache.forget(changes.filter(endsMachine).map(({ name }) => name));
      cache.learnAgents(
        changes.flatMap(({ name, agentKey: key }) => (key === null ? [] : { machine: name, key, expires: null })),
      );
      await store.change((state) => apply(state, changes));
    })
    .catch((error: unknown) => {
      if (ws.signal.aborted || !(isBeltError(error) || isUnwritable(error))) throw error;
    });

  ws.reopenDrivers();
  reportReplacements(ws, result.changes);
  return result;
}

const endsMachine = ({ kind }: InventoryChange): boolean => kind === 'gone' || kind === 'replaced';

/** False if another command has changed which machine has the name. */
function stillApplies({ name, before }: InventoryChange, { machines }: Readonly<ClusterState>): boolean {
  return before === undefined ? machines[name] === undefined : isSameMachine(before, machines[name]);
}

function applyChanges(state: ClusterState, changes: readonly InventoryChange[]): void {
  for (const { name, kind, machine, hostKey } of changes.filter((change) => stillApplies(change, state))) {
    if (machine === undefined) forget(state, name);
    else if (kind !== 'keys') record(state, machine);
    if (hostKey !== null) state.hostKeys[name] = hostKey;
  }
}

/** Drops this computer's claims on hosts that another operator has released. The hosts are not contacted. */
async function releaseHosts(ws: Workspace, changes: readonly InventoryChange[]): Promise<void> {
  const ids = changes.flatMap(({ before, machine }) =>
    before !== undefined && usesOwnServers(before.driver) && before.createdAt !== machine?.createdAt ? before.id : [],
  );
  if (ids.length > 0 && !ws.ports.env['BELT_NO_CLOUD']) await (await ws.driver('generic')).destroy(ids, ws.signal);
}

function reportReplacements(ws: Workspace, changes: readonly InventoryChange[]): void {
  const names = changes.flatMap(({ name, kind, hostKey }) => (kind === 'replaced' && hostKey !== null ? name : []));
  if (names.length === 1)
    ws.tell('machine_replaced', `${names[0]} was replaced. belt uses the new machine's shared host key.`);
  if (names.length > 1)
    ws.tell('machine_replaced', `${compressNames(names)} were replaced. belt uses the new machines' shared host keys.`);
}

/** How the status and addresses in `listed` change the records of the same machines. */
export function listedChanges(state: Readonly<ClusterState>, listed: readonly Machine[]): readonly InventoryChange[] {
  const folder = { ...state, removed: new Set<string>(), agentKeyOf: () => undefined };
  const clouds = [...Map.groupBy(listed, ({ driver }) => driver)].map(([driver, machines]) => ({
    driver,
    machines,
    down: [],
  }));
  return reconcileInventory({ folder, cluster: null, clouds, adopts: false }).changes;
}

/** Stores the {@link listedChanges}, for an operation that holds the lock and has polled a cloud itself. */
export async function recordListed(store: StateStore, listed: readonly Machine[]): Promise<void> {
  const changes = listedChanges(store.state, listed);
  if (changes.length > 0) await store.change((state) => applyChanges(state, changes));
}

/** Records the machines that the clouds list in place of recorded ones, for an operation that holds the lock. */
export async function recordSuccessors(
  ws: WorkspaceView,
  { files, store }: Pick<OpenCluster, 'files' | 'store'>,
): Promise<void> {
  const timeoutMs = cloudWaitMs('verified', Object.keys(store.state.machines).length);
  const clouds = await askClouds(ws, ws.cluster(store), { timeoutMs });
  if (clouds === null) return;

  const folder = { ...store.state, removed: new Set<string>(), agentKeyOf: () => undefined };
  const { changes } = reconcileInventory({ folder, cluster: null, clouds, adopts: true });
  const replaced = changes.filter(
    ({ kind, before, machine }) => kind === 'replaced' && before && machine && isCreatedAfter(machine, before),
  );
  if (replaced.length === 0) return;

  agentCacheIn(files.folder).forget(replaced.map(({ name }) => name));
  await store.change((state) => applyChanges(state, replaced));
}
