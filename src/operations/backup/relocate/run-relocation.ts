/** Runs the stages of a confirmed relocation in a swarm that has a surviving manager. */
import { BeltError } from '../../../errors.ts';
import { isSameMachine } from '../../../machines/identity.ts';
import type { Rebuilt } from '../../../swarm/recovery/rebuild.ts';
import { completeListener, type Listener } from '../../../workspace/listener.ts';
import { type Phase, runPlan } from '../../../workspace/run-plan.ts';
import { DEPLOYMENT_WAIT_MS, withLease } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { LostMachineAccess } from '../../deferred/open-lost.ts';
import { followData } from '../../volumes/sync-data.ts';
import { rebuildSwarm } from '../rebuild/rebuild-swarm.ts';
import { awaitApplication } from '../restore/await-application.ts';
import { Findings, type VolumeOutcome } from '../restore/context.ts';
import type { Relocating } from './actions.ts';
import { preparePhases, type RelocationPlan, settlePhases } from './phases.ts';
import { planSwarmMove, type RelocatingRequest, type SwarmMove } from './plan-move.ts';

/** The wait for the services, and the wait if some of them lack their data, ms. */
const HEALTHY_MS = { usual: 600_000, hopeless: 30_000 } as const;

export interface Relocated extends Rebuilt {
  readonly volumes: readonly VolumeOutcome[];
  /** What has not followed the nodes. */
  readonly problems: readonly string[];
}

/** Runs a plan whose acts the caller has granted. Asks nothing. Throws `locked` if more machines have failed since. */
export async function runRelocation(
  ws: Workspace,
  request: RelocatingRequest,
  plan: RelocationPlan,
): Promise<Relocated> {
  const ask: Listener['ask'] = async (question) => question.code === 'restore' || ws.listener.ask(question);
  const confirmed = ws.with({}, { listener: { ...completeListener(ws.listener), ask } });
  const first =
    plan.survivor === null ? null : await rebuildSwarm(confirmed, { ...request, create: false, isConfirmed: true });

  const replace = (leased: Workspace): Promise<Relocated> => runStages(leased, request, plan.move);
  const result = await withLease(confirmed, replace, { waitMs: DEPLOYMENT_WAIT_MS });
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

async function runStages(ws: Workspace, request: RelocatingRequest, confirmed: SwarmMove): Promise<Relocated> {
  // The record may lack the volumes of services that Docker has created.
  await followData(ws);
  // Machines may have returned or failed since the prompt.
  const move = await planSwarmMove(ws, request);
  if (move.relocation.lost.some((one) => !confirmed.relocation.lost.some((other) => isSameMachine(one, other))))
    throw new BeltError('locked', 'More machines have failed since the plan was confirmed', { hint: { rerun: true } });

  const progress = { ws, findings: new Findings(), lostMachines: new LostMachineAccess(ws), volumes: [] };
  const runStage = (phases: readonly Phase<Relocating>[], current: SwarmMove): Promise<void> =>
    runPlan(ws, { phases, context: { ...progress, move: current }, managers: null });
  await runStage(preparePhases(move, ws.clusterName), move);

  const rebuilt = await rebuildSwarm(ws.with({}), {
    ...request,
    from: undefined,
    force: false,
    move,
    isConfirmed: true,
  });
  const failed = new Set(rebuilt.replaced.flatMap(({ name, ok }) => (ok ? [] : name)));
  const joined = { ...move, replacements: new Map([...move.replacements].filter(([name]) => !failed.has(name))) };
  await runStage(settlePhases(joined, ws.clusterName), joined);
  return { ...rebuilt, volumes: progress.volumes, problems: progress.findings.failures };
}

async function awaitServices(ws: Workspace, { volumes, replaced }: Relocated): Promise<readonly string[]> {
  const stopped = volumes.flatMap((one) => one.stopped);
  const isHopeless = stopped.length > 0 || replaced.some(({ ok }) => !ok);
  return (await awaitApplication(ws, stopped, isHopeless ? HEALTHY_MS.hopeless : HEALTHY_MS.usual)).problems;
}
