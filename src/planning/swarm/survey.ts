/**
 * How the managers are, asked of each over the node plane, quorum or not. Every operation begins with it: it finds the
 * leader, tells a lost quorum before anything is sent, and is what the guard and a rebuild decide by. What decides here
 * is pure.
 */
import { compareNames } from '../../range/compare-names.ts';
import { oldestVersion } from '../../input/release-version.ts';
import { noQuorum, quorumOf } from '../topology/quorum.ts';
import { BeltError, cmd, CONNECT_FAILURE, isSlowResponse, NO_SWARM } from '../../errors.ts';
import { type Command, type Hint, RECOVER } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import type { Health, RaftView } from '../../schemas/shapes.ts';

export type { Health, RaftView };
export type SeenManager = RaftView['members'][number];

/** One machine's answer; null where it gave none. */
export interface Answer {
  readonly machine: string;
  readonly health: Health | null;
  /** Why who answered is not believed, or does not believe us: a `certificate` error. */
  readonly wrong?: BeltError;
  /** Why there was no answer. */
  readonly failure?: BeltError;
}

export interface Survey {
  /** Raft's voters as the best-backed view has them; empty where no manager answered. */
  readonly voters: readonly SeenManager[];
  /** Names of the voters that answered with a manager's certificate of that node, and are of the same group. */
  readonly reachable: readonly string[];
  /** Names of the voters whose machines answered as something else: they have left, and come back by no start. */
  readonly left: readonly string[];
  /** Name of the manager that leads, as the voters that answered say, null where none does. */
  readonly leader: string | null;
  /** How often the group was reformed. */
  readonly epoch: number;
  /** Of managers that answered with the wrong certificate, or found ours wrong. */
  readonly wrong: readonly BeltError[];
  /** A quorum of the managers that were known before says so: secrets go to no others. */
  readonly agreed: boolean;
  /** Why machines did not answer, by name. */
  readonly failures?: ReadonlyMap<string, BeltError>;
  /** The oldest agent version that the reachable managers know of. Undefined if one of them does not report it. */
  readonly oldestAgent?: string | undefined;
}

/**
 * Orders views: the later epoch, then the log that Raft calls more up to date (paper, 5.4.1): it holds whatever was
 * acknowledged and any of the two holds. The term a member is in says nothing of its log: one that voted for a leader
 * and heard no more of it is ahead by term and behind by entries. Positive when `a` knows more.
 */
export function compareViews(a: RaftView, b: RaftView): number {
  return (
    a.epoch - b.epoch ||
    Number(hasLost(b, a)) - Number(hasLost(a, b)) ||
    (a.lastTerm ?? a.term) - (b.lastTerm ?? b.term) ||
    a.lastIndex - b.lastIndex ||
    a.commitIndex - b.commitIndex
  );
}

/**
 * Whether `a` has stopped with a log that ends before what `b` has committed: its disk was put back to an older state,
 * and the terms that were begun with that count for nothing.
 */
const hasLost = (a: RaftView, b: RaftView): boolean => a.state === 'stopped' && a.lastIndex < b.commitIndex;

/** A manager as remembered. */
export interface KnownManagers {
  readonly name: string;
  readonly id: string;
  readonly address: string;
}

interface View {
  readonly id: string;
  readonly raft: RaftView;
}

/**
 * What the answers say together. `known`: the managers as remembered; empty where there are none.
 *
 * Role and node of each answer are those of its certificate, and what it says beyond that is a claim. A view of Raft
 * counts from a node that is known as a manager; of views that differ, the one that most of these back, so that no
 * single node, an epoch of its own making in its hand, speaks for all. Others count as reachable where that view has
 * them as voters.
 */
export function judgeSurvey(answers: readonly Answer[], known: readonly KnownManagers[]): Survey {
  const views = nameMembers(answers, known).flatMap(({ health }): View[] =>
    health?.raft == null || health.role !== 'manager' || health.nodeId === null
      ? []
      : [{ id: health.nodeId, raft: health.raft }],
  );
  const wrong = answers.flatMap((answer) => answer.wrong ?? []);
  const failures = new Map(answers.flatMap(({ machine, failure }) => (failure ? [[machine, failure] as const] : [])));
  const ids = new Set(known.map(({ id }) => id));
  const counted = ids.size === 0 ? views : views.filter(({ id }) => ids.has(id));
  const best = backedMost(counted, views);
  if (best === null)
    return {
      voters: known.map((manager) => ({ ...manager, voter: true, datacenter: '' })),
      reachable: [],
      left: [],
      leader: null,
      epoch: 0,
      wrong,
      agreed: false,
      failures,
    };
  const { epoch } = best.raft;
  const voters = votersOf(best.raft).toSorted((a, b) => compareNames(a.name, b.name));
  const here = inGroup(views, best.raft);
  const reachable = voters.filter(({ id }) => here.some((view) => view.id === id)).map(({ name }) => name);
  const agreed = ids.size > 0 && best.near >= quorumOf(ids.size);
  const others = answers.filter(({ health }) => health !== null && health.role !== 'manager');
  const left = voters.map(({ name }) => name).filter((name) => others.some(({ machine }) => machine === name));
  const oldestAgent = oldestAgentIn(answers.filter(({ machine }) => reachable.includes(machine)));
  return { voters, reachable, left, leader: leaderOf(here, voters), epoch, wrong, agreed, failures, oldestAgent };
}

function oldestAgentIn(answers: readonly Answer[]): string | undefined {
  const versions = answers.flatMap(({ health }) => health?.oldestAgent ?? []);
  return versions[0] === undefined || versions.length < answers.length
    ? undefined
    : oldestVersion(versions[0], versions);
}

interface Backed {
  readonly raft: RaftView;
  /** Whether its voters that answered are a quorum of them. */
  readonly alive: boolean;
  /** Views of the same group whose voters differ by one change at most, and by none. */
  readonly near: number;
  readonly exact: number;
}

/** The view that counts: of a group that is alive, backed by most, of the later epoch, knowing most. */
function backedMost(counted: readonly View[], all: readonly View[]): Backed | null {
  const backed = counted.map(({ raft }): Backed => {
    const others = counted.filter((view) => view.raft.epoch === raft.epoch && isActive(view));
    const distance = others.map((view) => votersApart(view.raft, raft));
    return {
      raft,
      alive: inGroup(all, raft).length >= quorumOf(votersOf(raft).length),
      near: distance.filter((apart) => apart <= 1).length,
      exact: distance.filter((apart) => apart === 0).length,
    };
  });
  const order = (a: Backed, b: Backed): number =>
    Number(a.alive) - Number(b.alive) || a.near - b.near || a.exact - b.exact || compareViews(a.raft, b.raft);
  return backed.reduce<Backed | null>((top, one) => (top === null || order(one, top) > 0 ? one : top), null);
}

/** Names for managers that are known by their ids alone, as after all were off at once, until there is a leader. */
export function nameMembers(answers: readonly Answer[], known: readonly KnownManagers[]): Answer[] {
  const names = new Map([
    ...known.map(({ id, name }) => [id, name] as const),
    ...answers.flatMap(({ machine, health }) =>
      health?.role === 'manager' && health.nodeId !== null ? [[health.nodeId, machine] as const] : [],
    ),
  ]);
  const named = (one: SeenManager): SeenManager =>
    one.name === one.id ? { ...one, name: names.get(one.id) ?? one.id } : one;
  return answers.map((answer) => {
    const { health } = answer;
    if (health?.raft == null) return answer;
    return { ...answer, health: { ...health, raft: { ...health.raft, members: health.raft.members.map(named) } } };
  });
}

const votersOf = ({ members }: RaftView): SeenManager[] => members.filter(({ voter }) => voter);
const isActive = ({ raft }: View): boolean => raft.state !== 'stopped';

/** The voters of `of` that answered and are in its epoch. */
function inGroup(views: readonly View[], of: RaftView): View[] {
  const voters = new Set(votersOf(of).map(({ id }) => id));
  return views.filter((view) => voters.has(view.id) && view.raft.epoch === of.epoch && isActive(view));
}

/** How many voters one has and the other has not. */
function votersApart(a: RaftView, b: RaftView): number {
  const [one, other] = [a, b].map((view) => votersOf(view).map(({ id }) => id)) as [string[], string[]];
  const missing = (from: string[], of: string[]): number => from.filter((id) => !of.includes(id)).length;
  return missing(one, other) + missing(other, one);
}

/** The one that says it leads and that most follow; of two, as after an election, the one of the later term. */
function leaderOf(here: readonly View[], voters: readonly SeenManager[]): string | null {
  const followers = (id: string): number => here.filter(({ raft }) => raft.leader === id).length;
  const [leading] = here
    .filter(({ raft }) => raft.state === 'leader')
    .toSorted((a, b) => followers(b.id) - followers(a.id) || b.raft.term - a.raft.term);
  return voters.find(({ id }) => id === leading?.id)?.name ?? null;
}

/** Whether no manager is left without those of `names`. */
export function isAllOf({ voters, left }: Survey, names: readonly string[]): boolean {
  return voters.every(({ name }) => names.includes(name) || left.includes(name));
}

/** Whether enough voters answered. */
export function hasQuorum({ voters, reachable }: Survey): boolean {
  return voters.length > 0 && reachable.length >= quorumOf(voters.length);
}

/** Whether enough voters answered and only have no leader yet. */
export function isElecting(survey: Survey): boolean {
  return hasQuorum(survey) && survey.leader === null;
}

/** What is known of managers' machines. */
interface Machines {
  readonly driverOf: (name: string) => string | undefined;
  /** Whether it is there yet, and may answer again. */
  readonly isThere: (manager: Pick<SeenManager, 'id' | 'name'>) => boolean;
}

/** How many managers' failures an error lists. */
const CAUSES_MAX = 3;

/** Refuses a cluster call because too few managers answered. Nothing was sent. */
export function quorumError(
  survey: Survey,
  machines: Machines = { driverOf: () => undefined, isThere: () => true },
): BeltError {
  const { voters, reachable, left, wrong, failures } = survey;
  const completesQuorum = (count: number): boolean => count > 0 && reachable.length + count >= quorumOf(voters.length);
  // Where it is for their certificates that there are too few, that is what is to be mended.
  if (wrong[0] !== undefined && completesQuorum(wrong.length)) return wrong[0];

  const answered = new Set([...reachable, ...left]);
  const silent = voters.filter((one) => !answered.has(one.name) && machines.isThere(one)).map(({ name }) => name);
  const causes = silent.flatMap((name) => failures?.get(name)?.message ?? []).slice(0, CAUSES_MAX);
  const slow = silent.filter((name) => isSlowResponse(failures?.get(name)));
  if (completesQuorum(slow.length)) return slowManagers(survey, slow);

  const unasked = silent.filter((name) => failures?.get(name)?.reason === CONNECT_FAILURE.notForwarded);
  if (completesQuorum(slow.length + unasked.length))
    return new BeltError('no_quorum', ['The SSH server in ssh_proxy does not allow the tunnel', ...causes].join('. '), {
      hint: "Set AllowTcpForwarding yes in its sshd_config, and check the key's restrictions in authorized_keys.",
    });

  const counts = `No quorum: ${noQuorum(reachable.length, voters.length)}`;
  const message = [counts, ...causes].join('. ');
  // A stopped machine of the `local` driver also refuses connections.
  const refusing = silent.filter(
    (name) => failures?.get(name)?.reason === CONNECT_FAILURE.refused && machines.driverOf(name) !== 'local',
  );
  if (completesQuorum(slow.length + refusing.length))
    return new BeltError('no_quorum', message, { hint: stoppedAgentsHint(refusing) });
  if (silent.length > 0) return new BeltError('no_quorum', message, { hint: RECOVER });

  if (left.length === 0) return new BeltError('no_quorum', counts, { hint: RECOVER });
  const are = left.length === 1 ? 'is no longer a manager' : 'are no longer managers';
  return new BeltError('no_quorum', `${counts} (${compressNames(left)} ${are})`, {
    hint: { commands: [RECOVER, cmd`belt swarm leave --force ${compressNames(reachable)} --dry-run`] },
  });
}

/** What a survey without quorum proves. If no manager answers, they may still have a quorum among themselves. */
export const describeLoss = ({ reachable }: Survey): string =>
  reachable.length === 0 ? 'No manager answers' : 'The swarm has lost quorum';

/** These managers accept connections, and then do not respond. */
function slowManagers(survey: Survey, names: readonly string[]): BeltError {
  const range = compressNames(names);
  const counts = noQuorum(survey.reachable.length, survey.voters.length);
  const message = `${describeLoss(survey)}: ${counts}. Timed out waiting for ${range} to respond after connecting`;
  return new BeltError('no_quorum', message, {
    hint: {
      commands: [RECOVER, cmd`belt exec ${range} -- uptime`],
      text: 'Check for high load, low memory or a paused machine.',
    },
  });
}

function stoppedAgentsHint(names: readonly string[]): Hint {
  return {
    commands: [RECOVER, cmd`belt exec ${compressNames(names)} -- systemctl status belt-agent`],
    text: 'The agent is not running, or a firewall rejects its port.',
  };
}

/** Whether every manager was on a machine that the cluster has no more, so that none can ever answer. */
export function isLost({ voters, reachable }: Survey, isThere: Machines['isThere']): boolean {
  return voters.length > 0 && reachable.length === 0 && !voters.some(isThere);
}

/** No manager is left to ask, and no start brings one back. `reset` starts a new swarm, if a machine is left for one. */
export function lostSwarm({ voters }: Survey, reset: Command | null): BeltError {
  const names = compressNames(voters.map(({ name }) => name));
  return new BeltError(
    'no_quorum',
    `The swarm has no managers left: ${names} ${voters.length === 1 ? 'was' : 'were'} removed`,
    { hint: { commands: reset === null ? [RECOVER] : [RECOVER, reset] } },
  );
}

/** There is no manager to ask. */
export function noSwarm(): BeltError {
  return new BeltError('failed', 'This cluster has no swarm yet', {
    reason: NO_SWARM,
    hint: cmd`belt swarm form <topology> <range>`,
  });
}

/** Those who were remembered as managers do not say together who manages now. */
export function notAgreed({ voters }: Survey): BeltError {
  return new BeltError(
    'refused',
    `Refusing to send a secret: too few known managers confirm that the current managers are ${voters.map(({ name }) => name).join(', ')}`,
    { hint: cmd`belt certs rotate` },
  );
}
