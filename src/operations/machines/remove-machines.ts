/** Destroys machines, or forgets those that belt did not create, and removes their nodes from the swarm. */
import { cmd, BeltError, type Outcome, isBeltError } from '../../errors.ts';
import { clusterExists } from '../../state/cluster.ts';
import { readCurrent, writeCurrent } from '../../state/home.ts';
import type { MachineRecord } from '../../state/state.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { failed, done } from '../../machines/outcome.ts';
import type { Actions, Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { removeSteps } from '../../planning/swarm/leave-steps.ts';
import {
  dataRefusal,
  type DataVerdict,
  type Impact,
  judgeImpacts,
  refusedWarning,
} from '../../planning/volumes/guard.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { withHooks } from '../../workspace/hooks.ts';
import { nonDestroyingDrivers, machinesNamed, selectMachines, machinesToDestroy } from '../../workspace/machines.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { guardQuorum } from '../../workspace/quorum-guard.ts';
import { agentCache, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { noCluster, requireRemovedCluster } from '../../workspace/no-cluster.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { noteRemoval, refuseMistyped } from '../../workspace/mistyped-removal.ts';
import type { ClusterView, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { removeLostMachines } from '../deferred/remove-lost.ts';
import { clearHosts } from '../hosts/uninstall-hosts.ts';
import { drain } from '../tasks/drain.ts';
import { forgetNodes, rememberedNodes } from '../nodes/forget-nodes.ts';
import { stepsAround, type EvacuationOptions, warnAboutStoppedTasks } from '../tasks/evacuate.ts';
import type { Preview } from '../preview.ts';
import { type Inspection, inspectMachines, mayHoldData } from '../volumes/inspect.ts';
import { releaseHoldsOn } from '../volumes/restart-holds.ts';
import { withdrawIfPossible } from '../load-balancers/maintenance.ts';
import { guardForeignSwarm } from '../hosts/foreign-swarm.ts';
import { type Outage, nameOfDown } from '../../planning/machines/fleet.ts';
import { endWithPreview } from '../preview.ts';
import { releaseKeys } from '../hosts/release-keys.ts';
import { beforeRemovalIfReachable } from '../declaration/kind-hooks.ts';
import { afterNodesChangedIfLed } from '../lifecycle/nodes-changed.ts';
import { retireMachines } from '../lifecycle/retire.ts';
import { keepImages } from '../images/keep-images.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';

/** What `removeMachines` would do. Names that no machine has are left out. */
async function previewRemove(
  ws: WorkspaceView,
  names: readonly string[],
  options: EvacuationOptions,
): Promise<Preview> {
  if (!ws.cluster().exists) requireRemovedCluster(ws.home, ws.cluster());
  const { machines } = await selectMachines(ws, ws.cluster(), names);
  const present = machines.map(({ name }) => name);
  refuseTypos(ws, ws.cluster(), names, present);
  if (machines.length > 0) await machinesToDestroy(ws, ws.cluster(), names);
  if (machines.length > 0 && !options.keep) await guardForeignSwarm(ws, names, options);
  const { objections } = await assessRemoval(ws, machines);
  const refusal = options.force || ws.choice.allowDataLoss ? null : dataRefusal({ objections });
  const warnings = refusal === null ? objections.map(({ text }) => text) : [refusedWarning(refusal)];
  // Scripts read the plan of such a removal, so the refusal is a warning and keeps exit code 0.
  await guardQuorum(ws, ws.cluster(), present, 'rm', options.force).catch((error: unknown) => {
    if (!isBeltError(error, 'refused')) throw error;
    warnings.push(refusedWarning(error));
  });
  if (machines.length > 0 && (await ws.settings()).top.protected?.value === true)
    warnings.push(`Cluster ${ws.clusterName} is protected, so this removal would be refused`);
  return { steps: await planFor(ws, machines, options), warnings, refused: refusal !== null };
}

/** The data guard's verdict on removing machines. A host that is only forgotten keeps its data, but not its tasks. */
async function assessRemoval(ws: WorkspaceView, machines: readonly MachineRecord[]): Promise<DataVerdict & Inspection> {
  const names = machines.map(({ name }) => name);
  const destroyed = new Set(await destroyable(ws, machines));
  const inspection = await inspectMachines(ws, names);
  const impacts = new Map(names.map((name): [string, Impact] => [name, destroyed.has(name) ? 'destroyed' : 'emptied']));
  return { ...inspection, ...judgeImpacts(impacts, inspection.hosts, inspection.workload) };
}

/** Throws `refused` if removing the machines puts data at risk, unless `force`. */
async function guardData(
  ws: WorkspaceView,
  machines: readonly MachineRecord[],
  force: boolean,
): Promise<DataVerdict & Inspection> {
  const verdict = await assessRemoval(ws, machines);
  const refusal = force || ws.choice.allowDataLoss ? null : dataRefusal(verdict);
  if (refusal !== null) throw refusal;
  return verdict;
}

async function planFor(
  ws: WorkspaceView,
  machines: readonly MachineRecord[],
  options: EvacuationOptions,
): Promise<Step[]> {
  const cluster = ws.cluster();
  const names = machines.map(({ name }) => name);
  const destroyed = await destroyable(ws, machines);
  const gone = new Set(destroyed);
  const kept = names.filter((name) => !gone.has(name));
  const { nodes, survey } = await nodesAmong(ws, cluster, names);
  return removeSteps({ destroyed, kept, nodes }, survey, await stepsAround(ws, names, options));
}

/** The nodes among `names`, and the managers. Uses the cache only without quorum, as others may have added nodes. */
async function nodesAmong(ws: WorkspaceView, cluster: ClusterView, names: readonly string[]) {
  if (names.length === 0 || !cluster.exists || agentCache(cluster.files).managers.length === 0)
    return { nodes: [], survey: { voters: [], reachable: [], leader: null } };
  return withSwarm(ws, cluster, async (swarm) => {
    const survey = await swarm.census();
    if (survey.leader === null) return { nodes: rememberedNodes(cluster, names), survey };
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    return { nodes: nodes.map(({ name }) => name).filter((name) => names.includes(name)), survey };
  });
}

/** Removes machines after confirmation. Throws `refused` if quorum would be lost without `force`, or `protected`. */
export async function removeMachines(
  ws: Workspace,
  names: readonly string[],
  options: EvacuationOptions,
): Promise<Outcome[]> {
  const lost = await removeLostMachines(ws, names, options);
  if (lost !== null) return lost;
  if (ws.choice.dryRun) endWithPreview(ws, await previewRemove(ws, names, options));

  const { present, outage } = await confirmPlan(ws, () => checkRemoval(ws, names, options));
  const exists = present.length > 0 && clusterExists(ws.home, ws.clusterName);
  if (exists) noteRemoval(ws, 'machine', present);
  const action = () => withLease(ws, (leased) => remove(leased, present, options), { allowWithoutQuorum: true });
  const gone = exists ? await withHooks(ws, { rm: present }, action, (all) => outcomeError(all, 'removed')) : [];
  const outcomes = new Map(gone.map((one) => [one.name, one]));

  const absent = names.filter((name) => !outcomes.has(name));
  // An interrupted run may have destroyed these machines and left their nodes.
  const orphaned = outage === undefined && ws.cluster().exists ? rememberedNodes(ws.cluster(), absent) : [];
  if (orphaned.length > 0) await withLease(ws, (leased) => forgetNodes(leased, orphaned), { allowWithoutQuorum: true });
  if (orphaned.length > 0) forgetLocally(ws, orphaned);
  return names.map((name) => outcomes.get(name) ?? absentOutcome(name, outage));
}

function absentOutcome(name: string, outage: Outage | undefined): Outcome {
  if (outage === undefined) return done(name, 'already gone');
  const message = `Cannot confirm that the machine is gone, because ${nameOfDown(outage)} is unreachable`;
  return failed(name, new BeltError('driver_unavailable', message, { machine: name, hint: cmd`belt ls` }));
}

/** Runs the guards, and returns the question. It has only names and IDs, to avoid holding thousands of records. */
async function checkRemoval(
  ws: Workspace,
  names: readonly string[],
  options: EvacuationOptions,
): Promise<Confirmation & { readonly present: string[]; readonly outage: Outage | undefined }> {
  const cluster = ws.cluster();
  if (!cluster.exists) {
    requireRemovedCluster(ws.home, cluster);
    ws.tell('no_cluster', noCluster(cluster).message);
  }

  const { machines, outage } = await selectMachines(ws, cluster, names);
  const present = machines.map(({ name }) => name);
  refuseTypos(ws, cluster, names, present);
  if (present.length === 0) return { present, outage, question: null, acts: [] };

  const acts = (await machinesToDestroy(ws, cluster, present)).map(destroyMachine);
  await refuseProtected(ws, `${compressNames(present)} ${present.length === 1 ? 'is' : 'are'}`);
  if (!options.keep) await guardForeignSwarm(ws, present, options);
  await guardQuorum(ws, cluster, present, 'rm', options.force);
  const destroyed = await destroyable(ws, machines);
  const message = `${describeRemoval(machines, destroyed)} of cluster ${cluster.name}?`;
  const verdict = await guardData(ws, machines, options.force);
  for (const { text } of verdict.objections) ws.tell('work_ends', text);
  if (!options.drain) await warnAboutStoppedTasks(ws, verdict, { containers: true });

  const terms = verdict.objections.map(({ node }) => node).join();
  return { present, outage, acts, terms, question: { code: 'destroy', message, default: false } };
}

/** Returns the names of the machines that are destroyed rather than only forgotten. */
async function destroyable(ws: WorkspaceView, machines: readonly MachineRecord[]): Promise<string[]> {
  const kept = await nonDestroyingDrivers(ws, machines);
  return machines.filter(({ driver }) => !kept.has(driver)).map(({ name }) => name);
}

/** Throws for a likely typo, `all` or an ID, because the intended machine would keep running. */
function refuseTypos(
  ws: WorkspaceView,
  cluster: ClusterView,
  names: readonly string[],
  present: readonly string[],
): void {
  const known = Object.keys(cluster.state.machines);
  const existing = new Set(present);
  const absent = names.filter((name) => !existing.has(name));
  if (absent.includes('all') && known.length > 0)
    throw new BeltError('unknown_machine', `'all' is not a machine of cluster ${cluster.name}. Nothing was changed.`);

  const byId = new Map(Object.values(cluster.state.machines).map(({ id, name }) => [id, name]));
  for (const id of absent)
    if (byId.has(id))
      throw new BeltError(
        'usage',
        `${id} is the ID of machine ${byId.get(id)}. Specify its name. Nothing was changed.`,
        { hint: cmd`belt ls` },
      );

  refuseMistyped(ws, 'machine', { absent, existing: known, hint: cmd`belt ls` });
}

/** Describes the removal for the prompt. Machines that a driver did not create are only forgotten, not destroyed. */
function describeRemoval(machines: readonly MachineRecord[], destroyed: readonly string[]): string {
  const describeGroup = (group: readonly MachineRecord[]): string =>
    `${group.length === 1 ? 'machine' : `${group.length} machines`} ${compressNames(group.map(({ name }) => name))}`;
  const gone = new Set(destroyed);
  const hosts = machines.filter(({ name }) => !gone.has(name));
  const provisioned = machines.filter(({ name }) => gone.has(name));
  const summary = [
    ...(provisioned.length > 0 ? [`destroy ${describeGroup(provisioned)}`] : []),
    ...(hosts.length > 0 ? [`forget ${describeGroup(hosts)} (left running)`] : []),
  ].join(' and ');
  return summary.charAt(0).toUpperCase() + summary.slice(1);
}

async function remove(ws: Workspace, names: readonly string[], options: EvacuationOptions): Promise<Outcome[]> {
  const outcomes = new Map<string, Outcome>();
  const hadEngines = mayHoldData(ws.cluster(), names);
  const hadNodes = hadEngines || rememberedNodes(ws.cluster(), names).length > 0;
  const removeBatch = async (on: readonly string[]): Promise<void> => {
    // Recheck quorum for all machines before the first removal. Other operators may have removed managers since the
    // prompt.
    const guarded = outcomes.size === 0 && !options.force ? names : [];
    for (const one of await destroy(ws, on, guarded, options)) outcomes.set(one.name, one);
  };
  const { machines } = await selectMachines(ws, ws.cluster(), names);
  // The lease has refreshed the inventory, so a name may now stand for another machine.
  ws.grants.require(machines.map(destroyMachine));
  if (hadEngines) await keepImages(ws, names, options);
  const collectLogs = async (): Promise<void> => {
    if (hadEngines) await beforeRemovalIfReachable(ws);
  };
  const actions: Actions = {
    drain: async ({ on }) => void (await drain(ws, on)),
    clear: async ({ on }) => {
      await collectLogs();
      await withSwarmAccess(ws, (access, open) => clearHosts(ws, access, open, on));
    },
    destroy: async ({ on }) => {
      await collectLogs();
      // Data may have been written during the prompt, or by a task that the drain stopped.
      const leaving = new Set(options.force ? [] : on);
      await guardData(
        ws,
        machines.filter(({ name }) => leaving.has(name)),
        false,
      );
      await withdrawIfPossible(ws, on);
      await removeBatch(on);
    },
    forget: async ({ on }) => {
      // Hosts still have machine records. Destroyed machines only have their nodes left.
      const hosts = on.filter((name) => !outcomes.has(name));
      await releaseKeys(ws, hosts);
      if (hosts.length > 0) await removeBatch(hosts);
      await forgetNodes(
        ws,
        on.filter((name) => outcomes.get(name)?.ok === true),
      );
    },
  };
  await runPlan(ws, { steps: await planFor(ws, machines, options), actions, managers: null });
  forgetLocally(
    ws,
    [...outcomes.values()].flatMap(({ ok, name }) => (ok ? [name] : [])),
  );
  if (hadEngines) await releaseHoldsOn(ws, names);
  if (hadNodes) await afterNodesChangedIfLed(ws, names);
  return [...outcomes.values()];
}

/** Removes the machines from the local agent cache and from the active machine selection. */
function forgetLocally(ws: WorkspaceView, gone: readonly string[]): void {
  agentCache(ws.cluster().files).forgetDestroyed(gone);
  const current = readCurrent(ws.home);
  const { [ws.clusterName]: active, ...rest } = current.active;
  if (active !== undefined && gone.includes(active)) writeCurrent(ws.home, { ...current, active: rest });
}

/** Destroys machines or forgets hosts under the cluster lock. Throws `refused` if quorum is at risk. */
function destroy(
  ws: Workspace,
  names: readonly string[],
  guarded: readonly string[],
  options: EvacuationOptions,
): Promise<Outcome[]> {
  return ws.change(async ({ store }) => {
    const cluster = ws.cluster(store);
    const machines = await machinesNamed(ws, cluster, names);
    if (guarded.length > 0) await guardQuorum(ws, cluster, guarded, 'rm', false);
    const outcomes = await ws.during('remove', 'removing machines', machines.length, () =>
      retireMachines(ws, store, machines, options.force ? 'always-defer' : 'defer'),
    );
    const alreadyGone = outcomes.filter((one) => one.ok && one.note === 'already gone').map(({ name }) => name);
    if (alreadyGone.length > 0)
      ws.tell(
        'machines_unfound',
        `${compressNames(alreadyGone)} not found in the cloud. A machine that was created with another account, project or HOME is still running there.`,
      );
    return outcomes;
  });
}
