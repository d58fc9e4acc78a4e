/** Recreates lost machines from their records. */
import { BeltError, type Outcome } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import type { Action, Actions } from '../../planning/steps/step.ts';
import { isStillToCome } from '../../provision/create-plan.ts';
import { compressNames } from '../../range/compress.ts';
import type { StepContext } from '../../swarm/recovery/rebuild.ts';
import { type Batch, type FormerMachines, planRecreate } from '../../planning/recovery/recreate-plan.ts';
import { awaitMachinesUp } from '../../workspace/booting-machines.ts';
import { hasHooks, joinHookTargets, withHooks } from '../../workspace/hooks.ts';
import { listClouds } from '../../workspace/inventory/clouds.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { checkTargets, type RegionMove, relocatedMachines } from './relocate-machines.ts';
import { WaitingSteps } from './waiting-steps.ts';
import { type BootWatch, NodePipeline } from '../lifecycle/pipeline.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { type Outage, isDown, type MachineFleet, mergeFleet, nameOfDown } from '../../planning/machines/fleet.ts';
import { type Amounts, addAmounts, formatAmounts } from '../../planning/groups/prices.ts';
import { currencyOf } from '../../../drivers/registry.ts';
import type { StateStore } from '../../state/store.ts';
import { openPaths, type PlannedRoles } from '../../workspace/network/network-plan.ts';
import { isSameMachine } from '../../machines/identity.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';
import { hasManagerIdentity } from '../../machines/manager-identity.ts';
import { orderFor, orderLocked } from '../lifecycle/order.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Admit } from '../../swarm/nodes/join.ts';
import { lostMachines, mayBeBilled, wasAbandoned } from '../../planning/machines/deferred.ts';
import { readDeferred } from '../../workspace/deferred-work.ts';

export interface RecreateOptions {
  /** Recreate the lost machines. A size such as `4gb` applies to the managers. */
  readonly create: boolean | string;
  /** The size of the lost workers, or `none` to skip them. Default: their former size. */
  readonly workers?: string | undefined;
}

export interface Recreation {
  readonly batches: readonly Batch[];
  /** Machines that exist now. */
  readonly existing: readonly Machine[];
  /** Names in the local state that no cloud lists any more. */
  readonly gone: readonly string[];
  /** Nodes that the recovery leaves out, because their provider or region is unavailable. */
  readonly skipped: readonly string[];
  /** The machines to create whose former image is unknown, or no longer exists. */
  readonly unrecorded: readonly string[];
  readonly fleet: MachineFleet;
  readonly relocation: RegionMove | null;
}

/** The nodes on unavailable providers or in unavailable regions. Warns if there are any. */
function skippedNodes(ws: Workspace, { agents: { nodes } }: FormerMachines, down: readonly Outage[]): string[] {
  const skipped = nodes.filter(({ driver, region }) => isDown(down, { driver: driver ?? '', region: region ?? '' }));
  // If the only provider fails, the cause may be the credentials. The attempt to create a machine reports it.
  const isRegional = down.every(({ region, error }) => region !== null && error.code === 'driver_unavailable');
  if (skipped.length === 0 || (skipped.length === nodes.length && !isRegional)) return [];
  const [providers, names] = [down.map(nameOfDown).join(', '), skipped.map(({ name }) => name)];
  ws.tell(
    'driver_silent',
    `Not recreating ${compressNames(names)}, because ${providers} is unavailable. If it is lost, pass --relocate ${skipped[0]?.region}=REGION.`,
  );
  return names;
}

/** Creating machines requires the clouds, so this list may succeed after the inventory has given up on them. */
async function requireFleet(ws: Workspace): Promise<MachineFleet> {
  const cluster = ws.cluster();
  const sweeps = cluster.exists ? await listClouds(ws, cluster, ws.signal) : [];
  const { fleet } = await refreshInventory(ws, 'verified', { sweeps, managersAreDown: true });
  return fleet ?? mergeFleet(cluster.state, sweeps);
}

/** Asks the clouds which machines are left. Throws `refused` for nodes that cannot be recreated. */
export async function planRecreation(
  ws: Workspace,
  former: FormerMachines,
  options: RecreateOptions,
  relocation: RegionMove | null = null,
): Promise<Recreation> {
  const backup = relocation === null ? former : relocatedMachines(former, relocation);
  const lost = relocation?.lost.map(({ name }) => name) ?? [];
  // An interrupted run may have left machines booting, and the next batch depends on their addresses.
  await awaitMachinesUp(
    ws,
    Object.keys(ws.cluster().state.machines).filter((name) => !lost.includes(name)),
  );
  const drivers = [...new Set(backup.agents.nodes.flatMap(({ driver }) => driver ?? []))];
  const fleet = await requireFleet(drivers.length > 1 || relocation !== null ? ws.with({ drivers }) : ws);
  if (relocation !== null) checkTargets(relocation, fleet);

  const { machines, missing, down } = fleet;
  const skipped = skippedNodes(ws, backup, down);
  const takenAt = Date.parse(backup.agents.takenAt);
  // Only a machine that was just created may be missing from a cloud's listing.
  const mayAppear = (one: Machine): boolean =>
    ws.listLags(one.driver) && isStillToCome(one, ws.ports.now()) && Date.parse(one.createdAt ?? '') >= takenAt;
  const unlisted = missing.filter((one) => one.createdAt !== null && !mayAppear(one)).map(({ name }) => name);
  const gone = [...new Set([...unlisted, ...lost])];
  const { orders, machines: records } = ws.cluster().state;
  // An interrupted run may have created a machine without recording it. The create step resumes its order.
  const isUnrecorded = (one: Machine): boolean =>
    !isSameMachine(records[one.name], one) && Object.hasOwn(orders, one.tags['belt.order'] ?? '');
  const existing = machines.filter((one) => !gone.includes(one.name) && !isUnrecorded(one));
  const addressDrivers = new Set(
    (await ws.drivers(drivers)).filter(({ abilities }) => abilities.givesAddress !== null).map(({ name }) => name),
  );
  // A machine that hung keeps its address for as long as its disk is kept.
  const abandoned = lostMachines(readDeferred(ws)).flatMap((one) =>
    wasAbandoned(one) && mayBeBilled(one) ? one.machine : [],
  );
  const batches = planRecreate({
    withManagerIdentity: await driversWithManagerIdentity(ws, drivers),
    backup,
    existing: new Set([...existing.map(({ name }) => name), ...skipped]),
    taken: new Set([...existing, ...abandoned].flatMap(({ privateIpv4 }) => privateIpv4 ?? [])),
    managers: typeof options.create === 'string' ? options.create : null,
    workers: options.workers ?? null,
    givesAddress: (driver) => addressDrivers.has(driver),
  });
  const unrecorded = namesIn({ batches }).filter((name) => !former.machines.some((one) => one.name === name));
  return { batches, existing, gone, skipped, unrecorded: relocation === null ? unrecorded : [], fleet, relocation };
}

/** The records whose image the cloud still has. An operator may have deleted it together with the machines. */
export async function withUsableImage(ws: Workspace, records: readonly Machine[]): Promise<Machine[]> {
  const usable: Machine[] = [];
  for (const [one, ...same] of Map.groupBy(records, ({ driver, region, image }) =>
    [driver, region, image].join(),
  ).values()) {
    if (one === undefined) continue;

    const driver = await ws.driver(one.driver);
    const problems = one.image === null ? [] : await driver.validate(ws.signal, one.image, [one.region]);
    if (!problems.some(({ key }) => key === 'image')) usable.push(one, ...same);
  }
  return usable;
}

async function driversWithManagerIdentity(ws: Workspace, drivers: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const driver of drivers)
    if (hasManagerIdentity(await ws.driverOptions(driver, await ws.settings()))) found.push(driver);
  return found;
}

/** The batches that {@link planRecreation} has for the moved nodes. */
export async function batchesOfMoves(ws: Workspace, relocation: RegionMove): Promise<Batch[]> {
  const backup = relocatedMachines({ agents: { nodes: [], takenAt: '' }, machines: [] }, relocation);
  const drivers = [...new Set(backup.agents.nodes.flatMap(({ driver }) => driver ?? []))];
  return planRecreate({
    withManagerIdentity: await driversWithManagerIdentity(ws, drivers),
    backup,
    existing: new Set(),
    taken: new Set(),
    managers: null,
    workers: null,
    givesAddress: () => false,
  });
}

/** Opens the firewalls. An unavailable provider or region only causes a warning, because it may be the disaster. */
export async function openRecoveryPaths(
  ws: Workspace,
  store: StateStore,
  roles: PlannedRoles,
  { isUrgent = false } = {},
): Promise<void> {
  await openPaths(ws.with({ drivers: driversInPlay(store.state) }), store, roles, { isRecovery: true, isUrgent });
}

/** The names of the machines to create. */
export const namesIn = (recreation: Pick<Recreation, 'batches'> | null): string[] =>
  recreation?.batches.flatMap(({ machines }) => machines.map(({ name }) => name)) ?? [];

/** A phrase for the prompt, such as `recreate mg[0:2] (0.120 USD/hour)`. Throws if a size or image is unavailable. */
export async function describeRecreation(ws: Workspace, recreation: Recreation): Promise<string> {
  const prices: (Amounts | null)[] = [];
  for (const batch of recreation.batches) {
    const [{ size }] = await orderFor(ws, batch);
    prices.push(
      size.pricePerHour === null ? null : { [currencyOf(batch.driver)]: size.pricePerHour * batch.machines.length },
    );
  }
  const price = prices.includes(null) ? null : formatAmounts(addAmounts(prices.map((one) => one ?? {})));
  const phrase = `recreate ${compressNames(namesIn(recreation))}${price ? ` (${price}/hour)` : ''}`;
  if (recreation.unrecorded.length === 0) return phrase;
  return `${phrase}, with the default image for ${compressNames(recreation.unrecorded)}, whose former image is unknown or gone`;
}

export interface Recovery extends AsyncDisposable {
  readonly context: StepContext;
  /**
   * Adds an action for `create`, and makes the others wait for their machines. `required` are the machines that must be
   * bootstrapped before the swarm is restored, its first manager first.
   */
  around(actions: Actions, required?: readonly string[]): Actions;
  /** Joins the machines that started late. Returns the recreated machines that failed to start. */
  finish(actions: Actions): Promise<Outcome<never>[]>;
  /** Runs the steps. If they fail, warns about the machines that were created. */
  warnOnFailure(run: () => Promise<void>): Promise<void>;
}

/** A relocation has ordered its machines before it declared their predecessors lost. */
const mayBeOrdered = (request: ResolvedRequest): ResolvedRequest => ({ ...request, mayBeOrdered: true });

/** Prepares the execution of a recovery that may recreate lost machines. */
export function startRecovery(
  ws: Workspace,
  { access, open, report, managers, admit }: Omit<StepContext, 'machines'> & Pick<BootWatch, 'open' | 'managers'>,
  recreation: Recreation | null,
): Recovery {
  const machines = new Map<string, Machine>(Object.entries(open.store.state.machines));
  const pipeline = new NodePipeline(access, report);
  const steps = new WaitingSteps(access, pipeline);
  // A post-create hook expects running machines, and a pre-bootstrap hook must precede the pipeline.
  const wait = hasHooks(ws.home);
  const create: Action = async () => {
    const ordered: Machine[] = [];
    for (const batch of recreation?.batches ?? []) {
      const [first, ...later] = await orderFor(ws, batch);
      const order = [mayBeOrdered(first), ...later.map(mayBeOrdered)] as const;
      const { machines: created, failure } = await orderLocked(ws, open, order, { wait });
      if (failure !== null)
        throw new BeltError(failure.code, `Failed to recreate ${compressNames(first.names)}: ${failure.message}`, {
          cause: failure,
          hint: failure.hint,
        });
      for (const machine of created) machines.set(machine.name, machine);
      // The prompt has named these machines, which had no IDs yet.
      ws.grants.add(created.map(eraseState), 'confirmed');
      ordered.push(...created);
    }
    access.swarm.meet(ordered);
    if (wait) return;
    pipeline.addOrdered(ordered, { ws, open, managers, onUp: (machine) => void machines.set(machine.name, machine) });
  };
  // A rebuild keeps the lost managers' names in the list of bootstrapped machines.
  const stale = namesIn(recreation).filter((name) => access.swarm.cache.bootstrapped.includes(name));
  const admitWithHooks: Admit = (through, request, progress) => {
    const names = request.machines.map(({ name }) => name);
    const failureOf = (outcomes: readonly Outcome<unknown>[]): BeltError | null => outcomeError(outcomes, 'joined');
    const bare = new Set([...(joinHookTargets(ws, names).bootstrap ?? []), ...stale]);
    const targets = { bootstrap: names.filter((name) => bare.has(name)), join: names };
    return withHooks(ws, targets, () => admit(through, request, progress), failureOf);
  };
  return {
    context: { access, machines, report, admit: admitWithHooks },
    around: (actions, required = []) => ({ ...steps.around(actions, required), create }),
    finish: (actions) => steps.finish(actions),
    warnOnFailure: (run) =>
      run().catch((error: unknown) => {
        const names = namesIn(recreation).filter((name) => open.store.state.machines[name] !== undefined);
        if (names.length > 0)
          ws.tell(
            'machines_billed',
            `The recovery did not finish. These machines were created and may be billed: ${compressNames(names)}. Rerun the command to continue.`,
          );
        throw error;
      }),
    [Symbol.asyncDispose]: () => pipeline[Symbol.asyncDispose](),
  };
}
