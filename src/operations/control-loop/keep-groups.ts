/** The controller (`belt keep`): heals and updates the last applied groups, within their limits. */
import { realPace } from '../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { Workspace } from '../../workspace/workspace.ts';
import { reconcileOnce } from '../groups/converge.ts';
import { formatWait, pendingError } from '../groups/pending.ts';
import type { RoundOptions } from '../groups/run-round.ts';
import { onDeclared } from '../declaration/declared.ts';
import { checkIntervalMs } from './check-interval.ts';
import { checkController } from './controller-checks.ts';
import { ControllerHook } from './controller-hook.ts';
import { openAppliedContext } from '../groups/context.ts';
import { followData } from '../volumes/sync-data.ts';
import { SharedLock } from '../../state/shared-lock.ts';
import { requireCurrentCluster } from './require-current.ts';
import { runDuties, runDutiesOnce } from './run-duties.ts';
import { completeListener, type Listener } from '../../workspace/listener.ts';
import { Autoscaler, type Scaled, UNSCALED } from '../autoscaling/autoscaler.ts';
import { CHECK_PROBLEM } from '../controller/problems.ts';
import { Grants } from '../../planning/steps/grants.ts';
import { endOutdatedStops } from '../../workspace/planned-stops.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { finishAdmissions } from '../lifecycle/finish-admissions.ts';

export interface ControllerOptions {
  /** Exit when there is nothing left to do. */
  readonly once: boolean;
  /** The interval between checks, ms. */
  readonly everyMs: number;
  readonly drainMs: number;
  /** A program or an HTTP(S) URL that is notified of paused groups and other problems. */
  readonly hook: string | null;
  /** Set if the controller runs on a manager. It then never gives up, and the caller runs the duties. */
  readonly onManager?: {
    readonly hook: ControllerHook;
    /** Called with the lease held, at the start of each check. */
    readonly beforeCheck: (ws: Workspace) => Promise<void>;
    readonly beforeRound: RoundOptions['beforeRound'];
    readonly afterCheck: (failure: BeltError | null) => Promise<void>;
  };
}

/** The interval between certificate and backup checks, ms. */
const SELF_CHECK_MS = 3_600_000;
/** The most rounds per check, so that an endless update releases the lease to others. */
const ROUNDS_MAX = 50;
/** The hook is notified after this many failed checks in a row. */
const FAILURES_NOTIFIED = 3;

/**
 * Checks the cluster at every interval, and holds the lease only during a check. Failures are reported and retried.
 * With `once` they are thrown, and so is anything that requires an operator (`refused`). Returns the cluster's name.
 */
export async function keepGroups(ws: Workspace, options: ControllerOptions): Promise<string> {
  const scoped = onDeclared(ws);
  const hook = options.onManager?.hook ?? new ControllerHook(options.hook, options.once ? 0 : options.everyMs);
  const choice = { ...scoped.choice, sharedLock: new SharedLock() };
  // Each use gets a new workspace, because the configuration or the managers may have changed. Its grants end
  // with the check.
  const open = (signal: AbortSignal): Workspace =>
    new Workspace({ ...scoped.ports, signal }, scoped.listener, { ...choice, grants: new Grants() }, scoped.command);
  const stop = new AbortController();
  const signal = AbortSignal.any([ws.signal, stop.signal]);
  const duties =
    options.onManager || options.once ? null : runDuties({ open: () => open(signal), everyMs: options.everyMs, hook });
  try {
    await heal(() => open(ws.signal), options, hook);
    return scoped.clusterName;
  } finally {
    stop.abort();
    await (options.once ? runDutiesOnce(open(ws.signal), hook) : duties);
  }
}

async function heal(open: () => Workspace, options: ControllerOptions, hook: ControllerHook): Promise<void> {
  const ws = open();
  const reported = new Set<string>();
  const alerts = new Set<string>();
  let checkedAt = Number.NEGATIVE_INFINITY;
  let hasStarted = false;
  let failures = 0;
  const autoscaler = new Autoscaler(options.everyMs);
  const check = async (leased: Workspace): Promise<readonly Wait[]> => {
    try {
      return await checkOnce(leased, options, hook, autoscaler, () => {
        hasStarted = true;
      });
    } finally {
      // Also after a failed check, or the certificate could expire during a long outage.
      const isDue = performance.now() - checkedAt >= SELF_CHECK_MS;
      if ((hasStarted || options.onManager) && !leased.signal.aborted && isDue) {
        checkedAt = performance.now();
        await reportAlerts(leased, hook, alerts);
      }
    }
  };
  for (;;) {
    try {
      const outages: string[] = [];
      const waits = await withLease(collectingOutages(open(), outages), check, { waitMs: options.everyMs });
      // The check has done what it could, but it cannot replace the machines of that cloud.
      if (!options.once && outages[0] !== undefined) throw new BeltError('driver_unavailable', outages[0]);
      failures = 0;
      await options.onManager?.afterCheck(null);
      const pending = waits.filter(({ forMs, isIntended }) => forMs === null && !isIntended);
      if (options.once && pending.length > 0) throw pendingError(pending, false);
      const now = new Set(waits.map(formatWait));
      for (const text of now) if (!reported.has(text)) ws.tell('group_wait', text);
      reported.clear();
      for (const text of now) reported.add(text);
      if (options.once) return;
    } catch (error) {
      // Fail at once if the declaration has never been read.
      const isFatal = options.once || !(hasStarted || options.onManager);
      if (isFatal || ws.signal.aborted || !isBeltError(error)) throw error;
      if (!reported.has(error.message)) ws.tell('group_wait', error.message);
      reported.clear();
      reported.add(error.message);
      if (error.code !== 'locked' && ++failures === FAILURES_NOTIFIED)
        await hook.notify(ws, {
          event: 'check',
          cluster: ws.clusterName,
          group: null,
          why: error.message,
          id: CHECK_PROBLEM,
        });
      await options.onManager?.afterCheck(error);
    }
    await realPace.sleep(await checkIntervalMs(ws, options.everyMs), ws.signal);
    await hook.retry();
  }
}

/** A workspace that also adds each warning about an unreachable cloud to `outages`. */
function collectingOutages({ ports, listener, choice, command }: Workspace, outages: string[]): Workspace {
  const tell: Listener['tell'] = (event) => {
    if (event.code === 'driver_silent') outages.push(event.message);
    listener.tell(event);
  };
  return new Workspace(ports, { ...completeListener(listener), tell }, choice, command);
}

/** Runs rounds until nothing is left to do. Calls `onStart` once the declaration has been read. */
async function checkOnce(
  ws: Workspace,
  { drainMs, once, onManager }: ControllerOptions,
  hook: ControllerHook,
  autoscaler: Autoscaler,
  onStart: () => void,
): Promise<readonly Wait[]> {
  await onManager?.beforeCheck(ws);
  await requireCurrentCluster(ws, { waits: onManager !== undefined });
  const ctx = await openAppliedContext(ws).catch(async (error: unknown) => {
    // Replicas require no cloud, so they still follow the load.
    if (isBeltError(error) && /^(driver|config)/.test(error.code)) await autoscaler.scaleServices(ws).catch(failureIn);
    throw error;
  });
  onStart();
  await followData(ws);
  await finishAdmissions(ws);
  await withSwarm(ws, ws.cluster(), (swarm) => endOutdatedStops(ws, swarm));
  const onPause = (group: string, why: string) =>
    hook.notify(ws, { event: 'paused', cluster: ws.clusterName, group, why, id: `group/${group}` });
  const beforeRound = onManager?.beforeRound;
  let scaled: Scaled | BeltError | undefined;
  // One decision for each check. If it fails, the rounds still heal.
  const autoscale: RoundOptions['autoscale'] = async ({ observed, view }) => {
    scaled ??= view ? await autoscaler.scale(ws, view, { ctx, observed }).catch(failureIn) : UNSCALED;
    return isBeltError(scaled) ? [] : scaled.leaving;
  };
  const options = { action: 'keep', drainMs, force: false, awaitsBoot: once, onPause, beforeRound, autoscale } as const;
  let waits: readonly Wait[] | null = null;
  let rounds = 0;
  for (; waits === null && rounds < ROUNDS_MAX; rounds += 1)
    waits = await reconcileOnce(ctx, options, { now: ctx.groupState.now(ws.ports), attended: false, force: false });
  if (isBeltError(scaled)) throw scaled;
  const { moves, problems } = scaled ?? UNSCALED;
  // After a round with changes, the measurements are outdated.
  if (rounds === 1) await autoscaler.move(ws, moves);
  return [...(waits ?? []), ...problems.map((why) => ({ group: null, why, forMs: null, next: 'belt group ls' }))];
}

/** Reports the problems that require an operator, and notifies the hook once of each. */
async function reportAlerts(ws: Workspace, hook: ControllerHook, reported: Set<string>): Promise<void> {
  const alerts = await checkController(ws);
  for (const { id, event, why } of alerts) {
    ws.tell('group_wait', why);
    if (!reported.has(why)) await hook.notify(ws, { event, cluster: ws.clusterName, group: null, why, id });
  }
  reported.clear();
  for (const { why } of alerts) reported.add(why);
}
