/** The steps of a restore, each with its action, so that a dry run prints exactly what a restore does. */
import type { Act, Actions, Step } from '../../planning/steps/step.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { stepOn } from '../../workspace/propose.ts';

export interface RestoreTask {
  readonly step: Step;
  readonly run: (ws: Workspace) => Promise<unknown>;
}

/** One task, or none if there is nothing to act on. */
export const taskOn = (act: Act, on: readonly string[], why: string, run: RestoreTask['run']): RestoreTask[] =>
  stepOn(act, on, why).map((step) => ({ step, run }));

export const stepsOf = (tasks: readonly RestoreTask[]): Step[] => tasks.map(({ step }) => step);

/** The caller holds the lease if the tasks require it, and journals the restore. */
export function runTasks(ws: Workspace, tasks: readonly RestoreTask[]): Promise<void> {
  const runs = new Map(tasks.map(({ step, run }) => [step, run]));
  const action = async (step: Step): Promise<void> => void (await runs.get(step)?.(ws));
  const actions: Actions = Object.fromEntries(tasks.map(({ step }) => [step.do, action]));
  return runPlan(ws, { steps: stepsOf(tasks), actions, managers: null, journal: 'caller', withoutLease: true });
}
