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
import { contains, needCidr, parseCidr } from '../../net/cidr.ts';
import type { NetworkKind } from '../../planning/network/refusals.ts';
import { planMigration } from '../../planning/steps/migrate.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { awaitHealthy } from '../../swarm/nodes/health.ts';
import { baselineWarnings, type FailingBefore, keptBaseline } from '../../swarm/nodes/health-baseline.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import type { MeshPhase } from '../../swarm-agent/protocol/mesh-phase.ts';
import { chooseMesh } from '../../swarm/network/subnets.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { openPaths, planPaths } from '../../workspace/network/network-plan.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import {
  changeNodes,
  type Changed,
  type ChangeOptions,
  type Prepared,
  type NodeChangeContext,
} from '../nodes/change-nodes.ts';
import { restoreAvailability, healthBaseline, idleBefore } from '../upgrade/upgrade-actions.ts';
import { AGENT_STEPS } from '../upgrade/upgrade-due.ts';
import { parseParallel, awaitRecovery } from '../upgrade/upgrade-nodes.ts';

/** The bootstrap steps that a machine needs for the migration. */
const STEPS = [...AGENT_STEPS, 'mesh'];
/** How long an engine must be healthy at its new address, ms. */
const HEALTHY_MS = 2_000;
/** The poll interval and timeout for an engine's advertised address, ms. A busy engine must not be moved twice. */
const LOOK_MS = 1_000;
const SAID_MS = 10_000;
/** How long all nodes may take to configure the mesh, ms. */
const TOLD_MS = 90_000;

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
): Promise<Changed> {
  if (to !== 'mesh' && to !== 'private')
    throw new BeltError('usage', `Invalid network '${to}': expected mesh or private`, {
      hint: cmd`belt network migrate mesh --dry-run`,
    });
  return changeNodes(
    ws,
    async (sight) =>
      prepare(
        ws,
        to,
        { parallel, force: options.force === true },
        await awaitRecovery(ws, sight, withEngines(sight.rows)),
      ),
    options,
  );
}

async function prepare(
  ws: Workspace,
  to: NetworkKind,
  { parallel, force }: { readonly parallel: string; readonly force: boolean },
  sight: NodeChangeContext,
): Promise<Prepared> {
  const { fleet, rows, open } = sight;
  // Agents that are unaware of the mesh would not keep Docker's ports open alongside it.
  const access: SwarmAccess = { ...sight.access, cluster: { ...sight.access.cluster, mesh: true } };
  const names = withEngines(rows);
  await planPaths(ws, open.store, { kind: to });
  const { network } = await access.swarm.cluster('cluster.status', {});
  const way: Way = { access, to, subnet: network.subnet ?? (to === 'mesh' ? await chooseMesh(access) : null) };
  const isSettled = network.kind === to && [undefined, finalPhase(to)].includes(network.phase);
  const due = isSettled ? [] : await notYet(way, names);
  const action = `network migrate ${to}`;
  const { unverified, failing } = healthBaseline(sight, names, ws.ports.now());
  const idle = [
    ...idleBefore(sight, names, sight.work === null ? [] : due),
    ...unverified.filter((name) => !due.includes(name)),
  ];
  const steps = planMigration(fleet, {
    to,
    names,
    due,
    bare: to === 'mesh' ? await lacking(access, await machinesOf(ws, open.store, names)) : [],
    idle: [...new Set(idle)],
    stateful: await sight.guard.statefulServices(due),
    force,
    standIns: sight.loans.standIns,
    parallel: parseParallel(parallel, fleet.workers.length),
    drains: sight.work !== null,
    isSettled,
  });
  const actions = actionsOf(ws, sight, way, failing);
  const warnings = steps.length === 0 ? [] : baselineWarnings(failing);
  return { action, subject: names, keeps: keptBaseline(failing), steps, fleet, warnings, question: null, actions };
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
async function lacking(access: SwarmAccess, machines: readonly Machine[]): Promise<string[]> {
  const looked = await bootstrapAll(access, machines, { dryRun: true, only: STEPS }, () => undefined);
  throwFailure(looked);
  return looked.flatMap((one) => (one.ok && one.value.planned.length > 0 ? [one.name] : []));
}

interface Way {
  readonly access: SwarmAccess;
  readonly to: NetworkKind;
  readonly subnet: string | null;
}

/** Nodes whose engines are not on the target network yet. Throws for the first unreachable one. */
async function notYet({ access, to, subnet }: Way, names: readonly string[]): Promise<string[]> {
  const { swarm, limit, signal } = access;
  const ask = async (name: string): Promise<boolean> => {
    const look = async () => (await swarm.node(name, 'node.network', {})).engine;
    const engine = await lookFor(look, { forMs: SAID_MS, everyMs: LOOK_MS }, signal);
    return engine !== null && isIn(subnet, engine) === (to === 'mesh');
  };
  const asked = await runAll(names, ask, { limit, signal, nameOf: (name) => name });
  return asked.flatMap((outcome) => {
    if (!outcome.ok) throw outcome.error;
    return outcome.value ? [] : [outcome.name];
  });
}

function isIn(subnet: string | null, address: string): boolean {
  const one = parseCidr(address);
  return subnet !== null && one !== null && contains(needCidr(subnet), one);
}

/** Waits until these engines are on the target network. */
async function awaitMoved(way: Way, names: readonly string[], forMs: number): Promise<void> {
  let left = names;
  const look = async () => {
    left = await notYet(way, names);
    return left.length === 0 ? left : null;
  };
  if ((await lookFor(look, { forMs, everyMs: LOOK_MS }, way.access.signal)) === null)
    throw new BeltError('timeout', `Timed out waiting for Docker Engine on ${left.join(', ')} to rejoin the swarm`, {
      hint: cmd`belt swarm status`,
    });
}

/** Sets the mesh phase on all nodes. From then on, firewall rules follow the phase that the managers report. */
async function turn({ access: { swarm }, subnet }: Way, phase: MeshPhase): Promise<void> {
  await swarm.cluster('mesh.phase', { phase, ...(subnet === null ? {} : { subnet }) }, { timeoutMs: TOLD_MS });
  swarm.forgetSurvey();
  await swarm.survey();
}

function actionsOf(ws: Workspace, sight: NodeChangeContext, way: Way, ignored: FailingBefore): Actions {
  const { store } = sight.open;
  const { access, to } = way;
  const { swarm, signal } = access;
  const health = { healthyForMs: HEALTHY_MS, timeoutMs: sight.timeoutMs, signal, ignored };
  return {
    bootstrap: async ({ on }) => {
      throwFailure(await bootstrapAll(access, await machinesOf(ws, store, on), { only: STEPS }, () => undefined));
    },
    open: async () => {
      await openPaths(ws, store, { kind: 'mesh' });
      await turn(way, to === 'mesh' ? 'entering' : 'leaving');
    },
    move: async ({ on }) => {
      for (const node of on) await swarm.cluster('nodes.move', { node }, { timeoutMs: TOLD_MS });
      sight.progress(`waiting for the engine of ${on.join(', ')} to rejoin`);
      await awaitMoved(way, on, sight.timeoutMs);
      await awaitHealthy(swarm, on, health, sight.progress);
    },
    activate: async ({ on }) => {
      await restoreAvailability(sight, on);
      await awaitHealthy(swarm, on, health, sight.progress);
    },
    close: async () => {
      await turn(way, finalPhase(to));
      await openPaths(ws, store, {});
    },
  };
}
