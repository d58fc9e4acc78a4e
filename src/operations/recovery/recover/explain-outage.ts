/** What status reports without quorum. It comes from the diagnosis of `belt recover`. */
import { within } from '../../../concurrency/clock.ts';
import { BeltError } from '../../../errors.ts';
import { type Hint, RECOVER } from '../../../hint.ts';
import { describeFaults } from '../../../planning/recovery/recover/describe.ts';
import { obstacleIn } from '../../../planning/recovery/recover/obstacle.ts';
import { placesIn, planRecovery } from '../../../planning/recovery/recover/plan.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { observeRecovery } from './observe-recovery.ts';

/** Status must answer soon, so the error stays as it is if the diagnosis takes longer, ms. */
const DIAGNOSIS_MS = 10_000;

export interface Outage {
  /** What is wrong, in sentences. */
  readonly faults: string;
  /** The advice if `belt recover` has no plan. */
  readonly hint: Hint | undefined;
}

/** Null if the managers have quorum, or if the diagnosis fails or takes too long. */
export async function diagnoseOutage(origin: Workspace): Promise<Outage | null> {
  const ws = origin.with({}, { signal: within(DIAGNOSIS_MS, origin.signal) });
  const facts = await observeRecovery(ws, { checksAddress: false }).catch(() => null);
  if (facts === null || facts.quorum === 'healthy') return null;

  const { stages, undecided } = planRecovery(facts, {});
  const advice = stages.length + undecided.length > 0 ? undefined : obstacleIn(facts)?.hint;
  // `belt recover` also checks whether the firewalls admit the operator.
  const hint = advice && { ...advice, commands: [...(advice.commands ?? []), RECOVER] };
  return { faults: describeFaults(facts, placesIn(facts)), hint };
}

/** Adds the cause to a `no_quorum` error, and replaces its advice if `belt recover` has no plan. */
export async function explainOutage(ws: Workspace, error: BeltError): Promise<BeltError> {
  const outage = error.hint?.commands?.[0] === RECOVER ? await diagnoseOutage(ws) : null;
  if (outage === null) return error;

  const message = `${error.message}\n${outage.faults}`;
  return new BeltError(error.code, message, { cause: error, reason: error.reason, hint: outage.hint ?? error.hint });
}
