/** The actions of a rolling upgrade. Each step ends when its nodes are healthy. */
import { rootCommand } from '../../bootstrap/login.ts';
import { lookFor, whileFailing } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import type { Actions } from '../../planning/steps/step.ts';
import { onMachines } from '../../provision/bulk.ts';
import { setAvailability } from '../../swarm/tasks/drain.ts';
import { awaitHealthy } from '../../swarm/nodes/health.ts';
import { type FailingBefore, failingBefore, unverifiedNodes } from '../../swarm/nodes/health-baseline.ts';
import { RESPONSE_TIMEOUT_MS } from '../../swarm/nodes/read-fleet.ts';
import { leftDrained, ownAvailability } from '../../swarm/records/pending-reverts.ts';
import { forgetConnectionsTo } from '../../provision/forget-connections.ts';
import { REBOOT, runScript } from '../../swarm/client/machine-script.ts';
import { bootstrapAll } from '../../swarm/client/operations.ts';
import { systemState } from '../../swarm/upgrade/system-packages.ts';
import { nonDestroyingDrivers, requireMachines } from '../../workspace/machines.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { syncAddressesLocked } from '../network/apply-network.ts';
import { changeSizes } from '../machines/resize-machines.ts';
import type { NodeChangeContext } from '../nodes/change-nodes.ts';
import { changeEngines } from './engine-changes.ts';
import { AGENT_STEPS, type PendingChanges, type UpgradeOptions } from './pending-changes.ts';
import { repairEngines } from '../engines/repair-engines.ts';
import type { EngineFinding } from '../../planning/engines/findings.ts';

/** The timeout for sending the reboot command to a host. */
const REBOOT_MS = 30_000;
/** How many machines update their packages concurrently. */
const CONCURRENCY = 10;

/** The context of an upgrade's steps. */
interface UpgradeContext {
  readonly ws: WorkspaceView;
  readonly request: Pick<UpgradeOptions, 'agent' | 'engine' | 'os' | 'healthyForMs'>;
  readonly changeContext: NodeChangeContext;
  readonly due: PendingChanges;
  readonly failing: FailingBefore;
}

/** A drained worker has no tasks that a restart could stop. The caller has waited, and checks the result. */
async function reconnectEngines({ ws, changeContext }: UpgradeContext, names: readonly string[]): Promise<void> {
  const { access, progress } = changeContext;
  const consent = async (findings: readonly EngineFinding[]): Promise<EngineFinding[]> => {
    const { nodes } = await access.swarm.cluster('cluster.nodes', {});
    const idle = nodes.filter(({ role, availability }) => role === 'worker' && availability === 'drain');
    return findings.filter(({ node, repair }) => repair === 'restart' && idle.some(({ name }) => name === node));
  };

  await repairEngines(ws, access, {
    nodes: names,
    hasWaited: true,
    consent,
    isDone: ({ findings }) => findings.every(({ repair }) => repair === 'wait'),
    report: ({ note }) => progress(note),
  }).catch(failureIn);
}

export function rollActions(upgrade: UpgradeContext): Actions {
  const { ws, request, changeContext, failing } = upgrade;
  const { swarm, signal } = changeContext.access;
  const { store } = changeContext.open;
  const machinesOf = (names: readonly string[]) => requireMachines(ws, ws.cluster(store), names);
  const untilHealthy = (names: readonly string[]): Promise<void> =>
    awaitHealthy(
      swarm,
      names,
      {
        healthyForMs: request.healthyForMs,
        timeoutMs: changeContext.timeoutMs,
        signal,
        ignored: failing,
        repair: () => reconnectEngines(upgrade, names),
      },
      changeContext.progress,
    );
  return {
    upgrade: async ({ on }) => {
      const needingReboot = await updateSoftware(upgrade, await machinesOf(on));
      if (needingReboot.length > 0) await restart(upgrade, needingReboot);
      await untilHealthy(on);
    },
    reboot: async ({ on }) => {
      const machines = await machinesOf(on);
      await updateSoftware(upgrade, machines);
      await restart(upgrade, machines);
      await untilHealthy(on);
    },
    resize: async ({ on }) => {
      const machines = await machinesOf(on);
      await updateSoftware(upgrade, machines);
      await resize(upgrade, machines);
      await untilHealthy(on);
    },
    activate: async ({ on }) => {
      await restoreAvailability(changeContext, on);
      await untilHealthy(on);
    },
  };
}

/** Restores the availability that the nodes had before they were drained. */
export async function restoreAvailability(
  { access, pendingReverts, rows }: NodeChangeContext,
  names: readonly string[],
): Promise<void> {
  const own = ownAvailability(pendingReverts, rows);
  for (const name of names) await setAvailability(access.swarm, [name], own.get(name) ?? 'active', access.signal);
}

/**
 * Returns the nodes that any interrupted rolling change left drained. Unreachable nodes are skipped unless they are in
 * `named`. `busy` holds the nodes that this run reactivates anyway.
 */
export function previouslyDrained(
  { pendingReverts, rows, fleet }: Pick<NodeChangeContext, 'pendingReverts' | 'rows' | 'fleet'>,
  named: readonly string[],
  busy: readonly string[],
): string[] {
  const alive = new Set([...fleet.managers, ...fleet.workers].flatMap((one) => (one.alive ? [one.name] : [])));
  return leftDrained(pendingReverts, rows).filter(
    (name) =>
      pendingReverts.availability.get(name)?.returns === true &&
      !busy.includes(name) &&
      (alive.has(name) || named.includes(name)),
  );
}

/** What the health checks of a rolling change of `names` start from. */
export function healthBaseline(
  { journal, rows, workload, pendingReverts }: NodeChangeContext,
  names: readonly string[],
  now: number,
): { readonly unverified: string[]; readonly failing: FailingBefore } {
  const requested = new Set(names);
  const named = rows.filter(({ name }) => requested.has(name));
  const unverified = unverifiedNodes(journal, named, now);
  return {
    unverified,
    failing: failingBefore(named, workload, [...unverified, ...leftDrained(pendingReverts, named)], journal),
  };
}

/** Updates the agent, engine and packages. Returns the machines that require a reboot. */
async function updateSoftware(
  { request, changeContext: { access }, due }: UpgradeContext,
  machines: readonly Machine[],
): Promise<Machine[]> {
  if (request.agent) throwFailure(await bootstrapAll(access, machines, { only: AGENT_STEPS }, () => undefined));
  if (request.engine !== null) throwFailure(await changeEngines(access, machines, due.engines));
  if (!request.os) return [];
  const old = machines.filter(({ name }) => due.systems.includes(name));
  const states = await runAll(old, (machine) => systemState(access, machine, 'update'), {
    limit: CONCURRENCY,
    signal: access.signal,
    nameOf: ({ name }) => name,
  });
  throwFailure(states);
  return old.filter(({ name }) => states.some((one) => one.ok && one.name === name && one.value.needsReboot));
}

/** Reboots the machines and waits for their agents to restart. */
async function restart({ ws, changeContext }: UpgradeContext, machines: readonly Machine[]): Promise<void> {
  const { access } = changeContext;
  const before = await agentStartTimes(access, machines);
  const hostDrivers = await nonDestroyingDrivers(ws, machines);
  const hosts = machines.filter(({ driver }) => hostDrivers.has(driver));
  for (const host of hosts)
    await runScript(access, host, {
      script: REBOOT,
      ms: REBOOT_MS,
      action: 'reboot',
      hint: cmd`${rootCommand(host)} reboot`,
    });
  forgetConnectionsTo(hosts);

  const cloudMachines = machines.filter(({ driver }) => !hostDrivers.has(driver));
  throwFailure(await onMachines(cloudMachines, ws, (driver, ids) => driver.power(ids, 'reboot', access.signal)));
  await untilRestarted(changeContext, before);
}

/** Resizes the machines. Some clouds then assign a new public address, so rules and agents are updated. */
async function resize(
  { ws, changeContext: { access, open }, due }: UpgradeContext,
  machines: readonly Machine[],
): Promise<void> {
  const { store } = open;
  const before = new Map(machines.map(({ name, publicIpv4 }) => [name, publicIpv4]));
  const resized = machines.filter(({ name }) => due.sizes.has(name));
  const types = new Map(resized.map(({ name, driver }) => [driver, due.sizes.get(name) ?? '']));
  throwFailure(await changeSizes(ws, open, resized, types));
  access.swarm.meet(machines.flatMap(({ name }) => store.state.machines[name] ?? []));
  await syncAddressesLocked(ws, access, store, before);
}

/** Returns each agent's start time. Waits for a machine that a reboot from an interrupted run has just taken down. */
async function agentStartTimes(
  { swarm, signal }: NodeChangeContext['access'],
  machines: readonly Machine[],
): Promise<Map<string, string>> {
  const starts = new Map<string, string>();
  for (const { name } of machines) {
    const read = () => swarm.node(name, 'node.facts', {});
    const { startedAt } = await whileFailing('unreachable', read, { forMs: RESPONSE_TIMEOUT_MS, everyMs: 500 }, signal);
    starts.set(name, startedAt);
  }
  return starts;
}

/** Waits for new start times, because a machine can keep responding for a while after the reboot command. */
async function untilRestarted(
  { access: { swarm, signal }, timeoutMs, progress }: NodeChangeContext,
  before: ReadonlyMap<string, string>,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (const [name, startedAt] of before) {
    progress(`waiting for ${name} to restart`);
    const poll = (): Promise<string | null> =>
      swarm.node(name, 'node.facts', {}, { timeoutMs: 2_000 }).then(
        (facts) => (facts.startedAt === startedAt ? null : facts.startedAt),
        () => null,
      );
    if ((await lookFor(poll, { forMs: deadline - performance.now(), everyMs: 500 }, signal)) === null)
      throw new BeltError('timeout', `Timed out waiting for ${name} to restart`, { machine: name, hint: cmd`belt ls` });
  }
}
