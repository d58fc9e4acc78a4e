/** Changes the power state or size of machines. Runs safety checks, holds the lock, and then refreshes the records. */
import { asRoot } from '../../bootstrap/login.ts';
import { BeltError, type Outcome, cmd, failureIn, type HintInput } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { onMachines } from '../../provision/bulk.ts';
import type { PowerAction } from '../../provision/driver.ts';
import { forgetConnectionsTo } from '../../provision/forget-connections.ts';
import { resolveResize } from '../../provision/sizes.ts';
import { REBOOT } from '../../swarm/client/machine-script.ts';
import { nonDestroyingDrivers, requireMachines } from '../../workspace/machines.ts';
import { type GuardedAction, guardQuorum } from '../../workspace/quorum-guard.ts';
import { RECOVER } from '../../hint.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { LockedCluster, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { syncAddresses } from '../network/apply-network.ts';
import { awaitAgents } from './await-agents.ts';
import { changeSizes, refreshRecords, clearPendingRestart } from './resize-machines.ts';
import { drainOrWarn, type EvacuationOptions, warnAboutMovedData, warnAboutStoppedTasks } from '../tasks/evacuate.ts';
import { runOnMachines } from '../remote/run-on-machines.ts';
import { inspectMachines, inspectRunning, mayHoldData } from '../volumes/inspect.ts';
import { releaseHoldsOn, withHolds } from '../volumes/restart-holds.ts';
import { followData } from '../volumes/sync-data.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { awaitDown } from '../tasks/await-down.ts';
import { notePlannedStop } from '../volumes/attach-disks.ts';
import { shareEarlierStops, withStopRecord } from './stop-record.ts';

/** Each action's progress title and its name for the quorum guard, which is null if it cannot cause quorum loss. */
const ACTIONS: Readonly<Record<PowerAction, readonly [title: string, guarded: GuardedAction | null]>> = {
  start: ['starting', null],
  stop: ['stopping', 'stop'],
  reboot: ['restarting', 'reboot'],
  kill: ['killing', 'kill'],
  pause: ['pausing', 'pause'],
  unpause: ['unpausing', null],
};

const STEPS = {
  start: 'start',
  stop: 'stop',
  reboot: 'reboot',
  kill: 'stop',
  pause: 'suspend',
  unpause: 'resume',
} as const;

/** The number of hosts rebooted concurrently over SSH. */
const REBOOT_CONCURRENCY = 50;

/**
 * Changes the machines' power state, and returns an outcome for each. Throws beforehand: `unknown_machine`, `refused`
 * if quorum would be lost without `force`, and `failed` if a driver cannot pause.
 */
export async function powerMachines(
  ws: Workspace,
  action: PowerAction,
  names: readonly string[],
  { force, drain }: EvacuationOptions,
): Promise<Outcome[]> {
  const cluster = ws.cluster();
  const known = await requireMachines(ws, cluster, names);
  if (action === 'pause' || action === 'unpause') await requireAbility(ws, known, 'pause', cmd`belt stop --help`);
  if (action === 'stop' || action === 'reboot') await guardQuorum(ws, cluster, names, action, force);
  if (action === 'kill' || action === 'pause') await guardQuorum(ws, cluster, names, action, force);
  if (ws.choice.dryRun === true && action === 'stop') warnAboutMovedData(ws, await inspectMachines(ws, names));
  await propose(ws, [
    ...stepOn('drain', drain ? names : [], 'move the tasks to other nodes'),
    ...stepOn(STEPS[action], names, `${action} the machines`),
  ]);
  if (action === 'stop') await drainOrWarn(ws, names, drain);
  if (action === 'stop') await notePlannedStop(ws, names, { isStopped: true });
  if (action !== 'reboot') return switchPower(ws, action, known, force);
  const inspection = await inspectRunning(ws, names);
  await warnAboutStoppedTasks(ws, inspection, { containers: true });
  return withHolds(ws, inspection, 'reboot', () => switchPower(ws, action, known, force));
}

async function switchPower(
  ws: Workspace,
  action: PowerAction,
  known: readonly Machine[],
  force: boolean,
): Promise<Outcome[]> {
  const cluster = ws.cluster();
  const names = known.map(({ name }) => name);
  const [title, guarded] = ACTIONS[action];
  // Hosts that belt did not create have no power API, so reboot them over SSH before taking the lock.
  const hosts = action === 'reboot' ? await restartHosts(ws, known) : [];
  const before = new Map(known.map(({ name, publicIpv4 }) => [name, publicIpv4]));
  const operation = async (leased: Workspace, open: LockedCluster): Promise<Outcome[]> => {
    const { store } = open;
    const isHost = (name: string): boolean => hosts.some((host) => host.name === name);
    const machines = (await requireMachines(ws, ws.cluster(store), names)).filter(({ name }) => !isHost(name));
    // Check under the lock. If two commands each stop a manager, the second must see the effect of the first.
    if (guarded !== null) await guardQuorum(ws, cluster, names, guarded, force);
    const done = await withStopRecord(leased, action, machines, () =>
      ws.during(action, title, machines.length, () =>
        onMachines(machines, ws, (driver, ids) => driver.power(ids, action, ws.signal)),
      ),
    );
    const missing = new Set(await refreshRecords(ws, open, machines));
    // An explicit power action overrides a pending restart from an interrupted resize.
    await store.change((state) => clearPendingRestart(state, names));
    return done.map((one) => (action === 'start' && missing.has(one.name) ? withReplacementAdvice(ws, one) : one));
  };
  const done = await withLease(ws, (leased) => leased.change((open) => operation(leased, open)), {
    allowWithoutQuorum: true,
  });
  const succeeded = done.flatMap(({ name, ok }) => (ok ? [name] : []));
  if (action === 'start' && !(await syncAddresses(ws, before))) await awaitAgents(ws, succeeded);
  if (action === 'start' || action === 'unpause') await shareEarlierStops(ws);
  if (action === 'stop') await awaitDown(ws, succeeded);
  if (action === 'start') await notePlannedStop(ws, succeeded, { isStopped: false });
  if (action === 'start') await releaseHoldsOn(ws, succeeded);
  if (action === 'start' && mayHoldData(cluster, succeeded))
    await withLease(ws, followData, { allowWithoutQuorum: true }).catch(failureIn);
  return names.flatMap((name) => [...hosts, ...done].find((outcome) => outcome.name === name) ?? []);
}

/** A node whose machine is gone can only be recreated. */
function withReplacementAdvice(ws: WorkspaceView, outcome: Outcome): Outcome {
  if (outcome.ok || outcome.error.code !== 'driver') return outcome;
  const { managers } = agentCache(ws.cluster().files);
  if (managers.length === 0) return outcome;

  const message = 'The driver no longer lists this machine';
  return {
    ...outcome,
    error: new BeltError('driver', message, { machine: outcome.name, cause: outcome.error, hint: RECOVER }),
  };
}

/** Reboots the hosts that belt did not create over SSH, and returns an outcome for each. */
async function restartHosts(ws: Workspace, machines: readonly Machine[]): Promise<Outcome[]> {
  const hostDrivers = await nonDestroyingDrivers(ws, machines);
  const names = machines.filter(({ driver }) => hostDrivers.has(driver)).map(({ name }) => name);
  if (names.length === 0) return [];
  const results = await runOnMachines(ws, names, (machine) => asRoot(machine, REBOOT), {
    concurrency: REBOOT_CONCURRENCY,
    onOutput: null,
  });
  forgetConnectionsTo(machines.filter(({ name }) => names.includes(name)));

  return results.map((outcome): Outcome => {
    if (!outcome.ok || outcome.value.status.code === 0) return outcome.ok ? { ...outcome, value: undefined } : outcome;
    const reason = outcome.value.stderr.trim().split('\n').at(-1) || 'no reason given';
    const error = new BeltError('remote_command', `Failed to reboot: ${reason}`, { machine: outcome.name });
    return { name: outcome.name, ok: false, error };
  });
}

/**
 * Resizes machines to a size that `create` accepts. Throws like {@link powerMachines}, or `config` for an unknown size.
 */
export async function resizeMachines(
  ws: Workspace,
  size: string,
  names: readonly string[],
  force: boolean,
): Promise<Outcome[]> {
  const cluster = ws.cluster();
  const machines = await requireMachines(ws, cluster, names);
  await requireAbility(ws, machines, 'resize', 'Create new machines of the other size instead.');
  const types = new Map<string, string>();
  for (const [name, group] of Map.groupBy(machines, ({ driver }) => driver)) {
    types.set(
      name,
      resolveResize(
        await (await ws.driver(name)).types(
          ws.signal,
          group.map(({ region }) => region),
        ),
        size,
        group,
      ).type,
    );
  }
  const operation = async (open: LockedCluster): Promise<Outcome[]> => {
    await guardQuorum(ws, cluster, names, 'resize', force);
    return ws.during('resize', 'resizing machines', names.length, () => changeSizes(ws, open, machines, types));
  };
  // Some clouds assign a new public address to a machine that was stopped for the resize.
  const before = new Map(machines.map(({ name, publicIpv4 }) => [name, publicIpv4]));
  await guardQuorum(ws, cluster, names, 'resize', force);
  await propose(ws, stepOn('resize', names, `change the size to ${[...types.values()].join(', ')}`));
  return withHolds(ws, await inspectMachines(ws, names), 'resize', async () => {
    const outcomes = await withLease(ws, (leased) => leased.change(operation), { allowWithoutQuorum: true });
    await syncAddresses(ws, before);
    return outcomes;
  });
}

async function requireAbility(
  ws: WorkspaceView,
  machines: readonly Machine[],
  ability: 'pause' | 'resize',
  hint: HintInput,
): Promise<void> {
  for (const driver of await ws.drivers(machines.map((machine) => machine.driver)))
    if (!driver.abilities[ability])
      throw new BeltError('failed', `The ${driver.name} driver cannot ${ability} machines. Nothing was changed.`, {
        hint,
      });
}
