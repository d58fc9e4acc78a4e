/** `belt swarm remove` and `belt swarm replace` remove nodes and replace them with others. */
import * as v from 'valibot';

import { withoutPins } from '../../planning/volumes/pin-label.ts';
import { BeltError, cmd } from '../../errors.ts';
import { requireAmong } from '../../swarm/client/nodes.ts';
import { requireWorkers, planRemoval, planReplacement, successorOf } from '../../planning/steps/remove.ts';
import type { Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { addDrain } from '../../planning/swarm/drain-plan.ts';
import { moveSwarmAside } from '../../swarm/upgrade/engine-packages.ts';
import { interruptedRun, isDone } from '../../swarm/records/journal.ts';
import { needBootstrapped } from '../../swarm/client/operations.ts';
import { awaitMachinesUp } from '../../workspace/booting-machines.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { currentFleet } from '../../workspace/inventory/clouds.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { RECORD_WORK } from '../../planning/facts/withdrawals.ts';
import { recordAccess } from '../../workspace/withdrawals.ts';
import { hasBackups } from '../backup-store/save-access.ts';
import { clearExistingHosts } from '../hosts/uninstall-hosts.ts';
import {
  changeNodes,
  type ChangeResult,
  type ChangeOptions,
  planReachableDrain,
  type PreparedChange,
  type NodeChangeContext,
} from './change-nodes.ts';
import type { NodeSettings } from '../../planning/lifecycle/node-spec.ts';

export interface NodeRemovalRequest {
  readonly names: readonly string[];
  /** Workers to promote in place of removed managers. `auto` lets belt choose, and null promotes none. */
  readonly promote: readonly string[] | 'auto' | null;
  readonly destroy: boolean;
  /** Continue even if the only copy of some data is lost. */
  readonly force?: boolean;
  /** Whether the agent stays installed on hosts that belt did not create. */
  readonly keep?: boolean;
}

/** Drains nodes and removes them from the swarm. */
export async function removeNodes(
  ws: Workspace,
  request: NodeRemovalRequest,
  options: ChangeOptions,
): Promise<ChangeResult> {
  const changed = await changeNodes(ws, (context) => prepareRemoval(ws, request, context), {
    ...options,
    force: request.force === true,
  });
  // A backup still lists these nodes, so a copy of their keys would work again after its restore.
  if (!ws.choice.dryRun && hasBackups(ws)) await recordAccess(ws, { due: [RECORD_WORK] });
  if (request.keep !== true) await clearExistingHosts(ws, request.names);
  return changed;
}

async function prepareRemoval(
  ws: WorkspaceView,
  { names, promote, destroy }: NodeRemovalRequest,
  context: NodeChangeContext,
): Promise<PreparedChange> {
  const { fleet, access, open } = context;
  const members = [...fleet.managers, ...fleet.workers].map(({ name }) => name);
  const nodes = names.filter((name) => members.includes(name));
  const machines = names.filter((name) => open.store.state.machines[name] !== undefined);
  const unknown = names.filter((name) => !nodes.includes(name) && !machines.includes(name));
  if (destroy) await refuseProtected(ws, `${compressNames(machines)} ${machines.length === 1 ? 'is' : 'are'}`);
  const action = 'swarm remove';
  const operation = { action, subject: names };
  const savedState = await interruptedRun(access.swarm, operation, ws.ports.now());
  if (unknown.length > 0 && savedState === null && !(await isDone(access.swarm, operation, ws.ports.now())))
    throw notFoundError(unknown);
  // Skip this check on a rerun, because the interrupted run may have promoted these workers already.
  if (savedState === null && typeof promote === 'object') requireWorkers(fleet, promote ?? []);
  const isSettled = context.succeeded.some((name) => names.includes(name));
  const managers = Number(savedState?.['managers'] ?? fleet.managers.length - Number(isSettled));
  const drain = planReachableDrain(context, nodes);
  const steps = planRemoval(fleet, {
    names: nodes,
    promote: promote === 'auto' ? managers : promote,
    drain: ({ list }) => void addDrain(list, drain),
    destroy: destroy ? machines : [],
  });
  const destroyClause = destroy ? `, and destroy ${compressNames(machines)} with all data` : '';
  return {
    action,
    subject: names,
    keeps: { managers },
    steps,
    warnings: [
      ...drain.warnings,
      ...managerCountWarnings(context, steps, managers),
      ...surplusManagerWarnings(context, steps),
    ],
    question: `Remove ${compressNames(names)} from the swarm${destroyClause}?`,
  };
}

function notFoundError(names: readonly string[]): BeltError {
  return new BeltError('unknown_machine', `No machine or node named ${compressNames(names)}. Nothing was changed.`, {
    hint: cmd`belt swarm nodes`,
  });
}

function managersAfter({ fleet }: NodeChangeContext, steps: readonly Step[]): number {
  const named = (...actions: readonly Step['do'][]): string[] =>
    steps.flatMap((step) => (actions.includes(step.do) ? step.on : []));
  const gone = named('leave', 'forget');
  return fleet.managers.filter(({ name }) => !gone.includes(name)).length + named('promote').length;
}

/** Warns if the steps leave a different number of managers than `before`. */
function managerCountWarnings(context: NodeChangeContext, steps: readonly Step[], before: number): string[] {
  const remaining = managersAfter(context, steps);
  if ([0, before, context.fleet.managers.length].includes(remaining)) return [];
  const even = remaining % 2 === 0 ? `, with the same fault tolerance as ${remaining - 1}` : '';
  return [
    `${remaining} ${remaining === 1 ? 'manager' : 'managers'} will remain${even}. Use --promote auto to keep ${before}.`,
  ];
}

/** Warns about managers that already have a replacement, unless the steps reduce the number of managers. */
function surplusManagerWarnings(context: NodeChangeContext, steps: readonly Step[]): string[] {
  const range = compressNames(context.succeeded);
  if (range === '' || managersAfter(context, steps) < context.fleet.managers.length) return [];
  const command = beltCommand(['swarm', 'remove', range]);
  return [`An interrupted command has already promoted a replacement for ${range}. To finish, run ${command}.`];
}

export interface NodeReplacementRequest {
  readonly old: string;
  /** The replacement. Null chooses a worker to replace a manager. The old name rejoins the machine with empty state. */
  readonly next: string | null;
}

/** Replaces a node with another, which inherits its role, labels and availability. */
export async function replaceNode(
  ws: Workspace,
  request: NodeReplacementRequest,
  options: ChangeOptions,
): Promise<ChangeResult> {
  if (request.next !== null) await awaitMachinesUp(ws, [request.next]);
  return changeNodes(ws, (context) => prepareReplacement(ws, request, context), options);
}

async function prepareReplacement(
  ws: WorkspaceView,
  request: NodeReplacementRequest,
  context: NodeChangeContext,
): Promise<PreparedChange> {
  const { fleet, access, open } = context;
  const members = [...fleet.managers, ...fleet.workers];
  const old = members.find(({ name }) => name === request.old) ?? null;
  const action = 'swarm replace';
  const subject = request.next === null ? [request.old] : [...new Set([request.old, request.next])];
  const savedState = await interruptedRun(access.swarm, { action, subject }, ws.ports.now());
  if (old === null && savedState === null) {
    const exists = request.next === null || members.some((one) => one.name === request.next);
    if (!exists || !(await isDone(access.swarm, { action, subject }, ws.ports.now())))
      requireAmong([request.old], members);
    return { action, subject, keeps: {}, steps: [], warnings: [], question: null };
  }
  if (savedState === null && request.next !== null && request.next !== request.old)
    requireWorkers(fleet, [request.next]);
  const manages =
    savedState === null ? fleet.managers.some(({ name }) => name === request.old) : savedState['manages'] === true;
  if (old !== null && request.next === null && !manages)
    throw new BeltError('usage', `${request.old} is a worker. Specify the machine that replaces it.`, {
      hint: cmd`belt ls`,
    });
  const name = request.next ?? String(savedState?.['next'] ?? (old === null ? '' : successorOf(fleet, old).name));
  const known = members.find((one) => one.name === name);
  const [machine] = known === undefined ? await requireMachines(ws, ws.cluster(open.store), [name]) : [];
  const next = known ?? { name, datacenter: machine?.datacenter ?? '', alive: true };
  if (!next.alive && name !== request.old)
    throw new BeltError('unreachable', `${name} is unreachable, so it cannot replace ${request.old}`, {
      machine: name,
    });
  if (name === request.old) await requireReachable(ws, context, name);
  const drain = planReachableDrain(context, old === null ? [] : [request.old]);
  const steps = planReplacement(fleet, {
    old,
    manages,
    next,
    joins: known === undefined,
    drain: ({ list }) => void addDrain(list, drain),
  });
  const settings = inheritedSettingsOf(context, request, savedState);
  // A volume's pin stays with the disk that holds the volume.
  const inheritedSettings =
    settings && name !== request.old ? { ...settings, labels: withoutPins(settings.labels) } : settings;
  return {
    action,
    subject,
    keeps: { manages, next: name, managers: savedState?.['managers'] ?? fleet.managers.length, ...inheritedSettings },
    steps,
    warnings: [...drain.warnings, ...surplusManagerWarnings(context, steps)],
    inheritedSettings,
    ...(name === request.old
      ? { erases: [name], actions: { bootstrap: ({ on }) => resetAndBootstrap(ws, context, on) } }
      : {}),
    question:
      name === request.old
        ? `Discard the swarm state of ${name} and rejoin it?`
        : `Replace ${request.old} with ${name}?`,
  };
}

/** The SSH connection timeout for the check before a machine's swarm state is discarded, in ms. */
const CONNECT_TIMEOUT_MS = 15_000;

/** Throws if the machine is unreachable over SSH, because it could not rejoin after removal. */
export async function requireReachable(
  ws: WorkspaceView,
  { access, open, rows }: NodeChangeContext,
  name: string,
): Promise<void> {
  const [machine] = await requireMachines(ws, ws.cluster(open.store), [name]);
  const verb = rows.some((row) => row.name === name && row.role === 'manager') ? 'replace' : 'remove';
  if ((await currentFleet(ws, ws.cluster(open.store), [name])).missing.some((one) => one.name === name))
    throw new BeltError('unreachable', `Machine ${name} no longer exists, so it cannot rejoin`, {
      machine: name,
      hint: { commands: [cmd`belt swarm ${verb} ${name}`], verbatim: true },
    });
  if (machine !== undefined)
    await (await access.connections.connect(machine, access.signal, CONNECT_TIMEOUT_MS)).close();
}

/** Sets aside a removed node's Swarm state and bootstraps it, so that its engine starts despite any corruption. */
export async function resetAndBootstrap(
  ws: WorkspaceView,
  { access, open }: NodeChangeContext,
  names: readonly string[],
): Promise<void> {
  const machines = await requireMachines(ws, ws.cluster(open.store), names);
  for (const machine of machines) await moveSwarmAside(access, machine);
  await needBootstrapped(access, machines, () => undefined);
}

const InheritedSettingsSchema = v.object({
  labels: v.record(v.string(), v.string()),
  availability: v.picklist(['active', 'pause', 'drain']),
});

/** Returns the old node's settings from before an interrupted run drained it or rejoined it without labels. */
function inheritedSettingsOf(
  { rows, pendingReverts }: NodeChangeContext,
  { old, next }: NodeReplacementRequest,
  savedState: unknown,
): NodeSettings | undefined {
  const read = v.safeParse(InheritedSettingsSchema, savedState);
  const before = read.success ? read.output : undefined;
  const row = rows.find(({ name }) => name === old);
  if (row === undefined) return before;
  if (next === old && before !== undefined) return { ...before, labels: { ...before.labels, ...row.labels } };
  return { labels: row.labels, availability: pendingReverts.availability.get(old)?.was ?? row.availability };
}
