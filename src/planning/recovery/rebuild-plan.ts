/** Plans a rebuild after managers are lost: which survivor to rebuild from, and which nodes rejoin it. Pure. */
import { RECOVER } from '../../hint.ts';
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { isPlausibleEpoch } from '../../schemas/plausible-epoch.ts';
import { noQuorum } from '../topology/quorum.ts';
import { compareViews, hasQuorum, isElecting, type Answer, type RaftView, type Survey } from '../swarm/survey.ts';

/** A surviving manager and its Raft state. */
export interface Survivor {
  readonly machine: string;
  readonly raft: RaftView;
}

export interface RebuildPlan {
  /** The manager to rebuild from. If `reform` is false, it already leads a quorum and only the other steps run. */
  readonly survivor: Survivor;
  readonly reform: boolean;
  /** The agents have a quorum, and `survivor` has the newest copy of Docker's state. */
  readonly isDockerOnly?: boolean;
  /** All surviving managers, the best first. */
  readonly survivors: readonly Survivor[];
  /** Reachable nodes that must rejoin the survivor. */
  readonly rejoin: readonly string[];
  /** Managers whose machines no longer exist. Their nodes are removed. */
  readonly gone: readonly string[];
  /** The epoch of the new Raft group. It exceeds every epoch that a node has seen, so no two groups share one. */
  readonly epoch: number;
  /** Makes the survivor adopt the epoch even if it has seen a later one. */
  readonly force: boolean;
  /** Managers whose machines exist but are unreachable. They rejoin on their own when they start. */
  readonly absent: readonly string[];
}

export interface RebuildInput {
  /** The response of every machine in the cluster. */
  readonly answers: readonly Answer[];
  readonly survey: Survey;
  /** The machines in the inventory, except those that report that they are not nodes. */
  readonly machines: ReadonlySet<string>;
  /** The survivor that the operator chose. Null picks the best. */
  readonly from: string | null;
  /** The node IDs of the cached managers. If empty, a manager certificate is enough. */
  readonly known: ReadonlySet<string>;
  /** The latest cached epoch. */
  readonly epoch: number;
  /** Machines to become managers in place of the lost ones. */
  readonly replacements: readonly string[];
  readonly force: boolean;
}

/**
 * Plans a rebuild. Throws `refused` if it would discard a working quorum or a replacement is a worker, and `failed` if
 * no manager is left. Pure.
 */
export function planRebuild(input: RebuildInput): RebuildPlan {
  const { answers, survey, machines, from, force } = input;
  refuseWorkers(input);
  const survivors = survivorsOf(input);
  const best = bestOf(survivors, input);
  if (!force) refuseReform(input);
  const reform = !hasLeader(survey) || (from !== null && force);
  const survivor = reform ? best : (survivors.find(({ machine }) => machine === survey.leader) ?? best);
  const epoch = reform ? Infinity : survey.epoch;
  const members = new Set(survivor.raft.members.filter(({ voter }) => voter).map(({ name }) => name));
  const rejoin = answers
    .filter(
      ({ machine, health }) => health !== null && machine !== survivor.machine && needsRejoin(health, epoch, members),
    )
    .map(({ machine }) => machine);
  // A member without a name has only an ID. The survivor's record shows whether its machine is gone.
  const known = survivor.raft.members.flatMap(({ id, name }) => (name === id ? [] : [name]));
  const answered = new Set(answers.filter(({ health }) => health !== null).map(({ machine }) => machine));
  const absent = known.filter((name) => machines.has(name) && !answered.has(name));
  return {
    survivor,
    reform,
    force,
    survivors,
    rejoin,
    absent,
    epoch: nextEpoch(answers, Math.max(survivor.raft.epoch, input.epoch)),
    gone: known.filter((name) => !machines.has(name)),
  };
}

/** The answers that can object to a rebuild, and the managers that take part in it. */
export function rebuildWitnesses(
  { survivor, survivors, force }: RebuildPlan,
  { answers, survey, from }: Pick<RebuildInput, 'answers' | 'survey' | 'from'>,
): { readonly answers: readonly Answer[]; readonly managerIds: ReadonlySet<string> } {
  const names = new Set([...survivors.map(({ machine }) => machine), ...survey.reachable]);
  const managerIds = new Set(answers.flatMap(({ machine, health }) => (names.has(machine) && health?.nodeId) || []));
  // These flags ask to replace the survivor's own leader.
  if (force && from !== null) for (const { id } of survivor.raft.members) managerIds.add(id);

  // A voter with another CA has missed a rotation. `quorumError` refuses if such voters would complete a quorum.
  const voters = new Set(survey.voters.map(({ name }) => name));
  return {
    answers: answers.map((one) => (voters.has(one.machine) ? { machine: one.machine, health: one.health } : one)),
    managerIds,
  };
}

export const hasLeader = (survey: Survey): boolean => hasQuorum(survey) && survey.leader !== null;

/** Throws `refused` if a replacement is already a worker. */
function refuseWorkers({ answers, replacements }: RebuildInput): void {
  const workers = answers
    .filter(({ machine, health }) => health?.role === 'worker' && replacements.includes(machine))
    .map(({ machine }) => machine);
  if (workers.length === 0) return;
  const names = compressNames(workers);
  const [verb, pronoun] = workers.length === 1 ? ['is', 'it'] : ['are', 'them'];
  const as = workers.length === 1 ? 'a worker' : 'workers';
  throw new BeltError('refused', `${names} ${verb} already in the swarm as ${as}`, {
    hint: {
      commands: [cmd`belt swarm promote ${names}`],
      text: `Rebuild without ${pronoun}, then promote ${pronoun}.`,
    },
  });
}

/** Returns the chosen survivor, or the best. Throws `refused` if it is unreachable, and `failed` if all are. */
function bestOf(survivors: readonly Survivor[], { from }: RebuildInput): Survivor {
  const best = from === null ? survivors[0] : survivors.find(({ machine }) => machine === from);
  if (best !== undefined) return best;

  if (from === null) throw noSurvivorError();
  throw new BeltError('refused', `${from} is not a reachable manager`, {
    machine: from,
    hint:
      survivors.length === 0
        ? noSurvivorError().hint
        : `Choose one of ${survivors.map(({ machine }) => machine).join(', ')}.`,
  });
}

/** Throws `refused` if the managers have quorum and have, or are electing, a leader. */
function refuseReform({ survey, from }: RebuildInput): void {
  const quorum = noQuorum(survey.reachable.length, survey.voters.length);
  if (isElecting(survey))
    throw new BeltError('refused', `The managers have quorum and are electing a leader (${quorum})`, {
      hint: {
        rerun: true,
        text: 'Retry in a moment. If they can never reach each other, pass --force to rebuild from one of them. Changes that only the others have are lost.',
      },
    });
  if (hasLeader(survey) && from !== null)
    throw new BeltError(
      'refused',
      `The swarm has quorum (${quorum}). Rebuilding from ${from} would drop the other managers.`,
      {
        hint: {
          commands: [cmd`belt swarm rebuild --dry-run`],
          text: 'Omit --from to bring back missing nodes, or pass --force to rebuild anyway, which loses the changes that only the other managers have.',
        },
      },
    );
}

/**
 * Returns one more than the highest credible epoch that a node reports. `base` is what the survivor and the cache know.
 * An epoch far beyond it is forged or corrupt, and must not exhaust the number range.
 */
function nextEpoch(answers: readonly Answer[], base: number): number {
  const reportedEpochs = answers.flatMap(({ health }) =>
    health === null ? [] : [health.epoch, health.raft?.epoch ?? 0],
  );
  return Math.max(base, ...reportedEpochs.filter((epoch) => isPlausibleEpoch(base, epoch))) + 1;
}

/**
 * Returns the surviving managers, best first. They must have a manager certificate and be cached as managers, unless
 * named with `--from` and `--force`.
 */
function survivorsOf({ answers, known, from, force }: RebuildInput): Survivor[] {
  return answers
    .flatMap(({ machine, health }) => {
      if (health?.raft == null || health.role !== 'manager' || health.nodeId === null) return [];
      const isKnown = known.size === 0 || known.has(health.nodeId) || (force && machine === from);
      return isKnown ? [{ machine, raft: health.raft }] : [];
    })
    .toSorted((a, b) => compareViews(b.raft, a.raft));
}

/** True for managers of an older epoch or outside the group, workers without a session, and all after a reform. */
function needsRejoin(health: NonNullable<Answer['health']>, epoch: number, members: ReadonlySet<string>): boolean {
  if (health.role === 'machine') return false;
  if (epoch === Infinity) return true;
  if (health.role === 'manager')
    return health.raft === null || health.raft.epoch < epoch || !members.has(health.machine);
  return health.session === null;
}

export function noSurvivorError(): BeltError {
  return new BeltError('failed', 'Cannot rebuild the swarm: no manager is reachable', {
    reason: 'no_survivor',
    hint: { commands: [RECOVER], text: 'Start a manager, or restore a backup if all are lost.' },
  });
}
