/**
 * Checks a plan by simulating its steps on a model of the managers. It shares no code with the planners, so a bug has
 * to occur twice to go unnoticed. Pure.
 */
import type { Step } from './step.ts';

/** The managers before the first step. */
export interface ManagersBefore {
  /** Voting managers. */
  readonly managers: readonly string[];
  readonly reachable: readonly string[];
  readonly leader: string | null;
  /** The desired number of managers. If absent, any number is accepted. */
  readonly wanted?: number;
}

interface Model {
  readonly voters: Set<string>;
  readonly alive: Set<string>;
  readonly wanted: number;
  leader: string | null;
}

/** Steps that remove a vote, and so shrink the quorum. */
const ENDS_VOTING = new Set(['demote', 'leave', 'forget']);
/** Steps during which a manager is unavailable. */
const BRIEFLY_UNAVAILABLE = new Set(['reboot', 'upgrade', 'resize', 'move']);
/** Steps after which a manager is unavailable, but still counts as a voter. */
const MAKES_UNAVAILABLE = new Set(['stop', 'destroy', 'replace']);
/** Steps that require no quorum. Most of them help to establish one. */
const NEEDS_NO_QUORUM = new Set(['create', 'bootstrap', 'open', 'start', 'destroy', 'rebuild', 'restore', 'init']);

/**
 * Returns the problems of a plan. Each step's `before` must be true. Unless `force` is set, these rules hold too:
 * - No step loses quorum, or requires a quorum that is already lost.
 * - Managers are taken away one at a time, the leader last.
 * - At most one of the desired managers is missing, and only if it is dead or comes back.
 * - A dead manager is removed before its successor is added.
 */
export function checkSteps(before: ManagersBefore, steps: readonly Step[], force = false): string[] {
  const { managers, reachable, leader, wanted = 0 } = before;
  const model: Model = { voters: new Set(managers), alive: new Set(reachable), leader, wanted };
  return steps.flatMap((step, index) => {
    const later = steps.slice(index + 1);
    const unsafe = force
      ? []
      : [...availabilityProblems(model, step, later), ...managerCountProblems(model, step, later)];
    const problems = [...quorumMismatches(model, step), ...unsafe];
    applyStep(model, step);
    return problems.map((problem) => `step ${index + 1}, ${step.do} ${step.on.join(' ')}: ${problem}`);
  });
}

/** The problems of a plan in Docker's Raft group, which has the unreachable members `leftovers` in addition. */
export function checkWithLeftovers(
  before: ManagersBefore,
  steps: readonly Step[],
  leftovers: readonly string[],
): string[] {
  const voters = new Set([...before.managers, ...leftovers]);
  const model: Model = { voters, alive: new Set(before.reachable), leader: null, wanted: 0 };
  return steps.flatMap((step) => {
    const problems = availabilityProblems(model, step, []);
    applyStep(model, step);
    return problems.map((problem) => `${step.do} ${step.on.join(' ')} ${problem}`);
  });
}

const majority = (voters: number): number => Math.trunc(voters / 2 + 1);

function quorumMismatches({ voters, alive }: Model, { before }: Step): string[] {
  const reachable = [...voters].filter((name) => alive.has(name)).length;
  const [claimed, actual] = [
    before === null ? 'no swarm' : `${before.reachable}/${before.managers}, ${before.needed} needed`,
    voters.size === 0 ? 'no swarm' : `${reachable}/${voters.size}, ${majority(voters.size)} needed`,
  ];
  return claimed === actual ? [] : [`expected ${claimed}, but found ${actual}`];
}

function availabilityProblems({ voters, alive, leader }: Model, step: Step, later: readonly Step[]): string[] {
  const reachableCount = [...voters].filter((name) => alive.has(name)).length;
  if (voters.size > 0 && reachableCount < majority(voters.size) && !NEEDS_NO_QUORUM.has(step.do))
    return [`requires a quorum, but only ${reachableCount} of ${voters.size} managers are reachable`];
  if (![ENDS_VOTING, BRIEFLY_UNAVAILABLE, MAKES_UNAVAILABLE].some((actions) => actions.has(step.do))) return [];
  const leaving = step.on.filter((name) => voters.has(name));
  const reachableLeaving = leaving.filter((name) => alive.has(name)).length;
  const members = voters.size - (ENDS_VOTING.has(step.do) ? leaving.length : 0);
  const problems: string[] = [];
  if (reachableLeaving > 1) problems.push(`takes down ${reachableLeaving} managers at once`);
  if (reachableLeaving > 0 && (members === 0 || reachableCount - reachableLeaving < majority(members)))
    problems.push(`leaves ${reachableCount - reachableLeaving} of ${members} managers reachable`);
  const others = later.some((one) => one.do === step.do && one.on.some((name) => alive.has(name) && voters.has(name)));
  if (leader !== null && leaving.includes(leader) && others)
    problems.push('takes down the leader before other managers');
  return problems;
}

const addsNode = (step: Step): boolean =>
  step.do === 'promote' || (['join', 'rejoin'].includes(step.do) && step.as === 'manager');

/** Checks the number of managers while some are added and others removed. */
function managerCountProblems({ voters, alive, wanted }: Model, step: Step, later: readonly Step[]): string[] {
  if (addsNode(step)) {
    if (wanted === 0 || voters.size < wanted) return [];
    const dead = [...voters].find(
      (name) => !alive.has(name) && later.some((one) => ENDS_VOTING.has(one.do) && one.on.includes(name)),
    );
    return dead === undefined ? [] : [`adds a successor before the dead manager ${dead} is removed`];
  }
  if (!ENDS_VOTING.has(step.do)) return [];
  const leaving = step.on.filter((name) => voters.has(name));
  const missing = wanted - (voters.size - leaving.length);
  if (leaving.length === 0 || missing <= 0) return [];
  const isBack = (name: string): boolean =>
    !alive.has(name) || later.some((one) => addsNode(one) && one.on.includes(name));
  return missing === 1 && leaving.every(isBack) ? [] : [`leaves ${wanted - missing} of the ${wanted} desired managers`];
}

/** Applies a step to the model. */
function applyStep(model: Model, step: Step): void {
  const { voters, alive } = model;
  const names = step.on;
  if (step.do === 'rebuild' || step.do === 'restore') {
    // The recovered manager is alone until others rejoin it.
    voters.clear();
    alive.clear();
    model.leader = names[0] ?? null;
  }
  const joins = ['join', 'rejoin'].includes(step.do) && step.as === 'manager';
  if (joins || ['init', 'promote', 'rebuild', 'restore'].includes(step.do))
    for (const name of names) {
      voters.add(name);
      alive.add(name);
    }
  if (step.do === 'init') model.leader = names[0] ?? null;
  if (step.do === 'lead') model.leader = names[0] ?? null;
  if (step.do === 'start') for (const name of names) if (voters.has(name)) alive.add(name);
  if (ENDS_VOTING.has(step.do)) for (const name of names) voters.delete(name);
  if (ENDS_VOTING.has(step.do) || MAKES_UNAVAILABLE.has(step.do)) for (const name of names) alive.delete(name);
  if (model.leader !== null && !alive.has(model.leader)) model.leader = null;
}
