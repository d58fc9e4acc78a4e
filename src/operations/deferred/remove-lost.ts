/** Removals that outlast an outage: of machines in an unavailable region, and of those that were declared lost. */
import { within } from '../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError, type Outcome } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import { done } from '../../machines/outcome.ts';
import { deferredKey, lostMachines, newLostMachine } from '../../planning/machines/deferred.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { destroyMachines } from '../../provision/bulk.ts';
import { compressNames } from '../../range/compress.ts';
import type { StateStore } from '../../state/store.ts';
import { noteDeferred, readDeferred, setMachinesAside } from '../../workspace/deferred-work.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { finishDeferred } from './finish-deferred.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';
import { selectLost } from './select-lost.ts';

/** DigitalOcean and Hetzner accept a deletion in a region that is down, and then keep listing the machine, ms. */
const CONFIRM_MS = { least: 90_000, each: 2_000 } as const;
const DEFERRED_NOTE = 'will be destroyed when its region is available';

async function isRegionDown(ws: WorkspaceView, { driver, region }: Machine): Promise<boolean> {
  if (ws.outages(driver).of(region) !== undefined) return true;

  const firewalls = await ws.beside(driver, 'firewalls');
  const result = await firewalls?.checkRegion?.(ws.cluster().tag, region, ws.signal).catch(failureIn);
  return isBeltError(result, 'driver_unavailable');
}

async function confirmLimit(ws: WorkspaceView, machines: readonly Machine[]): Promise<AbortSignal> {
  for (const driver of new Set(machines.map((one) => one.driver))) {
    const firewalls = await ws.beside(driver, 'firewalls');
    if (firewalls === null || firewalls.checkRegion !== undefined) return ws.signal;
  }
  return within(CONFIRM_MS.least + machines.length * CONFIRM_MS.each, ws.signal);
}

/**
 * Destroys machines. If the swarm continues in other regions, or with `force`, the removal of those in an unavailable
 * region is recorded for later. With `force`, that also holds for an unavailable provider.
 */
export async function destroyOrDefer(
  ws: WorkspaceView,
  store: StateStore,
  machines: readonly Machine[],
  { force }: { readonly force: boolean },
): Promise<Outcome[]> {
  const byRegion = Map.groupBy(machines, ({ driver, region }) => `${driver}:${region}`);
  const others = Object.values(store.state.machines).filter(
    ({ driver, region }) => !byRegion.has(`${driver}:${region}`),
  );
  const continues = others.length > 0 && agentCache(ws.cluster().files).managers.length > 0;
  if (!continues && !force) return destroyMachines(store, machines, ws);

  // The record of a deferred removal is the grant of the command that finishes it.
  ws.grants.require(machines.filter(({ driver }) => driver !== 'generic').map(destroyMachine));

  const down = new Set<Machine>();
  for (const same of byRegion.values())
    if (await isRegionDown(ws, same[0] as Machine)) for (const one of same) down.add(one);

  const reachable = machines.filter((machine) => !down.has(machine));
  const signal = continues ? await confirmLimit(ws, reachable) : ws.signal;
  const outcomes = await destroyMachines(store, reachable, {
    signal,
    ports: ws.ports,
    driver: (name) => ws.driver(name),
  });
  if (ws.signal.aborted) return outcomes;

  const isLate = (error: BeltError): boolean =>
    signal.aborted || error.code === 'timeout' || (force && error.code === 'driver_unavailable');
  const late = new Set(outcomes.flatMap((one) => (!one.ok && isLate(one.error) ? one.name : [])));
  const deferred = machines.filter((one) => one.driver !== 'generic' && (down.has(one) || late.has(one.name)));
  if (deferred.length === 0) return outcomes;

  const entries = deferred.map((one) => newLostMachine(one, store.state.hostKeys[one.name], ws.ports.now()));
  await setMachinesAside(
    ws,
    store,
    entries.map((entry) => ({ ...entry, state: 'removing' })),
  );
  const names = [...new Set(deferred.map(({ name }) => name))];
  ws.tell(
    'deferred',
    `The cloud has not confirmed the removal of ${compressNames(names)}, which may still run and be billed. The controller or belt network apply finishes it when the region is available.`,
  );
  return [...outcomes.filter(({ name }) => !names.includes(name)), ...names.map((name) => done(name, DEFERRED_NOTE))];
}

/** `belt rm NAME-lost`. Returns null if no name is that of a lost machine. Throws `usage`, `refused` and `protected`. */
export async function removeLostMachines(
  ws: Workspace,
  names: readonly string[],
  { force }: { readonly force: boolean },
): Promise<Outcome[] | null> {
  const selected = selectLost(names, lostMachines(readDeferred(ws)), ws.cluster().state.machines);
  if (selected.size === 0) return null;

  const lost = [...selected.values()];
  const range = compressNames([...selected.keys()]);
  await refuseProtected(ws, `${range} ${lost.length === 1 ? 'is' : 'are'}`);
  if (!force && ws.choice.allowDataLoss !== true && lost.some(({ state }) => state !== 'removing'))
    throw new BeltError('refused', `The disks of ${range} may have data that no backup has`, {
      hint: { commands: [cmd`belt rm ${range} --allow-data-loss`], verbatim: true },
    });

  const steps = stepOn('destroy', [...selected.keys()], 'destroy the lost machines and their disks');
  endDryRun(ws, steps);
  const machines = lost.map(({ machine }) => machine);
  const message = `Destroy ${range} (${listSome(machines.map(machineKey))}) with all data?`;
  await ws.ask({ code: 'destroy', message, default: false }, machines.map(destroyMachine));
  await propose(ws, steps);

  noteDeferred(
    ws,
    lost.map((one) => ({ ...one, state: 'removing', changedAt: ws.ports.now() })),
  );
  await finishDeferred(ws, 'patient');

  const left = new Set(
    lostMachines(readDeferred(ws))
      .filter(({ state }) => state !== 'removed')
      .map(deferredKey),
  );
  return names.map((name) => {
    const one = selected.get(name);
    if (one === undefined) return done(name, 'already gone');
    return done(name, left.has(deferredKey(one)) ? DEFERRED_NOTE : undefined);
  });
}
