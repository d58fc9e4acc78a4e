/** Plans the machines of a restore: which are recreated, which one gets the backup, and which nodes join it. Pure. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { BeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import type { Backup, DockerFacts } from '../../schemas/backup-state.ts';
import { ownAddress } from '../network/reach.ts';
import type { Answer, Survey } from '../swarm/survey.ts';
import { quorumOf } from '../topology/quorum.ts';
import { type Batch, formerManagers, inheritAddresses, orderManagers } from './recreate-plan.ts';
import type { MovedNodes } from './relocate-groups.ts';
import { type NodePlan, planNodes } from './restore-nodes.ts';
import type { RecoveryScope } from './witnesses.ts';

export interface SavedSwarm {
  readonly agents: Backup;
  readonly docker: { readonly facts: DockerFacts } | null;
  /** Set if new servers replace all nodes. */
  readonly replaced?: readonly string[];
}

/** A future manager, and the address that it has or will get. */
export interface Place {
  readonly name: string;
  readonly address: string | null;
  readonly publicAddress?: string | null;
}

interface PlannedRecreation {
  readonly batches: readonly Batch[];
  readonly existing: readonly Machine[];
  /** The nodes on unavailable providers. */
  readonly skipped: readonly string[];
  readonly relocation?: MovedNodes | null;
}

export interface ObservedMachines {
  readonly clusterId: string;
  /** The names of all recorded machines, and of those that their cloud no longer lists. */
  readonly recorded: readonly string[];
  readonly unlisted: readonly string[];
  /** The existing machines that become the managers, or with `--create` the machines to recreate. */
  readonly managers: readonly Place[] | PlannedRecreation;
  readonly answers: readonly Answer[];
  readonly survey: Pick<Survey, 'voters' | 'epoch'>;
  readonly allowSplitBrain: boolean;
}

export interface MachinePlan<B extends SavedSwarm> extends NodePlan {
  /** The backup as it is restored: new managers may have inherited the mesh addresses of lost ones. */
  readonly backup: B;
  readonly recreated: readonly string[];
  readonly isRelocated: boolean;
  /** The machines that still exist and have not answered. A firewall may be the reason. */
  readonly unanswered: readonly string[];
  /** The workers whose machines are new. */
  readonly bare: readonly string[];
  /** Which machines belong to this restore, and so are no sign that the former swarm still runs. */
  readonly scope: RecoveryScope;
}

export const placeOf = (machine: Machine): Place => ({
  name: machine.name,
  address: ownAddress(machine),
  publicAddress: usesOwnServers(machine.driver) ? machine.publicIpv4 : null,
});

/** Throws `refused` if a manager survives or the machines cannot take the backup, and `unreachable` if one is gone. */
export function planMachines<B extends SavedSwarm>(saved: B, observed: ObservedMachines): MachinePlan<B> {
  const { answers, survey, clusterId, allowSplitBrain } = observed;
  const recreation = 'batches' in observed.managers ? observed.managers : null;
  const places = 'batches' in observed.managers ? placesOf(saved, observed.managers) : observed.managers;
  const names = places.map(({ name }) => name);

  const backup = inheritAddresses(saved, names);
  const { agents, docker } = backup;
  const moved = recreation?.relocation?.moves.map(({ name }) => name);
  const isReaddressed = agents.mesh === null && docker !== null && moved?.includes(docker.facts.machine) === true;
  const [first = '', ...others] = orderManagers({
    docker,
    managers: inMesh(backup, places),
    isCreating: recreation !== null,
    isReaddressed,
  });
  if (recreation === null) refuseGone(names, observed);

  const managers = [{ name: first }, ...others.map((name) => ({ name }))] as const;
  const nodes = planNodes({ backup: agents, clusterId, managers, answers, survey });
  const recreated = recreation?.batches.flatMap(({ machines }) => machines.map(({ name }) => name)) ?? [];

  const former = new Set([...formerManagers(agents.nodes), ...survey.voters].map(({ name }) => name));
  const scope = {
    // Any manager that has passed the checks above is from an earlier run of this restore.
    managerIds: new Set(answers.flatMap(({ health }) => health?.raft?.members.map(({ id }) => id) ?? [])),
    spares: backup.replaced === undefined ? names.filter((name) => !former.has(name)) : observed.recorded,
    allowSplitBrain,
  };
  const bare = bareWorkers(backup, nodes, recreation, recreated);
  const absent = new Set([...recreated, ...(recreation?.skipped ?? [])]);
  const unanswered = answers.flatMap(({ machine, health }) => (health === null && !absent.has(machine) ? machine : []));
  return { ...nodes, backup, recreated, bare, unanswered, scope, isReaddressed, isRelocated: moved !== undefined };
}

/** The backup's managers. */
function placesOf({ agents }: SavedSwarm, { batches, existing, skipped }: PlannedRecreation): Place[] {
  const coming = batches.flatMap(({ machines }) => machines);
  const all = formerManagers(agents.nodes);
  const available = all.filter(({ name }) => !skipped.includes(name));
  if (all.length - available.length >= quorumOf(all.length))
    throw new BeltError(
      'refused',
      'Most managers are on a provider or in a region that is unavailable, so they may still be running',
      {
        hint: 'Wait for it to return. To declare it lost and restore elsewhere, pass --relocate LOST=REGION.',
      },
    );

  return available.map(({ name }) => {
    const machine = existing.find((one) => one.name === name);
    if (machine !== undefined) return placeOf(machine);
    return { name, address: coming.find((one) => one.name === name)?.privateIpv4 ?? null };
  });
}

/** In a mesh, an address belongs to a name and not to a machine. */
function inMesh({ agents: { mesh } }: SavedSwarm, managers: readonly Place[]): readonly Place[] {
  if (mesh === null) return managers;
  const addresses = new Map(mesh.kept.map(([address, name]) => [name, address]));
  return managers.map(({ name }) => ({ name, address: addresses.get(name) ?? null }));
}

function refuseGone(managers: readonly string[], { unlisted, answers }: ObservedMachines): void {
  const isGone = (name: string): boolean =>
    unlisted.includes(name) && !answers.some((one) => one.machine === name && one.health !== null);
  const gone = managers.filter(isGone);
  if (gone.length > 0)
    throw new BeltError('unreachable', `Cannot restore onto ${compressNames(gone)}: its cloud no longer lists it`, {
      hint: 'Pass --create to recreate the lost machines.',
    });
}

/**
 * The workers that are not nodes yet, and whose machines are recreated or replaced. A machine that is newer than the
 * backup comes from an interrupted run.
 */
function bareWorkers(
  { agents, replaced }: SavedSwarm,
  { workers }: NodePlan,
  recreation: PlannedRecreation | null,
  recreated: readonly string[],
): string[] {
  const nodes = new Set(workers.map(({ name }) => name));
  const lost = agents.nodes.filter(({ name, role }) => role === 'worker' && !nodes.has(name)).map(({ name }) => name);
  if (recreation === null) return replaced === undefined ? [] : lost;

  const young = recreation.existing.filter(({ createdAt }) => Date.parse(createdAt ?? '') > Date.parse(agents.takenAt));
  const fresh = new Set([...recreated, ...young.map(({ name }) => name)]);
  return lost.filter((name) => fresh.has(name));
}
