/** The plan runner. Every operation that has steps executes them here. */
import { inPhase } from '../concurrency/trace.ts';
import { runWhenReady, type Scheduled } from '../concurrency/schedule.ts';
import { assert, BeltError, cmd } from '../errors.ts';
import type { Report } from '../machines/progress.ts';
import { checkSteps, type ManagersBefore } from '../planning/steps/check.ts';
import type { Action, Actions, Step } from '../planning/steps/step.ts';
import { journaled, type StepJournal } from '../swarm/records/journal.ts';
import type { Listener } from './listener.ts';
import { withLease } from './with-lease.ts';
import type { Workspace } from './workspace.ts';
import { endDryRun, type ProposalOptions, propose } from './propose.ts';

/** One part of an operation. It starts when the phases in `after` have ended, or else after all earlier ones. */
export interface Phase<Context> extends Scheduled {
  /** The reason of its step. A phase without a step shows this on the progress line instead. */
  readonly title: string;
  /** What a dry run prints, and the journal records. A step on no names has nothing to do. */
  readonly step?: (Omit<Step, 'why' | 'before'> & Partial<Pick<Step, 'before'>>) | undefined;
  /** Must be idempotent, because a rerun resumes by running it again. `signal` is aborted if another phase fails. */
  readonly run: (context: Context, signal: AbortSignal) => Promise<unknown>;
}

interface PlanOptions extends ProposalOptions {
  /**
   * The current managers, which the steps are checked against. Null for a plan that works without quorum or may give it
   * up: such a plan is not checked, and runs without the lease if the managers cannot grant one.
   */
  readonly managers: ManagersBefore | null;
  /** Accept steps that cost the managers their quorum. */
  readonly force?: boolean;
  /** Journals each step. By default the plan gets one entry for the whole command. `caller`: the caller journals it. */
  readonly journal?: StepJournal | 'caller';
  /** Do not take the lease, because the plan waits for something that another command may have to do. */
  readonly withoutLease?: true;
  readonly onStep?: (step: Step, index: number) => void;
}

/** Steps that run one after the other. */
export interface Plan extends PlanOptions {
  /** The steps that `--dry-run` prints. */
  readonly steps: readonly Step[];
  /** The function that executes each kind of step. */
  readonly actions: Actions;
}

/** Phases that overlap as far as their `after` allows. */
export interface PhasePlan<Context> extends PlanOptions {
  readonly phases: readonly Phase<Context>[];
  /** The argument of each phase's function. */
  readonly context: Context;
  /** Receives the titles of the phases without a step. */
  readonly report?: Report;
}

/** What the runner makes of a step or a phase. */
interface Task extends Scheduled {
  readonly title: string;
  readonly step: Step | null;
  readonly run: (signal: AbortSignal, reportFailure: Parameters<Action>[1]) => Promise<unknown>;
}

/** The listeners that are following a plan. A plan that runs inside one of its steps emits no events of its own. */
const following = new WeakSet<Listener>();

export const isNeeded = ({ isNeeded = true, step }: Phase<never>): boolean => isNeeded && step?.on.length !== 0;

export const stepOf = ({ step, title }: Pick<Phase<never>, 'step' | 'title'>): Step | null =>
  step === undefined ? null : { ...step, why: title, before: step.before ?? null };

/** The steps that a dry run of these phases prints. */
export const stepsOf = (phases: readonly Phase<never>[]): Step[] =>
  phases.filter(isNeeded).flatMap((phase) => stepOf(phase) ?? []);

/** Throws `locked` if the steps were planned for other managers, or would put their quorum at risk. */
export function checkPlan({ steps, managers, force }: Pick<Plan, 'steps' | 'managers' | 'force'>): void {
  const [problem] = managers === null ? [] : checkSteps(managers, steps, force);
  if (problem !== undefined)
    throw new BeltError('locked', `The plan is out of date (${problem})`, { hint: cmd`belt swarm status` });
}

/**
 * Checks the plan, ends a dry run, takes the lease unless `ws` holds it, and executes the steps or phases. The first
 * failure cancels the running phases, and is thrown once they have ended.
 */
export async function runPlan<Context>(ws: Workspace, plan: Plan | PhasePlan<Context>): Promise<void> {
  const steps = 'phases' in plan ? stepsOf(plan.phases) : plan.steps;
  const tasks = 'phases' in plan ? phaseTasks(plan) : stepTasks(plan);
  checkPlan({ ...plan, steps });
  if (plan.journal === undefined) await propose(ws, steps, plan);
  else endDryRun(ws, steps);

  const run = (): Promise<void> => execute(ws, tasks, { ...plan, reportsEnds: steps.length > 1 });
  await (plan.withoutLease ? run() : withLease(ws, run, { allowWithoutQuorum: plan.managers === null }));
}

function titleOf({ do: action, on }: Pick<Step, 'do' | 'on'>): string {
  return `${action} ${on.length > 3 ? `${on[0]} and ${on.length - 1} more` : on.join(', ')}`;
}

function stepTasks({ steps, actions }: Plan): Task[] {
  return steps.map((step, index) => {
    const action = actions[step.do];
    assert(action !== undefined, `a plan with '${step.do}' has an action for it`);
    return {
      id: String(index),
      title: titleOf(step),
      step,
      run: (_signal, reportFailure) => action(step, reportFailure),
    };
  });
}

function phaseTasks<Context>({ phases, context, report }: PhasePlan<Context>): Task[] {
  return phases.map((phase) => ({
    id: phase.id,
    after: phase.after,
    isNeeded: isNeeded(phase),
    title: phase.step === undefined ? phase.title : titleOf(phase.step),
    step: stepOf(phase),
    run: (signal) => {
      if (phase.step === undefined) report?.({ note: phase.title });
      return phase.run(context, signal);
    },
  }));
}

async function execute(
  { listener, signal }: Workspace,
  tasks: readonly Task[],
  { journal, onStep, reportsEnds }: PlanOptions & { readonly reportsEnds: boolean },
): Promise<void> {
  const events = following.has(listener) ? null : listener;
  let started = 0;

  const runTask = async ({ step, run }: Task, cancelled: AbortSignal): Promise<void> => {
    if (step === null) return void (await run(cancelled, () => undefined));

    events?.step?.(step);
    onStep?.(step, started);
    started += 1;

    const action: Action = async (_step, reportFailure) => void (await run(cancelled, reportFailure));
    const recorded = typeof journal === 'object' ? journaled(journal, action) : action;
    await recorded(step, () => undefined);
    if (reportsEnds) events?.stepDone?.(step);
  };

  following.add(listener);
  try {
    await runWhenReady(tasks, (task, cancelled) => inPhase(task.title, () => runTask(task, cancelled)), signal);
  } finally {
    if (events !== null) following.delete(listener);
  }
}
