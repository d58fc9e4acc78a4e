/** Reads what the plan of a cluster restore depends on: the clouds, the machines and the witnesses. It changes nothing. */
import { monotonicMs } from '../../../concurrency/clock.ts';
import { eachOf } from '../../../concurrency/fan-out.ts';
import { BeltError, cmd, failureIn, isBeltError, STILL_RUNNING, UNVERIFIED_PEER } from '../../../errors.ts';
import { generationOf } from '../../../machines/generation.ts';
import { compressNames } from '../../../range/compress.ts';
import type { ClusterRestore } from '../../../schemas/restores.ts';
import type { FullBackup } from '../../../swarm/recovery/backup-archive.ts';
import type { Machine } from '../../../machines/machine.ts';
import type { MissingVolumes } from '../../../planning/recovery/missing-volumes.ts';
import { formerManagers } from '../../../planning/recovery/recreate-plan.ts';
import {
  type MachinePlan,
  type ObservedMachines,
  placeOf,
  planMachines,
} from '../../../planning/recovery/restore-machines.ts';
import type { ObservedRestore } from '../../../planning/recovery/restore-plan.ts';
import { NO_RESTORES, restoreRefusal, unfinishedRestores } from '../../../planning/recovery/unfinished.ts';
import { readRestoreFile } from '../../../state/restore-file.ts';
import type { SwarmAccess } from '../../../swarm/client/access.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readFacts } from '../../../swarm/engines/read-engines.ts';
import { readRestores } from '../../../swarm/records/restores.ts';
import { findTakenOver, needSameRestore } from '../../../swarm/recovery/restore.ts';
import { awaitMachinesUp } from '../../../workspace/booting-machines.ts';
import { refreshInventory } from '../../../workspace/inventory/refresh.ts';
import { requireMachines } from '../../../workspace/machines.ts';
import { withSwarm, withSwarmAccess } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { readRestoreMarker } from '../../backup-store/restore-marker.ts';
import { findUpward } from '../../declaration/declared.ts';
import { describeRecreation, planRecreation, type Recreation } from '../recreate-machines.ts';
import {
  alreadyRecreated,
  describeRelocation,
  planRelocation,
  type RegionMove,
  successorsOf,
} from '../relocate-machines.ts';
import { savedRecords } from '../../resources/copied-records.ts';
import { askWitnesses } from '../ask-witnesses.ts';
import { describeAddresses } from '../follow-relocation.ts';
import { checkOperatorAccess } from '../operator-access.ts';
import type { RestoreRequest } from './request.ts';
import type { OntoPlan } from './plan-onto.ts';
import { ANSWER_MS } from '../../../workspace/silence-watch.ts';
import { isStillValid, type Probe, probeMachines } from '../probe-machines.ts';
import { observeDisks } from '../../backup/data/restore-disks.ts';
import type { RestoreSource } from './source.ts';
import { findStatelessManagers, withoutManagers } from '../../../swarm/recovery/stateless-managers.ts';
import { savedGroups } from '../restore-groups.ts';
import type { MachineFleet } from '../../../planning/machines/fleet.ts';
import type { Succession } from '../../../planning/lifecycle/succession.ts';
import { planRestoreFence, refuseRunningSuccessors } from './fence-restore.ts';

export interface Observation extends ObservedRestore {
  readonly recreation: Recreation | null;
  readonly fleet: MachineFleet | null;
  /** Every machine that the clouds list or the folder has recorded. */
  readonly listed: readonly Machine[];
  /** The machines to create and their price, as a phrase. Null if there are none. */
  readonly order: string | null;
  /** The plan's sentences about a relocation and about `allow_from`. */
  readonly notes: readonly string[];
  readonly missingVolumes: MissingVolumes;
  readonly succession: Succession;
}

/** What does not depend on the machines. */
export type Surroundings = Pick<ObservedRestore, 'disks' | 'hasClusterFile'>;

export async function observeSurroundings(ws: Workspace, source: RestoreSource): Promise<Surroundings> {
  const hasData = source.copies.length + source.disks.length > 0;
  const disks = await observeDisks(ws, hasData ? source.backup.machines : [], source.disks);
  return { disks, hasClusterFile: findUpward(ws.ports.cwd) !== null };
}

/**
 * `probing` is a probe that began earlier. Throws `unknown_machine`, and `refused` if the swarm is still running or the
 * machines cannot take the backup.
 */
export async function observeRestore(
  ws: Workspace,
  { source, request, surroundings }: { source: RestoreSource; request: RestoreRequest; surroundings: Surroundings },
  probing: Promise<Probe | null> | null = null,
): Promise<Observation> {
  const { backup: saved, full } = source;
  const usesFormer = request.create === false && request.managers.length === 0;
  const named = usesFormer ? formerManagers(saved.agents.nodes).map(({ name }) => name) : request.managers;

  // A colleague may have replaced every manager that this directory knows.
  const { fleet } = await refreshInventory(ws, 'verified');
  await awaitMachinesUp(ws, named);
  const isSized = typeof request.create === 'string' || request.workers !== undefined;
  const groups = full === null || isSized ? {} : (await savedGroups(full.setup)).groups;
  const move = await planRestoreMove(ws, source, request);
  const relocation = move && { ...move, groups };
  const recreation =
    request.create === false ? null : await planRecreation(ws, { ...saved, groups }, request, relocation);
  if (recreation !== null) await refuseFinishedRelocation(source, recreation);

  const observed = await withSwarmAccess(ws, async (access, { store, files }) => {
    const { swarm } = access;
    const { machines: records, cluster } = store.state;
    const managers =
      recreation ?? (await requireMachines(ws, ws.cluster(store), named).catch(adviceOnLost)).map(placeOf);
    const { answers, survey, takenOver } = await ws.during('look', 'checking the machines', null, async () => {
      const early = await probing;
      const valid = early !== null && isStillValid(early, records, monotonicMs()) ? early : null;
      return probeWithTakeovers(access, records, valid);
    });
    const stateless = await findStatelessManagers(access, answers);
    const machines: ObservedMachines = {
      clusterId: cluster.id,
      recorded: Object.keys(records),
      unlisted: fleet?.missing.map(({ name }) => name) ?? [],
      managers,
      answers: withoutManagers(answers, stateless?.names ?? []),
      survey,
      allowSplitBrain: request.allowSplitBrain === true,
    };

    // The plan says whom to ask next, and its refusals spare the wait for the witnesses.
    const { backup, leader, target, others, scope } = planOrStartOver(saved, machines, readRestoreFile(files));
    // Only a leader can confirm which backup it was restored from.
    if (machines.answers.some(({ health }) => health?.raft != null))
      await needSameRestore(swarm, leader ?? target.name, backup).catch((error) => nameOtherRestore(swarm, error));

    const newestBackupAt = full?.catalog.entries[0]?.manifest.takenAt;
    const verdict = await askWitnesses(
      ws,
      swarm,
      { answers, fleet: recreation?.fleet ?? fleet, newestBackupAt, relocation },
      stateless === null ? scope : { ...scope, managerIds: new Set(survey.voters.map(({ id }) => id)) },
    );

    // An interrupted restore may have added nodes since the backup.
    const { nodes } =
      survey.leader === null || stateless !== null ? saved.agents : await swarm.cluster('cluster.nodes', {});
    const nodeIds = new Map(nodes.map(({ name, id }) => [name, id]));

    const missingVolumes = await readMissingVolumes(access, source.copies.length > 0 ? answers : []);
    const isRerun = readRestoreFile(files) !== null;
    const successors = [target, ...others].map(({ name }) => name);
    const succession = await planRestoreFence(ws, { source, machines, successors, relocation, fleet });
    return { machines, verdict, succession, nodeIds, takenOver, stateless, missingVolumes, isRerun };
  });

  const order = recreation !== null && recreation.batches.length > 0 ? await describeRecreation(ws, recreation) : null;
  const isSettled = request.allowFrom !== undefined || observed.machines.answers.some(({ health }) => health !== null);
  const running = (recreation?.fleet ?? fleet)?.machines.filter(({ status }) => status === 'active') ?? [];
  const notes = await checkOperatorAccess(ws, recreation?.batches ?? [], { isSettled, running });
  // With --allow-from, the firewall may be the cause, so this is checked once it admits the operator.
  if (request.allowFrom === undefined) refuseRunningSuccessors(source, { ...observed, fleet });
  if (relocation !== null) {
    const records = savedRecords(full?.setup.records ?? {});
    notes.unshift(...describeRelocation(relocation), ...(await describeAddresses(ws, records, relocation)));
  }
  const known = recreation?.fleet ?? fleet;
  const listed = known === null ? [] : [...known.machines, ...known.doubles];
  return { ...observed, ...surroundings, recreation, fleet, listed, order, notes };
}

/** Asks the nodes that have answered. One that fails now is handled like any node that fails during a restore. */
async function readMissingVolumes(access: SwarmAccess, answers: Probe['answers']): Promise<MissingVolumes> {
  const nodes = answers.flatMap(({ machine, health }) => (health === null || health.role === 'machine' ? [] : machine));
  const missing = new Map<string, readonly string[]>();
  await eachOf(nodes, async (name) => {
    const facts = await readFacts(access, name).catch(failureIn);
    if (!isBeltError(facts)) missing.set(name, facts?.missingVolumes ?? []);
  });
  return missing;
}

/** An unfinished restore can only resume on its first manager. Without that one, its other managers are in the way. */
function planOrStartOver(
  saved: FullBackup,
  machines: ObservedMachines,
  own: ClusterRestore | null,
): MachinePlan<FullBackup> {
  try {
    return planMachines(saved, machines);
  } catch (error) {
    const number = own?.generation?.isCommitted ? own.generation.number : null;
    const managers = machines.answers.flatMap(({ machine, health }) => (health?.raft ? machine : []));
    const existing = 'existing' in machines.managers ? machines.managers.existing : [];
    const isOwn = (name: string): boolean =>
      existing.some((one) => one.name === name && generationOf(one).number === number);
    if (!isBeltError(error) || error.reason !== STILL_RUNNING || !managers.every(isOwn)) throw error;

    const range = compressNames(managers);
    throw new BeltError('refused', `The unfinished restore has lost its first manager, and cannot resume on ${range}`, {
      cause: error,
      hint: {
        commands: [cmd`belt rm ${range} --allow-quorum-loss`],
        text: 'Destroy those managers, and rerun the restore. The workers keep their data.',
        verbatim: true,
      },
    });
  }
}

/** Also finds the machines that another cluster has taken over. A survey fails if those are all of the managers. */
async function probeWithTakeovers(
  access: SwarmAccess,
  records: Probe['machines'],
  early: Probe | null,
): Promise<Probe & { readonly takenOver: readonly string[] }> {
  const { swarm } = access;
  const probe = early ?? (await probeMachines(swarm, records).catch(failureIn));
  if (isBeltError(probe) && probe.reason !== UNVERIFIED_PEER) throw probe;

  const answers = isBeltError(probe) ? await swarm.healths(Object.keys(records), ANSWER_MS) : probe.answers;
  const suspects = answers.filter(({ wrong }) => wrong?.reason === UNVERIFIED_PEER);
  const takenOver = await findTakenOver(
    access,
    suspects.flatMap(({ machine }) => records[machine] ?? []),
  );
  if (!isBeltError(probe)) return { ...probe, takenOver };

  swarm.giveUpManagers(takenOver);
  return { ...(await probeMachines(swarm, records)), takenOver };
}

/**
 * Successors at the planned places are those of an interrupted run, which this one resumes without asking them. If the
 * destination has no unfinished restore, they are a running cluster.
 */
async function refuseFinishedRelocation({ full }: RestoreSource, { relocation, fleet }: Recreation): Promise<void> {
  const successors = relocation === null ? [] : successorsOf(relocation, fleet);
  if (full === null || successors.length === 0) return;
  if ((await readRestoreMarker(full.destination).catch(failureIn)) === null) throw alreadyRecreated(successors);
}

export async function answeringMachines(ws: Workspace, names: readonly string[]): Promise<string[]> {
  if (names.length === 0) return [];
  const answers = await withSwarm(ws, ws.cluster(), (swarm) => swarm.healths(names, ANSWER_MS));
  return answers.flatMap(({ machine, health }) => (health === null ? [] : machine));
}

async function planRestoreMove(
  ws: Workspace,
  { backup: { agents, machines } }: RestoreSource,
  { relocate: rules = [], create, workers }: RestoreRequest,
): Promise<RegionMove | null> {
  if (rules.length === 0) return null;
  return planRelocation(ws, {
    rules,
    nodes: workers === 'none' ? formerManagers(agents.nodes) : agents.nodes,
    machines,
    sizes: { manager: typeof create === 'string' ? create : undefined, worker: workers },
    isMesh: agents.mesh !== null,
    hasJoined: () => readRestoreFile(ws.cluster().files)?.generation?.isCommitted !== false,
    findRunning: (names) => answeringMachines(ws, names),
  });
}

/** After a total loss, the former managers are no longer machines. */
function adviceOnLost(error: unknown): never {
  if (!isBeltError(error, 'unknown_machine')) throw error;
  throw new BeltError(error.code, error.message, {
    cause: error,
    hint: {
      commands: [cmd`belt ls`],
      text: 'Pass --create to recreate lost machines, or --onto for your own servers.',
    },
  });
}

/** If the managers are those of another unfinished restore, the operator must continue that one instead of rebuilding. */
async function nameOtherRestore(swarm: Swarm, error: unknown): Promise<never> {
  const restores = isBeltError(error, 'refused') ? await readRestores(swarm).catch(failureIn) : NO_RESTORES;
  const [unfinished] = isBeltError(restores) ? [] : unfinishedRestores(restores);
  throw unfinished === undefined
    ? error
    : restoreRefusal(unfinished, 'The managers are running, so another backup cannot replace them.');
}

/** What {@link observeRestore} will find once the servers of `--onto` are machines. */
export function forecastOnto(
  { inputs: { backup }, managers, doubts, succession }: Pick<OntoPlan, 'inputs' | 'managers' | 'doubts' | 'succession'>,
  surroundings: Surroundings,
): Observation {
  // Without a mesh, the rewritten backup already has the first server's address.
  const places = managers.map((name, at) => ({
    name,
    address: at === 0 ? (backup.docker?.facts.address ?? null) : null,
  }));
  return {
    ...surroundings,
    machines: {
      clusterId: backup.agents.clusterId,
      recorded: [],
      unlisted: [],
      managers: places,
      answers: [],
      survey: { voters: [], epoch: 0 },
      allowSplitBrain: false,
    },
    succession,
    nodeIds: new Map(),
    verdict: { isVerified: false, isOverridden: false, warnings: doubts },
    isRerun: false,
    recreation: null,
    fleet: null,
    listed: [],
    order: null,
    notes: [],
    missingVolumes: new Map(),
  };
}
