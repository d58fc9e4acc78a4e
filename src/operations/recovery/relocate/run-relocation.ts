/** Runs the stages of a confirmed relocation in a swarm that has a surviving manager. */
import { BeltError, failureIn, isBeltError, STILL_RUNNING } from '../../../errors.ts';
import { isSameMachine } from '../../../machines/identity.ts';
import type { Rebuilt } from '../../../swarm/recovery/rebuild.ts';
import { type Phase, runPlan } from '../../../workspace/run-plan.ts';
import { DEPLOYMENT_WAIT_MS, withLease } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { LostMachineAccess } from '../../deferred/open-lost.ts';
import { cancelUnneeded } from '../order-replacements.ts';
import { followData } from '../../volumes/sync-data.ts';
import { awaitDocker, regainQuorum, replaceLostNodes } from '../rebuild/rebuild-swarm.ts';
import { awaitApplication } from '../await-application.ts';
import type { VolumeOutcome } from '../volume-outcome.ts';
import type { Relocating } from './actions.ts';
import { declareStage, orderStage, type RelocationPlan, settleStage } from './phases.ts';
import { planSwarmMove, type RelocatingRequest, type SwarmMove } from './plan-move.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { breakLostLease } from '../lost-lease.ts';
import type { DrainedNode } from '../../../planning/recovery/defects.ts';

/** The wait for the services, and the wait if some of them lack their data, ms. */
const HEALTHY_MS = { usual: 600_000, hopeless: 30_000 } as const;

export interface Relocated extends Rebuilt {
  readonly volumes: readonly VolumeOutcome[];
  /** What has not followed the nodes. */
  readonly problems: readonly string[];
  /** The nodes that stay drained, if there are any. */
  readonly drained?: readonly DrainedNode[];
  /** The fenced nodes that their cloud lists as running, if there are any. */
  readonly stillRunning?: readonly string[];
}

/** Runs a plan whose acts the caller has granted. Throws `locked` if more machines have failed since. */
export async function runRelocation(
  ws: Workspace,
  request: RelocatingRequest,
  plan: RelocationPlan,
): Promise<Relocated> {
  ws.grants.addOperations(['rebuild', 'restore']);
  const first = plan.survivor === null ? null : await rebuildAndOrder(ws, request, plan.move);
  const lost = plan.move.relocation.lost.map(({ name }) => name);
  if (first === null) await withSwarm(ws, ws.cluster(), (swarm) => breakLostLease(swarm, lost));

  const replace = async (leased: Workspace): Promise<Relocated> => {
    // The new machines boot and prepare themselves while the managers notice the failure.
    const isOrdered = first?.isOrdered ?? (plan.move.isPresumed && (await tryOrdering(leased, plan.move)));
    return runStages(leased, request, { plan, isOrdered });
  };
  const result = await withLease(ws, replace, { waitMs: DEPLOYMENT_WAIT_MS });
  const problems = [...result.problems, ...(await awaitServices(ws.with({}), result))];
  if (first === null) return { ...result, problems };

  const { survivor, reformed, rejoined } = first;
  return {
    ...result,
    survivor,
    reformed,
    rejoined: [...rejoined.filter(({ ok }) => ok), ...result.rejoined],
    problems,
  };
}

const beginProgress = (ws: Workspace): Omit<Relocating, 'move'> => ({
  ws,
  findings: { failures: [] },
  lostMachines: new LostMachineAccess(ws),
  volumes: [],
});

/** Destroys the replacements if the error shows that their predecessors stay. Throws `error`. */
export async function cancelIfReturned(ws: Workspace, error: unknown): Promise<never> {
  if (isBeltError(error) && error.reason === STILL_RUNNING) await cancelUnneeded(ws);
  throw error;
}

/** Returns whether the machines were ordered. A failure must not stop the rebuild, so the later attempt reports it. */
async function tryOrdering(
  ws: Workspace,
  move: SwarmMove,
  { precedesRebuild = false, followsRebuild = false } = {},
): Promise<boolean> {
  const phases = orderStage(move, { precedesRebuild, followsRebuild });
  const order = (leased: Workspace): Promise<void> =>
    runPlan(leased, { phases, context: { ...beginProgress(leased), move }, managers: null });
  return (await withLease(ws, order, { allowWithoutQuorum: precedesRebuild }).catch(failureIn)) === undefined;
}

/**
 * Rebuilds the swarm, and orders the replacements during its first long wait. That is usually the one for Docker. If a
 * lost machine accepts connections without answering, the rebuild itself has to wait, and the order precedes it.
 */
async function rebuildAndOrder(
  ws: Workspace,
  request: RelocatingRequest,
  move: SwarmMove,
): Promise<Rebuilt & { readonly isOrdered: boolean }> {
  const ordersFirst = ws.choice.silence?.awaitsSlowAgent === true;
  let isOrdered = ordersFirst && (await tryOrdering(ws, move, { precedesRebuild: true }));
  const hasAliases = move.relocation.moves.some(({ role }) => role === 'manager');
  const work = await regainQuorum(ws.with({}), { ...request, hasAliases, isFenceShown: true }).catch((error: unknown) =>
    cancelIfReturned(ws, error),
  );

  if (!ordersFirst) isOrdered = await tryOrdering(ws.with({}), move, { followsRebuild: true });
  return { ...(await awaitDocker(ws.with({}), work)), isOrdered };
}

/** Plans again, because machines may have returned or failed since the prompt. */
async function currentMove(ws: Workspace, request: RelocatingRequest, confirmed: SwarmMove): Promise<SwarmMove> {
  // The record may lack the volumes of services that Docker has created.
  await followData(ws);
  const move = await planSwarmMove(ws, request).catch((error: unknown) => cancelIfReturned(ws, error));
  const { lost, running } = move.relocation;
  if (lost.some((one) => !confirmed.relocation.lost.some((other) => isSameMachine(one, other))))
    throw new BeltError('locked', 'More machines have failed since the plan was confirmed', { hint: { rerun: true } });

  await cancelUnneeded(
    ws,
    running.map(({ name }) => name),
  );
  return move;
}

/** The plans from before and after a rebuild list the same moves in different orders. */
export const targetsOf = ({ relocation }: SwarmMove): string =>
  relocation.moves
    .map(({ name, to }) => `${name} ${to}`)
    .sort()
    .join();

async function runStages(
  ws: Workspace,
  request: RelocatingRequest,
  { plan, isOrdered }: { readonly plan: RelocationPlan; readonly isOrdered: boolean },
): Promise<Relocated> {
  const confirmed = plan.move;
  const move = await currentMove(ws, request, confirmed);
  const progress = beginProgress(ws);
  const runStage = (phases: readonly Phase<Relocating>[], current: SwarmMove): Promise<void> =>
    runPlan(ws, { phases, context: { ...progress, move: current }, managers: null });

  const isRepeated = isOrdered && targetsOf(move) === targetsOf(confirmed);
  const ordering = orderStage(move, { followsRebuild: plan.survivor !== null }).filter(
    ({ id }) => !(isRepeated && id === 'order'),
  );
  await runStage([...ordering, ...declareStage(move, plan.toPowerOff)], move);

  const rebuilt = await replaceLostNodes(ws.with({}), { ...request, move });
  const failed = new Set(rebuilt.replaced.flatMap(({ name, ok }) => (ok ? [] : name)));
  const joined = { ...move, replacements: new Map([...move.replacements].filter(([name]) => !failed.has(name))) };
  await runStage(settleStage(joined, ws.clusterName), joined);
  return { ...rebuilt, volumes: progress.volumes, problems: progress.findings.failures };
}

async function awaitServices(ws: Workspace, { volumes, replaced }: Relocated): Promise<readonly string[]> {
  const stopped = volumes.flatMap((one) => one.stopped);
  const isHopeless = stopped.length > 0 || replaced.some(({ ok }) => !ok);
  return (await awaitApplication(ws, stopped, isHopeless ? HEALTHY_MS.hopeless : HEALTHY_MS.usual)).problems;
}
