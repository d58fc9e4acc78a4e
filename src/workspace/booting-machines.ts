/** Keeps the records of new machines current. A cloud assigns addresses after the create call has returned. */
import { within } from '../concurrency/clock.ts';
import { isBeltError } from '../errors.ts';
import type { ClusterState } from '../state/state.ts';
import type { StateStore } from '../state/store.ts';
import { type Machine, machineKey } from '../machines/machine.ts';
import { awaitStatus } from '../provision/await-status.ts';
import { record } from '../provision/create.ts';
import { isStillToCome } from '../provision/create-plan.ts';
import type { MachineFleet } from '../provision/fleet.ts';
import { currentFleet } from './machines.ts';
import type { LockedCluster, Workspace, WorkspaceView } from './workspace.ts';

/** A cloud that is down must not delay work on the swarm by more than this, ms. */
const LIST_MS = 5_000;
const BOOT_MS = 600_000;

/** The listed machines that have finished booting, or changed address, since they were recorded. */
export function outdatedRecords(listed: readonly Machine[], { machines }: Readonly<ClusterState>): Machine[] {
  return listed.filter((machine) => {
    const known = machines[machine.name];
    if (known === undefined || machineKey(known) !== machineKey(machine) || machine.status === 'unknown') return false;
    const hasMoved = machine.status === 'active' && machine.publicIpv4 !== known.publicIpv4;
    return hasMoved || (known.status === 'new' && machine.status !== 'new');
  });
}

/** Stores the {@link outdatedRecords} among `listed`. */
export async function updateRecords(store: StateStore, listed: readonly Machine[]): Promise<void> {
  const outdated = outdatedRecords(listed, store.state);
  if (outdated.length > 0)
    await store.change((state) => {
      for (const machine of outdated) record(state, machine);
    });
}

/** Refreshes booting machines and waits for those in `names`. One that stays down fails later, where it is needed. */
export async function awaitBooting(ws: WorkspaceView, open: LockedCluster, names: readonly string[]): Promise<void> {
  const { store, tag } = open;
  const booting = (): Machine[] => Object.values(store.state.machines).filter(({ status }) => status === 'new');
  const wanted = new Set(names);
  if (booting().length === 0) return;
  const isNeeded = booting().some(({ name }) => wanted.has(name));
  const fleet = await listIfPossible(ws, store, isNeeded ? ws.signal : within(LIST_MS, ws.signal));
  if (fleet === null) return;
  await updateRecords(store, fleet.machines);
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
      awaitStatus({ ...wait, wanted: 'active', onSeen: (_seen, done, failed) => report({ done, failed }) }),
    );
    await updateRecords(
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

async function listIfPossible(ws: WorkspaceView, store: StateStore, signal: AbortSignal): Promise<MachineFleet | null> {
  try {
    return await currentFleet(ws, ws.cluster(store), signal);
  } catch (error) {
    if (ws.signal.aborted || !(isBeltError(error) || signal.aborted)) throw error;
    return null;
  }
}
