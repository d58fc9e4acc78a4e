/** Reconciles a cluster with its cluster file, one round at a time. */
import { realPace } from '../../concurrency/clock.ts';
import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { recordRoundStart, recordRoundEnd, recordObservation } from '../../planning/groups/history.ts';
import { outdatedReason } from '../../planning/groups/regions.ts';
import { nextRound } from '../../planning/groups/reconcile.ts';
import type { Round } from '../../planning/groups/round-planner.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { pollDelayMs, type RoundPolicy, type Wait, type ObservedState } from '../../planning/groups/observed-state.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { readUserText, writeUserText } from '../../files/user-text.ts';
import { clusterExists, clusterFiles } from '../../state/cluster.ts';
import { declaredConfig, MADE_OF } from '../../config/cluster-file.ts';
import { readCurrent, writeCurrent } from '../../state/home.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import { SharedLock } from '../../state/shared-lock.ts';
import type { Peer } from '../../swarm/client/agent-client.ts';
import { IdleConnections } from '../../swarm/client/idle-connections.ts';
import { quoteCommand } from '../../quote.ts';
import { SETUP_KEYS } from '../../planning/groups/setup-specification.ts';
import { needYes } from '../../workspace/consent.ts';
import { hasHooks } from '../../workspace/hooks.ts';
import { newCluster } from '../../workspace/new-cluster.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { agentCache, hasSwarm, withSwarm } from '../../workspace/swarm-session.ts';
import { folderId, withLease } from '../../workspace/with-lease.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { ApplyPipeline } from './apply-pipeline.ts';
import { warnOfBilledMachines } from './billed-machines.ts';
import { everDeclared, type StoredGroups } from './group-state.ts';
import { runRound, type RoundOptions } from './run-round.ts';
import type { Edit } from './declared.ts';
import { journalPauses, withCost } from './decisions.ts';
import { destroyDuplicates, checkDuplicates, unsettled } from './duplicates.ts';
import { nextPollMs, sleepUntilDue } from './pending.ts';
import { observe } from './observe.ts';
import { configContent, type GroupsPlan, hasChanges, planObserved } from './plan-groups.ts';
import { resumed } from './manage-groups.ts';
import { openContext, type GroupContext } from './context.ts';
import { sparingData } from './spare-data.ts';
import { shareConfig } from '../controller/share-config.ts';
import { declareBalancers, removeUndeclared } from '../load-balancers/reconcile.ts';
import { followGroups } from './round-balancers.ts';

export interface ApplyOptions {
  readonly file?: string | undefined;
  /** The timeout for the whole operation, ms. */
  readonly timeoutMs: number;
  /** The drain timeout, ms. */
  readonly drainMs: number;
  /** Accept the loss of unreplicated data. */
  readonly force: boolean;
  /** An edit to make to the cluster file first. */
  readonly edit?: Edit | undefined;
  /** Groups to resume if they are paused. */
  readonly resumes?: readonly string[];
}

/** Consecutive rounds that may fail because the cluster changed after they were planned. */
const STALE_ROUNDS_MAX = 5;
/** How long an agent may take to reconnect after a round changed its role, ms. */
const SETTLE_MS = 30_000;

/**
 * Shows the plan, asks for confirmation if it changes anything, and runs rounds until the cluster matches. Rejects with
 * `protected` if not confirmed, with `timeout` or `refused` if changes remain, or as a failed step does.
 */
export async function applyGroups(
  ws: Workspace,
  request: ApplyOptions,
  show: (plan: GroupsPlan) => void,
): Promise<GroupsPlan> {
  const ctx = await openContext(ws, request.file, request.edit);
  const { groupState, declared } = ctx;
  const resumeGroups = (): void =>
    groupState.update(resumed(groupState.current, request.resumes ?? [], groupState.now(ws.ports)));
  // Stored with the first round, so that the groups stay paused if the plan is declined.
  resumeGroups();
  const plan = await planObserved(ctx, await observe(ctx), request.force);
  show(plan);
  const isChanged = hasChanges(plan);
  const trust = quoteCommand([
    'belt',
    'cluster',
    'config',
    '--trust',
    ...(request.file ? ['--file', request.file] : []),
  ]);
  await needYes(ctx.ws, ctx.claims ?? [], trust);
  if (isChanged) await confirmPlan(ctx.ws, plan);
  // Also if the plan is empty, because the file must match the declaration that the cluster stores.
  if (ctx.edited !== null) writeEdited(ctx.edited);
  if (isChanged) await writeConfig(ctx);
  const storeDeclaration = (): void => {
    resumeGroups();
    const { current: page } = groupState;
    groupState.update({
      ...declared,
      isWhole: true,
      earlier: earlierOf(page, declared.groups),
      former: everDeclared(page),
    });
  };
  await reconcile(ctx, request, storeDeclaration);
  return plan;
}

/** The callback updates the declaration in the group state. */
async function reconcile(context: GroupContext, request: ApplyOptions, storeDeclaration: () => void): Promise<void> {
  const deadline = performance.now() + request.timeoutMs;
  const { ports, listener, choice, command, consents, home } = context.ws;
  using idle = new IdleConnections<Peer>();
  const shared = { sharedLock: new SharedLock(), prepared: new Map<string, boolean>(), idle };
  const ws = new Workspace(ports, listener, { ...choice, ...shared }, command, consents);
  const ctx = { ...context, ws };
  // Hooks run before each bootstrap and may run belt, which requires the lock that the pipeline holds.
  await using pipeline = hasHooks(home) ? undefined : new ApplyPipeline(ctx);
  const options = { action: 'apply', drainMs: request.drainMs, force: request.force, pipeline } as const;
  // Until the swarm exists, only a lock on this computer is available.
  if (!(await hasSwarm(ctx.ws))) {
    storeDeclaration();
    // Each round searches the machines for managers, and caches those that it finds or creates.
    const isFormed = (): boolean => agentCache(ws.cluster().files).managers.length > 0;
    await withLease(ctx.ws, (leased) =>
      converge({ ...ctx, ws: leased }, options, deadline, isFormed).catch((error: unknown) => {
        warnOfBilledMachines(ctx);
        throw error;
      }),
    );
  }
  await withLease(ctx.ws, async (leased) => {
    await withSwarm(leased, leased.cluster(), async (swarm) => {
      await ctx.groupState.refresh(swarm);
      await declareBalancers(swarm, ctx.loadBalancers);
      await shareConfig(leased, swarm);
    });
    storeDeclaration();
    await converge({ ...ctx, ws: leased }, options, deadline);
    await withSwarm(leased, leased.cluster(), (swarm) => removeUndeclared(leased, swarm));
  });
}

/** Throws `protected` if the plan is declined, or would destroy machines of a protected cluster. */
async function confirmPlan(ws: Workspace, { cluster, machines, loadBalancers }: GroupsPlan): Promise<void> {
  // Replaced machines do not count.
  const fewer = machines.before - machines.after;
  if (fewer > 0) await refuseProtected(ws, fewer === 1 ? 'a machine is' : `${fewer} machines are`);
  if (loadBalancers.some(({ change }) => change === 'remove')) await refuseProtected(ws, 'a load balancer is');
  await ws.ask({ code: 'apply', message: `Apply these changes to cluster ${cluster}?`, default: false });
}

/** Throws `locked` if the file has changed since it was planned. */
function writeEdited({ path, before, content }: NonNullable<GroupContext['edited']>): void {
  if (readUserText(path) !== before)
    throw new BeltError('locked', `${path} changed after the plan was made. Nothing was applied.`, {
      hint: cmd`belt plan`,
    });
  writeUserText(path, content);
}

/** The previous machine specification of each group, for a rollback. */
function earlierOf(page: StoredGroups, groups: StoredGroups['groups']): StoredGroups['groups'] {
  const madeOf = (entry: GroupEntry | undefined): string =>
    JSON.stringify([...MADE_OF, ...SETUP_KEYS].map((key) => entry?.[key] ?? null));
  const changed = Object.entries(page.groups).filter(
    ([name, entry]) => groups[name] !== undefined && madeOf(entry) !== madeOf(groups[name]),
  );
  return { ...page.earlier, ...Object.fromEntries(changed) };
}

/** Creates the cluster if necessary, and writes the file's keys into its configuration. */
async function writeConfig(ctx: GroupContext): Promise<void> {
  const { ws } = ctx;
  const name = ws.clusterName;
  const { config } = clusterFiles(ws.home, name);
  const before = configContent(ctx);
  const { content } = declaredConfig(before, ctx.config);
  const write = (): void => {
    if (content !== before) replaceFileSync(config, content);
  };
  if (clusterExists(ws.home, name)) return ws.change(() => Promise.resolve(write()));
  const settle = (): void => {
    write();
    writeCurrent(ws.home, { ...readCurrent(ws.home), cluster: name });
  };
  await newCluster(ws.home, name, ws.command, ws.ports, { settle });
}

/** Runs rounds until the cluster is as declared, or `isEnough`. Throws if only an operator can continue. */
export async function converge(
  ctx: GroupContext,
  options: RoundOptions,
  deadline: number,
  isEnough: () => boolean = () => false,
): Promise<void> {
  const { ws, groupState } = ctx;
  const since = groupState.now(ws.ports);
  const { force, replaces, pipeline } = options;
  let settledAt = 0;
  for (let staleRounds = 0; ; ) {
    ws.signal.throwIfAborted();
    const settlingMs = Math.max(0, settledAt - performance.now());
    const rules: RoundPolicy = { now: groupState.now(ws.ports), attended: true, since, force, replaces, settlingMs };
    try {
      const waits = await reconcileOnce(ctx, options, rules);
      staleRounds = 0;
      if (isEnough()) return;
      if (waits === null) settledAt = performance.now() + SETTLE_MS;
      if (waits === null) continue;
      if (pipeline?.isBusy === true) await pipeline.wait(nextPollMs(ctx, waits));
      else if (waits.every(({ isNotice }) => isNotice === true && replaces !== undefined)) return;
      else await sleepUntilDue(ctx, waits, deadline);
    } catch (error) {
      // The cluster changed after the round was planned, so observe it again.
      staleRounds += 1;
      if (!isBeltError(error, 'locked') || staleRounds > STALE_ROUNDS_MAX) throw error;
      await realPace.sleep(pollDelayMs(0, 0), ws.signal);
    }
  }
}

/** Runs one round. Returns null if it changed something, or else what is pending, which is empty if nothing is. */
export async function reconcileOnce(
  ctx: GroupContext,
  options: RoundOptions,
  rules: RoundPolicy,
): Promise<readonly Wait[] | null> {
  const { ws, desired, groupState } = ctx;
  const { world: seen, listed, surplus } = await observe(ctx);
  const settled = unsettled(seen, surplus);
  const world = (await options.pipeline?.advance(settled, rules)) ?? settled;
  const duplicates = checkDuplicates(surplus, groupState.current.surplus, rules.now);
  groupState.update({
    history: recordObservation(groupState.current.history, world, listed, rules.now),
    adopted: adopt(ctx, world),
    surplus: duplicates.since,
  });
  if (duplicates.due.length > 0) {
    await destroyDuplicates(ws, duplicates.due);
    return null;
  }
  const round = await decide(ctx, world, rules);
  if (round.steps.length > 0) await options.beforeRound?.(ws, round.steps);
  groupState.update({ history: recordRoundStart(groupState.current.history, round, rules.now, folderId(ws)) });
  if (round.steps.length === 0 && rules.replaces === undefined)
    groupState.update({ former: openOf(groupState.current.former, round.waits) });
  const write = async (pauses: Round['pauses']): Promise<void> => {
    if (world.voters.length > 0) await withSwarm(ws, ws.cluster(), (swarm) => groupState.write(swarm));
    for (const [group, why] of Object.entries(pauses)) await options.onPause?.(group, why);
    await journalPauses(ws, desired.groups, pauses);
  };
  // Store the state first, so that a rerun knows what this round started.
  await write(round.pauses);
  const balancerWaits = await followGroups(ctx, world, round, options);
  if (round.steps.length === 0) return [...round.waits, ...duplicates.waits, ...balancerWaits];
  for (const { do: act, on, why } of round.steps) ws.tell('group_step', `${act} ${compressNames(on)}: ${why}`);
  const results = { wrong: {}, refused: {}, taken: [], unmade: [], troubles: {} };
  const end = (): Promise<void> => {
    groupState.update({ history: recordRoundEnd(groupState.current.history, results, groupState.now(ws.ports)) });
    return write(results.wrong);
  };
  await runRound(ctx, world, round, options, results).then(end, async (error: unknown) => {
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
  world: ObservedState,
  rules: RoundPolicy,
): Promise<Round> {
  const decision = await sparingData(ws, world, { ...desired, history: groupState.current.history }, (seen) =>
    nextRound(desired, seen, groupState.current.history, rules),
  );
  return { ...decision, steps: withCost(decision.steps, desired) };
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
      if (seen?.mark === null && (seen.node !== null || group.role === 'none') && outdatedReason(group, seen) === null)
        marks.set(name, group.mark);
    }
  const byMark = Map.groupBy(marks.keys(), (name) => marks.get(name) ?? '');
  return Object.fromEntries([...byMark].map(([mark, names]) => [mark, compressNames(names)]));
}
