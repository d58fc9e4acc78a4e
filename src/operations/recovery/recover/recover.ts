/**
 * `belt recover`: observes, plans, asks, and runs the first stage, until no stage is left. It then waits for the services,
 * protects the cluster again, and reports what was lost.
 *
 * One answer covers the whole plan. belt only asks again if a later observation requires a stage that the plan lacked.
 */
import { monotonicMs } from '../../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError, TARGET_FULL } from '../../../errors.ts';
import { type Command, formatCommand } from '../../../hint.ts';
import type { EngineFinding } from '../../../planning/engines/findings.ts';
import { obstacleIn } from '../../../planning/recovery/recover/obstacle.ts';
import {
  isHarmless,
  isProtective,
  placesIn,
  planRecovery,
  type Stage,
  subjectsOf,
  usesBackup,
} from '../../../planning/recovery/recover/plan.ts';
import type { Step } from '../../../planning/steps/step.ts';
import type { ServiceHealth } from '../../../planning/tasks/service-health.ts';
import { compressNames } from '../../../range/compress.ts';
import { confirmPlan, type Confirmation } from '../../../workspace/confirm-plan.ts';
import { completeListener, type Listener, type Question, type WorkspaceEvent } from '../../../workspace/listener.ts';
import { withSilenceWatch } from '../../../workspace/silence-watch.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { VolumeOutcome } from '../volume-outcome.ts';
import { replaceRetiredKeys } from '../restore/retired-keys.ts';
import { cancelUnneeded } from '../order-replacements.ts';
import { noTargetError, unprotectedError, withFailures, withLosses } from './failures.ts';
import { type ObservedRecovery, observeRecovery } from './observe-recovery.ts';
import { previewFolder, recoverClusterFile, requireFolder } from './own-folder.ts';
import { type PlanText, plannedSteps, type PresentedPlan, presentPlan } from './present-plan.ts';
import { proposeRelocation } from './propose-targets.ts';
import { type RecoverRequest, recoverCommand } from './request.ts';
import { runStage } from './run-stage.ts';
import { verifyApplication } from './verify-application.ts';
import { checkRequest, checkRules } from './check-request.ts';
import { actsOfStages, QUESTIONS_OF_STAGE } from '../../../planning/recovery/recover/acts.ts';
import { finishAdmissions } from '../../lifecycle/finish-admissions.ts';
import { readBackupState } from '../../../swarm/backups/record.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { ScheduleHold } from './hold-schedule.ts';
import { describeLosses, type Losses, readLosses } from './losses.ts';
import { awaitProtection } from './protection.ts';
import { propose } from '../../../workspace/propose.ts';
import { findStillRunning, withStillRunning } from '../../lifecycle/still-running.ts';
import { withDrainedNodes } from '../../../planning/recovery/defects.ts';
import { findDrainedNodes, retestDrainedNodes, toleratingDefects } from '../drained-nodes.ts';

export interface Recovered extends Losses {
  /** What was wrong. Empty if the cluster was healthy. */
  readonly summary: string;
  readonly steps: readonly Step[];
  readonly volumes: readonly VolumeOutcome[];
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
}

export interface RecoveryPreview extends PlanText {
  /** The rules that the steps follow. belt proposes those that the request lacks. */
  readonly relocate: readonly string[];
  readonly losesData: boolean;
  /** The command that runs the plan without a prompt. Null if there is nothing to do. */
  readonly next: string | null;
}

/** What the earlier rounds have done. */
class Progress {
  readonly tried = new Set<string>();
  readonly confirmed = new Set<string>();
  readonly steps: Step[] = [];
  readonly volumes: VolumeOutcome[] = [];
  readonly failures: BeltError[] = [];
  summary = '';
  /** Whether no repair was left, so that the services were checked. */
  hasVerified = false;
  /** The last plan that was shown. Its backups are the ones that the stages restore. */
  plan: PresentedPlan | null = null;
  /** The first stage of that plan. */
  previewed: readonly string[] = [];
  backupFailure: BeltError | null = null;
  /** When the last stage ended, in monotonic ms. */
  changedAt = Number.NEGATIVE_INFINITY;
  /** What the last stage has left, if it was the repair loop. A new diagnosis would begin with the same repairs. */
  remaining: readonly EngineFinding[] = [];

  hasPreviewed(stage: Stage): boolean {
    return subjectsOf(stage).join() === this.previewed.join();
  }

  /** Whether an earlier answer is enough for the stage. */
  covers(stage: Stage): boolean {
    return subjectsOf(stage).every((one) => this.confirmed.has(one)) || (this.tried.size > 0 && isHarmless(stage));
  }
}

interface Round {
  readonly facts: ObservedRecovery;
  /** It has the proposed rules. */
  readonly request: RecoverRequest;
  readonly stages: readonly Stage[];
  /** The places that belt proposes to give up, or for which it has found no target. */
  readonly undecided: readonly string[];
  readonly hasTargets: boolean;
  /** Why belt has rejected the best target, if it has found none. */
  readonly rejection?: string | undefined;
}

async function planRound(ws: Workspace, request: RecoverRequest, { tried, remaining }: Progress): Promise<Round> {
  const observed = await observeRecovery(ws, { backups: request.backups });
  const facts = observed.engines.length > 0 && remaining.length > 0 ? { ...observed, engines: remaining } : observed;
  const { stages, undecided } = planRecovery(facts, request, tried);
  if (tried.size === 0 && request.relocate?.length) checkRules(ws, request.relocate, facts, stages);
  if (undecided.length === 0) return { facts, request, stages, undecided, hasTargets: true };

  const rules = request.relocate?.length ? request.relocate : facts.unfinishedRelocation;
  const { relocate, rejection } = await proposeRelocation(ws, facts, { places: undecided, rules });
  if (relocate === undefined) return { facts, request, stages, undecided, hasTargets: false, rejection };

  const proposed = { ...request, relocate };
  return { facts, request: proposed, stages: planRecovery(facts, proposed, tried).stages, undecided, hasTargets: true };
}

/** Whether the stage requires a decision that neither `--yes` nor a flag has made. */
function isOpen(ws: Workspace, { undecided }: Round, stage: Stage): boolean {
  const dependsOnPlace =
    undecided.length > 0 && !['access', 'stop', 'start', 'agents', 'restart', 'engines'].includes(stage.kind);
  return dependsOnPlace || (usesBackup(stage) && ws.choice.allowDataLoss !== true);
}

const mayDecide = ({ listener }: Workspace, { isInteractive }: RecoverRequest): boolean =>
  isInteractive && listener.confirmsInAdvance !== true;

const commandFor = ({ request, stages }: Round): Command =>
  recoverCommand(request, { losesData: stages.some(usesBackup) });

/** The round as its printed command runs it. An operator at a terminal answers the operation's own question instead. */
const withConsent = (round: Round, { requiresSplitBrain }: PresentedPlan): Round =>
  requiresSplitBrain ? { ...round, request: { ...round.request, allowSplitBrain: true } } : round;

function refuseSplitBrain(round: Round): never {
  const message =
    'The unreachable managers may still serve clients, so powering them off requires --allow-split-brain.';
  const text = 'Restore your connection to them if you can, because nothing is lost then.';
  throw new BeltError('protected', message, { hint: { commands: [commandFor(round)], text, verbatim: true } });
}

function questionFor(ws: Workspace, round: Round): Question {
  const { undecided, stages } = round;
  const giveUp = undecided.length > 0 && round.hasTargets ? `Give up ${undecided.join(', ')}, and recover` : 'Recover';
  const loss = stages.some(usesBackup) ? ' Data is replaced with its backup.' : '';
  const question = { code: 'recover', message: `${giveUp} cluster ${ws.clusterName}?${loss}`, default: false } as const;

  const decides = mayDecide(ws, round.request) && stages.some((stage) => isOpen(ws, round, stage));
  return decides ? { ...question, instead: formatCommand(commandFor(round)) } : question;
}

function refuseOpenDecision(round: Round): never {
  const { undecided, facts } = round;
  const waits = undecided.length > 0 && facts.quorum === 'lost';
  const text = waits ? 'While you wait, belt swarm rebuild regains quorum without it.' : undefined;
  const isAbandoning = round.stages[0]?.kind === 'abandon';
  const loss = isAbandoning ? 'gives up a machine with current data' : 'replaces data with a backup';
  const message =
    undecided.length > 0
      ? `Only you can decide to give up ${undecided.join(', ')}. Wait for it to return, or run this command.`
      : `The next step ${loss}, which requires --allow-data-loss.`;
  throw new BeltError('protected', message, { hint: { commands: [commandFor(round)], text, verbatim: true } });
}

function report(ws: Workspace, { summary, steps, notes, warnings }: PlanText): void {
  const lines = steps.map(({ do: action, on, why }, at) => `  ${at + 1}. ${action} ${compressNames(on)}: ${why}`);
  ws.tell('recovery_plan', [summary, 'Plan:', ...lines, ...notes].join('\n'));
  for (const warning of warnings) ws.tell('recovery_unverified', warning);
}

/** Returns a round whose first stage may run. Throws `protected`. */
async function confirmRound(ws: Workspace, request: RecoverRequest, progress: Progress): Promise<Round> {
  let reported: string | undefined;

  const observe = async (): Promise<Confirmation & { readonly round: Round }> => {
    const round = await planRound(ws, request, progress);
    const { stages } = round;
    const [first] = stages;
    if (first === undefined) return { round, question: null, acts: [] };

    const isBlocked = !mayDecide(ws, request) && isOpen(ws, round, first);
    // No earlier answer has given up a region that has failed since.
    const hasProposal = mayDecide(ws, request) && round.undecided.length > 0 && round.hasTargets;
    const isCovered = progress.covers(first) && !hasProposal;
    if (isCovered && !isBlocked) return { round, question: null, acts: [] };

    const plan = await presentPlan(ws, stages, round);
    const ids = [...plan.backups.values()].flatMap((one) => (isBeltError(one) ? [] : one.id));
    const terms = [...stages.flatMap(subjectsOf), ...ids.sort()].join();
    if (terms !== reported && !isCovered) report(ws, plan);
    reported = terms;
    progress.summary ||= plan.summary;
    progress.plan = plan;
    progress.previewed = subjectsOf(first);
    if (isBlocked) refuseOpenDecision(withConsent(round, plan));
    if (plan.requiresSplitBrain && !request.allowSplitBrain && !mayDecide(ws, request))
      refuseSplitBrain(withConsent(round, plan));

    const acts = actsOfStages(stages, round.facts, ws.cluster().state.machines);
    return { round, question: questionFor(ws, withConsent(round, plan)), acts, terms };
  };

  const { round, question } = await confirmPlan(ws, observe);
  if (question !== null) for (const subject of round.stages.flatMap(subjectsOf)) progress.confirmed.add(subject);
  return round;
}

/** The stage's operation only asks if it requires an act that the plan did not name. */
function workspaceFor(ws: Workspace, stage: Stage, progress: Progress): Workspace {
  ws.grants.addOperations(QUESTIONS_OF_STAGE[stage.kind] ?? []);
  const own = completeListener(ws.listener);
  const { notes = [], warnings = [], backups } = progress.plan ?? {};
  // The steps of a preview name the survivor.
  const isKnown = ({ code, message }: WorkspaceEvent): boolean =>
    (code === 'survivor' && progress.hasPreviewed(stage)) || notes.includes(message) || warnings.includes(message);
  const tell: Listener['tell'] = (event) => (isKnown(event) ? undefined : own.tell(event));
  // For those operations, the flag would override the data guard.
  return ws.with(
    { allowDataLoss: false, plannedBackups: backups },
    { listener: { ...own, tell, confirmsInAdvance: ws.listener.confirmsInAdvance } },
  );
}

/** Throws `error`. A rerun would choose a target without quota or capacity again, so the hint gets the next best one. */
async function adviseOtherTarget(ws: Workspace, stage: Stage, round: Round, error: unknown): Promise<never> {
  const places = placesIn(round.facts);
  if (!isBeltError(error) || error.reason !== TARGET_FULL || !('rules' in stage) || places.length === 0) throw error;

  const { relocate } = await proposeRelocation(ws, round.facts, { places, rules: [], failed: stage.rules });
  if (relocate === undefined) throw error;

  const command = commandFor({ ...round, request: { ...round.request, relocate } });
  throw new BeltError(error.code, error.message, {
    cause: error,
    hint: { commands: [command], text: error.hint?.text, verbatim: true },
  });
}

async function runFirst(ws: Workspace, stage: Stage, round: Round, progress: Progress): Promise<void> {
  const steps = round.stages.flatMap((one) => plannedSteps(ws, one));
  await propose(ws, steps, { summary: progress.summary, hasQuorum: round.facts.quorum === 'healthy' });

  // These two wait for slow machines themselves, while their new machines boot.
  if (stage.kind !== 'relocate' && stage.kind !== 'restore') await ws.choice.silence?.settle();
  const own = workspaceFor(ws, stage, progress);
  const result = await runStage(own, stage, round).catch((error: unknown) =>
    adviseOtherTarget(ws.with({}), stage, round, error),
  );
  const { failure, volumes = [], remaining = [] } = result;

  for (const subject of subjectsOf(stage)) progress.tried.add(subject);
  progress.steps.push(...(progress.hasPreviewed(stage) ? (progress.plan?.firstSteps ?? []) : plannedSteps(own, stage)));
  progress.volumes.push(...volumes);
  progress.remaining = remaining;
  progress.backupFailure ??= result.backupFailure ?? null;
  // The controller may check the repaired cluster while the backup runs.
  if (!isProtective(stage) || !Number.isFinite(progress.changedAt)) progress.changedAt = monotonicMs();
  if (failure) progress.failures.push(failure);
}

const obstacleOf = ({ facts, undecided, rejection }: Round): BeltError | null =>
  undecided.length > 0 ? noTargetError(facts, undecided, rejection) : obstacleIn(facts);

/**
 * Throws `protected` without consent, `refused` if nothing can be done, and `partly` if the cluster is not protected.
 * After the first step, every error is `partly`.
 */
export async function recoverCluster(ws: Workspace, given: RecoverRequest): Promise<Recovered> {
  const origin = toleratingDefects(ws);
  checkRequest(origin, given);
  await requireFolder(origin, given);

  const beganAt = origin.ports.now();
  const progress = new Progress();
  const recover = async (): Promise<ServiceHealth | null> => {
    const { round, services } = await repairCluster(origin, given, progress);
    await protectCluster(origin, round, progress);
    return services;
  };
  const result = await recover().catch((error: unknown) => {
    origin.signal.throwIfAborted();
    return withFailures(failureIn(error), progress);
  });

  const { summary, steps, volumes } = progress;
  const failure = isBeltError(result) ? result : null;
  const hasRun = failure === null || steps.length > 0 || progress.hasVerified;
  const drained = hasRun ? await findDrainedNodes(origin) : [];
  const stillRunning = hasRun ? await findStillRunning(origin) : [];
  const services = withStillRunning(withDrainedNodes(failure, drained), stillRunning) ?? result;
  if (isBeltError(services) && services.code !== 'partly') throw services;
  const losses = await readLosses(origin.with({}), { volumes, backups: progress.plan?.backups, beganAt });
  if (isBeltError(services)) throw withLosses(services, describeLosses(losses));
  return { summary, steps, volumes, services, ...losses };
}

const repairIn = ({ stages }: Round): Stage | undefined => stages.find((stage) => !isProtective(stage));

/** Observes, asks, and runs the first repair if there is one. Its operation shares the round's wait for machines. */
function runRound(origin: Workspace, request: RecoverRequest, progress: Progress, hold: ScheduleHold): Promise<Round> {
  return withSilenceWatch(origin, request.relocate, async (ws) => {
    const round = await confirmRound(ws.with({}), request, progress);
    const { protection, quorum } = round.facts;
    const stage = repairIn(round);
    if (stage !== undefined) {
      if (protection.hasSchedule) await hold.start({ hasQuorum: quorum === 'healthy' });
      await runFirst(ws.with({}), stage, round, progress);
      return round;
    }

    const obstacle = obstacleOf(round);
    if (obstacle !== null) throw obstacle;
    return round;
  });
}

/** Returns once the nodes and services are healthy. The last round has only protective stages. */
async function repairCluster(
  origin: Workspace,
  given: RecoverRequest,
  progress: Progress,
): Promise<{ readonly round: Round; readonly services: ServiceHealth | null }> {
  await using hold = new ScheduleHold(origin);
  for (let request = given; ; origin.recent.clear()) {
    const round = await runRound(origin, request, progress, hold);
    if (repairIn(round) !== undefined) {
      // An answer at the prompt has also decided for the later rounds.
      if (mayDecide(origin, request)) request = round.request;
      continue;
    }

    // The rerun of an interrupted relocation gives up its machines if the region has returned. No plan names them here.
    if (given.relocate?.length) await cancelUnneeded(origin.with({}));

    await finishAdmissions(origin.with({}));
    await retestDrainedNodes(origin);
    await recoverClusterFile(origin.with({}));
    progress.hasVerified = true;

    const { services, failure, mayPass } = await verifyApplication(origin.with({}));
    if (failure === null) return { round, services };

    // The next round also finds a node or an engine that has failed meanwhile.
    const waits = mayPass && progress.failures.length === 0 && monotonicMs() - progress.changedAt < request.timeoutMs;
    if (!waits) throw failure;
  }
}

/** Throws `partly` with what is left. */
async function protectCluster(origin: Workspace, round: Round, progress: Progress): Promise<void> {
  const retired = await replaceRetiredKeys(origin.with({}));
  for (const stage of round.stages) await runFirst(origin.with({}), stage, round, progress);
  if (retired !== null) throw retired;

  const ws = origin.with({});
  const { backupFailure, changedAt, steps } = progress;
  const leaderTime = steps.length === 0 ? null : (await withSwarm(ws, ws.cluster(), readBackupState)).now;
  const since = leaderTime && leaderTime - (monotonicMs() - changedAt);
  // A dump fails for as long as its service waits for a drained node.
  const isHopeless = backupFailure !== null && ws.choice.defects?.isEmpty === false;
  const timeoutMs = isHopeless ? 0 : round.request.timeoutMs;
  const left = await awaitProtection(ws, { since, backupFailure, timeoutMs });
  if (left.length > 0) throw unprotectedError(ws.clusterName, left);
}

/** The plan of {@link recoverCluster}. Throws its refusal if there is no step. */
export function previewRecovery(origin: Workspace, request: RecoverRequest): Promise<RecoveryPreview> {
  checkRequest(origin, request);

  return previewFolder(origin, request, async (ws) => {
    const round = await planRound(ws, request, new Progress());
    const { stages } = round;
    if (stages.length === 0) {
      const failure = obstacleOf(round) ?? (await verifyApplication(ws)).failure;
      if (failure !== null) throw failure;
      await protectCluster(ws, round, new Progress());
    }

    const plan = await presentPlan(ws, stages, round);
    const { summary, steps, notes, warnings } = plan;
    const next = stages.length === 0 ? null : formatCommand(commandFor(withConsent(round, plan)));
    const relocate = round.request.relocate ?? [];
    return { summary, steps, notes, warnings, relocate, losesData: stages.some(usesBackup), next };
  });
}
