/** The plan runner. Every operation that has steps executes them here. */
import { assert, BeltError, cmd } from '../errors.ts';
import { checkSteps, type ManagersBefore } from '../planning/steps/check.ts';
import type { Actions, Step } from '../planning/steps/step.ts';
import { journaled, type StepJournal } from '../swarm/records/journal.ts';
import type { Listener } from './listener.ts';
import { withLease } from './with-lease.ts';
import type { Workspace } from './workspace.ts';
import { endDryRun, propose } from './propose.ts';

export interface Plan {
  /** The steps that `--dry-run` prints. */
  readonly steps: readonly Step[];
  /** The function that executes each kind of step. */
  readonly actions: Actions;
  /**
   * The current managers, which the steps are checked against. Null for a plan that works without quorum or may give it
   * up: such a plan is not checked, and runs without the lease if the managers cannot grant one.
   */
  readonly managers: ManagersBefore | null;
  /** Accept steps that cost the managers their quorum. */
  readonly force?: boolean;
  /** Journals each step. By default the plan gets one entry, when the command ends. `caller`: the caller journals it. */
  readonly journal?: StepJournal | 'caller';
  /** Do not take the lease, because the plan waits for something that another command may have to do. */
  readonly withoutLease?: true;
  readonly onStep?: (step: Step, index: number) => void;
}

/** The listeners that are following a plan. A plan that runs inside one of its steps emits no events of its own. */
const following = new WeakSet<Listener>();

/** Throws `locked` if the steps were planned for other managers, or would put their quorum at risk. */
export function checkPlan({ steps, managers, force }: Pick<Plan, 'steps' | 'managers' | 'force'>): void {
  const [problem] = managers === null ? [] : checkSteps(managers, steps, force);
  if (problem !== undefined)
    throw new BeltError('locked', `The plan is out of date (${problem})`, { hint: cmd`belt swarm status` });
}

/** Checks the plan, ends a dry run, takes the lease unless `ws` holds it, and executes the steps until one fails. */
export async function runPlan(ws: Workspace, plan: Plan): Promise<void> {
  for (const step of plan.steps) assert(step.do in plan.actions, `a plan with '${step.do}' has an action for it`);
  checkPlan(plan);
  if (plan.journal === undefined) propose(ws, plan.steps);
  else endDryRun(ws, plan.steps);
  const run = (): Promise<void> => execute(ws.listener, plan);
  await (plan.withoutLease ? run() : withLease(ws, run, { allowWithoutQuorum: plan.managers === null }));
}

async function execute(listener: Listener, { steps, actions, journal, onStep }: Plan): Promise<void> {
  const events = following.has(listener) ? null : listener;
  const recorded = typeof journal === 'object' ? journaled(journal, actions) : actions;
  following.add(listener);
  try {
    for (const [index, step] of steps.entries()) {
      events?.step?.(step);
      onStep?.(step, index);
      await recorded[step.do]?.(step, () => undefined);
      if (steps.length > 1) events?.stepDone?.(step);
    }
  } finally {
    if (events !== null) following.delete(listener);
  }
}
