/** Changes of nodes, one call each, and the wait until a change of role is done. */
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, failureIn, isBeltError, type Outcome, cmd } from '../../errors.ts';
import { type NodeRow, requireAmong } from '../client/nodes.ts';
import type { ObservationFeed } from '../client/observation-feed.ts';
import { nodesIn, READ_NODES } from '../client/read-together.ts';
import { compressNames } from '../../range/compress.ts';
import { RESERVED } from '../../range/names.ts';
import { judgeLoss, lossOrder } from '../../planning/topology/quorum.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { startHint } from '../../machines/start-hint.ts';
import type { Report } from '../../machines/progress.ts';
import { hasQuorum, isAllOf, quorumError } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../client/swarm.ts';
import { handOverImages } from '../images/catalog.ts';
import { LABELS_MAX } from '../../schemas/shapes.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';

export type RoleChange = 'promote' | 'demote';

/**
 * Milliseconds between two looks at a node on its way to another role, how long that may take, how long an election in
 * between, and how long the node may be silent: an agent that died is back in a few seconds. A node that the
 * leader lists as down is asked directly after `graceMs`.
 */
const LOOK = { everyMs: 150, forMs: 60_000, electMs: 10_000, silentMs: 10_000, graceMs: 2_000 } as const;

/** Time as the waits see it: monotonic ms. */
interface Pace {
  now(): number;
  pause(ms: number, signal: AbortSignal): Promise<unknown>;
}
const REAL: Pace = { now: () => performance.now(), pause: (ms, signal) => sleep(ms, undefined, { signal }) };

/**
 * Throws `unknown_machine` where a name of several is no node: what is done to many is begun only when all are there.
 */
export async function requireNodes(swarm: Swarm, names: readonly string[]): Promise<void> {
  // The agent refuses a single one by itself.
  if (names.length < 2) return;
  requireAmong(names, (await swarm.cluster('cluster.nodes', {})).nodes);
}

/**
 * Throws `refused` with the arithmetic where the managers left would be no majority, `no_quorum` where they are none as
 * it is. `force` takes the managers' own word for who is reachable, and lets a swarm end: what managers cannot agree on
 * it does not bring about.
 */
export async function guardLoss(
  swarm: Pick<Swarm, 'census' | 'cluster' | 'driverOf' | 'isThere'>,
  act: 'demote' | 'leave',
  names: readonly string[],
  force: boolean,
): Promise<void> {
  const survey = await swarm.census();
  const voters = survey.voters.map(({ name }) => name);
  const isAll = isAllOf(survey, names);
  if (force && act === 'leave' && (isAll || !hasQuorum(survey))) return;
  const reachable = force && hasQuorum(survey) ? await heardByManagers(swarm) : survey.reachable;
  const verdict = judgeLoss({ act, voters, reachable, losing: names });
  if (verdict.allowed) return;
  if (isAll && act === 'leave')
    throw new BeltError('refused', verdict.reason, {
      hint: 'Pass --force to dissolve the swarm, which erases its services, secrets and configs.',
    });
  if (!hasQuorum(survey)) throw quorumError(survey, swarm);
  const silent = voters.filter((name) => !reachable.includes(name) && !names.includes(name));
  // Without those that never come back fewer are needed.
  const { commands = [], text } = silent.length === 0 ? {} : startHint(silent, swarm.driverOf);
  const giveUp = silent.length === 0 ? [] : [cmd`belt swarm leave ${compressNames(silent)} --dry-run`];
  throw new BeltError('refused', verdict.reason, {
    hint: { commands: [...commands, ...giveUp], text: `Promote other nodes first. ${text ?? ''}`.trim() },
  });
}

async function heardByManagers(swarm: Pick<Swarm, 'cluster'>): Promise<string[]> {
  const { managers } = await swarm.cluster('cluster.status', {});
  return managers.flatMap(({ name, status }) => (status === 'unreachable' ? [] : [name]));
}

/**
 * Changes the roles, and waits for each. Demotions run one after another. Promotions are requested together, and the
 * leader adds one voter at a time. True in an outcome: something changed. Outcomes in the order of `names`.
 */
export async function changeRoles(
  swarm: Swarm,
  change: RoleChange,
  names: readonly string[],
  force: boolean,
  signal: AbortSignal,
  report: Report,
  pace = REAL,
): Promise<Outcome<boolean>[]> {
  const onDone = (_outcome: unknown, done: number, failed: number): void => report({ done, failed });
  const options = { signal, nameOf: (name: string) => name, onDone };
  if (change === 'promote') {
    if (names.length === 0) return [];
    const wait = { signal, pace, forMs: LOOK.forMs * names.length };
    const outcomes = await runAll(names, (name) => promote(swarm, name, wait), { ...options, limit: names.length });

    // The survey stores the new managers in the agent cache.
    swarm.renewSurvey();
    swarm.connectAhead(outcomes.flatMap(({ name, ok }) => (ok ? name : [])));
    if (!signal.aborted) await swarm.survey().catch(failureIn);
    return outcomes;
  }

  await handOverImages(swarm, names, signal, force);
  const demote = async (name: string): Promise<boolean> => {
    const isConfirmed = (await swarm.survey()).agreed;
    const { changed } = await swarm.cluster('nodes.demote', { node: name, force }, { timeoutMs: 60_000 });
    await settled(swarm, name, { signal, pace, forMs: LOOK.forMs });
    if (isConfirmed) swarm.cache.dropManagers([name]);
    return changed;
  };
  const outcomes = await runAll(await inOrderOfLoss(swarm, names), demote, { ...options, limit: 1 });
  return names.map((name) => outcomes.find((outcome) => outcome.name === name) as Outcome<boolean>);
}

interface RoleWait {
  readonly signal: AbortSignal;
  readonly pace: Pace;
  /** The time limit, ms. */
  readonly forMs: number;
  /** The node lists that a manager sends by itself. Without them, the wait polls. */
  readonly feed?: ObservationFeed;
}

async function promote(swarm: Swarm, name: string, wait: RoleWait): Promise<boolean> {
  const { changed } = await swarm.cluster('nodes.promote', { node: name });
  using feed = swarm.watch([READ_NODES]);
  await settled(swarm, name, { ...wait, feed });
  return changed;
}

async function inOrderOfLoss(swarm: Swarm, losing: readonly string[]): Promise<string[]> {
  const { voters, reachable } = await swarm.census();
  return lossOrder({ voters: voters.map(({ name }) => name), reachable, losing });
}

async function settled(swarm: Swarm, name: string, { signal, pace, forMs, feed }: RoleWait): Promise<void> {
  const deadline = pace.now() + forMs;
  let answered = pace.now();
  let heard = pace.now();
  const poll = async (): Promise<readonly NodeRow[] | null> => {
    swarm.forgetSurvey();
    try {
      return (await swarm.cluster('cluster.nodes', {})).nodes;
    } catch (error) {
      // While managers elect a leader, as they do when the leader is demoted, no manager can say how far it is.
      if (!isBeltError(error, 'no_quorum') || pace.now() > answered + LOOK.electMs) throw error;
      return null;
    }
  };

  for (; ; await pace.pause(LOOK.everyMs, signal)) {
    const nodes = nodesIn((await feed?.next(signal)) ?? null) ?? (await poll());
    if (nodes === null) continue;
    answered = pace.now();
    const node = nodes.find((row) => row.name === name);
    if (node === undefined || node.becoming === null) return;

    // On its way between session and Raft the leader may not have heard of it for a while: down is who does not answer
    // us either.
    const isOverdue = pace.now() - heard >= LOOK.graceMs;
    if (mayAnswer(node) || (isOverdue && (await swarm.healths([name]))[0]?.health != null)) heard = pace.now();
    if (pace.now() - heard >= LOOK.silentMs)
      throw new BeltError('unreachable', `${name} is down. It will become a ${node.becoming} when it is back.`, {
        machine: name,
        hint: startHint([name], swarm.driverOf),
      });
    if (pace.now() > deadline) throw notYet(name, node.becoming, forMs);
  }
}

const notYet = (machine: string, role: string, forMs: number): BeltError =>
  new BeltError(
    'timeout',
    `Timed out waiting for ${machine} to become a ${role} after ${forMs / 1000}s. The change continues in the background.`,
    {
      machine,
      hint: cmd`belt swarm status`,
    },
  );

/** Words of `swarm label`: `key=value` sets, `key-` removes. Throws `usage`. */
export function parseLabels(words: readonly string[]): { set: Record<string, string>; unset: string[] } {
  const set: Record<string, string> = {};
  const unset: string[] = [];
  for (const word of words) {
    const [, key, value] = /^([a-z0-9][a-z0-9._/-]{0,127})=(.{0,256})$/i.exec(word) ?? [];
    const [, gone] = /^([a-z0-9][a-z0-9._/-]{0,127})-$/i.exec(word) ?? [];
    if (key !== undefined && value !== undefined && !RESERVED.has(key)) set[key] = value;
    else if (gone !== undefined) unset.push(gone);
    else if (/^[^=]{129}|=.{257}/s.test(word))
      throw new BeltError('usage', `Label '${word.slice(0, 40)}…' is too long`, {
        hint: 'A key can have 128 characters, and a value 256.',
      });
    else
      throw new BeltError('usage', `Invalid label '${word}'`, {
        hint: 'Use key=value to set a label, or key- to remove it.',
      });
  }
  if (Math.max(Object.keys(set).length, unset.length) > LABELS_MAX)
    throw new BeltError('usage', `A node can have at most ${LABELS_MAX} labels`);
  const both = unset.find((key) => Object.hasOwn(set, key));
  if (both !== undefined)
    throw new BeltError('usage', `Cannot set and remove label ${both} in the same command`, {
      hint: 'Specify only one of the two.',
    });
  return { set, unset };
}
