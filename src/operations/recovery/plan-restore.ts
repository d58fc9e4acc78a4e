/** Plans a restore: which machines are recreated, which one gets the backup, and which nodes rejoin it. */
import type { Machine } from '../../machines/machine.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import type { Step } from '../../planning/steps/step.ts';
import { restoreSteps } from '../../planning/recovery/steps.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { formerManagers, inheritAddresses, orderManagers } from '../../planning/recovery/recreate-plan.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { needSameRestore } from '../../swarm/recovery/restore.ts';
import { planRestore, refuseReturnedManagers, type RestorePlan } from '../../planning/recovery/restore-plan.ts';
import { awaitMachinesUp } from '../../workspace/booting-machines.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { planRecreation, namesIn, type Recreation, type RecreateOptions } from '../machines/recreate-machines.ts';
import { monotonicMs } from '../../concurrency/clock.ts';
import { ANSWER_MS, isStillValid, type Probe, probeMachines } from './probe-machines.ts';
import { isBeltError, failureIn, BeltError } from '../../errors.ts';
import { quorumOf } from '../../planning/topology/quorum.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';
import type { RecoveryScope, RecoveryVerdict } from '../../planning/recovery/witnesses.ts';
import { askWitnesses } from './ask-witnesses.ts';
import { unfinishedRestores, restoreRefusal, NO_RESTORES } from '../../planning/recovery/unfinished.ts';
import { compressNames } from '../../range/compress.ts';
import { readRestores } from '../../swarm/records/restores.ts';

/** The machines to restore onto. Specify either `managers` or `create`. */
export interface RestoreTarget extends RecreateOptions {
  /** Existing machines that become the managers. */
  readonly managers: readonly string[];
  /** Continue even if a node reports that the swarm is still running. */
  readonly allowSplitBrain?: boolean;
  /** When the destination's newest backup was taken, ms since 1970, if the caller has read it. */
  readonly newestBackupAt?: number | undefined;
}

export interface PlannedRestore extends RestorePlan {
  readonly steps: readonly Step[];
  /** The backup as it is restored: new managers may have inherited the mesh addresses of lost ones. */
  readonly backup: FullBackup;
  readonly recreation: Recreation | null;
  /** Workers whose machines are new. */
  readonly bare: readonly string[];
  readonly scope: RecoveryScope;
  readonly verdict: RecoveryVerdict;
}

interface Place {
  readonly name: string;
  readonly address: string | null;
}

/** Throws `unknown_machine`, and `refused` if the swarm is still running or the machines cannot take the backup. */
export async function prepareRestore(
  ws: Workspace,
  saved: FullBackup,
  target: RestoreTarget,
  probing: Promise<Probe | null> | null = null,
): Promise<PlannedRestore> {
  // A colleague may have replaced every manager that this directory knows.
  const { fleet } = await refreshInventory(ws, 'verified');
  await awaitMachinesUp(ws, target.managers);
  const recreation = target.create === false ? null : await planRecreation(ws, saved, target);
  return withSwarmAccess(ws, async ({ swarm }, { store }) => {
    const places =
      recreation === null
        ? (await requireMachines(ws, ws.cluster(store), target.managers)).map(placeOf)
        : placesOf(saved, recreation);
    const names = places.map(({ name }) => name);
    const backup = inheritAddresses(saved, names);
    const { agents, docker } = backup;
    const isCreating = recreation !== null;
    const [first = '', ...others] = orderManagers({ docker, managers: inMesh(backup, places), isCreating });
    const { machines, cluster } = store.state;
    const { answers, survey } = await ws.during('look', 'checking the machines', null, async () => {
      const early = await probing;
      return early !== null && isStillValid(early, machines, monotonicMs()) ? early : probeMachines(swarm, machines);
    });
    if (!isCreating) refuseGone(names, fleet?.missing ?? [], answers);

    const managers = [{ name: first }, ...others.map((name) => ({ name }))] as const;
    const plan = planRestore({ backup: agents, clusterId: cluster.id, managers, answers, survey });
    // Only a leader can confirm which backup it was restored from.
    if (answers.some(({ health }) => health?.raft != null))
      await needSameRestore(swarm, plan.leader ?? first, backup).catch((error: unknown) =>
        nameOtherRestore(swarm, error),
      );

    const former = [...formerManagers(agents.nodes), ...survey.voters];
    const scope = {
      // Any manager that has passed the checks above is from an earlier run of this restore.
      managerIds: new Set(answers.flatMap(({ health }) => health?.raft?.members.map(({ id }) => id) ?? [])),
      spares:
        backup.replaced === undefined
          ? names.filter((name) => !former.some((one) => one.name === name))
          : Object.keys(machines),
      allowSplitBrain: target.allowSplitBrain === true,
    };
    const observed = { answers, fleet: recreation?.fleet ?? fleet, newestBackupAt: target.newestBackupAt };
    const verdict = await askWitnesses(ws, swarm, observed, scope);

    // An interrupted restore may have added nodes since the backup.
    const { nodes } = survey.leader === null ? agents : await swarm.cluster('cluster.nodes', {});
    const known = new Map(nodes.map(({ name, id }) => [name, id]));
    const bare = recreation === null ? replacedWorkers(backup, plan) : bareWorkers(backup, recreation, plan);
    const steps = restoreSteps(plan, { known, services: docker !== null, recreated: namesIn(recreation), bare });
    return { ...plan, steps, backup, recreation, bare, scope, verdict };
  });
}

/** Throws `unreachable` before the restore is recorded, if the cloud no longer has a machine that it requires. */
function refuseGone(managers: readonly string[], missing: readonly Machine[], answers: Probe['answers']): void {
  const isGone = (name: string): boolean =>
    missing.some((one) => one.name === name) && !answers.some((one) => one.machine === name && one.health !== null);
  const gone = managers.filter(isGone);
  if (gone.length > 0)
    throw new BeltError('unreachable', `Cannot restore onto ${compressNames(gone)}: its cloud no longer lists it`, {
      hint: 'Pass --create to recreate the lost machines.',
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

/** Creating machines takes minutes. Throws `refused` if the former swarm has returned meanwhile. */
export async function requireManagersStillLost(
  ws: Workspace,
  swarm: Swarm,
  { backup, recreation, epoch, workers, scope }: PlannedRestore,
): Promise<void> {
  if (recreation === null || namesIn(recreation).length === 0) return;
  const surviving = new Set([...recreation.existing.map(({ name }) => name), ...recreation.skipped]);
  const names = formerManagers(backup.agents.nodes).flatMap(({ name }) => (surviving.has(name) ? name : []));
  const answers = await swarm.healths([...new Set([...names, ...workers.map(({ name }) => name)])], ANSWER_MS);
  refuseReturnedManagers(answers, epoch);

  const newestBackupAt = Date.parse(backup.agents.takenAt);
  await askWitnesses(ws, swarm, { answers, fleet: recreation.fleet, newestBackupAt }, scope);
}

/** In a mesh, an address belongs to a name and not to a machine. */
function inMesh({ agents: { mesh } }: FullBackup, managers: readonly Place[]): readonly Place[] {
  if (mesh === null) return managers;
  const addresses = new Map(mesh.kept.map(([address, name]) => [name, address]));
  return managers.map(({ name }) => ({ name, address: addresses.get(name) ?? null }));
}

const placeOf = (machine: Machine): Place => ({ name: machine.name, address: ownAddress(machine) });

/** The backup's managers, with the addresses that they have or will get. */
function placesOf({ agents }: FullBackup, { batches, existing, skipped }: Recreation): Place[] {
  const coming = batches.flatMap(({ machines }) => machines);
  const all = formerManagers(agents.nodes);
  const available = all.filter(({ name }) => !skipped.includes(name));
  if (all.length - available.length >= quorumOf(all.length))
    throw new BeltError(
      'refused',
      'Most managers are on a provider that is unavailable, so they may still be running',
      {
        hint: 'Wait for the provider. If it is lost for good, create managers elsewhere and restore without --create.',
      },
    );
  return available.map(({ name }) => {
    const machine = existing.find((one) => one.name === name);
    if (machine !== undefined) return placeOf(machine);
    return { name, address: coming.find((one) => one.name === name)?.privateIpv4 ?? null };
  });
}

/** After a move to new servers, the workers that are not nodes yet. Their agents answer after an interrupted run. */
function replacedWorkers({ agents, replaced }: FullBackup, { workers }: RestorePlan): string[] {
  if (replaced === undefined) return [];
  const nodes = new Set(workers.map(({ name }) => name));
  return agents.nodes.flatMap(({ name, role }) => (role === 'worker' && !nodes.has(name) ? name : []));
}

/** Workers that will be recreated, or that an interrupted run has recreated: newer than the backup, and not nodes. */
function bareWorkers({ agents }: FullBackup, recreation: Recreation, { workers }: RestorePlan): string[] {
  const nodes = new Set(workers.map(({ name }) => name));
  const young = recreation.existing.filter(({ createdAt }) => Date.parse(createdAt ?? '') > Date.parse(agents.takenAt));
  const names = new Set([...namesIn(recreation), ...young.map(({ name }) => name)]);
  return agents.nodes.flatMap(({ name, role }) =>
    role === 'worker' && names.has(name) && !nodes.has(name) ? [name] : [],
  );
}
