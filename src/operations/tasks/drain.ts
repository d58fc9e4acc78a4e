/** Drains nodes and activates them again. */
import type { Report } from '../../machines/progress.ts';
import type { Step } from '../../planning/steps/step.ts';
import { managersOf } from '../../planning/swarm/steps.ts';
import {
  DRAIN_MS,
  type DrainOptions,
  type DrainSwarm,
  createDrainJob,
  readDrainPlan,
  setAvailability,
} from '../../swarm/tasks/drain.ts';
import { type DrainPlan, drainSteps } from '../../planning/swarm/drain-plan.ts';
import { journalDecision, withJournalEntry } from '../../swarm/records/journal.ts';
import { requireNodes } from '../../swarm/nodes/roles.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { revertAbandonedSurges } from '../../swarm/tasks/surge.ts';
import { moveWarnings } from '../../planning/volumes/guard.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { endWithPreview, type Preview } from '../preview.ts';
import { type Evacuee, withoutMoved } from '../../planning/volumes/evacuate.ts';
import { evacuateNodes, previewEvacuation } from '../volumes/evacuation.ts';
import { type Inspection, inspectMachines } from '../volumes/inspect.ts';
import { holdServices, releaseHoldsOn } from '../volumes/restart-holds.ts';
import { BalancerMaintenance } from '../load-balancers/maintenance.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { acceptDefects } from '../../swarm/nodes/defects.ts';
import { together } from '../../concurrency/together.ts';

/** How long `activate` waits for a load balancer's health check before it warns, ms. EC2 starts checking after 3 min. */
const HEALTHY_MS = 330_000;

export interface AvailabilityChange {
  readonly name: string;
  /** False if the node already had this availability. */
  readonly changed: boolean;
}

/** What {@link drain} would do. Throws `unknown_machine`. */
function planToDrain(
  ctx: Workspace,
  names: readonly string[],
  surge: boolean,
  moveVolumes = false,
): Promise<Required<Pick<Preview, 'steps' | 'warnings'>>> {
  return withSwarm(ctx, ctx.cluster(), async (swarm) => {
    const plan = await readDrainPlan(swarm, names, surge);
    const evacuation = await previewEvacuation(ctx, swarm, names, { moveVolumes });
    return {
      steps: drainSteps(plan, await swarm.census()),
      warnings: [
        ...evacuation.warnings,
        ...dataWarnings(ctx, await inspectMachines(ctx, names), evacuation.moves),
        ...plan.warnings,
      ],
    };
  });
}

/** Drains nodes until their tasks run elsewhere. Rejects with `unknown_machine` first, or `unplaced` or `timeout`. */
export async function drain(
  ws: Workspace,
  names: readonly string[],
  {
    timeoutMs,
    surge = false,
    moveVolumes = false,
  }: Pick<DrainOptions, 'timeoutMs' | 'surge'> & { readonly moveVolumes?: boolean } = { timeoutMs: DRAIN_MS },
): Promise<AvailabilityChange[]> {
  if (ws.choice.dryRun) endWithPreview(ws, await planToDrain(ws, names, surge, moveVolumes));

  return withLeasedSwarm(ws, async (ctx, swarm) => {
    await revertAbandonedSurges(swarm, names, ctx.ports.now());
    await requireNodes(swarm, names);
    await evacuateNodes(ctx, swarm, names, { moveVolumes, timeoutMs });
    const inspection = await inspectMachines(ctx, names);
    await holdServices(ctx, inspection);
    const plan = await readDrainPlan(swarm, names, surge);
    for (const warning of [...dataWarnings(ctx, inspection), ...plan.warnings]) ctx.tell('work_moves', warning);
    // Otherwise the next upgrade would activate a node that an interrupted upgrade had drained first.
    if (plan.already.length > 0)
      await journalDecision(swarm, { action: 'drain', on: plan.already, why: 'already drained' });
    await ctx.during('drain', 'draining', names.length, (report) =>
      runDrain(ctx, swarm, plan, { timeoutMs, surge, signal: ctx.signal }, report),
    );
    return names.map((name) => ({ name, changed: !plan.already.includes(name) }));
  });
}

/** Runs the steps of a drain. If one fails, the nodes that were only paused become active again. */
export async function runDrain(
  ws: Workspace,
  swarm: DrainSwarm,
  plan: DrainPlan,
  options: DrainOptions,
  report: Report,
): Promise<void> {
  const { actions: draining, undo } = createDrainJob(swarm, options, report);
  const waits = { timeoutMs: options.timeoutMs, force: false, progress: (note: string) => report({ note }) };
  const balancers = await BalancerMaintenance.open({ ws, swarm }, waits);
  const actions = balancers.protect(draining);
  const survey = await swarm.census();
  const steps = drainSteps(plan, survey);
  let done = 0;
  const onStep = (step: Step): void => {
    report({ done });
    if (step.do === 'drain') done += step.on.length;
  };
  try {
    await runPlan(ws, { steps, actions, managers: managersOf(survey), journal: { swarm }, onStep });
  } catch (error) {
    await undo();
    await balancers.release();
    throw error;
  }
}

function dataWarnings(ws: WorkspaceView, { hosts, workload }: Inspection, moves: readonly Evacuee[] = []): string[] {
  return moveWarnings(
    hosts.map((host) => withoutMoved(host, moves)),
    workload,
    !ws.choice.allowDataLoss,
  );
}

export function activate(ws: Workspace, names: readonly string[]): Promise<AvailabilityChange[]> {
  return withLeasedSwarm(ws, async (leased, swarm) => {
    await requireNodes(swarm, names);
    endDryRun(ws, stepOn('activate', names, 'accept tasks again, and start the services that wait for these nodes'));
    await revertAbandonedSurges(swarm, names, leased.ports.now());
    const setActive = () => setAvailability(swarm, names, 'active', leased.signal);
    const changed = await withJournalEntry(swarm, { action: 'activate', subject: names, keeps: {} }, setActive);
    await together(acceptDefects({ swarm, signal: leased.signal }, names), releaseHoldsOn(leased, names));
    const waits = { timeoutMs: HEALTHY_MS, force: true, progress: () => undefined };
    await (await BalancerMaintenance.open({ ws: leased, swarm }, waits)).restore(names);
    return names.map((name) => ({ name, changed: changed.includes(name) }));
  });
}
