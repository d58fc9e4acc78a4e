/** Does as much of the deferred work as is possible now. The rest stays recorded, and status reports it. */
import { untilAborted, within } from '../../concurrency/clock.ts';
import { asBeltError, failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { machineKey } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { failed } from '../../machines/outcome.ts';
import {
  awaitsCloud,
  lostMachines,
  lostName,
  lostTest,
  newLostMachine,
  pendingFirewalls,
  planLostMachines,
} from '../../planning/machines/deferred.ts';
import { isDown, type Sweep } from '../../planning/machines/fleet.ts';
import { sweep } from '../../provision/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import type { FirewallUpdate, LostMachine } from '../../state/deferred-entry.ts';
import { NO_RESTORES } from '../../planning/recovery/unfinished.ts';
import type { Restores } from '../../schemas/restores.ts';
import { readRestoreFile } from '../../state/restore-file.ts';
import { readRestores } from '../../swarm/records/restores.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { learnDeferred, noteDeferred, readDeferred, shareDeferred } from '../../workspace/deferred-work.ts';
import { applyAvailableRules, planCluster } from '../../workspace/network/network-plan.ts';
import { isolatedListers } from '../../workspace/provider-outage.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { keepNodesFenced } from './fenced-nodes.ts';
import { finishMarks } from './marks.ts';
import { powerOffMachines } from './power-off.ts';
import { stopLostNodes } from './stop-lost.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';

/** The time limits for a cloud's list, logins and an action, ms. A command that has another job only waits briefly. */
const LIMITS = {
  brief: { listMs: 5_000, connectMs: 4_000, actionMs: 6_000 },
  patient: { listMs: 600_000, connectMs: 10_000, actionMs: 30_000 },
} as const;
/** The limit for an action in a region whose machines have answered, ms. */
const RETURNED_MS = 180_000;

type Patience = keyof typeof LIMITS;

const PROGRESS: Partial<Record<LostMachine['state'], (names: string) => string>> = {
  stopped: (names) => `Stopped the agent and Docker on ${names}`,
  off: (names) => `Powered off ${names}. The disks are kept, and may have newer data than the backup.`,
  removed: (names) => `Destroyed ${names}`,
};

function advance(ws: Workspace, entries: readonly LostMachine[], state: LostMachine['state']): void {
  noteDeferred(
    ws,
    entries.map((entry) => ({ ...entry, state, changedAt: ws.ports.now() })),
  );
  const describe = PROGRESS[state];
  if (describe && entries.length > 0)
    ws.tell('deferred_done', describe(compressNames([...new Set(entries.map(lostName))])));
}

/** Stops the selected lost machines that answer, without their cloud. Returns their number. */
export async function stopReturned(
  ws: Workspace,
  select: (entry: LostMachine) => boolean = () => true,
): Promise<number> {
  const lost = lostMachines(readDeferred(ws)).filter((one) => one.state === 'lost' && select(one));
  const stopped = await stopLostNodes(ws, lost, LIMITS.brief.connectMs);
  advance(ws, stopped, 'stopped');
  return stopped.length;
}

/** Also records the machines of a lost datacenter that the backup did not know. */
export async function listWithLost(ws: Workspace, driver: string, limitMs: number): Promise<Sweep | undefined> {
  if (ws.ports.env['BELT_NO_CLOUD']) return undefined;
  const { tag, state } = ws.cluster();
  const listers = await isolatedListers(ws, [driver]);
  const limit = within(limitMs, ws.signal);
  const [listed] = await sweep(listers, tag, limit).catch(() => []);
  ws.signal.throwIfAborted();

  const lost = lostMachines(readDeferred(ws));
  const known = new Set(lost.map(({ machine }) => machineKey(machine)));
  const found = listed?.machines.filter(lostTest(lost, state.machines)).filter((one) => !known.has(machineKey(one)));
  noteDeferred(ws, found?.map((machine) => newLostMachine(machine, undefined, ws.ports.now())) ?? []);
  return listed;
}

/** Returns the entries that the cloud has confirmed in time. It completes an accepted action without belt. */
async function inCloud(
  ws: Workspace,
  entries: readonly LostMachine[],
  limitMs: number,
  act: (ids: readonly string[], signal: AbortSignal) => Promise<Outcome[]>,
): Promise<LostMachine[]> {
  if (entries.length === 0) return [];

  const limit = within(limitMs, ws.signal);
  const ids = entries.map(({ machine }) => machine.id);
  const outcomes = await untilAborted(act(ids, limit), limit).catch((error: unknown) =>
    ids.map((id) => failed(id, asBeltError(error))),
  );
  ws.signal.throwIfAborted();

  const failure = limit.aborted ? null : outcomeError(outcomes, 'changed');
  if (failure !== null) ws.tell('deferred', `Some lost machines are still running. ${failure.message}`);
  const confirmed = new Set(outcomes.flatMap(({ name, ok }) => (ok ? name : [])));
  return entries.filter(({ machine }) => confirmed.has(machine.id));
}

async function finishMachines(ws: Workspace, name: string, patience: Patience, restores: Restores): Promise<void> {
  const listed = await listWithLost(ws, name, LIMITS[patience].listMs);
  const own = lostMachines(readDeferred(ws)).filter((one) => one.machine.driver === name && awaitsCloud(one));
  const isRestoring = restores.cluster?.hasEnded === false || readRestoreFile(ws.cluster().files) !== null;
  const isAwaited = ({ machine }: LostMachine): boolean =>
    isRestoring || restores.data.some(({ node }) => node === machine.name);
  const isRead = ({ reading }: LostMachine): boolean => (reading?.until ?? 0) > ws.ports.now();
  const plan = planLostMachines(own, listed, (one) => isRead(one) || isAwaited(one));
  advance(ws, plan.unlisted, 'unlisted');
  advance(ws, plan.dormant, 'dormant');
  advance(ws, plan.removed, 'removed');
  advance(ws, plan.off, 'off');

  const stopped = await stopLostNodes(ws, plan.toStop, LIMITS[patience].connectMs);
  advance(ws, stopped, 'stopped');
  if (plan.toPowerOff.length + plan.toDestroy.length === 0) return;

  const driver = await ws.driver(name);
  const limitMs = stopped.length > 0 ? RETURNED_MS : LIMITS[patience].actionMs;
  const running = plan.toPowerOff.map(({ machine }) => machine);
  const outcomes = await powerOffMachines(ws, running, limitMs);
  const failure = outcomeError([...outcomes.values()], 'powered off');
  if (failure !== null) ws.tell('deferred', `Some lost machines may still be running. ${failure.message}`);
  advance(
    ws,
    plan.toPowerOff.filter(({ machine }) => outcomes.get(machine)?.ok),
    'off',
  );

  // Only a confirmed removal records a machine as `removing`.
  ws.grants.add(
    plan.toDestroy.map(({ machine }) => destroyMachine(machine)),
    'requested',
  );
  advance(ws, await inCloud(ws, plan.toDestroy, limitMs, (ids, signal) => driver.destroy(ids, signal)), 'removed');
}

async function isAvailable(ws: Workspace, { driver, region }: FirewallUpdate): Promise<boolean> {
  const isUsed = Object.values(ws.cluster().state.machines).some((machine) => isDown([{ driver, region }], machine));
  if (!isUsed) return true;
  if (ws.outages(driver).of(region) !== undefined) return false;
  if (region === null) return true;

  const firewalls = await ws.beside(driver, 'firewalls');
  return !isBeltError(await firewalls?.checkRegion?.(ws.cluster().tag, region, ws.signal).catch(failureIn));
}

/** The rules depend on the current managers, so this takes the lease once a region has answered. */
async function finishFirewalls(ws: Workspace): Promise<void> {
  if (ws.ports.env['BELT_NO_CLOUD']) return;

  const update = (leased: Workspace): Promise<unknown> =>
    leased.change(async ({ store }) =>
      applyAvailableRules(leased, store, await planCluster(leased, store.state), { isRecovery: true }),
    );
  for (const pending of pendingFirewalls(readDeferred(ws))) {
    if (!(await isAvailable(ws, pending))) continue;
    await withLease(ws, update);
    return;
  }
}

/** Works without quorum, because a returning majority may be the reason for its loss. */
export async function finishDeferred(origin: Workspace, patience: Patience): Promise<void> {
  const withManagers = async (act: (ws: Workspace, swarm: Swarm) => Promise<unknown>): Promise<void> => {
    const cluster = origin.cluster();
    if (agentCache(cluster.files).managers.length > 0)
      await withSwarm(origin, cluster, (swarm) => act(origin, swarm)).catch(failureIn);
  };
  let restores = NO_RESTORES;
  await withManagers(async (ws, swarm) => {
    if (lostMachines(await learnDeferred(ws, swarm)).some(awaitsCloud)) restores = await readRestores(swarm);
  });

  const waiting = lostMachines(readDeferred(origin)).filter(awaitsCloud);
  for (const driver of new Set(waiting.map(({ machine }) => machine.driver)))
    await finishMachines(origin.with({ listsLost: true }), driver, patience, restores);
  if (readDeferred(origin).length > 0)
    await withManagers(async (ws, swarm) => {
      try {
        await finishMarks(ws, swarm);
        await keepNodesFenced(ws, swarm, LIMITS[patience]);
      } finally {
        await shareDeferred(ws, swarm);
      }
    });

  await finishFirewalls(origin.with({}));
}
