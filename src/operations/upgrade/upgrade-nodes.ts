/**
 * Rolling changes for `belt swarm upgrade` and `belt restart`: one batch of nodes at a time, with the swarm running.
 */
import { BeltError } from '../../errors.ts';
import {
  type AbsentNode,
  AGENT_DOWNTIME,
  isTooSmallForQuorum,
  planRoll,
  type RollAction,
} from '../../planning/steps/roll.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import type { Action, Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { baselineWarnings, keptBaseline } from '../../swarm/nodes/health-baseline.ts';
import { leftDrained } from '../../swarm/records/pending-reverts.ts';
import { requireAmong } from '../../swarm/client/nodes.ts';
import { RESPONSE_TIMEOUT_MS, awaitReachable } from '../../swarm/nodes/read-fleet.ts';
import { recordRestarts, readRestarts } from '../../swarm/records/restarts.ts';
import { clearPendingNodes, readPendingNodes } from '../../swarm/records/pending-nodes.ts';
import { lossesOn } from '../../planning/tasks/drain.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { refuseOldSchedule } from '../backup-store/old-schedule.ts';
import { startLeftStopped } from '../machines/resize-machines.ts';
import {
  changeNodes,
  type ChangeResult,
  type ChangeOptions,
  type PreparedChange,
  type NodeChangeContext,
} from '../nodes/change-nodes.ts';
import { describeSourceChange } from './engine-changes.ts';
import { engineUpgradeWarnings } from '../engines/engine-warnings.ts';
import { requireUndeclared } from '../declaration/undeclared.ts';
import {
  absentNodes,
  type Placements,
  placementsIn,
  requireImage,
  recreateActions,
  recreatePrompt,
  trialsFor,
  withTrials,
} from './recreate-nodes.ts';
import { healthBaseline, previouslyDrained, rollActions } from './upgrade-actions.ts';
import { type PendingChanges, requireSupported, type UpgradeOptions, pendingChanges } from './pending-changes.ts';

/** The options of an upgrade that changes nothing. */
const NO_CHANGES = { agent: false, engine: null, os: false, reboot: false, size: null, image: null, force: false };
/** How long a restarted node must be healthy before the next one restarts. */
const RESTARTED_MS = 2_000;

/**
 * Changes the nodes that are not up to date, and stops at the first that is unhealthy afterwards. `round` is what `belt
 * apply` has planned, which then runs in place of this operation's steps.
 */
export async function upgradeNodes(
  ws: Workspace,
  request: UpgradeOptions,
  options: ChangeOptions,
  round?: readonly Step[],
): Promise<ChangeResult> {
  await requireSupported(ws, request);
  if (request.image !== null) {
    await refuseProtected(ws, `the machines of ${compressNames(request.names)} are`);
    const { machines } = ws.cluster().state;
    await requireImage(
      ws,
      request.image,
      request.names.flatMap((name) => machines[name] ?? []),
    );
  }
  const changed = await changeNodes(
    ws,
    async (changeContext) => {
      if (request.agent) await refuseOldSchedule(ws, changeContext.access.swarm);
      if (!ws.choice.dryRun && request.size !== null)
        await startInterruptedResizes(ws, changeContext.open, request.names);
      return prepareUpgrade(ws, request, await awaitRecovery(ws, changeContext, request.names), round);
    },
    { ...options, force: request.force, allowQuorumLoss: request.allowQuorumLoss === true },
  );
  if (request.agent) await (await import('./repair-addresses.ts')).repairAddresses(ws);
  if (request.agent && ws.cluster().state.hasController === true)
    await (await import('../controller/install-controller.ts')).upgradeController(ws, request.names);
  return changed;
}

/** Waits for nodes that may still be recovering from an earlier run. */
export async function awaitRecovery(
  ws: WorkspaceView,
  changeContext: NodeChangeContext,
  names: readonly string[],
): Promise<NodeChangeContext> {
  const view = await awaitReachable(changeContext.access.swarm, changeContext, names, {
    signal: ws.signal,
    suspects: leftDrained(changeContext.pendingReverts, changeContext.rows).filter((name) => names.includes(name)),
    onWait: (late) =>
      ws.tell('node_silent', `Waiting up to ${RESPONSE_TIMEOUT_MS / 1000}s for ${compressNames(late)} to respond`),
  });
  return { ...changeContext, ...view };
}

/** Starts the machines that an interrupted resize left powered off. Throws if one fails to start. */
async function startInterruptedResizes(
  ws: WorkspaceView,
  open: NodeChangeContext['open'],
  names: readonly string[],
): Promise<void> {
  const { machines, resizing } = open.store.state;
  const left = names.flatMap((name) => (resizing.includes(name) ? (machines[name] ?? []) : []));
  if (left.length > 0) throwFailure(await startLeftStopped(ws, open, left));
}

/** Restarts the nodes' machines: one canary first, then the managers one by one, then the other workers together. */
export function restartNodes(
  ws: Workspace,
  names: readonly string[],
  drain: boolean,
  force = false,
): Promise<ChangeResult> {
  const request = { ...NO_CHANGES, names, reboot: true, drain, parallel: '100%', healthyForMs: RESTARTED_MS };
  return upgradeNodes(ws, { ...request, allowQuorumLoss: force || ws.choice.allowQuorumLoss === true }, {});
}

/** Parses `--parallel` as a number or a percentage of `workers`. Throws `usage`. */
export function parseParallel(text: string, workers: number): number {
  const [, number, percent] = /^(\d{1,5})(%?)$/.exec(text) ?? [];
  const value = percent === '%' ? Math.floor((workers * Number(number)) / 100) : Number(number);
  if (number === undefined || (percent === '%' ? Number(number) > 100 : value < 1))
    throw new BeltError('usage', `Invalid --parallel value '${text}'`, {
      hint: 'Use a number such as 3, or a percentage such as 10%.',
    });
  return Math.max(1, value);
}

async function prepareUpgrade(
  ws: WorkspaceView,
  request: UpgradeOptions,
  changeContext: NodeChangeContext,
  round?: readonly Step[],
): Promise<PreparedChange> {
  const { names, reboot, image } = request;
  const { access, open, rows } = changeContext;
  if (image !== null || request.size !== null) await requireUndeclared(access.swarm, names);
  const action = reboot ? 'swarm reboot' : 'swarm upgrade';
  const placements = image === null ? {} : placementsIn(await readPendingNodes(access.swarm));
  const nodes = rows.map(({ name }) => name);
  const missing = absentNodes(names, placements, nodes, open.store.state.machines);
  const present = names.filter((name) => !missing.some((one) => one.name === name));
  requireAmong(present, rows);
  const machines = await requireMachines(ws, ws.cluster(open.store), present);
  const due = await pendingChanges(ws, request, changeContext, machines);
  const drains = request.drain && changeContext.workload !== null;
  const restarted = reboot ? await readRestarts(access.swarm, names) : [];
  const { unverified, failing } = healthBaseline(changeContext, present, ws.ports.now());
  const { steps, on, pausesQuorum } =
    round === undefined
      ? await planUpgrade(request, changeContext, { restarted, missing, present, due, drains, unverified })
      : { steps: due.engines.size > 0 ? round : [], on: present, pausesQuorum: false };
  const prepared = {
    action,
    subject: names,
    keeps: keptBaseline(failing),
    steps,
    fleet: changeContext.fleet,
    pausesQuorum,
    question: null,
    actions: rollActions({ ws, request, changeContext, due, failing }),
    warnings: [
      ...(steps.length === 0 ? [] : baselineWarnings(failing)),
      ...(drains ? jobWarnings(changeContext, on) : []),
      ...(await engineUpgradeWarnings(ws, changeContext, due.engines)),
    ],
  };
  if (pausesQuorum) prepared.warnings.push(`The upgrade restarts a manager's agent, and ${AGENT_DOWNTIME}`);

  const affected = machines.filter(({ name }) => on.includes(name));
  const extended =
    image === null
      ? prepared
      : withRecreation(prepared, { ws, changeContext, image, size: request.size, placements }, affected);
  return reboot ? withRestartRecord(extended, rollActionOf(request), changeContext) : extended;
}

/** Names the running jobs that the drains of `names` will wait for. */
function jobWarnings({ rows, workload }: NodeChangeContext, names: readonly string[]): string[] {
  const requested = new Set(names);
  const ids = new Set(rows.flatMap(({ name, dockerId }) => (requested.has(name) ? (dockerId ?? []) : [])));
  const jobs = workload === null ? [] : lossesOn(ids, workload).filter(({ service }) => service.mode === 'job');
  return jobs.map(({ service }) => `Job ${service.name} is running. The drain of its node waits until it finishes.`);
}

/** Extends an operation to record the nodes that `operation` restarts, for a later run. */
function withRestartRecord(
  prepared: PreparedChange,
  operation: RollAction,
  { access: { swarm } }: NodeChangeContext,
): PreparedChange {
  const { subject, actions = {} } = prepared;
  const restart: Action = async (step, reportFailure) => {
    await actions[operation]?.(step, reportFailure);
    await recordRestarts(swarm, subject, step.on);
  };
  return {
    ...prepared,
    actions: { ...actions, [operation]: restart },
    atEnd: () => recordRestarts(swarm, subject, null),
  };
}

/** Extends an operation to recreate the machines. */
function withRecreation(
  prepared: PreparedChange,
  recreation: Omit<Parameters<typeof recreateActions>[0], 'trials'> & { readonly placements: Placements },
  machines: Parameters<typeof trialsFor>[0],
): PreparedChange {
  const { image, changeContext } = recreation;
  const trials = trialsFor(machines, recreation.size);
  const { steps, actions = {} } = prepared;
  const names = machines.map(({ name }) => name);
  return {
    ...prepared,
    steps: withTrials(steps, names, trials, image),
    question: names.length === 0 ? null : recreatePrompt(names, image),
    actions: {
      ...actions,
      ...recreateActions({ ...recreation, trials }),
      activate: async (step, reportFailure) => {
        await actions.activate?.(step, reportFailure);
        await clearPendingNodes(changeContext.access.swarm, step.on);
      },
    },
  };
}

interface UpgradeState {
  /** The nodes that unfinished runs of the same command have restarted. */
  readonly restarted: readonly string[];
  readonly missing: readonly AbsentNode[];
  /** The nodes that are present. */
  readonly present: readonly string[];
  readonly due: PendingChanges;
  readonly drains: boolean;
  /** Nodes whose last health check failed or was interrupted. */
  readonly unverified: readonly string[];
}

/** Returns the steps and the nodes that they change. */
async function planUpgrade(
  request: UpgradeOptions,
  changeContext: NodeChangeContext,
  { restarted, missing, present, due, drains, unverified }: UpgradeState,
): Promise<{ readonly steps: Step[]; readonly on: readonly string[]; readonly pausesQuorum: boolean }> {
  const { fleet, pendingReverts } = changeContext;
  const { reboot, force, allowQuorumLoss = false } = request;
  const operation = rollActionOf(request);
  const isDue = (name: string): boolean =>
    isListed(due, name) || (reboot && present.includes(name) && !restarted.includes(name));
  // Managers that an interrupted engine downgrade demoted and did not promote again.
  const demoted = fleet.workers.filter(
    ({ name, alive }) =>
      operation !== 'create' && pendingReverts.temporarilyDemoted.includes(name) && (alive || present.includes(name)),
  );
  const others = present.filter((name) => !demoted.some((one) => one.name === name));
  const on = others.filter(isDue);
  const absent = [
    ...missing,
    ...demoted.map(
      (one): AbsentNode => ({ ...one, manages: true, isNode: true, machine: 'old', isDue: isDue(one.name) }),
    ),
  ];
  const workers = fleet.workers.filter(({ name }) => request.names.includes(name)).length;

  const isAgentOnly = operation === 'upgrade' && request.engine === null && !request.os;
  const changesManager = fleet.managers.some(({ name }) => on.includes(name));
  const pausesQuorum = isAgentOnly && changesManager && isTooSmallForQuorum(fleet);

  const steps = planRoll(fleet, {
    names: on,
    idle: [
      ...new Set([
        ...previouslyDrained(changeContext, present, [...(drains ? on : []), ...absent.map(({ name }) => name)]),
        ...unverified.filter((name) => others.includes(name) && !on.includes(name)),
      ]),
    ],
    stateful: await changeContext.guard.statefulServices(drains || operation === 'reboot' ? on : []),
    act: operation,
    why: reasonFor(request),
    parallel: parseParallel(request.parallel, workers),
    drains,
    isAgentOnly,
    force: force || allowQuorumLoss || pausesQuorum,
    standIns: pendingReverts.standIns,
    separateReasons: new Map(
      [...due.engines].flatMap(([name, change]) =>
        change.replaces.length > 0 ? [[name, describeSourceChange(change)]] : [],
      ),
    ),
    demoteFirst: on.filter((name) => due.engines.get(name)?.isDowngrade),
    absent,
  });
  return { steps, on, pausesQuorum };
}

function isListed({ agents, engines, systems, sizes, images }: PendingChanges, name: string): boolean {
  return [agents, systems, images].some((group) => group.includes(name)) || engines.has(name) || sizes.has(name);
}

function rollActionOf({ image, size, reboot }: UpgradeOptions): RollAction {
  if (image !== null) return 'create';
  if (size !== null) return 'resize';
  return reboot ? 'reboot' : 'upgrade';
}

function reasonFor({ image, size, reboot, engine, os }: UpgradeOptions): string {
  if (image !== null) return `recreate from image ${image}`;
  if (size !== null) return `resize to ${size}`;
  if (reboot) return 'restart the machine';
  if (engine !== null) return `to Docker Engine ${engine}`;
  return os ? 'update system packages' : 'update the agent to this release';
}
