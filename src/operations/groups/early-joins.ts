/**
 * Lets the workers of a new swarm join beside its managers. The first manager can admit them, so the round that joins
 * them starts during the round that forms the swarm.
 */
import { failureIn } from '../../errors.ts';
import { applyRound } from '../../planning/groups/forecast.ts';
import type { ObservedState, RoundPolicy } from '../../planning/groups/observed-state.ts';
import { nextRound } from '../../planning/groups/reconcile.ts';
import type { Round } from '../../planning/groups/round-planner.ts';
import type { Step } from '../../planning/steps/step.ts';
import { drainsManagers } from '../../swarm/nodes/scale.ts';
import { completeListener, SILENT } from '../../workspace/listener.ts';
import type { GroupContext } from './context.ts';
import { announceSteps, type RoundOptions, type RoundResults, runRound } from './run-round.ts';

/** Like {@link runRound}, for the round that forms the swarm. `observed` has no marks of the pipeline. */
export async function runFormingRound(
  ctx: GroupContext,
  observed: ObservedState,
  round: Round,
  options: RoundOptions & { readonly rules: RoundPolicy },
  results: RoundResults,
): Promise<void> {
  const { ws, desired, groupState } = ctx;
  const { pipeline, rules } = options;
  const formed = applyRound(desired, observed, round);
  let labels: readonly Step[] = [];

  const joinWorkers = async (managersJoined: Promise<unknown>): Promise<void> => {
    if (pipeline === undefined || !(await pipeline.awaitBatchBefore(managersJoined))) return;

    const ready = await pipeline.advance(formed, rules, desired);
    const next = nextRound(desired, ready, groupState.current.history, rules);
    const [join, ...later] = next.steps;
    // A large swarm drains its managers before the workers join, so all managers have to be there first.
    if (join?.do !== 'join' || drainsManagers(undefined, 0, join.on.length)) return;

    // A terminal shows one task at a time, and that is the forming of the swarm.
    const listener = { ...completeListener(ws.listener), during: SILENT.during };
    const beside = { ...ctx, ws: ws.with({}, { listener }) };
    announceSteps(ws, [join]);
    await runRound(beside, ready, { ...next, steps: [join] }, { ...options, joiningManagers: formed.voters }, results);
    labels = later;
  };

  // The next round repeats a join that could not start, and reports the error if it recurs.
  const besideJoins = (managersJoined: Promise<unknown>): Promise<unknown> =>
    joinWorkers(managersJoined).catch(failureIn);
  await runRound(ctx, observed, round, { ...options, besideJoins }, results);

  // Labels can change the firewall rules, which requires the complete list of managers.
  if (labels.length === 0) return;
  announceSteps(ws, labels);
  await runRound(ctx, formed, { ...round, steps: labels }, options, results);
}
