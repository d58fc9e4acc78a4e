/** Observes, plans, confirms and runs changes to a running swarm's nodes. The planners are in src/planning/steps. */
import { BeltError, cmd } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { type Fleet, managersIn } from '../../planning/steps/fleet.ts';
import type { Actions, Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { DRAIN_MS, createDrainJob } from '../../swarm/tasks/drain.ts';
import { type DrainPlan, planDrain } from '../../planning/swarm/drain-plan.ts';
import { applySettings } from '../../swarm/nodes/apply-settings.ts';
import { journalOf, type JournaledOperation, withJournalEntry } from '../../swarm/records/journal.ts';
import { executeLeave, forgetMachines } from '../../swarm/nodes/leave.ts';
import {
  leftDrained,
  revertRecords,
  type PendingReverts,
  pendingRevertsIn,
  ownAvailability,
  supersededManagers,
} from '../../swarm/records/pending-reverts.ts';
import type { NodeSettings } from '../../planning/lifecycle/node-spec.ts';
import type { Report } from '../../machines/progress.ts';
import { needBootstrapped } from '../../swarm/client/operations.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { type FleetView, readSettledFleet, livenessIn } from '../../swarm/nodes/read-fleet.ts';
import { changeRoles } from '../../swarm/nodes/roles.ts';
import { revertAbandonedSurges } from '../../swarm/tasks/surge.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import { withoutPinConstraints } from '../../planning/volumes/evacuate.ts';
import { dataRefusal, refusedWarning } from '../../planning/volumes/guard.ts';
import { checkPlan, runPlan, type Plan } from '../../workspace/run-plan.ts';
import { hookedSteps, type HookTargets, joinHookTargets, withHooks } from '../../workspace/hooks.ts';
import { clearHosts } from '../hosts/uninstall-hosts.ts';
import { BalancerMaintenance } from '../load-balancers/maintenance.ts';
import { type EvacuationChoice, planEvacuation } from '../volumes/evacuation.ts';
import { PlanGuard } from '../volumes/plan-guard.ts';
import { machinesNamed, requireMachines, machinesToDestroy } from '../../workspace/machines.ts';
import { syncServicePorts, openPaths } from '../../workspace/network/network-plan.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { withOwnPins } from '../../swarm/volumes/read-data.ts';
import { guardDockerQuorum } from '../../workspace/quorum-guard.ts';
import { endWithPreview } from '../preview.ts';
import { releaseKeys } from '../hosts/release-keys.ts';
import { beforeRemoval } from '../declaration/kind-hooks.ts';
import { attachLooseDisks } from '../volumes/attach-disks.ts';
import { currentDisks } from '../../planning/disks/record.ts';
import { readDisks } from '../../swarm/volumes/disk-record.ts';
import { recordBeforeLeave } from '../volumes/sync-data.ts';
import { volumeAccess } from '../volumes/volume-access.ts';
import { requireDockerManagers } from '../../swarm/nodes/docker-managers.ts';
import { isUndecided, mayRunTasks } from '../../planning/nodes/liveness.ts';
import { keepImages } from '../images/keep-images.ts';
import { prepareForManagers } from '../../swarm/network/compact-log.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import { describeActs } from '../../planning/steps/grants.ts';
import { actsOfSteps, namesInSteps, termsOfSteps } from '../../planning/steps/irreversible.ts';
import { stepOn } from '../../workspace/propose.ts';
import { requireHealthyEngines } from '../engines/repair-engines.ts';
import { admitNodes, reachableManagers, readIntent } from '../lifecycle/admit.ts';
import { afterNodesChanged } from '../lifecycle/nodes-changed.ts';
import { retireMachines } from '../lifecycle/retire.ts';
import { EVICTED_LABEL } from '../../planning/nodes/spot.ts';
import type { Machine } from '../../machines/machine.ts';
import type { IrreversibleAct } from '../../planning/steps/grants.ts';
import { withoutDefect } from '../../planning/recovery/defects.ts';

/** A planned change that has not started. */
export interface PreparedChange extends JournaledOperation {
  readonly steps: readonly Step[];
  /** The nodes that the steps were planned for, if they were read again. */
  readonly fleet?: Fleet;
  /** The steps interrupt the agents' quorum on purpose, and stop no task. */
  readonly pausesQuorum?: boolean;
  readonly warnings: readonly string[];
  /** The confirmation prompt, or null for none. */
  readonly question: string | null;
  /** The machines whose Swarm state one of the `actions` erases. */
  readonly erases?: readonly string[];
  readonly inheritedSettings?: NodeSettings | undefined;
  /** Actions that only this change uses. */
  readonly actions?: Actions;
  /** Called before the first step. */
  readonly atStart?: () => Promise<void>;
  /** Called after the last step. */
  readonly atEnd?: () => Promise<void>;
}

export interface ChangeResult {
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
  readonly done: true;
}

export interface ChangeOptions {
  readonly timeoutMs?: number;
  /** Scale services up first, so that they never fall below their replica count. */
  readonly surge?: boolean;
  /** Override the data guard. */
  readonly force?: boolean;
  readonly allowQuorumLoss?: boolean;
  /** The caller has already applied the data guard to the steps, and printed its warnings. */
  readonly isDataChecked?: boolean;
  /** The change is a round of `apply`, whose next round updates the balancers and firewalls. */
  readonly isRound?: boolean;
  /** Move the volumes of the nodes that are removed or recreated to other nodes. */
  readonly moveVolumes?: EvacuationChoice | undefined;
}

export interface NodeChangeContext extends FleetView {
  readonly access: SwarmAccess;
  readonly open: LockedCluster;
  /** Node settings that interrupted runs have not reverted yet. */
  readonly pendingReverts: PendingReverts;
  /** Managers that an interrupted run has already replaced. */
  readonly succeeded: readonly string[];
  /** The cluster's journal, newest first. */
  readonly journal: readonly JournalEntry[];
  readonly guard: PlanGuard;
  /** The limit for each wait, ms. */
  readonly timeoutMs: number;
  /** Reports what the current step is waiting for. */
  readonly progress: (note: string) => void;
}

/** Plans with `prepare`, then runs unless it is a dry run. Rejects with the first failed step's error, or `locked`. */
export function changeNodes(
  ws: Workspace,
  prepare: (context: NodeChangeContext) => Promise<PreparedChange>,
  options: ChangeOptions,
): Promise<ChangeResult> {
  return withLease(ws, (leased) => planAndRun(leased, prepare, options));
}

interface PlannedChange extends Confirmation {
  readonly context: NodeChangeContext;
  readonly prepared: PreparedChange;
  readonly plan: Pick<Plan, 'steps' | 'managers' | 'force'>;
  readonly warnings: readonly string[];
  readonly hasDisks: boolean;
}

/** The acts of the steps, and the question that grants them. A rerun can have such steps without a question. */
async function confirmationOf(
  ws: WorkspaceView,
  { store }: LockedCluster,
  { steps, question, erases = [] }: PreparedChange,
): Promise<Confirmation> {
  const actsOn = (machines: readonly Machine[]): IrreversibleAct[] =>
    actsOfSteps([...steps, ...stepOn('clear', erases, '')], machines);
  const isGranted = question === null && ws.grants.missing(actsOn(Object.values(store.state.machines))).length === 0;
  if (isGranted || steps.length === 0) return { question: null, acts: [] };

  const destroyed = namesInSteps(steps, 'destroy');
  const recorded = Object.values(store.state.machines).filter(({ name }) => !destroyed.includes(name));
  const listed = destroyed.length === 0 ? [] : await machinesToDestroy(ws, ws.cluster(store), destroyed);
  const acts = actsOn([...recorded, ...listed]);

  const missing = ws.grants.missing(acts);
  const message = question ?? (missing.length === 0 ? null : `Continue, and ${describeActs(missing)}?`);
  const asked = message === null ? null : ({ code: 'destroy', message, default: false } as const);
  return { question: asked, acts, terms: termsOfSteps(steps) };
}

/** Observes the nodes, plans, and runs the guards. Ends a dry run. */
async function planChange(
  ws: Workspace,
  session: Pick<NodeChangeContext, 'access' | 'open' | 'progress' | 'timeoutMs'>,
  prepare: (context: NodeChangeContext) => Promise<PreparedChange>,
  { force = false, isDataChecked = false, moveVolumes, allowQuorumLoss = false }: ChangeOptions,
): Promise<PlannedChange> {
  const { access, open, progress, timeoutMs } = session;
  const { swarm, signal } = access;
  const journal = await journalOf(swarm);
  const view = await readSettledFleet(swarm, signal);
  const pendingReverts = pendingRevertsIn(journal, view.rows, ws.ports.now());
  const succeeded = supersededManagers(journal, view.fleet.managers, ws.ports.now());
  const acceptsLoss = force || ws.choice.allowDataLoss === true;
  const guardOptions = { force: acceptsLoss, timeoutMs, signal, report: progress };
  const guard = new PlanGuard(ws, swarm, () => ws.cluster(open.store), view, guardOptions);
  const fleet = { ...view.fleet, mayEvict: acceptsLoss };
  const onDisks = view.workload ? currentDisks({ disks: await readDisks(swarm) }).map(({ volume }) => volume) : [];
  const copiesVolumes = moveVolumes !== undefined && moveVolumes.nodes?.length !== 0;
  const workload = view.workload && withoutPinConstraints(view.workload, copiesVolumes ? undefined : onDisks);
  const context = { ...view, ...session, workload, fleet, pendingReverts, succeeded, journal, guard };

  const prepared = await prepare(context);
  const { steps, pausesQuorum = false } = prepared;
  // Before hooks run and the journal entry begins, so that a plan that is out of date leaves no trace.
  const plan = {
    steps,
    managers: managersIn(prepared.fleet ?? fleet),
    force: force || allowQuorumLoss || pausesQuorum,
  };
  checkPlan(plan);
  if (!plan.force) await guardDockerQuorum(access, plan);
  // A group only warns, because a lost image must not keep it from replacing a dead manager.
  if (view.workload) await keepImages(ws, namesInSteps(steps, 'forget'), { force: force || isDataChecked });

  const evacuation =
    view.workload && (copiesVolumes || onDisks.length > 0)
      ? await planEvacuation(ws, access, steps, moveVolumes ?? { nodes: [] })
      : null;
  const verdict = await guard.judge(isDataChecked ? [] : steps, evacuation);
  const refusal = dataRefusal(verdict);
  const warnings = [...verdict.warnings, ...prepared.warnings, ...leftDrainedWarnings(context, prepared)];
  const confirmation = await confirmationOf(ws, open, prepared);
  if (ws.choice.dryRun && refusal !== null)
    endWithPreview(ws, { steps, warnings: [...warnings, refusedWarning(refusal)], refused: true });
  if (ws.choice.dryRun) endWithPreview(ws, { steps, warnings });

  if (refusal !== null) throw refusal;
  for (const warning of warnings) ws.tell('work_moves', warning);
  if (steps.length > 0) await revertAbandonedSurges(swarm, prepared.subject, ws.ports.now());
  return { ...confirmation, context, prepared, plan, warnings, hasDisks: onDisks.length > 0 };
}

function planAndRun(
  ws: Workspace,
  prepare: (context: NodeChangeContext) => Promise<PreparedChange>,
  options: ChangeOptions,
): Promise<ChangeResult> {
  const { timeoutMs = DRAIN_MS, surge = false, force = false } = options;
  return withSwarmAccess(ws, async (access, open) => {
    const { swarm, signal } = access;
    let report: Report = () => undefined;
    const progress = (note: string): void => report({ note });
    const { context, prepared, plan, warnings, hasDisks } = await confirmPlan(ws, ({ isRepeated }) => {
      if (isRepeated) swarm.forgetSurvey();
      return planChange(ws, { access, open, progress, timeoutMs }, prepare, options);
    });

    const { guard, pendingReverts, rows, workload } = context;
    const { steps } = prepared;
    if (steps.length === 0) {
      await guard.settle();
      await prepared.atEnd?.();
      return { steps, warnings, done: true };
    }
    if (workload && steps.some((step) => step.do === 'leave')) await recordBeforeLeave(access);
    await prepared.atStart?.();

    const action = async (taskReport: Report): Promise<void> => {
      report = taskReport;
      const stepReport: Report = ({ note }) => (note === undefined ? undefined : progress(note));
      const drain = createDrainJob(swarm, { timeoutMs, surge, signal }, stepReport);
      const actions = { ...nodeActions(ws, context, prepared, stepReport), ...drain.actions, ...prepared.actions };
      const ports = { ws, swarm, cluster: () => ws.cluster(open.store) };
      const balancers = await BalancerMaintenance.open(ports, { timeoutMs, force, progress });
      try {
        await withJournalEntry(swarm, { ...prepared, why: typedCommand(ws) }, async () => {
          await runPlan(ws, {
            ...plan,
            actions: balancers.protect(guard.protect(steps, actions)),
            journal: { swarm, recordOf: revertRecords(steps, ownAvailability(pendingReverts, rows)) },
            onStep: (step, done) => report({ done, note: `${step.do} ${step.on.slice(0, 3).join(' ')}` }),
          });
          await guard.release(prepared.subject);
        });
      } catch (error) {
        await drain.undo();
        await guard.settle().catch(() => undefined);
        throw error;
      } finally {
        await balancers.release(steps.flatMap(({ on }) => on));
      }
      await prepared.atEnd?.();
      if (workload)
        await requireHealthyEngines(ws, access, { nodes: namesInSteps(steps, 'join', 'upgrade'), report: stepReport });
      report({ done: steps.length });
    };
    const title = TITLES[prepared.action] ?? 'changing nodes';
    await withHooks(ws, hookTargetsOf(ws, steps), () => ws.during('change', title, steps.length, action));

    const changesMembers = namesInSteps(steps, 'join', 'leave', 'forget').length > 0;
    if (changesMembers && options.isRound !== true) await afterNodesChanged(ws, swarm, open.store);
    else if (hasDisks) await attachLooseDisks(ws, volumeAccess(access));
    return { steps, warnings, done: true };
  });
}

const TITLES: Readonly<Record<string, string>> = {
  'swarm upgrade': 'upgrading nodes',
  'swarm reboot': 'rebooting nodes',
  'swarm remove': 'removing nodes',
  'swarm replace': 'replacing the node',
  recover: 'rejoining workers',
};

/** Empty for a library call. */
const typedCommand = ({ choice: { typed = [] } }: WorkspaceView): string =>
  typed.length === 0 ? '' : beltCommand(typed);

/** Warns about nodes that an interrupted run left drained and that this run does not touch. */
function leftDrainedWarnings({ pendingReverts, rows }: NodeChangeContext, { steps }: PreparedChange): string[] {
  const touched = new Set(
    steps.flatMap(({ do: action, on }) =>
      action === 'activate' || action === 'leave' || action === 'forget' ? on : [],
    ),
  );
  const range = compressNames(leftDrained(pendingReverts, rows).filter((name) => !touched.has(name)));
  if (range === '') return [];
  return [
    `An interrupted command left ${range} drained. Rerun it, or run ${beltCommand(['swarm', 'activate', range])}.`,
  ];
}

/** The hook events that these steps cause. An order runs the hooks of its machines' creation. */
function hookTargetsOf(ws: WorkspaceView, steps: readonly Step[]): HookTargets {
  const { create = [], bootstrap = [], join = [], leave = [], rm = [] } = hookedSteps(steps);
  const { bootstrap: bare = [] } = joinHookTargets(ws, join);
  // The folder still lists a machine that is recreated under its name as bootstrapped.
  const created = new Set(create);
  const recreated = join.filter((name) => created.has(name));
  return { bootstrap: [...new Set([...bootstrap, ...bare, ...recreated])], join, leave, rm };
}

/** The labels of the nodes among `names`, and their availability from before an interrupted command drained them. */
export function settingsOf(
  { rows, pendingReverts }: NodeChangeContext,
  names: readonly string[],
): Map<string, NodeSettings> {
  const own = ownAvailability(pendingReverts, rows);
  const nodes = rows.filter(({ name }) => names.includes(name));
  return new Map(
    nodes.map(({ name, labels, availability }) => [
      name,
      // An eviction notice has drained only that machine.
      withoutDefect({ labels, availability: EVICTED_LABEL in labels ? 'active' : (own.get(name) ?? availability) }),
    ]),
  );
}

/**
 * Plans the drain of the nodes among `names` that belt or Docker reaches. Swarm has already rescheduled the tasks of a
 * dead node. Throws `refused` for a node that may be either.
 */
export function planReachableDrain(view: FleetView, names: readonly string[]): DrainPlan {
  const { fleet, rows, workload } = view;
  const members = [...fleet.managers, ...fleet.workers];
  const alive = new Set(members.filter((one) => one.alive || one.runsTasks).map(({ name }) => name));

  const unknown = livenessIn(view).find(
    (node) => isUndecided(node) && mayRunTasks(node) && names.includes(node.name) && !alive.has(node.name),
  );
  if (unknown !== undefined && workload !== null)
    throw new BeltError(
      'refused',
      `${unknown.name} may be running tasks, but the new leader has not heard from it yet`,
      {
        machine: unknown.name,
        hint: { commands: [cmd`belt swarm nodes`], text: 'Rerun the command once the node is ready or down.' },
      },
    );

  return planDrain(
    names.filter((name) => alive.has(name)),
    rows,
    workload,
  );
}

function nodeActions(
  ws: WorkspaceView,
  { access, open, rows, workload }: NodeChangeContext,
  { inheritedSettings }: PreparedChange,
  report: Report,
): Actions {
  const { swarm, signal } = access;
  const { store } = open;
  const machinesOf = (names: readonly string[]) => requireMachines(ws, ws.cluster(store), names);
  return {
    promote: async ({ on }) => {
      await openPaths(ws, store, { managers: on });
      await prepareForManagers(swarm, { nodes: rows, names: on }, signal);
      throwFailure(await changeRoles(swarm, 'promote', on, false, signal, report));
      if (workload !== null) await requireDockerManagers({ swarm, signal, report }, on);
    },
    demote: async ({ on }) => {
      throwFailure(await changeRoles(swarm, 'demote', on, false, signal, report));
      await openPaths(ws, store, { leaving: on });
    },
    lead: async ({ on: [node = ''] }) => {
      await swarm.cluster('nodes.lead', { node });
      swarm.forgetSurvey();
    },
    leave: async ({ on }) => {
      await beforeRemoval(ws, swarm);
      throwFailure(await executeLeave(access, on, report));
    },
    forget: ({ on }) => forgetMachines(swarm, on, signal),
    bootstrap: async ({ on }) => needBootstrapped(access, await machinesOf(on), report),
    join: async ({ on }) => {
      await openPaths(ws, store, { joining: on });
      const [managers, intent] = await Promise.all([reachableManagers(swarm), readIntent(swarm)]);
      const request = { machines: await machinesOf(on), role: 'worker', managers, intent } as const;
      throwFailure(await admitNodes(ws, access, request, report));
    },
    label: async ({ on }) => {
      if (inheritedSettings === undefined) return;
      const { labels, availability } = inheritedSettings;
      for (const node of on) {
        throwFailure(
          await applySettings(access, [[node, { labels: await withOwnPins(access, node, labels), availability }]]),
        );
        // The successor may be a worker that was drained.
        if (availability === 'active' && !access.defects?.causeOf(node))
          await swarm.cluster('nodes.availability', { node, availability });
      }
      await syncServicePorts(ws, store);
    },
    destroy: async ({ on }) => {
      await clearHosts(ws, access, open, on);
      await releaseKeys(ws, on, { keepListed: true });
      const machines = await machinesNamed(ws, ws.cluster(store), on);
      throwFailure(await retireMachines(ws, store, machines, 'defer'));
      swarm.cache.forget(on);
    },
  };
}
