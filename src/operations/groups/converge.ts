/** Reconciles a cluster with its declaration, one round at a time. */
import { isBeltError } from '../../errors.ts';
import { recordRoundStart, recordObservation, withoutSettledOrders } from '../../planning/groups/history.ts';
import { outdatedReason } from '../../planning/groups/regions.ts';
import { nextRound } from '../../planning/groups/reconcile.ts';
import type { Round } from '../../planning/groups/round-planner.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import {
  type History,
  pollDelayMs,
  type RoundPolicy,
  type Wait,
  type ObservedState,
} from '../../planning/groups/observed-state.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import { establishedGeneration } from '../../workspace/generation/own-generation.ts';
import { refuseIfSuperseded } from '../../workspace/generation/require-newest.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { folderId } from '../../workspace/with-lease.ts';
import type { StoredGroups } from '../declaration/group-state.ts';
import { announceSteps, runRound, type RoundOptions } from './run-round.ts';
import { journalPauses, withCost } from './decisions.ts';
import { destroyDuplicates, checkDuplicates, withDuplicatesPending, duplicateReason } from './duplicates.ts';
import { nextPollMs, sleepUntilDue } from './pending.ts';
import { observe } from './observe.ts';
import { recordResults } from './record-results.ts';
import type { GroupContext } from './context.ts';
import { withDataProtection } from './protect-data.ts';
import { followGroups } from './round-balancers.ts';
import { WaitProgress } from './wait-progress.ts';
import { withSizes } from './group-sizes.ts';
import { catchUpFirewalls } from './provider-state.ts';
import { runFormingRound } from './early-joins.ts';
import { pausePoll } from '../../concurrency/poll.ts';
import { actsOfRounds, grantRound } from './round-consent.ts';
import { stepOn } from '../../workspace/propose.ts';
import { fenceRetained } from './fence-retained.ts';

/** Consecutive rounds that may fail because the cluster changed after they were planned. */
const STALE_ROUNDS_MAX = 5;
/** How long an agent may take to reconnect after a round changed its role, ms. */
const SETTLE_MS = 30_000;
/** How long a command waits for a cloud that fails while the command runs, ms. An earlier outage gets no time. */
const NEW_OUTAGE_MS = 60_000;

const awaitingOutages = (waits: readonly Wait[]): Wait[] =>
  waits.map((wait) => (wait.isOutage ? { ...wait, forMs: 5_000 } : wait));

/** Runs rounds until the cluster is as declared, or `isEnough`. Throws if only an operator can continue. */
export async function converge(
  ctx: GroupContext,
  options: RoundOptions,
  deadline: number,
  isEnough: () => boolean = () => false,
): Promise<void> {
  const { ws, groupState } = ctx;
  const since = groupState.now(ws.ports);
  const { force, replaces, grows, pipeline } = options;
  await using progress = new WaitProgress(ws);
  let settledAt = 0;
  let cloudsAnsweredAt = Number.NEGATIVE_INFINITY;
  for (let staleRounds = 0; ;) {
    ws.signal.throwIfAborted();
    const settlingMs = Math.max(0, settledAt - performance.now());
    const rules: RoundPolicy = {
      now: groupState.now(ws.ports),
      attended: true,
      since,
      force,
      allowDataLoss: ws.choice.allowDataLoss,
      replaces,
      grows,
      settlingMs,
    };
    try {
      const waits = await reconcileOnce(ctx, options, rules, () => progress.end());
      staleRounds = 0;
      if (isEnough()) return;
      if (waits === null) settledAt = performance.now() + SETTLE_MS;
      if (waits === null) continue;

      if (!waits.some(({ isOutage }) => isOutage)) cloudsAnsweredAt = performance.now();
      const isOutageNew = performance.now() - cloudsAnsweredAt < NEW_OUTAGE_MS;
      if (pipeline?.isBusy === true) await pipeline.wait(nextPollMs(ctx, waits), progress);
      else if (waits.every(({ isNotice }) => isNotice === true && replaces !== undefined)) return;
      else await sleepUntilDue(ctx, isOutageNew ? awaitingOutages(waits) : waits, deadline, progress);
    } catch (error) {
      // The cluster changed after the round was planned, so observe it again.
      staleRounds += 1;
      if (!isBeltError(error, 'locked') || staleRounds > STALE_ROUNDS_MAX) {
        await progress.fail(error);
        throw error;
      }
      await pausePoll(pollDelayMs(0, 0), ws.signal);
    }
  }
}

/**
 * Runs one round. Returns null if it changed something or asked a question, or else what is pending, which is empty if nothing is. Calls
 * `onChange` before its first change.
 */
export async function reconcileOnce(
  declared: GroupContext,
  options: RoundOptions,
  rules: RoundPolicy,
  onChange?: () => Promise<void>,
): Promise<readonly Wait[] | null> {
  const observation = await observe(declared);
  // A round drains and removes nodes before it reaches the cloud.
  refuseIfSuperseded(declared.ws);
  // Later rounds wait for changes, and must see them.
  declared.ws.choice.link?.reads.end();
  const { observed: seen, listed, surplus } = observation;
  const ctx = await withSizes(declared, seen, await options.autoscale?.(observation));
  const { ws, desired, groupState } = ctx;
  const settled = withDuplicatesPending(seen, surplus);
  const observedState = (await options.pipeline?.advance(settled, rules, desired)) ?? settled;
  const duplicates = checkDuplicates(surplus, groupState.current.surplus, rules.now);
  groupState.update({
    history: recordObservation(currentHistory(ctx), observedState, listed, rules.now),
    adopted: adopt(ctx, observedState),
    surplus: duplicates.since,
  });
  if (establishedGeneration(ws).hasAliases) groupState.update({ hasAliases: true });
  const consent = { attended: rules.attended, expected: options.expected };
  if (duplicates.due.length > 0) {
    await onChange?.();
    const steps = stepOn(
      'destroy',
      [...new Set(duplicates.due.map(({ name }) => name))],
      duplicateReason(duplicates.due),
    );
    if (await grantRound(ws, { steps, acts: actsOfRounds([], observation, duplicates.due) }, consent))
      await destroyDuplicates(ws, duplicates.due);
    return null;
  }
  const round = await decide(ctx, observedState, rules);
  if (round.steps.length > 0) {
    await onChange?.();
    if (!(await grantRound(ws, { steps: round.steps, acts: actsOfRounds(round.steps, observation) }, consent)))
      return null;
    await options.beforeRound?.(ws, round.steps);
  }
  await fenceRetained(ctx, observedState, round);
  groupState.update({ history: recordRoundStart(groupState.current.history, round, rules.now, folderId(ws)) });
  if (round.steps.length === 0 && rules.replaces === undefined && rules.grows === undefined)
    groupState.update({ former: openOf(groupState.current.former, round.waits) });
  const write = async (pauses: Round['pauses']): Promise<void> => {
    if (observedState.voters.length > 0) await withSwarm(ws, ws.cluster(), (swarm) => groupState.write(swarm));
    for (const [group, why] of Object.entries(pauses)) await options.onPause?.(group, why);
    await journalPauses(ws, desired.groups, pauses);
  };
  // Store the state first, so that a rerun knows what this round started.
  await write(round.pauses);
  const balancerWaits = await followGroups(ctx, observedState, round, options);
  if (round.steps.length === 0)
    return [...round.waits, ...duplicates.waits, ...balancerWaits, ...(await catchUpFirewalls(ws, observedState))];
  announceSteps(ws, round.steps);
  const results = { rejectedSpecs: {}, refused: {}, hadCapacity: [], notCreated: [], joinFailures: {} };
  const end = (): Promise<void> => {
    recordResults(ctx, results, groupState.now(ws.ports));
    return write(results.rejectedSpecs);
  };
  const running =
    round.steps[0]?.do === 'init'
      ? runFormingRound(ctx, settled, round, { ...options, rules }, results)
      : runRound(ctx, observedState, round, options, results);
  await running.then(end, async (error: unknown) => {
    // Keep the results of the earlier steps, but report the step's own error.
    if (!ws.signal.aborted) await end().catch(() => undefined);
    throw error;
  });
  await ws.choice.share?.();
  return null;
}

/** Plans the next round, with its cost. */
async function decide(
  { ws, desired, groupState }: GroupContext,
  observedState: ObservedState,
  rules: RoundPolicy,
): Promise<Round> {
  const decision = await withDataProtection(
    ws,
    observedState,
    { ...desired, history: groupState.current.history },
    (seen) => nextRound(desired, seen, groupState.current.history, rules),
  );
  return {
    ...decision,
    steps: withCost(decision.steps, desired, (name) => decision.places[name] ?? observedState.members.get(name)?.place),
  };
}

/** The former groups that still have machines to remove, judging by what is pending. */
function openOf(former: StoredGroups['former'], waits: readonly Wait[]): StoredGroups['former'] {
  const isOpen = ([name]: [string, GroupEntry]): boolean => waits.some(({ group }) => group === null || group === name);
  return Object.fromEntries(Object.entries(former).filter(isOpen));
}

/** Records the specification hash of untagged machines that match their group. */
function adopt({ desired, groupState }: GroupContext, { members }: ObservedState): Readonly<Record<string, string>> {
  const marks = new Map<string, string>();
  for (const [mark, range] of Object.entries(groupState.current.adopted))
    for (const name of expandRanges([range])) if (members.has(name)) marks.set(name, mark);
  for (const group of desired.groups)
    for (const name of group.names) {
      const seen = members.get(name);
      if (seen?.inferredMark === null) continue;
      if (seen?.mark === null && (seen.node !== null || group.role === 'none') && outdatedReason(group, seen) === null)
        marks.set(name, seen.inferredMark ?? group.mark);
    }
  const byMark = Map.groupBy(marks.keys(), (name) => marks.get(name) ?? '');
  return Object.fromEntries([...byMark].map(([mark, names]) => [mark, compressNames(names)]));
}

function currentHistory({ ws, groupState }: GroupContext): History {
  const { machines, orders } = ws.cluster().state;
  const awaited = new Set(Object.values(orders).flatMap((order) => order.machines.map(({ name }) => name)));
  const isKnown = (name: string): boolean => Object.hasOwn(machines, name) || awaited.has(name);
  return withoutSettledOrders(groupState.current.history, folderId(ws), isKnown);
}
