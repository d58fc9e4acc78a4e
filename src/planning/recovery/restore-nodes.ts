/** The nodes of a restore: which machine starts from the backup, and which nodes join it. Pure. */
import { BeltError, cmd, STILL_RUNNING } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import type { Backup } from '../../schemas/backup-state.ts';
import { isPlausibleEpoch } from '../../schemas/plausible-epoch.ts';
import type { Answer, Survey } from '../swarm/survey.ts';

type Named = Pick<Machine, 'name'>;

export interface NodePlan {
  /** The machine that becomes the first manager. */
  readonly target: Named;
  /** Machines that join it as managers. */
  readonly others: readonly Named[];
  /** The current leader, if an earlier run has already restored the managers. */
  readonly leader?: string | undefined;
  /** Whether Docker's saved address is in a lost private network, so that `target` must use its own. */
  readonly isReaddressed?: boolean;
  /** The epoch at which the managers begin. */
  readonly epoch: number;
  /**
   * The reachable workers. Those in the backup keep their identity and labels. Those that joined later leave and join
   * again.
   */
  readonly workers: readonly { readonly name: string; readonly id: string | null }[];
  /** Workers in the backup that are unreachable. They are listed as down until they return. */
  readonly silent: readonly string[];
}

export interface RestoreInput {
  readonly backup: Backup;
  readonly clusterId: string;
  /** The future managers, in order. */
  readonly managers: readonly [Named, ...Named[]];
  /** The response of every machine in the cluster. */
  readonly answers: readonly Answer[];
  readonly survey: Pick<Survey, 'epoch'>;
}

/**
 * Nodes reject managers of an earlier epoch than their own. A node that is off may have seen later rebuilds, each of
 * which added one, so a restore skips far ahead.
 */
const EPOCH_STEP = 1000;

/** A refused restore in an empty directory leaves no folder, which the other commands require. */
const SURVIVOR_HINT = {
  commands: [cmd`belt swarm adopt --help`, cmd`belt swarm status`],
  text: 'To restore only a volume, pass --volume NAME. If you have lost .belt, recreate it first: use belt swarm adopt USER@MANAGER, or restore with --folder-only.',
};

/** Throws `refused` with all problems at once. */
export function planNodes(input: RestoreInput): NodePlan {
  const { backup, managers, answers } = input;
  const answered = new Map(
    answers.flatMap(({ machine, health }) => (health === null ? [] : [[machine, health] as const])),
  );
  const problems = problemsOf(input, answered);
  const leader = answers.find(({ health }) => health?.raft?.state === 'leader')?.machine;
  const hasManager = answers.some(({ health }) => health?.raft != null);
  if (problems.length > 0)
    throw new BeltError('refused', problems.join('\n'), {
      reason: hasManager ? STILL_RUNNING : undefined,
      hint: hasManager ? SURVIVOR_HINT : cmd`belt swarm nodes`,
    });

  const [target, ...others] = managers;
  return {
    target,
    others,
    leader,
    epoch: epochFor(input, answered),
    workers: [...answered].flatMap(([name, { role, nodeId }]) => (role === 'worker' ? [{ name, id: nodeId }] : [])),
    silent: backup.nodes.flatMap(({ name, role }) => (role === 'worker' && !answered.has(name) ? [name] : [])),
  };
}

/** Throws `refused` if a manager of the lost swarm has returned since a restore to `epoch` was planned. */
export function refuseReturnedManagers(answers: readonly Answer[], epoch: number): void {
  const returned = answers.flatMap(({ machine, health }) => (health?.raft && health.raft.epoch < epoch ? machine : []));
  if (returned.length > 0)
    throw new BeltError('refused', describeSurvivors(returned), { reason: STILL_RUNNING, hint: cmd`belt swarm nodes` });
}

function describeSurvivors(names: readonly string[]): string {
  const manage = names.length === 1 ? 'is still a manager' : 'are still managers';
  return `${compressNames(names)} ${manage} with newer state than a backup. If the swarm has no quorum, use belt swarm rebuild instead.`;
}

type HealthByMachine = ReadonlyMap<string, NonNullable<Answer['health']>>;

/** Returns the reasons why the backup cannot be restored on these machines. */
function problemsOf({ backup, clusterId, managers }: RestoreInput, answered: HealthByMachine): string[] {
  // An interrupted restore leaves its first manager, and possibly others, at a later epoch. Starting again on another
  // machine would create a second swarm that takes the nodes from the first.
  const isResumed = answered.get(managers[0].name)?.raft != null;
  const alive = [...answered].flatMap(([name, { raft }]) =>
    raft === null || (isResumed && raft.epoch >= backup.epoch + EPOCH_STEP) ? [] : [name],
  );
  const problems: string[] = [];
  if (backup.clusterId !== clusterId)
    problems.push(
      `The backup belongs to cluster ${backup.clusterName} (${backup.clusterId}), not to this cluster (${clusterId})`,
    );
  if (alive.length > 0) problems.push(describeSurvivors(alive));
  for (const { name } of managers)
    if (answered.get(name)?.role === 'worker')
      problems.push(`${name} is a worker. Choose a machine that is not a node, or run belt swarm leave ${name} first.`);
  return problems;
}

/** Returns the epoch of an interrupted restore, or else one far beyond every credible epoch that machines report. */
function epochFor({ backup, managers: [target], survey }: RestoreInput, answered: HealthByMachine): number {
  const known = Math.max(backup.epoch, survey.epoch);
  const reportedEpochs = [...answered.values()]
    .map(({ epoch }) => epoch)
    .filter((epoch) => isPlausibleEpoch(known, epoch));
  return answered.get(target.name)?.raft?.epoch ?? Math.max(known, ...reportedEpochs) + EPOCH_STEP;
}
