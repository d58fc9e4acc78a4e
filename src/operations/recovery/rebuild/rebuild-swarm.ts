/** Rebuilds a swarm that has lost quorum from its best surviving manager, and reconnects all reachable nodes. */
import { BeltError, cmd } from '../../../errors.ts';
import { driversInPlay } from '../../../provision/fleet.ts';
import { outcomeError } from '../../../machines/outcome-error.ts';
import type { Actions } from '../../../planning/steps/step.ts';
import { forget } from '../../../state/machine-records.ts';
import { compressNames } from '../../../range/compress.ts';
import type { SwarmAccess } from '../../../swarm/client/access.ts';
import { type EndContext, RebuildWork, type Rebuilt } from '../../../swarm/recovery/rebuild.ts';
import { type RebuildPlan, rebuildWitnesses } from '../../../planning/recovery/rebuild-plan.ts';
import type { IrreversibleAct } from '../../../planning/steps/grants.ts';
import { type MovingWorkers, rebuildActs } from '../../../planning/recovery/steps.ts';
import { noteFirewalls } from '../../../workspace/deferred-work.ts';
import { withSwarmAccess } from '../../../workspace/swarm-session.ts';
import { withLease } from '../../../workspace/with-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../../workspace/workspace.ts';
import type { RegionMove } from '../relocate-machines.ts';
import {
  planRecreation,
  namesIn,
  openRecoveryPaths,
  startRecovery,
  type Recreation,
  describeRecreation,
  withUsableImage,
} from '../recreate-machines.ts';
import type { RecoveryScope, RecoveryVerdict } from '../../../planning/recovery/witnesses.ts';
import type { MachineFleet } from '../../../planning/machines/fleet.ts';
import { monotonicMs } from '../../../concurrency/clock.ts';
import { askWitnesses } from '../ask-witnesses.ts';
import { refreshAndProbe, VALID_MS } from '../../../workspace/silence-watch.ts';
import { quoted } from '../../../hint.ts';
import { runPlan } from '../../../workspace/run-plan.ts';
import { endWithPreview } from '../../preview.ts';
import {
  type DecidedRebuild,
  decideRebuild,
  NO_NEW_MANAGERS,
  type ObservedRebuild,
  type RebuildChoice,
} from './decide-rebuild.ts';
import { observeRebuild } from './observe-rebuild.ts';
import { isProviderError } from '../../../workspace/provider-outage.ts';
import { warnAboutFirewall } from '../../../workspace/network/network-plan.ts';
import { admitWith, readIntent } from '../../lifecycle/admit.ts';
import {
  consentIn,
  describeSuccession,
  fenceSteps,
  NO_SUCCESSION,
  type Succession,
} from '../../../planning/lifecycle/succession.ts';
import { confirmSuccession } from '../../lifecycle/succession.ts';
import { planRebuildFence, rebuildCommand, withFence } from './fence-rebuild.ts';

export interface RebuildRequest extends RebuildChoice {
  /** Continue even if the former swarm is still running, according to a node or the cloud. */
  readonly allowSplitBrain?: boolean;
  /** A relocation of managers follows, so the new generation has aliases. */
  readonly hasAliases?: boolean;
  /** The plan of that relocation has named the machines that are powered off. */
  readonly isFenceShown?: boolean;
  /** The nodes that `create` recreates in other regions. */
  readonly move?: { readonly relocation: RegionMove; readonly workers: MovingWorkers };
}

interface PlannedRebuild extends DecidedRebuild {
  readonly observed: ObservedRebuild;
  readonly replacements: Replacements;
  /** Null if the managers have a leader and keep it. */
  readonly verdict: RecoveryVerdict | null;
  readonly scope: RecoveryScope;
  readonly succession: Succession;
}

/** The cluster, while it is locked. */
interface Session {
  readonly access: SwarmAccess;
  readonly open: LockedCluster;
}

interface RebuildPreview extends Pick<PlannedRebuild, 'steps' | 'succession'>, Pick<Replacements, 'order'> {
  readonly warnings: RecoveryVerdict['warnings'];
  readonly acts: readonly IrreversibleAct[];
}

/** The clouds' lists, and when they had arrived, in monotonic ms. */
type Listed = Pick<Replacements, 'fleet'> & Pick<ObservedRebuild, 'at'>;

/** A colleague may have replaced the lost managers already. */
async function listMachines(ws: Workspace): Promise<Listed> {
  const { fleet } = await refreshAndProbe(ws);
  return { fleet, at: monotonicMs() };
}

function checkRequest({ create, managers }: RebuildRequest): void {
  if (create !== false && managers.length > 0)
    throw new BeltError('usage', '--managers and --create cannot be combined', {
      hint: cmd`belt swarm rebuild --create`,
    });
}

const isOutdated = ({ at }: Pick<ObservedRebuild, 'at'>): boolean => monotonicMs() - at > VALID_MS;

/** Plans from the observation. If the plan replaces the leader, the nodes are asked whether that leader still runs. */
async function planFrom(
  ws: WorkspaceView,
  { swarm }: SwarmAccess,
  request: RebuildRequest,
  { observed, replacements }: Pick<PlannedRebuild, 'observed' | 'replacements'>,
): Promise<PlannedRebuild> {
  const { managers, move, allowSplitBrain = false } = request;
  const { names, recreation, fleet } = replacements;
  const added = { names, recreated: namesIn(recreation), gone: recreation?.gone ?? [], moving: move?.workers };
  const decided = decideRebuild(observed, request, added);
  const { managerIds, answers } = rebuildWitnesses(decided.plan, decided.input);
  const scope = { managerIds, spares: [...managers, ...names], allowSplitBrain };
  const planned = { ...decided, observed, replacements, scope };
  if (!decided.plan.reform) return { ...planned, verdict: null, succession: NO_SUCCESSION };

  const verdict = await askWitnesses(ws, swarm, { answers, fleet, relocation: move?.relocation }, scope);
  const succession = await planRebuildFence(ws, decided, fleet);
  const steps = [...fenceSteps(succession), ...decided.steps];
  return { ...planned, steps, verdict, succession };
}

/** Observes the cluster once, plans, and runs `act` with the plan. Only an outdated observation is repeated. */
async function withRebuildPlan<T>(
  ws: Workspace,
  request: RebuildRequest,
  { fleet }: Listed,
  act: (planned: PlannedRebuild, session: Session) => Promise<T>,
): Promise<T> {
  const none = { names: [], recreation: null, order: null, fleet };
  const observe = (access: SwarmAccess, { store }: LockedCluster, earlier: ObservedRebuild | null = null) =>
    observeRebuild(ws, { access, state: store.state, choice: request, earlier });

  // The clouds are asked about new machines while the cluster is not locked.
  const early = request.create === false ? null : await withSwarmAccess(ws, observe);
  const replacements = (early && (await planReplacements(ws, request, early))) ?? none;

  return withSwarmAccess(ws, async (access, open) => {
    const observed = early === null || isOutdated(early) ? await observe(access, open, early) : early;
    return act(await planFrom(ws, access, request, { observed, replacements }), { access, open });
  });
}

/** Throws `unknown_machine`, `no_swarm`, `refused`, `no_survivor`. */
export async function previewRebuild(ws: Workspace, request: RebuildRequest): Promise<RebuildPreview> {
  checkRequest(request);
  return withRebuildPlan(ws, request, await listMachines(ws), (planned, { open }) => {
    const { plan, steps, verdict, replacements, succession } = planned;
    if (request.move === undefined) reportSurvivors(ws, plan);
    const acts = rebuildActs(plan, Object.values(open.store.state.machines));
    return Promise.resolve({ steps, warnings: verdict?.warnings ?? [], order: replacements.order, acts, succession });
  });
}

/** Rebuilds the swarm after confirmation, if it needs a rebuild. Throws as {@link previewRebuild} does. */
export async function rebuildSwarm(ws: Workspace, request: RebuildRequest): Promise<Rebuilt> {
  if (ws.choice.dryRun) {
    const { steps, warnings, succession } = await previewRebuild(ws, request);
    endWithPreview(ws, { steps, warnings: [...warnings, ...describeSuccession(succession)], ...consentIn(succession) });
  }

  checkRequest(request);
  return withLeasedPlan(ws, request, async (leased, planned, session) => {
    const confirmed = await confirmRebuild(leased, request, planned, session);
    return runSteps(leased, request, { ...confirmed, session }, awaitsDocker);
  });
}

/** The first half of {@link rebuildSwarm}, which ends when the agents have a quorum. {@link awaitDocker} is the second. */
export function regainQuorum(ws: Workspace, choice: RebuildRequest): Promise<RebuildWork> {
  const request = { ...choice, create: false };
  return withLeasedPlan(ws, request, async (leased, planned, session) => {
    const confirmed = await confirmRebuild(leased, request, planned, session);
    return runSteps(leased, request, { ...confirmed, session }, (work) => Promise.resolve(work));
  });
}

export function awaitDocker(ws: Workspace, work: RebuildWork): Promise<Rebuilt> {
  return withSwarmAccess(ws, (access, { store }) => {
    const machines = new Map(Object.entries(store.state.machines));
    return ws.during('rebuild', 'rebuilding the swarm', null, (report) => work.end({ access, machines, report }));
  });
}

/** Replaces the lost nodes of a swarm that has a quorum. The caller has the consent. Throws `no_quorum` otherwise. */
export function replaceLostNodes(ws: Workspace, choice: RebuildRequest): Promise<Rebuilt> {
  const request = { ...choice, from: undefined, force: false };
  return withLeasedPlan(ws, request, (leased, planned, session) => {
    if (planned.plan.reform)
      throw new BeltError('no_quorum', 'The swarm lost its quorum during the relocation', { hint: { rerun: true } });
    return runSteps(leased, request, { ...planned, session }, awaitsDocker);
  });
}

const awaitsDocker = (work: RebuildWork, context: EndContext): Promise<Rebuilt> => work.end(context);

/** {@link withRebuildPlan} under the lease, if the managers can grant one. */
async function withLeasedPlan<T>(
  ws: Workspace,
  request: RebuildRequest,
  act: (leased: Workspace, planned: PlannedRebuild, session: Session) => Promise<T>,
): Promise<T> {
  // The request for the lease would otherwise wait for the lost managers first, and the clouds' lists after it.
  const listed = await listMachines(ws);
  const plan = async (leased: Workspace): Promise<T> => {
    await leased.choice.silence?.settle();
    const current = isOutdated(listed) ? await listMachines(leased) : listed;
    return withRebuildPlan(leased, request, current, (planned, session) => act(leased, planned, session));
  };
  return withLease(ws, plan, { allowWithoutQuorum: true, restoresQuorum: true });
}

/** Returns the plan with the fence as it is after the prompt. */
async function confirmRebuild(
  ws: Workspace,
  request: RebuildRequest,
  planned: PlannedRebuild,
  { access, open }: Session,
): Promise<PlannedRebuild> {
  const { plan, verdict, observed, replacements, succession } = planned;
  const { state } = open.store;
  if (plan.reform || (request.managers.length === 0 && request.move === undefined)) reportSurvivors(ws, plan);

  const question = questionFor(plan, replacements.order);
  const askedAt = monotonicMs();
  const unreported = request.isFenceShown ? [] : describeSuccession(succession);
  // The warnings are also reported on their own, because `--yes` prints no prompt.
  const warnings = question === '' ? [] : [...(verdict?.warnings ?? []), ...unreported];
  for (const warning of warnings) ws.tell('recovery_unverified', warning);
  const consent = { allowSplitBrain: request.allowSplitBrain, command: rebuildCommand(request) };
  await confirmSuccession(ws, succession, consent);
  if (question !== '') {
    const message = [`${question}?`, ...warnings].join(' ');
    await ws.ask({ code: 'rebuild', message, default: false }, rebuildActs(plan, Object.values(state.machines)));
  }
  if (!plan.reform || monotonicMs() - askedAt <= VALID_MS) return planned;

  // The managers may have returned during the prompt. With `from`, the planner refuses if they have a quorum.
  access.swarm.forgetSurvey();
  const choice = { ...request, from: plan.survivor.machine };
  const current = await observeRebuild(ws, { access, state, choice, earlier: observed });
  const decided = await planFrom(ws, access, choice, { observed: current, replacements });

  const fence = await planRebuildFence(ws, decided, undefined);
  await confirmSuccession(ws, fence, consent);
  const steps = [...fenceSteps(fence), ...planned.steps.filter((step) => step.do !== 'stop')];
  return { ...planned, steps, succession: fence };
}

async function runSteps<T>(
  ws: Workspace,
  request: RebuildRequest,
  planned: PlannedRebuild & { readonly session: Session },
  end: (work: RebuildWork, context: EndContext) => Promise<T>,
): Promise<T> {
  const { plan, steps, replacements, succession, scope } = planned;
  const { access, open } = planned.session;
  const { store } = open;
  const { recreation } = replacements;
  const workers = request.move?.workers.joining ?? [];
  if (recreation !== null)
    await store.change((state) => {
      for (const name of recreation.gone) forget(state, name);
    });
  const joining = steps.flatMap(({ do: action, on }) => (action === 'rejoin' || action === 'join' ? on : []));
  return ws.during('rebuild', 'rebuilding the swarm', joining.length || null, async (report) => {
    // The intent can only be read once the survivor leads.
    const session = { access, open, report, managers: replacements.names, admit: admitWith(ws, readIntent) };
    await using recovery = startRecovery(ws, session, recreation);
    const context = { ...recovery.context, takesWorkers: request.allowSplitBrain === true };
    const job = new RebuildWork(plan);
    const actions: Actions = {
      open: ({ on }) => {
        const roles = { managers: on.filter((name) => !workers.includes(name)), joining: on };
        // The survivors have their rules, so not even missing credentials may stop their recovery.
        const isForSurvivors = on.every((name) => plan.survivors.some(({ machine }) => machine === name));
        return openRecoveryPaths(ws, store, roles, { isUrgent: isForSurvivors }).catch((error: unknown) => {
          if (!isForSurvivors || !isProviderError(error)) throw error;
          noteFirewalls(
            ws,
            driversInPlay(store.state).map((driver) => ({ driver, region: null })),
          );
          warnAboutFirewall(ws, 'of the cluster', error);
        });
      },
      ...withFence(ws, access.swarm, job.actions(context), { plan, succession, scope, hasAliases: request.hasAliases }),
    };
    const entry = { summary: `rebuild the swarm from ${plan.survivor.machine}`, hasQuorum: !plan.reform };
    await recovery.warnOnFailure(() =>
      runPlan(ws, { ...entry, steps, actions: recovery.around(actions), managers: null }),
    );
    job.addFailures(await recovery.finish(actions));
    return await end(job, context);
  });
}

/** The confirmation prompt, or an empty string if nothing can be lost. */
function questionFor({ reform, survivor, survivors }: RebuildPlan, recreationText: string | null): string {
  const extra = recreationText === null ? [] : [recreationText];
  if (!reform) return extra.map(capitalize).join('');
  const lost = survivor.raft.members
    .map(({ name }) => name)
    .filter((name) => !survivors.some((one) => one.machine === name));
  const without = compressNames(lost) || 'the other managers until they rejoin';
  return [`Rebuild the swarm from ${survivor.machine} without ${without}`, ...extra].join(', and ');
}

const capitalize = (text: string): string => text.slice(0, 1).toUpperCase() + text.slice(1);

type Machines = Readonly<Record<string, { readonly driver: string }>>;

function missingWarning(names: readonly string[], { areOwn }: { readonly areOwn: boolean }): string {
  const remedy = areOwn
    ? 'Add new servers with belt swarm add --manager.'
    : 'Run belt swarm rebuild --create to recreate them.';
  return `Lost managers were not replaced: ${compressNames(names)}. ${remedy}`;
}

function absentWarning(
  names: readonly string[],
  { areOwn, reformed }: { readonly areOwn: boolean; readonly reformed: boolean },
): string {
  const range = quoted(compressNames(names));
  const start = areOwn ? 'power them on' : `run belt start ${range}`;
  const replace = areOwn ? 'belt swarm add --manager with new servers' : 'belt swarm rebuild --create';
  return `${compressNames(names)} did not respond${reformed ? ' and missed the rebuild' : ''}. Managers rejoin automatically once they are running, so ${start}. If they are permanently lost, run belt rm ${range}, and then ${replace}.${areOwn ? '' : ' If their region is lost, run belt swarm replace --relocate LOST=REGION instead.'}`;
}

/** The warnings of a rebuild, including those about managers that are still missing. */
export function rebuildWarnings(
  rebuilt: Pick<Rebuilt, 'survivor' | 'reformed' | 'missing' | 'absent' | 'warnings'>,
  machines: Machines,
): string[] {
  const { survivor, reformed, missing, absent } = rebuilt;
  // belt cannot start or create the operator's own servers. A removed machine has no record, so the survivor's counts.
  const isOwn = (name: string): boolean => (machines[name] ?? machines[survivor])?.driver === 'generic';

  const warnings = [...rebuilt.warnings];
  for (const [areOwn, names] of Map.groupBy(missing, isOwn)) warnings.push(missingWarning(names, { areOwn }));
  for (const [areOwn, names] of Map.groupBy(absent, isOwn)) warnings.push(absentWarning(names, { areOwn, reformed }));
  return warnings;
}

/** The error for an incomplete rebuild, or null if everything recovered. */
export function rebuildFailure(rebuilt: Pick<Rebuilt, 'rejoined' | 'replaced' | 'enginesBack'>): BeltError | null {
  const error = outcomeError([...rebuilt.rejoined, ...rebuilt.replaced], 'recovered');
  if (error !== null || rebuilt.enginesBack) return error;
  return new BeltError('partly', "belt's agents have recovered, but Docker Swarm has not yet", {
    hint: { commands: [cmd`belt swarm status`], text: 'Status names the cause. The agents keep trying automatically.' },
  });
}

function reportSurvivors(ws: WorkspaceView, { survivor, survivors, isDockerOnly }: RebuildPlan): void {
  if (isDockerOnly) ws.tell('survivor', `Docker Swarm has lost quorum. ${survivor.machine} has its newest state.`);
  for (const { machine, raft } of survivors)
    ws.tell(
      'survivor',
      `Surviving manager ${machine}: epoch ${raft.epoch}, term ${raft.term}, commit index ${raft.commitIndex}, last index ${raft.lastIndex}`,
    );
}

/** The lost managers that are recreated, and join after the rebuild. */
interface Replacements {
  readonly names: readonly string[];
  readonly recreation: Recreation | null;
  /** The machines to create and their price, as a phrase. Null if there are none. */
  readonly order: string | null;
  /** The clouds' lists, or null if they did not answer. */
  readonly fleet: MachineFleet | null;
}

/** How long a new machine may be missing from a cloud's listing, ms. */
const LIST_LAG_MS = 120_000;

/** Plans `--create` from the survivor's records of the former managers. Null if an outage of the cloud prevents it. */
async function planReplacements(
  ws: Workspace,
  request: RebuildRequest,
  observed: ObservedRebuild,
): Promise<Replacements | null> {
  const { create } = request;
  if (create === false) return null;

  const { recorded, lost, forgotten, groups } = observed;
  const { plan } = decideRebuild(observed, request, NO_NEW_MANAGERS);
  const { machines } = ws.cluster().state;
  const names = new Set(recorded.map(({ name }) => name));
  const nodes = [...recorded, ...lost.filter(({ name }) => !names.has(name))];
  const lags = nodes.some(({ driver }) => driver !== null && ws.listLags(driver));
  const takenAt = new Date(ws.ports.now() - (lags ? LIST_LAG_MS : 0)).toISOString();
  const relocation = request.move?.relocation ?? null;
  try {
    const inPlace = forgotten.filter(({ name }) => !relocation?.moves.some((move) => move.name === name));
    const records = [...(await withUsableImage(ws, inPlace)), ...Object.values(machines)];
    const former = { agents: { nodes, takenAt }, machines: records, groups };
    const recreation = await planRecreation(ws, former, { create }, relocation);
    // Include the machines that an interrupted run or the operator has already recreated.
    const missing = new Set([...namesIn(recreation), ...plan.gone, ...lost.map(({ name }) => name)]);
    const excluded = new Set([...recreation.skipped, ...(request.move?.workers.joining ?? [])]);
    return {
      fleet: recreation.fleet,
      names: [...missing].filter((name) => !excluded.has(name)),
      recreation: { ...recreation, gone: recreation.gone.filter((name) => missing.has(name)) },
      order: recreation.batches.length > 0 ? await describeRecreation(ws, recreation) : null,
    };
  } catch (error) {
    const isOutage = isProviderError(error) && error.code !== 'driver_capacity';
    if (!plan.reform || relocation !== null || !isOutage) throw error;
    ws.tell('driver_silent', `The rebuild continues without new machines: ${error.message}`);
    return null;
  }
}
