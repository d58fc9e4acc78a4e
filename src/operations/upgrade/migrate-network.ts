/**
 * `belt network migrate`: moves a running swarm's engines to or from the mesh in batches. Both paths stay open until
 * the end, so services keep running. Each engine reports its own address, so an interrupted run can resume.
 */
import { lookFor } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { StateStore } from '../../state/store.ts';
import type { Machine } from '../../machines/machine.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import { contains, requireCidr, parseCidr } from '../../net/cidr.ts';
import type { NetworkKind } from '../../planning/network/refusals.ts';
import { isSingleNode, planMigration } from '../../planning/steps/migrate.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { awaitHealthy } from '../../swarm/nodes/health.ts';
import { baselineWarnings, type FailingBefore, keptBaseline } from '../../swarm/nodes/health-baseline.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { MeshPhase } from '../../schemas/mesh-phase.ts';
import { moveOnlyNode, raftAddress } from '../../swarm/network/move-only-node.ts';
import { chooseMesh } from '../../swarm/network/subnets.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { openPaths, planPaths } from '../../workspace/network/network-plan.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import {
  changeNodes,
  type ChangeResult,
  type ChangeOptions,
  type PreparedChange,
  type NodeChangeContext,
} from '../nodes/change-nodes.ts';
import { restoreAvailability, healthBaseline, previouslyDrained } from './upgrade-actions.ts';
import { AGENT_STEPS } from './pending-changes.ts';
import { parseParallel, awaitRecovery } from './upgrade-nodes.ts';
import { findDirectRefusal } from '../hosts/check-ports.ts';
import { serversAmong, syncHostRules } from '../hosts/host-rules.ts';
import { requireMeshPort } from '../hosts/mesh-port.ts';

/** The bootstrap steps that a machine needs for the migration. */
const STEPS = [...AGENT_STEPS, 'mesh', 'firewall'];
/** How long an engine must be healthy at its new address, ms. */
const HEALTHY_MS = 2_000;
/** The poll interval and timeout for an engine's advertised address, ms. A busy engine must not be moved twice. */
const POLL_MS = 1_000;
const ADVERTISE_TIMEOUT_MS = 10_000;
/** How long all nodes may take to configure the mesh, ms. */
const MESH_TIMEOUT_MS = 90_000;

export interface MigrationRequest {
  /** A {@link NetworkKind}, not yet validated. */
  readonly to: string;
  /** How many workers move at once after the first: a number or a percentage. */
  readonly parallel: string;
}

/** Moves the remaining engines, and stops at the first that is unhealthy afterwards. Throws `usage`. */
export async function migrateNetwork(
  ws: Workspace,
  { to, parallel }: MigrationRequest,
  options: ChangeOptions,
): Promise<ChangeResult> {
  if (to !== 'mesh' && to !== 'private')
    throw new BeltError('usage', `Invalid network '${to}': expected mesh or private`, {
      hint: cmd`belt network migrate mesh --dry-run`,
    });
  return changeNodes(
    ws,
    async (context) =>
      prepare(
        ws,
        to,
        { parallel, force: options.force === true, allowsPair: options.allowQuorumLoss === true },
        await awaitRecovery(ws, context, withEngines(context.rows)),
      ),
    options,
  );
}

async function prepare(
  ws: Workspace,
  to: NetworkKind,
  { parallel, force, allowsPair }: { readonly parallel: string; readonly force: boolean; readonly allowsPair: boolean },
  context: NodeChangeContext,
): Promise<PreparedChange> {
  const { fleet, rows, open } = context;
  // Agents that are unaware of the mesh would not keep Docker's ports open alongside it.
  const access: SwarmAccess = { ...context.access, cluster: { ...context.access.cluster, mesh: true } };
  const names = withEngines(rows);
  await planPaths(ws, open.store, { kind: to });
  const { network } = await access.swarm.cluster('cluster.status', {});
  const target: MigrationTarget = {
    access,
    to,
    isSingle: isSingleNode(fleet),
    subnet: network.subnet ?? (to === 'mesh' ? await chooseMesh(access) : null),
  };
  const isSettled = network.kind === to && [undefined, finalPhase(to)].includes(network.phase);
  const due = isSettled ? [] : await pendingNodes(target, names);
  const action = `network migrate ${to}`;
  const { unverified, failing } = healthBaseline(context, names, ws.ports.now());
  const idle = [
    ...previouslyDrained(context, names, context.workload === null ? [] : due),
    ...unverified.filter((name) => !due.includes(name)),
  ];
  const steps = planMigration(fleet, {
    to,
    names,
    due,
    needsBootstrap: to === 'mesh' ? await findUnprepared(access, await machinesOf(ws, open.store, names)) : [],
    idle: [...new Set(idle)],
    stateful: await context.guard.statefulServices(due),
    force,
    allowsPair,
    standIns: context.pendingReverts.standIns,
    parallel: parseParallel(parallel, fleet.workers.length),
    drains: context.workload !== null,
    isSettled,
  });
  const actions = actionsOf(ws, context, target, failing);
  const warnings = steps.length === 0 ? [] : baselineWarnings(failing);
  const atStart = async (): Promise<void> => {
    const machines = await machinesOf(ws, open.store, names);
    const [hub, ...others] = machines;
    if (to === 'private') {
      // Docker's ports are open outside the mesh from the first step on.
      await syncHostRules(ws, access.swarm, 'install');
      if (network.kind === 'mesh') await requireDirectPorts(ws, target, machines, network.phase ?? 'used');
    } else if (hub !== undefined && network.kind !== 'mesh') await requireMeshPort(ws, { hub, others });
  };
  const keeps = keptBaseline(failing);
  return { action, subject: names, keeps, steps, fleet, warnings, question: null, actions, atStart };
}

/** The mesh's own rules hide whether a server's firewall admits Docker's ports, so they are lifted for the test. */
async function requireDirectPorts(
  ws: Workspace,
  target: MigrationTarget,
  machines: readonly Machine[],
  phase: MeshPhase,
): Promise<void> {
  const servers = await serversAmong(ws, machines);
  if (servers.length < 2) return;

  if (phase === 'used') await setPhase(target, 'leaving');
  const refusal = await findDirectRefusal(ws, servers);
  if (refusal === null) return;

  if (phase === 'used') await setPhase(target, phase);
  throw refusal;
}

const machinesOf = (ws: Workspace, store: StateStore, names: readonly string[]): Promise<readonly Machine[]> =>
  requireMachines(ws, ws.cluster(store), names);

/** Includes a node whose engine was left between the two networks by an interrupted run. */
export function withEngines(rows: readonly Pick<NodeRow, 'name' | 'engine'>[]): string[] {
  const names = rows.filter(({ engine }) => engine === 'docker').map(({ name }) => name);
  if (names.length > 0) return names;
  throw new BeltError('refused', 'Nothing to migrate: no node runs Docker Engine');
}

const finalPhase = (to: NetworkKind) => (to === 'mesh' ? 'used' : 'left');

/** Machines that lack WireGuard or run another release's agent. Throws for the first unreachable one. */
async function findUnprepared(access: SwarmAccess, machines: readonly Machine[]): Promise<string[]> {
  const checks = await bootstrapAll(access, machines, { dryRun: true, only: STEPS }, () => undefined);
  throwFailure(checks);
  return checks.flatMap((one) => (one.ok && one.value.planned.length > 0 ? [one.name] : []));
}

interface MigrationTarget {
  readonly access: SwarmAccess;
  readonly to: NetworkKind;
  readonly isSingle: boolean;
  readonly subnet: string | null;
}

/** Nodes whose engines are not on the target network yet. Throws for the first unreachable one. */
async function pendingNodes(
  { access, to, subnet, isSingle }: MigrationTarget,
  names: readonly string[],
): Promise<string[]> {
  const { swarm, limit, signal } = access;
  const checkNode = async (name: string): Promise<boolean> => {
    const poll = async () => (isSingle ? raftAddress(swarm) : (await swarm.node(name, 'node.network', {})).engine);
    const engine = await lookFor(poll, { forMs: ADVERTISE_TIMEOUT_MS, everyMs: POLL_MS }, signal);
    return engine !== null && isInSubnet(subnet, engine) === (to === 'mesh');
  };
  const results = await runAll(names, checkNode, { limit, signal, nameOf: (name) => name });
  return results.flatMap((outcome) => {
    if (!outcome.ok) throw outcome.error;
    return outcome.value ? [] : [outcome.name];
  });
}

function isInSubnet(subnet: string | null, address: string): boolean {
  const one = parseCidr(address);
  return subnet !== null && one !== null && contains(requireCidr(subnet), one);
}

/** Waits until these engines are on the target network. */
async function awaitMoved(target: MigrationTarget, names: readonly string[], timeoutMs: number): Promise<void> {
  let pending = names;
  const poll = async () => {
    pending = await pendingNodes(target, names);
    return pending.length === 0 ? pending : null;
  };
  if ((await lookFor(poll, { forMs: timeoutMs, everyMs: POLL_MS }, target.access.signal)) === null)
    throw new BeltError('timeout', `Timed out waiting for Docker Engine on ${pending.join(', ')} to rejoin the swarm`, {
      hint: cmd`belt swarm status`,
    });
}

/**
 * Waits until no node has a mesh address, which `belt cluster detach` would refuse. The leader does not wait for a
 * temporary manager that has just been demoted, and has no session yet.
 */
async function awaitMeshRemoved({ access, subnet }: MigrationTarget, names: readonly string[]): Promise<void> {
  const { swarm, limit, signal } = access;
  const awaitNode = (name: string) => {
    const poll = async () => {
      const { interfaces } = await swarm.node(name, 'node.network', {});
      return interfaces.some(({ name, address }) => name === 'belt0' && isInSubnet(subnet, address)) ? null : true;
    };
    return lookFor(poll, { forMs: MESH_TIMEOUT_MS, everyMs: POLL_MS }, signal);
  };
  const outcomes = await runAll(names, awaitNode, { limit, signal, nameOf: (name) => name });

  // An unreachable node removes its address when it returns.
  const late = outcomes.flatMap((one) => (one.ok && one.value === null ? one.name : []));
  if (late.length > 0)
    throw new BeltError('timeout', `Timed out waiting for ${late.join(', ')} to leave the mesh`, {
      hint: cmd`belt swarm status`,
    });
}

/** Sets the mesh phase on all nodes. From then on, firewall rules follow the phase that the managers report. */
async function setPhase({ access: { swarm }, subnet }: MigrationTarget, phase: MeshPhase): Promise<void> {
  await swarm.cluster('mesh.phase', { phase, ...(subnet === null ? {} : { subnet }) }, { timeoutMs: MESH_TIMEOUT_MS });
  swarm.forgetSurvey();
  await swarm.survey();
}

function actionsOf(
  ws: Workspace,
  context: NodeChangeContext,
  target: MigrationTarget,
  ignored: FailingBefore,
): Actions {
  const { store } = context.open;
  const { access, to } = target;
  const { swarm, signal } = access;
  const health = { healthyForMs: HEALTHY_MS, timeoutMs: context.timeoutMs, signal, ignored };
  return {
    bootstrap: async ({ on }) => {
      throwFailure(await bootstrapAll(access, await machinesOf(ws, store, on), { only: STEPS }, () => undefined));
    },
    open: async () => {
      await openPaths(ws, store, { kind: 'mesh' });
      await setPhase(target, to === 'mesh' ? 'entering' : 'leaving');
    },
    move: async ({ on }) => {
      if (target.isSingle) for (const machine of await machinesOf(ws, store, on)) await moveOnlyNode(access, machine);
      else for (const node of on) await swarm.cluster('nodes.move', { node }, { timeoutMs: MESH_TIMEOUT_MS });
      context.progress(`waiting for the engine of ${on.join(', ')} to rejoin`);
      await awaitMoved(target, on, context.timeoutMs);
      await awaitHealthy(swarm, on, health, context.progress);
    },
    activate: async ({ on }) => {
      await restoreAvailability(context, on);
      await awaitHealthy(swarm, on, health, context.progress);
    },
    close: async ({ on }) => {
      await setPhase(target, finalPhase(to));
      await openPaths(ws, store, {});
      if (to === 'private') await awaitMeshRemoved(target, on);
    },
  };
}
