/** Keeps the records of new machines current. A cloud assigns addresses after the create call has returned. */
import type { Machine } from '../machines/machine.ts';
import { awaitStatus } from '../provision/await-status.ts';
import { isStillToCome } from '../provision/create-plan.ts';
import { askClouds, withOnly } from './inventory/clouds.ts';
import type { LockedCluster, Workspace, WorkspaceView } from './workspace.ts';
import { mergeFleet } from '../planning/machines/fleet.ts';
import { recordListed } from './inventory/store.ts';
import { lookupOf } from '../provision/few-machines.ts';

/** A cloud that is down must not delay work on the swarm by more than this, ms. */
const LIST_MS = 5_000;
const BOOT_MS = 600_000;

/** Refreshes booting machines and waits for those in `names`. One that stays down fails later, where it is needed. */
export async function awaitBooting(ws: WorkspaceView, open: LockedCluster, names: readonly string[]): Promise<void> {
  const { store, tag } = open;
  const booting = (): Machine[] => Object.values(store.state.machines).filter(({ status }) => status === 'new');
  const wanted = new Set(names);
  if (booting().length === 0) return;
  const isNeeded = booting().some(({ name }) => wanted.has(name));
  const recorded = Object.keys(store.state.machines).length;
  const named = lookupOf(
    store.state.machines,
    booting().map(({ name }) => name),
  );
  const sweeps = await askClouds(ws, ws.cluster(store), { timeoutMs: isNeeded ? BOOT_MS : LIST_MS, named });
  if (sweeps === null) return;

  const fleet = mergeFleet(named === undefined ? store.state : withOnly(store.state, named.names), sweeps);
  await recordListed(store, fleet.machines);
  const coming = new Set(
    [
      ...fleet.machines.filter(({ status }) => status === 'new'),
      ...fleet.missing.filter((machine) => ws.listLags(machine.driver) && isStillToCome(machine, ws.ports.now())),
    ].map(({ name }) => name),
  );
  const awaited = booting().filter(({ name }) => wanted.has(name) && coming.has(name));
  for (const [name, known] of Map.groupBy(awaited, ({ driver }) => driver)) {
    const driver = await ws.driver(name);
    const wait = { driver, tag, known, names: known.map((one) => one.name), timeoutMs: BOOT_MS, signal: ws.signal };
    const outcomes = await ws.during('wait_active', 'waiting for machines to start', known.length, (report) =>
      awaitStatus({ ...wait, recorded, wanted: 'active', onSeen: (_seen, done, failed) => report({ done, failed }) }),
    );
    await recordListed(
      store,
      outcomes.flatMap((outcome) => (outcome.ok ? [outcome.value] : [])),
    );
  }
}

/** As {@link awaitBooting}, for an operation that does not hold the lock yet. */
export async function awaitMachinesUp(ws: Workspace, names: readonly string[]): Promise<void> {
  const { machines } = ws.cluster().state;
  if (names.some((name) => machines[name]?.status === 'new')) await ws.change((open) => awaitBooting(ws, open, names));
}
