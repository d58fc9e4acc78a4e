/** Removes a cluster: its machines, their cloud resources, and then its local state, including keys and CA. */
import { BeltError, failureIn, cmd, NO_SWARM } from '../../errors.ts';
import { lostMachines, mayBeBilled } from '../../planning/machines/deferred.ts';
import { openCluster, viewCluster } from '../../state/cluster.ts';
import { clusterFolder, listClusters } from '../../state/home.ts';
import type { ClusterState } from '../../state/state.ts';
import type { StateStore } from '../../state/store.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import { LIST_LAG_MS, unseenMachines } from '../../provision/create-plan.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { recordedRegions } from '../../provision/searched-regions.ts';
import { type MachineFleet, isDown, nameOfDown, type Outage } from '../../planning/machines/fleet.ts';
import type { Snapshot } from '../../provision/snapshots.ts';
import { compressNames } from '../../range/compress.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { readDeferred } from '../../workspace/deferred-work.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { nonDestroyingDrivers } from '../../workspace/machines.ts';
import { currentFleet } from '../../workspace/inventory/clouds.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { ClusterView, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { clearExistingHosts } from '../hosts/uninstall-hosts.ts';
import { removeContext } from '../docker/docker-context.ts';
import { removeUnusedParts } from '../doctor/doctor.ts';
import { describeBackups, keepBackups, keepKeys } from './keep-backups.ts';
import { snapshotRanges, snapshotsOn } from '../orders/snapshots.ts';
import { mayHoldData } from '../volumes/inspect.ts';
import { forgetCluster, reportMissingCluster } from './forget-cluster.ts';
import { guardClusterData } from './guard-cluster-data.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { type DissolveChoice, guardForeignSwarm } from '../hosts/foreign-swarm.ts';
import { isSameMachine } from '../../machines/identity.ts';
import { refreshBeforeCommand } from '../../workspace/inventory/refresh.ts';
import { KINDS } from '../resources/kinds.ts';
import type { CloudResource, DataResource } from '../declaration/resource-kind.ts';
import { counted } from '../../range/counted.ts';
import { releaseKeys } from '../hosts/release-keys.ts';
import { beforeRemoval, readLastingKeys } from '../declaration/kind-hooks.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { preparedAmong } from '../../provision/prepared-images.ts';
import { deleteSnapshot, destroyMachine } from '../../planning/steps/grants.ts';
import { refuseOtherAccount } from '../../workspace/other-account.ts';
import { hasStore } from '../../workspace/write-keys.ts';

export interface RemoveClusterOptions extends DissolveChoice {
  /** Implies the next two options and `--allow-data-loss`, and ignores every failure to list or remove a cloud resource. */
  readonly force: boolean;
  /** Leave behind what the cluster has in clouds or regions that are unreachable. */
  readonly ignoreUnreachable?: boolean | undefined;
  /** Leave behind the machines that an unfinished create may still produce. */
  readonly ignorePending?: boolean | undefined;
  /** What happens to snapshots. If unspecified, existing snapshots block the removal. */
  readonly snapshots?: 'keep' | 'remove' | undefined;
  /** What happens to the cloud disks. Default: keep. */
  readonly disks?: 'keep' | 'remove' | undefined;
  /** What happens to the local backups and their key. Default: keep. */
  readonly backups?: 'keep' | 'remove' | undefined;
}

/** The resources found before the confirmation prompt. */
interface ClusterResources {
  readonly cluster: ClusterView;
  readonly machines: readonly Machine[];
  readonly drivers: ReadonlySet<string>;
  readonly unreachable: MachineFleet['down'];
  readonly existingSnapshots: readonly Snapshot[];
  readonly resources: readonly CloudResource[];
  readonly withData: readonly DataResource[];
}

/**
 * Removes the cluster after confirmation, and returns its machines' names (null if it does not exist). Throws `refused`
 * if something would be orphaned, `protected` if declined, and `partly` if something remains.
 */
export async function removeCluster(ws: Workspace, options: RemoveClusterOptions): Promise<string[] | null> {
  await refreshBeforeCommand(ws, 'shared');
  return withLease(ws, (leased) => remove(withLostMachines(leased), options), {
    allowWithoutQuorum: true,
    outlastsManagers: true,
  });
}

/** Lost machines are billed too, even in a cloud that the cluster has left. */
function withLostMachines(ws: Workspace): Workspace {
  const lost = lostMachines(readDeferred(ws)).filter(({ state }) => state !== 'removed');
  if (lost.length === 0) return ws;
  return ws.with({ listsLost: true, drivers: [...new Set(lost.map(({ machine }) => machine.driver))] });
}

async function remove(ws: Workspace, options: RemoveClusterOptions): Promise<string[] | null> {
  const name = ws.clusterName;
  clusterFolder(ws.home, name);
  if (!listClusters(ws.home).includes(name)) return reportMissingCluster(ws, name);
  viewCluster(ws.home, name);
  const { found } = await confirmPlan(ws, () => planRemoval(ws, options));

  const names = found.machines.map((machine) => machine.name);
  const { backups = 'keep' } = options;
  await withHooks(ws, { rm: names }, async () => {
    if (mayHoldData(found.cluster, names)) await prepareSwarm(ws, found.cluster, { keepsKeys: backups === 'keep' });
    await clearExistingHosts(ws, names);
    await releaseKeys(ws, names);
    const { store, close } = openCluster(ws.home, name, ws.command, ws.ports.now());
    try {
      await destroyAll(ws, store, found, options);
      removeContext(ws, { cluster: name, clusterId: store.state.cluster.id });
      if (hasStore(ws)) await closeStore(ws, options);
      if (backups === 'keep') keepBackups(ws, found.cluster);
      forgetCluster(ws, name);
    } finally {
      close();
    }
  });
  return names;
}

async function closeStore(ws: Workspace, { force }: RemoveClusterOptions): Promise<void> {
  const failure = await (await ws.ports.keyStore?.())?.closeStore(ws).catch(failureIn);
  if (failure === undefined) return;

  const message = `The machines are removed. ${failure.message}`;
  if (!force)
    throw new BeltError(failure.code, message, {
      cause: failure,
      hint: {
        commands: [cmd`belt cluster rm ${ws.clusterName}`],
        text: 'Run that here when the store is back, or add --force.',
      },
    });
  ws.tell(
    'left_behind',
    `${message}. Checkouts will report a lost cluster. When the store is back, run belt doctor --adopt and then belt destroy in one of them.`,
  );
}

/** Runs the guards, and builds the question. Ends a dry run. */
async function planRemoval(
  ws: Workspace,
  options: RemoveClusterOptions,
): Promise<Confirmation & { readonly found: ClusterResources }> {
  const name = ws.clusterName;
  await refuseProtected(ws, 'it is');
  const found = await findResources(ws, options);
  const { cluster, machines, resources, withData, existingSnapshots, unreachable } = found;
  // No quorum check is needed, because no node remains and the prompt says that everything is removed.
  await guardForeignSwarm(
    ws,
    machines.map((machine) => machine.name),
    options,
  );

  const effects = [
    await guardClusterData(ws, machines, options),
    describeDataResources(withData, options),
    unreachable.length === 0
      ? ''
      : `Whatever the cluster has on ${unreachable.map(nameOfDown).join(', ')} is left behind and billed. `,
  ].join('');
  const backups = describeBackups(ws, cluster, options.backups ?? 'keep');
  if (ws.choice.dryRun && effects + backups !== '') ws.tell('work_ends', (effects + backups).trim());
  // With --yes, nobody sees the question.
  else if (ws.listener.confirmsInAdvance && effects !== '') ws.tell('work_ends', effects.trim());
  const hosts = await nonDestroyingDrivers(ws, machines);
  const named = (isHost: boolean): string[] =>
    machines.filter(({ driver }) => hosts.has(driver) === isHost).map((one) => one.name);
  endDryRun(ws, [
    ...stepOn('clear', named(true), 'uninstall belt'),
    ...stepOn('destroy', named(false), 'destroy the machines and their data'),
    ...stepOn('prune', [name], `remove ${describeResources(resources)}its cloud resources, its CA and keys`),
  ]);

  const acts = machines.map(destroyMachine);
  if (options.snapshots === 'remove') acts.push(...existingSnapshots.map(deleteSnapshot));
  if (options.disks === 'remove') acts.push(...withData.map(({ act }) => act));

  const count = machines.length === 1 ? 'its machine' : `its ${machines.length} machines`;
  const message = `${effects}${backups}Remove cluster ${name} with ${count}, ${describeResources(resources)}its CA and keys?`;
  return { found, acts, question: { code: 'destroy', message, default: false }, terms: message };
}

function describeResources(resources: readonly CloudResource[]): string {
  return [...Map.groupBy(resources, ({ kind }) => kind)]
    .map(([kind, { length }]) => `its ${length === 1 ? kind : counted(length, kind)}, `)
    .join('');
}

function describeDataResources(resources: readonly DataResource[], { disks }: RemoveClusterOptions): string {
  if (resources.length === 0) return '';
  const list = listSome(resources.map(({ kind, name, details }) => `${kind} ${name} (${details})`));
  if (disks === 'remove') return `These are deleted with their data: ${list}. `;
  return `These are kept and billed, unless you pass --disks remove: ${list}. `;
}

/** Runs after the machines are gone, because they have the disks attached. */
async function settleDataResources(
  ws: WorkspaceView,
  resources: readonly DataResource[],
  disks: RemoveClusterOptions['disks'],
): Promise<void> {
  for (const { kind, name, id, region, details, remove } of resources)
    if (disks === 'remove') await ws.during('remove', `removing ${kind} ${name}`, null, remove);
    else
      ws.tell(
        'left_behind',
        `Kept ${kind} ${id} in ${region} (${details}). The cloud bills it until you delete it there.`,
      );
}

/** With `mayFail`, a failure is only a warning. */
async function attempt(
  ws: WorkspaceView,
  mayFail: boolean,
  description: string,
  action: () => Promise<unknown>,
): Promise<void> {
  try {
    await action();
  } catch (error) {
    if (!mayFail) throw error;
    ws.tell('left_behind', `Failed to ${description}: ${failureIn(error).message}`);
  }
}

/** Whether an outage may hide machines of the cluster. A cloud has many regions that the cluster never used. */
function mayHideMachines(ws: Workspace, { driver, region, error }: Outage): boolean {
  if (region === null || error.code !== 'driver_unavailable') return true;
  const lost = lostMachines(readDeferred(ws)).filter(mayBeBilled);
  return recordedRegions(driver, ws.cluster().state, lost).includes(region);
}

async function findResources(ws: Workspace, options: RemoveClusterOptions): Promise<ClusterResources> {
  const { force, snapshots, ignoreUnreachable, ignorePending } = options;
  const cluster = ws.cluster();
  const fleet = await currentFleet(ws, cluster);
  const blocking = fleet.down.filter((outage) => mayHideMachines(ws, outage));
  if (blocking.length > 0 && !force && !ignoreUnreachable)
    throw new BeltError(
      'refused',
      `Cannot reach ${blocking.map(nameOfDown).join(', ')}, so its machines would be orphaned`,
      {
        hint: 'Retry later. To leave them running and billed, and delete the keys to them, pass --ignore-unreachable.',
      },
    );
  if (!force && !ignorePending) refuseUnlisted(ws, cluster.state, fleet);
  if (!force) await refuseOtherAccount(ws, fleet, driversInPlay(cluster.state));
  if (!force) refuseMissing(fleet);
  const machines = reachable(fleet);
  const drivers = new Set([
    ...driversInPlay(cluster.state),
    ...(ws.choice.drivers ?? []),
    ...machines.map(({ driver }) => driver),
    (await ws.settings()).driver,
  ]);
  const mayFail = (driver: string): boolean => force || isPartlyDown(blocking, driver);

  const existingSnapshots: Snapshot[] = [];
  for (const driver of drivers)
    await attempt(ws, mayFail(driver), `list the snapshots on ${driver}`, async () => {
      // The prepared images of `belt apply` are removed with the other resources.
      const all = await snapshotsOn(ws, cluster, new Set([driver]));
      existingSnapshots.push(...all.filter((one) => !preparedAmong([one])[0]?.isManaged));
    });
  if (existingSnapshots.length > 0 && snapshots === undefined && !force)
    throw remainingSnapshotsError(cluster.name, existingSnapshots);

  const resources: CloudResource[] = [];
  const withData: DataResource[] = [];
  for (const { name, removal } of KINDS)
    for (const driver of drivers)
      await attempt(ws, mayFail(driver), `list the ${name} on ${driver}`, async () => {
        resources.push(...((await removal?.all(ws, cluster, driver)) ?? []));
        withData.push(...((await removal?.withData?.(ws, cluster, driver)) ?? []));
      });
  return { cluster, machines, drivers, unreachable: fleet.down, existingSnapshots, resources, withData };
}

const isPartlyDown = (down: MachineFleet['down'], driver: string): boolean => down.some((one) => one.driver === driver);

async function destroyAll(
  ws: WorkspaceView,
  store: StateStore,
  { cluster, machines, drivers, unreachable, existingSnapshots, resources, withData }: ClusterResources,
  { force, snapshots, disks, ignorePending }: RemoveClusterOptions,
): Promise<void> {
  // The confirmation does not cover machines created since the prompt, and orphaned ones would be billed forever.
  const fleet = await currentFleet(ws, ws.cluster(store));
  if (!force && !ignorePending) refuseUnlisted(ws, store.state, fleet);
  const added = reachable(fleet).filter((listed) => !machines.some((one) => isSameMachine(one, listed)));
  if (added.length > 0)
    throw new BeltError(
      'refused',
      `Cluster ${cluster.name} gained new machines after the confirmation: ${compressNames(added.map(({ name }) => name))}. Nothing was removed.`,
      { hint: { rerun: true, text: 'Rerun the command to confirm all of them.' } },
    );
  const removeResources = async (selected: readonly CloudResource[]): Promise<void> => {
    for (const { kind, name, region, remove } of selected) {
      const what = `${kind} ${name} in ${region}`;
      await attempt(ws, force, `remove ${what}`, () => ws.during('remove', `removing ${what}`, null, remove));
    }
  };
  // Before the machines, because a balancer keeps their network and firewall in use.
  await removeResources(resources.filter(({ isUsedByMachines }) => !isUsedByMachines));
  const outcomes = await ws.during('remove', 'removing machines', machines.length, () =>
    destroyMachines(store, machines, ws),
  );
  for (const one of outcomes)
    if (one.ok && (one.note ?? 'already gone') !== 'already gone') ws.tell('left_behind', `${one.name}: ${one.note}`);
  if (outcomes.every(({ ok }) => ok)) {
    await settleDataResources(ws, withData, disks);
    await removeResources(resources.filter(({ isUsedByMachines }) => isUsedByMachines));
  }
  const failure = outcomeError(outcomes, 'removed');
  if (failure !== null) throw failure;

  // An unreachable cloud must not keep the resources of the others.
  for (const [isUnreachable, some] of Map.groupBy(drivers, (driver) => isPartlyDown(unreachable, driver))) {
    const error = await removeUnusedResources(ws, cluster, some);
    if (error !== null && !force && !isUnreachable) throw error;
    if (error !== null) ws.tell('left_behind', `Some resources were not removed: ${error.message}`);
  }
  const declared = lostMachines(readDeferred(ws))
    .filter(mayBeBilled)
    .map(({ machine }) => machine);
  const lost = [...fleet.machines, ...declared].filter((machine) => isDown(fleet.down, machine));
  if (lost.length > 0) {
    const names = lost.map(({ name, driver, region, id }) => `${name} (${driver}, ${region}, ${id})`).join(', ');
    ws.tell(
      'left_behind',
      `These machines were not removed because their cloud is unreachable. Remove them manually: ${names}`,
    );
  }
  await settleSnapshots(ws, cluster, existingSnapshots, snapshots === 'remove');
}

/** Builds the error for remaining snapshots, which belt cannot list or remove once the cluster is gone. */
function remainingSnapshotsError(cluster: string, existingSnapshots: readonly Snapshot[]): BeltError {
  return new BeltError(
    'refused',
    `Cluster ${cluster} has ${existingSnapshots.length === 1 ? 'a snapshot' : `${existingSnapshots.length} snapshots`} that belt cannot list once the cluster is removed: ${snapshotRanges(existingSnapshots)}. Nothing was removed.`,
    {
      hint: {
        commands: [cmd`belt --cluster ${cluster} snapshot ls`],
        text: 'Specify --snapshots keep or --snapshots remove.',
      },
    },
  );
}

/** Removes the snapshots, or prints the cloud ids of those that are kept. Throws if a removal fails. */
async function settleSnapshots(
  ws: WorkspaceView,
  cluster: ClusterView,
  existingSnapshots: readonly Snapshot[],
  remove: boolean,
): Promise<void> {
  if (existingSnapshots.length === 0) return;
  if (!remove) {
    const ids = existingSnapshots.map((one) => `${machineKey(one)} (${one.name})`).join(', ');
    return ws.tell(
      'snapshots_stay',
      `Kept ${existingSnapshots.length === 1 ? '1 snapshot' : `${existingSnapshots.length} snapshots`}, which the cloud continues to bill: ${ids}`,
    );
  }
  for (const [driver, group] of Map.groupBy(existingSnapshots, (one) => one.driver)) {
    const snapshots = await ws.beside(driver, 'snapshots');
    const error = outcomeError((await snapshots?.remove(cluster.tag, group, ws.signal)) ?? [], 'removed', 'snapshots');
    if (error !== null) throw error;
  }
}

/** Throws `refused` if a create that just failed may have unlisted machines, which would be orphaned. */
function refuseUnlisted(
  ws: WorkspaceView,
  { orders }: Readonly<ClusterState>,
  { machines, doubles }: MachineFleet,
): void {
  const pendingOrders = Object.values(orders).filter(({ driver }) => ws.listLags(driver));
  const unlisted = unseenMachines(
    pendingOrders,
    new Set([...machines, ...doubles].map(({ name }) => name)),
    ws.ports.now(),
  );
  if (unlisted.length === 0) return;
  throw new BeltError(
    'refused',
    `A create that started less than ${LIST_LAG_MS / 60_000} minutes ago did not finish, so ${compressNames(unlisted)} may still appear. Nothing was removed.`,
    {
      hint: {
        commands: [cmd`belt doctor`],
        text: 'Rerun that create to adopt its machines, or wait until that time has passed. To leave any that appear running and billed, pass --ignore-pending.',
      },
    },
  );
}

/** Removes networks, keys and other resources while they can still be found. Returns the failure, or null. */
async function removeUnusedResources(
  ws: WorkspaceView,
  cluster: ClusterView,
  drivers: Iterable<string>,
): Promise<BeltError | null> {
  try {
    return outcomeError(await removeUnusedParts(ws, cluster, [...drivers]), 'removed', 'resources');
  } catch (error) {
    return failureIn(error);
  }
}

/** Returns all machines in reachable clouds, including duplicates. */
function reachable({ machines, doubles, down }: MachineFleet): Machine[] {
  return [...machines.filter((machine) => !isDown(down, machine)), ...doubles];
}

/** Refuses to orphan unlisted machines. They may be deleted, or be billed forever where this account cannot see. */
function refuseMissing({ missing }: MachineFleet): void {
  if (missing.length === 0) return;
  const drivers = [...new Set(missing.map(({ driver }) => driver))].join(', ');
  throw new BeltError(
    'refused',
    `${compressNames(missing.map(({ name }) => name))} not found on ${drivers}. The machines were either deleted, or are still running under another account, project or HOME.`,
    {
      hint: {
        commands: [cmd`belt doctor`, cmd`belt doctor --adopt`],
        text: 'If you are sure that they were deleted, belt doctor --adopt drops their records.',
      },
    },
  );
}

/** Runs the kinds' last tasks, and saves the keys that only the managers have. The swarm may be unreachable. */
async function prepareSwarm(
  ws: Workspace,
  cluster: ClusterView,
  { keepsKeys }: { readonly keepsKeys: boolean },
): Promise<void> {
  const keys = await withSwarm(ws, ws.cluster(), async (swarm) => {
    await beforeRemoval(ws, swarm);
    return readLastingKeys(ws, swarm);
  }).catch(failureIn);
  if (!keepsKeys) return;

  if (!(keys instanceof BeltError)) keepKeys(ws, cluster, keys);
  else if (keys.reason !== NO_SWARM)
    ws.tell('left_behind', `If this cluster stores logs, their key was not saved: ${keys.message}`);
}
