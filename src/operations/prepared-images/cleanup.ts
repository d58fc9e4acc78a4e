/** Removes builders and prepared images. */
import { ListedInPart } from '../../provision/driver.ts';
import { buildersAmong, BUILDER_TAG, isAbandoned } from './builders.ts';
import type { CloudResource } from '../declaration/resource-kind.ts';
import { EVERY_REGION } from '../../provision/snapshots.ts';
import { type StoredGroups, GroupState } from '../declaration/group-state.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Outcome } from '../../errors.ts';
import type { PreparedImage } from '../../provision/prepared-images.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { clusterExists } from '../../state/cluster.ts';
import { declaredDrivers } from '../../planning/groups/providers.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import { failureIn } from '../../errors.ts';
import { withLease, folderId } from '../../workspace/with-lease.ts';
import { listPreparedImages } from '../orders/prepared-source.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { deleteSnapshot, destroyMachine, disposable } from '../../planning/steps/grants.ts';

/** How long a build waits for the lease, which healing may hold, ms. */
export const BUILD_LEASE = { allowWithoutQuorum: true, waitMs: 300_000 } as const;

interface Builders {
  /** Those of this folder's earlier runs, and abandoned ones. */
  readonly leftover: readonly Machine[];
  /** Those that another operator may be using. */
  readonly busy: readonly Machine[];
}

export async function findBuilders(ws: WorkspaceView, driver: string): Promise<Builders> {
  if (!clusterExists(ws.home, ws.clusterName)) return { leftover: [], busy: [] };

  const { tag, state } = ws.cluster();
  const listed = await (await ws.driver(driver)).list(tag, ws.signal).catch((error: unknown) => {
    if (error instanceof ListedInPart) return error.machines;
    throw error;
  });
  const recorded = Object.values(state.machines).filter((machine) => machine.driver === driver);
  const all = buildersAmong(ws, [
    ...new Map([...recorded, ...listed].map((machine) => [machine.name, machine])).values(),
  ]);

  const leftover = all.filter((machine) => machine.tags[BUILDER_TAG] === folderId(ws) || isAbandoned(ws, machine));
  return { leftover, busy: all.filter((machine) => !leftover.includes(machine)) };
}

export async function removeBuilders(ws: Workspace, builders: readonly Machine[]): Promise<void> {
  if (builders.length === 0) return;
  ws.grants.add(builders.map(destroyMachine).map(disposable), 'requested');

  const remove = (leased: Workspace): Promise<Outcome[]> =>
    leased.change(async ({ store }) => {
      // The lease has refreshed the inventory, which shows whether another operator has bootstrapped one of them.
      const outcomes = await destroyMachines(store, buildersAmong(leased, builders), leased);
      await store.change(({ orders }) => {
        for (const { tags } of builders) delete orders[tags['belt.order'] ?? ''];
      });
      return outcomes;
    });
  const failure = outcomeError(await withLease(ws, remove, BUILD_LEASE), 'removed');
  if (failure !== null) throw failure;
}

export async function removePreparedImage(ws: WorkspaceView, image: PreparedImage): Promise<void> {
  ws.grants.add([disposable(deleteSnapshot(image))], 'requested');
  const snapshots = await ws.beside(image.driver, 'snapshots');
  const failure = outcomeError((await snapshots?.remove(ws.cluster().tag, [image], ws.signal)) ?? [], 'removed');
  if (failure !== null) throw failure;
}

/** The images that `belt apply` has built. */
export async function managedImages(ws: WorkspaceView, driver: string): Promise<CloudResource[]> {
  return (await listPreparedImages(ws, driver))
    .filter(({ isManaged }) => isManaged)
    .map((image) => ({
      kind: 'prepared image',
      name: image.name,
      region: image.regions.includes(EVERY_REGION) ? driver : image.regions.join(),
      id: image.id,
      isUsedByMachines: true,
      remove: () => removePreparedImage(ws, image),
    }));
}

/** The managed images on a driver that no group prepares. Empty if the groups or the images cannot be read. */
export async function orphanedImages(ws: WorkspaceView, driver: string): Promise<CloudResource[]> {
  try {
    const images = await managedImages(ws, driver);
    if (images.length === 0) return [];

    const { current } = await withSwarm(ws, ws.cluster(), (swarm) => GroupState.read(swarm));
    return (await preparedDrivers(ws, current.groups)).includes(driver) ? [] : images;
  } catch (error) {
    failureIn(error);
    return [];
  }
}

export async function preparedDrivers(ws: WorkspaceView, groups: StoredGroups['groups']): Promise<string[]> {
  const prepared = Object.entries(groups).filter(([, { prepare }]) => prepare);
  return declaredDrivers(Object.fromEntries(prepared), (await ws.settings()).driver);
}
