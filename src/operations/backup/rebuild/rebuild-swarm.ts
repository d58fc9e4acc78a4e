/** Rebuilds a swarm that has lost quorum from its best surviving manager, and reconnects all reachable nodes. */
import { setTimeout as sleep } from 'node:timers/promises';

import { BeltError, cmd } from '../../../errors.ts';
import { driversInPlay } from '../../../provision/fleet.ts';
import type { StateStore } from '../../../state/store.ts';
import type { Machine } from '../../../machines/machine.ts';
import { outcomeError } from '../../../machines/outcome-error.ts';
import type { Actions, Step } from '../../../planning/steps/step.ts';
import { forget } from '../../../state/machine-records.ts';
import { compressNames } from '../../../range/compress.ts';
import {
  selectSuccessors,
  readLostManagers,
  type LostManager,
  recordedManagers,
} from '../../../swarm/records/lost-managers.ts';
import type { SwarmAccess } from '../../../swarm/client/access.ts';
import { RebuildWork, type Rebuilt } from '../../../swarm/recovery/rebuild.ts';
import { hasLeader, planRebuild, type RebuildPlan, rebuildWitnesses } from '../../../planning/recovery/rebuild-plan.ts';
import type { IrreversibleAct } from '../../../planning/steps/grants.ts';
import { type MovingWorkers, rebuildActs, rebuildSteps } from '../../../planning/recovery/steps.ts';
import { isElecting, nameMembers, noSwarm } from '../../../planning/swarm/survey.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { noteFirewalls } from '../../../workspace/deferred-work.ts';
import { requireMachines } from '../../../workspace/machines.ts';
import { withSwarmAccess } from '../../../workspace/swarm-session.ts';
import { withLease } from '../../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../../workspace/workspace.ts';
import type { RegionMove } from '../../machines/relocate-machines.ts';
import {
  planRecreation,
  namesIn,
  openRecoveryPaths,
  startRecovery,
  type Recreation,
  describeRecreation,
} from '../../machines/recreate-machines.ts';
import { refreshInventory } from '../../../workspace/inventory/refresh.ts';
import type { RecoveryVerdict } from '../../../planning/recovery/witnesses.ts';
import type { MachineFleet } from '../../../planning/machines/fleet.ts';
import { monotonicMs } from '../../../concurrency/clock.ts';
import { askWitnesses } from '../ask-witnesses.ts';
import { VALID_MS } from '../probe-machines.ts';
import { quoted } from '../../../hint.ts';
import { runPlan } from '../../../workspace/run-plan.ts';
import { endWithPreview } from '../../preview.ts';
import { type DockerLossCheck, dockerLossCheck } from './docker-loss.ts';
import { isProviderError } from '../../../workspace/provider-outage.ts';
import { warnAboutFirewall } from '../../../workspace/network/network-plan.ts';

/** How often, and how many times, to poll managers that have a quorum before they count as leaderless. */
const POLL = { everyMs: 500, maxAttempts: 6 } as const;
/** How long a machine may take to answer, ms. */
const RESPONSE_TIMEOUT_MS = 2_000;

export interface RebuildRequest {
  /** The manager to recover from. Default: the one with the newest state. */
  readonly from?: string | undefined;
  /** Machines that replace the lost managers. If there are more than needed, the best fitting ones are used. */
  readonly managers: readonly string[];
  /** Recreate the lost managers, as they were or with this size. */
  readonly create: boolean | string;
  /** Rebuild even if the managers have a quorum. */
  readonly force: boolean;
  /** Continue even if a node reports that the swarm is still running. */
  readonly allowSplitBrain?: boolean;
  /** The nodes that `create` recreates in other regions. */
  readonly move?: { readonly relocation: RegionMove; readonly workers: MovingWorkers };
  /** The caller has asked, with the acts of {@link previewRebuild}. Any other act stops the rebuild. */
  readonly isConfirmed?: boolean;
}

interface PlannedRebuild {
  readonly plan: RebuildPlan;
  readonly steps: readonly Step[];
  /** Null if the managers have a leader and keep it. */
  readonly verdict: RecoveryVerdict | null;
}

interface RebuildPreview extends Pick<PlannedRebuild, 'steps'>, Pick<Replacements, 'order'> {
  readonly warnings: RecoveryVerdict['warnings'];
  readonly acts: readonly IrreversibleAct[];
}

/** Throws `unknown_machine`, `no_swarm`, `refused`, `no_survivor`. */
export async function previewRebuild(ws: Workspace, request: RebuildRequest): Promise<RebuildPreview> {
  const replacements = await planReplacements(ws, request);
  return withSwarmAccess(ws, async (access, { store }) => {
    const { plan, steps, verdict } = await prepareRebuild(ws, access, store, request, replacements);
    if (request.move === undefined) reportSurvivors(ws, plan);
    const acts = rebuildActs(plan, Object.values(store.state.machines));
    return { steps, warnings: verdict?.warnings ?? [], order: replacements.order, acts };
  });
}

/** Rebuilds the swarm after confirmation, if it needs a rebuild. Throws as {@link previewRebuild} does. */
export async function rebuildSwarm(ws: Workspace, request: RebuildRequest): Promise<Rebuilt> {
  if (ws.choice.dryRun) {
    const { steps, warnings } = await previewRebuild(ws, request);
    endWithPreview(ws, { steps, warnings });
  }

  return withLease(ws, (leased) => rebuild(leased, request), { allowWithoutQuorum: true, restoresQuorum: true });
}

async function rebuild(ws: Workspace, request: RebuildRequest): Promise<Rebuilt> {
  const replacements = await planReplacements(ws, request);
  const { recreation, order } = replacements;
  const workers = request.move?.workers.joining ?? [];
  return withSwarmAccess(ws, async (access, open) => {
    const { store } = open;
    const { plan, steps, verdict } = await prepareRebuild(ws, access, store, request, replacements);
    if (plan.reform || (request.managers.length === 0 && request.move === undefined)) reportSurvivors(ws, plan);
    const question = questionFor(plan, order);
    const askedAt = monotonicMs();
    // The warnings are also reported on their own, because `--yes` prints no prompt.
    const warnings = question === '' ? [] : (verdict?.warnings ?? []);
    for (const warning of warnings) ws.tell('recovery_unverified', warning);
    if (question !== '' && request.isConfirmed !== true) {
      const message = [`${question}?`, ...warnings].join(' ');
      await ws.ask(
        { code: 'rebuild', message, default: false },
        rebuildActs(plan, Object.values(store.state.machines)),
      );
    }
    if (plan.reform && monotonicMs() - askedAt > VALID_MS) {
      // The managers may have returned during the prompt. With `from`, the planner refuses if they have a quorum.
      access.swarm.forgetSurvey();
      await prepareRebuild(ws, access, store, { ...request, from: plan.survivor.machine }, replacements);
    }

    if (recreation !== null)
      await store.change((state) => {
        for (const name of recreation.gone) forget(state, name);
      });
    const joining = steps.flatMap(({ do: action, on }) => (action === 'rejoin' || action === 'join' ? on : []));
    return ws.during('rebuild', 'rebuilding the swarm', joining.length || null, async (report) => {
      await using recovery = startRecovery(ws, { access, open, report, managers: replacements.names }, recreation);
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
        ...job.actions(context),
      };
      await recovery.warnOnFailure(() => runPlan(ws, { steps, actions: recovery.around(actions), managers: null }));
      const unstarted = await recovery.finish(actions);
      const rebuilt = await job.end(context);
      return { ...rebuilt, replaced: [...rebuilt.replaced, ...unstarted] };
    });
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
    hint: { commands: [cmd`belt swarm status`], text: 'The agents keep trying automatically.' },
  });
}

async function prepareRebuild(
  ws: WorkspaceView,
  access: SwarmAccess,
  { state }: StateStore,
  { from, managers, force, allowSplitBrain = false, move }: Omit<RebuildRequest, 'create'>,
  { names: replaced, recreation, fleet, findDockerLoss }: Replacements,
): Promise<PlannedRebuild> {
  const { swarm } = access;
  const machines = await requireMachines(ws, ws.cluster({ state }), managers);
  const names = Object.keys(state.machines).filter((name) => recreation?.gone.includes(name) !== true);
  const { plan, survey, present, answers, source } = await ws.during(
    'look',
    'checking the managers',
    null,
    async () => {
      // Read before any agent is asked, so that an answer cannot influence who is trusted.
      const { managers: remembered, epoch } = swarm.cache;
      const answers = nameMembers(await swarm.healths(names, RESPONSE_TIMEOUT_MS), remembered);
      let latestSurvey = await swarm.census();
      for (let polls = 0; isElecting(latestSurvey) && !force && polls < POLL.maxAttempts; polls += 1) {
        await sleep(POLL.everyMs, undefined, { signal: ws.signal });
        swarm.forgetSurvey();
        latestSurvey = await swarm.census();
      }
      const isUntouched = swarm.cache.bootstrapped.length === 0 && Object.keys(state.hostKeys).length === 0;
      if (latestSurvey.voters.length === 0 && isUntouched) throw noSwarm();
      const known = new Set(remembered.map(({ id }) => id));
      const drivers = remembered.map(({ name }) => swarm.driverOf(name) ?? swarm.driver);
      const isForced = force && from !== undefined;
      const source = hasLeader(latestSurvey) && !isForced ? await findDockerLoss(access, latestSurvey) : null;
      const options = {
        from: source ?? from ?? null,
        force: force || source !== null,
        replacements: managers,
        drivers,
      };
      // A machine that was recreated under the same name, or has left, is no longer that manager.
      const nonMembers = new Set(
        answers.flatMap(({ machine, health }) => (health?.role === 'machine' ? [machine] : [])),
      );
      const bootstrapped = new Set(names.filter((name) => !nonMembers.has(name)));
      return {
        plan: planRebuild({ answers, survey: latestSurvey, machines: bootstrapped, known, epoch, ...options }),
        survey: latestSurvey,
        present: bootstrapped,
        answers,
        source,
      };
    },
  );

  const { managerIds, ...heard } = rebuildWitnesses(plan, { answers, survey, from: source ?? from ?? null });
  const scope = { managerIds, spares: [...managers, ...replaced], allowSplitBrain };
  const verdict = plan.reform
    ? await askWitnesses(ws, swarm, { ...heard, fleet, relocation: move?.relocation }, scope)
    : null;

  const recorded = await recordedManagers(swarm, plan.survivor.machine);
  // Managers whose machines were destroyed would count as pending forever. A recreated machine without an agent is as
  // unreachable as a stopped manager, so the node id tells them apart.
  const gone = recorded
    .filter(({ id, name }) => !present.has(name) || swarm.cache.isDestroyed(id))
    .map(({ name }) => name);
  // An earlier rebuild has removed its unreachable managers from Raft, so only the records name them.
  const unreachable = recorded.flatMap(({ name }) =>
    answers.some(({ machine, health }) => machine === name && health === null) ? name : [],
  );
  const absent = [...new Set([...plan.absent, ...unreachable])].filter((name) => !gone.includes(name));
  const fullPlan = { ...plan, isDockerOnly: source !== null, absent, gone: [...new Set([...plan.gone, ...gone])] };
  const recreated = namesIn(recreation);
  const chosen = (await chooseSuccessors(swarm, plan, machines, recorded)).map(({ name }) => name);
  const successors = [...chosen, ...replaced.filter((name) => !recreated.includes(name))];
  return {
    plan: fullPlan,
    verdict,
    steps: rebuildSteps(fullPlan, { successors, recreated, moving: move?.workers }, survey),
  };
}

function reportSurvivors(ws: WorkspaceView, { survivor, survivors, isDockerOnly }: RebuildPlan): void {
  if (isDockerOnly) ws.tell('survivor', `Docker Swarm has lost quorum. ${survivor.machine} has its newest state.`);
  for (const { machine, raft } of survivors)
    ws.tell(
      'survivor',
      `Surviving manager ${machine}: epoch ${raft.epoch}, term ${raft.term}, commit index ${raft.commitIndex}, last index ${raft.lastIndex}`,
    );
}

/** Chooses as many of the named machines as are needed. */
async function chooseSuccessors(
  swarm: Swarm,
  { survivors }: RebuildPlan,
  spares: readonly Machine[],
  managers: readonly LostManager[],
): Promise<readonly Machine[]> {
  if (spares.length < 2) return spares;
  const survivorNames = new Set(survivors.map(({ machine }) => machine));
  const { lost: storedLost } = await readLostManagers(swarm);
  const recorded = managers.map(toPlacement);
  const isSurvivor = ({ name }: { readonly name: string }): boolean => survivorNames.has(name);
  const lost = [...recorded.filter((one) => !isSurvivor(one)), ...storedLost.map(toPlacement)];
  return selectSuccessors({ spares, survivors: recorded.filter(isSurvivor), lost });
}

const toPlacement = ({ name, datacenter }: LostManager) => ({ name, datacenter: datacenter ?? '' });

/** The lost managers that are recreated, and join after the rebuild. */
interface Replacements {
  readonly names: readonly string[];
  readonly recreation: Recreation | null;
  /** The machines to create and their price, as a phrase. Null if there are none. */
  readonly order: string | null;
  /** The clouds' lists, or null if they did not answer. */
  readonly fleet: MachineFleet | null;
  readonly findDockerLoss: DockerLossCheck;
}

/** How long a new machine may be missing from a cloud's listing, ms. */
const LIST_LAG_MS = 120_000;

/** Plans `--create` from the survivor's records of the former managers. */
async function planReplacements(ws: Workspace, request: RebuildRequest): Promise<Replacements> {
  // A colleague may have replaced the lost managers already.
  const { fleet } = await refreshInventory(ws, 'verified');
  const none = { names: [], recreation: null, order: null, fleet, findDockerLoss: dockerLossCheck(ws, request.from) };
  const { create } = request;
  if (create === false) return none;
  const { machines } = ws.cluster().state;
  if (request.managers.length > 0)
    throw new BeltError('usage', '--managers and --create cannot be combined', {
      hint: cmd`belt swarm rebuild --create`,
    });
  const { lost, plan, recorded } = await withSwarmAccess(ws, async (access, { store }) => {
    const { plan } = await prepareRebuild(ws, access, store, request, none);
    const { lost: storedLost } = await readLostManagers(access.swarm);
    return { lost: storedLost, plan, recorded: await recordedManagers(access.swarm, plan.survivor.machine) };
  });
  const names = new Set(recorded.map(({ name }) => name));
  const nodes = [...recorded, ...lost.filter(({ name }) => !names.has(name))];
  const lags = nodes.some(({ driver }) => driver !== null && ws.listLags(driver));
  const takenAt = new Date(ws.ports.now() - (lags ? LIST_LAG_MS : 0)).toISOString();
  const former = { agents: { nodes, takenAt }, machines: Object.values(machines) };
  const relocation = request.move?.relocation ?? null;
  try {
    const recreation = await planRecreation(ws, former, { create }, relocation);
    // Include the machines that an interrupted run or the operator has already recreated.
    const missing = new Set([...namesIn(recreation), ...plan.gone, ...lost.map(({ name }) => name)]);
    const excluded = new Set([...recreation.skipped, ...(request.move?.workers.joining ?? [])]);
    return {
      ...none,
      fleet: recreation.fleet,
      names: [...missing].filter((name) => !excluded.has(name)),
      recreation: { ...recreation, gone: recreation.gone.filter((name) => missing.has(name)) },
      order: recreation.batches.length > 0 ? await describeRecreation(ws, recreation) : null,
    };
  } catch (error) {
    const isOutage = isProviderError(error) && error.code !== 'driver_capacity';
    if (!plan.reform || relocation !== null || !isOutage) throw error;
    ws.tell('driver_silent', `The rebuild continues without new machines: ${error.message}`);
    return none;
  }
}
