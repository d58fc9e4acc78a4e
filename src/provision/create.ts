/** Machines in bulk: look first, write the intent down, let the driver make them, save each as it comes. */
import { failed } from '../machines/outcome.ts';
import { createInjectedKey, type InjectedKey } from './injected-key.ts';
import { asBeltError, BeltError, isBeltError, type Outcome, cmd } from '../errors.ts';
import { realPace } from '../concurrency/clock.ts';
import type { ClusterState } from '../state/state.ts';
import type { StateStore } from '../state/store.ts';
import {
  type CreateAsk,
  type CreatePlan,
  existingMachines,
  planCreate,
  settledOrders,
  unsettledNames,
} from './create-plan.ts';
import type { ClusterTag, Machine } from '../machines/machine.ts';
import { compressNames } from '../range/compress.ts';
import { nameProblem } from '../range/names.ts';
import type { Created, Driver, NamedMachines } from './driver.ts';
import { type Lister, sweep } from './fleet.ts';
import { type Outage, isDown, type MachineFleet, mergeFleet, type Sweep } from '../planning/machines/fleet.ts';
import { forget, record } from '../state/machine-records.ts';
import { NothingOrdered } from './nothing-ordered.ts';
import { lookupOf } from './few-machines.ts';

export interface CreateDeps {
  readonly store: StateStore;
  readonly tag: ClusterTag;
  readonly driver: Driver;
  /** The drivers of other machines and died orders of the cluster. */
  readonly otherDrivers: readonly Lister[];
  readonly sshPublicKeys: readonly string[];
  /** Generates an order's temporary host key and user data. Default: only that key and `sshPublicKeys`. */
  readonly contactOf?: (() => InjectedKey) | undefined;
  /** Told of other clouds and regions that do not answer: what is remembered of them is taken to be there. */
  readonly onDown?: (down: Outage) => void;
  /** Is called before the listed machines are recorded, which may replace this folder's. It may throw. */
  readonly onListed?: (fleet: MachineFleet) => void | Promise<void>;
  readonly newId: () => string;
  readonly now: () => number;
  readonly signal: AbortSignal;
}

/**
 * Finds out what is there, takes in what a died run made, and plans. Throws `driver_*` when the cloud does not answer.
 */
export async function prepareCreate(ask: CreateAsk, deps: CreateDeps): Promise<CreatePlan> {
  const { store } = deps;
  const named = lookupFor(ask, store.state);
  const sweeps = await lookAtAll(ask, deps, named);
  await deps.onListed?.(fleetOf(store.state, sweeps, named));
  const down = sweeps.flatMap((one) => one.down);
  refuseUnanswered(ask, store.state, down);
  for (const one of down) deps.onDown?.(one);
  const swept = new Set(sweeps.map((one) => one.driver));
  const hasAnswered = (machine: Machine): boolean =>
    swept.has(machine.driver) && !isDown(down, machine) && (named?.names.includes(machine.name) ?? true);
  const listed = sweeps.flatMap((one) => one.machines);
  const found = existingMachines(
    Object.values(store.state.machines),
    listed,
    hasAnswered,
    new Set(Object.keys(store.state.removals)),
    deps.now(),
  );
  const plan = planCreate(ask, {
    machines: found,
    orders: Object.values(store.state.orders),
    newId: deps.newId(),
    nowMs: deps.now(),
  });
  const resumed = new Set(plan.orders.map((order) => order.id));
  const goingOn = Object.values(store.state.orders).filter((order) => resumed.has(order.id));
  // Recorded when the driver tells of them, under the names that it has settled by then.
  const unsettled = new Set(goingOn.flatMap((order) => [...unsettledNames(order, found)]));
  await store.change((state) => {
    recordFound(state, { found, swept, unsettled }, deps.now());
    clearOrders(state, { found, unsettled }, resumed, deps.now());
  });
  return plan;
}

function fleetOf(
  state: Readonly<ClusterState>,
  sweeps: readonly Sweep[],
  named: NamedMachines | undefined,
): MachineFleet {
  const records = Object.entries(state.machines).filter(([name]) => named?.names.includes(name) ?? true);
  return mergeFleet({ ...state, machines: Object.fromEntries(records) }, sweeps);
}

/** What an interrupted command has left can only be settled with the whole list. */
function lookupFor(ask: CreateAsk, { machines, orders, removals }: Readonly<ClusterState>): NamedMachines | undefined {
  if (Object.keys(orders).length + Object.keys(removals).length > 0) return undefined;

  const names = ask.machines.map(({ name }) => name);
  const named = lookupOf(machines, names);
  return named && { ...named, includesUnnamed: true };
}

/** After this time a list is asked for again, ms. */
const AGAIN_MS = 2_000;

/** What the clouds list. A machine that ran, and that one list lacks, is made again only when a second one agrees. */
async function lookAtAll(
  ask: CreateAsk,
  { driver, otherDrivers, tag, store, signal }: CreateDeps,
  named: NamedMachines | undefined,
): Promise<Sweep[]> {
  const look = (): Promise<Sweep[]> => sweep([driver, ...otherDrivers], tag, signal, named);
  const first = await look();
  const listed = new Set(first.flatMap(({ machines }) => machines.map(({ name }) => name)));
  const { machines, removals } = store.state;
  if (
    ask.machines.every(({ name }) => machines[name] === undefined || listed.has(name) || Object.hasOwn(removals, name))
  )
    return first;
  await realPace.sleep(AGAIN_MS, signal);
  return look();
}

/**
 * Without the list of the cloud that shall make the machines, or where a name may still come up that a died run ordered
 * there, it is not known which names are taken: better nothing than twice. All else that is down holds up no create:
 * what it had is remembered.
 */
function refuseUnanswered(ask: CreateAsk, state: Readonly<ClusterState>, down: readonly Outage[]): void {
  const names = new Set(ask.machines.map(({ name }) => name));
  const ordered = Object.values(state.orders).flatMap(({ driver, machines }) =>
    machines.map(({ name, region }) => ({ driver, region, name })),
  );
  const needed = ordered.filter(({ name }) => names.has(name));
  const broken = down.find(
    (one) => (one.driver === ask.driver && one.region === null) || needed.some((place) => isDown([one], place)),
  );
  if (broken !== undefined) throw broken.error;
}

/** Pins the throw-away host key that the order gave its machines. */
function pinInjected(state: ClusterState, orderId: string, name: string, nowMs: number): void {
  const contact = state.orders[orderId]?.contact;
  if (contact !== undefined)
    state.hostKeys[name] ??= { keys: [contact.hostKey], source: 'injected', pinnedAt: new Date(nowMs).toISOString() };
}

/**
 * Carries out the plan's orders; outcomes in the order asked, existing machines left out. Never rejects but for a state
 * that cannot be saved.
 */
export async function executeCreate(
  plan: CreatePlan,
  deps: CreateDeps,
  onProgress: (done: number, failed: number) => void = () => undefined,
): Promise<Outcome<Machine>[]> {
  const { store, contactOf = () => createInjectedKey(deps.sshPublicKeys) } = deps;
  await store.change((state) => {
    for (const { resumed, ...order } of plan.orders) {
      // What had the names before is gone: its host keys are none of the new machines'.
      for (const { name } of order.machines) forget(state, name);
      // A resumed order keeps the names that are not asked for today: they may still turn up.
      if (resumed) continue;
      const kept = { ...order, machines: [...order.machines] };
      state.orders[order.id] = deps.driver.abilities.userData ? { ...kept, contact: contactOf() } : kept;
    }
  });
  const outcomes: Outcome<Machine>[] = [];
  const counts = { done: 0, failed: 0 };
  for (const order of plan.orders) {
    outcomes.push(
      ...(await executeOrder(order, deps, (ok) => {
        counts[ok ? 'done' : 'failed'] += 1;
        onProgress(counts.done, counts.failed);
      }).catch((error: unknown) => Promise.reject(explainUnrecorded(error, plan)))),
    );
  }
  return outcomes;
}

/** Adds to a `disk` error that the plan's machines were ordered before it. Other errors are unchanged. */
export function explainUnrecorded(error: unknown, { orders }: CreatePlan): unknown {
  const names = orders.flatMap(({ machines }) => machines.map(({ name }) => name));
  if (!isBeltError(error, 'disk') || names.length === 0) return error;

  const fact = `These machines were ordered, and may be billed: ${compressNames(names)}`;
  return new BeltError('partly', `Failed to record the new machines: ${error.message}\n${fact}`, {
    cause: error,
    hint: error.hint,
  });
}

const outcomeOf = (created: Created): Outcome<Machine> =>
  'failed' in created ? failed(created.failed, created.error) : { name: created.name, ok: true, value: created };

async function executeOrder(
  order: CreatePlan['orders'][number],
  deps: CreateDeps,
  onEach: (ok: boolean) => void,
): Promise<Outcome<Machine>[]> {
  const { store, tag, driver, signal } = deps;
  const settled = new Map<string, Outcome<Machine>>();
  const settle = (created: Created): void => {
    const outcome = outcomeOf(created);
    settled.set(outcome.name, outcome);
    const saved = store.note((state) => {
      if (outcome.ok) pinInjected(state, order.id, outcome.name, deps.now());
      noteSettled(state, order.id, outcome);
    });
    // The last is awaited at the end; until then a disk that fails must not be an unhandled rejection.
    saved.catch(() => undefined);
    onEach(outcome.ok);
  };
  let stopped: BeltError | null = null;
  try {
    const userData = store.state.orders[order.id]?.contact?.userData ?? null;
    const ask = { ...tag, ...order, tags: order.tags ?? {}, sshPublicKeys: deps.sshPublicKeys, userData };
    for await (const created of driver.create(ask, signal)) settle(created);
  } catch (error) {
    stopped = asBeltError(error, signal.aborted ? 'interrupted' : 'driver');
    // The earlier run of a resumed order may have requested its machines.
    if (error instanceof NothingOrdered && !order.resumed)
      for (const { name } of order.machines) if (!settled.has(name)) settle({ failed: name, error });
  }
  await store.flush();
  const why =
    stopped ?? new BeltError('driver', 'The driver returned no result for this machine', { hint: cmd`belt doctor` });
  return order.machines.map(({ name }) => settled.get(name) ?? failed(name, why));
}

/** A machine that was made or refused is no longer ordered; an order without names is over. */
function noteSettled(state: ClusterState, orderId: string, outcome: Outcome<Machine>): void {
  if (outcome.ok) record(state, outcome.value);
  const order = state.orders[orderId];
  if (order === undefined) return;
  // They come nearly in order: a list made anew for each of thousands would be their square.
  const at = order.machines.findIndex((machine) => machine.name === outcome.name);
  if (at !== -1) order.machines.splice(at, 1);
  if (order.machines.length === 0) delete state.orders[orderId];
}

interface Found {
  readonly found: ReadonlyMap<string, Machine>;
  /** Names of drivers that have told all that they have. */
  readonly swept: ReadonlySet<string>;
  /** Names that a driver has still to settle. */
  readonly unsettled: ReadonlySet<string>;
}

/**
 * Takes in what the clouds list. A recorded machine that none lists may run on in another account, and the record is
 * all that leads there: it goes when its removal was asked.
 */
function recordFound(state: ClusterState, { found, swept, unsettled }: Found, now: number): void {
  for (const [name, { driver }] of Object.entries(state.removals))
    if (swept.has(driver) && !found.has(name)) forget(state, name);
  for (const machine of found.values()) {
    if (unsettled.has(machine.name) || nameProblem(machine.name) !== null) continue;
    record(state, machine);
    pinInjected(state, machine.tags['belt.order'] ?? '', machine.name, now);
  }
}

/** Orders keep the machines that are still to come; settled ones go, except those that are resumed. */
function clearOrders(
  state: ClusterState,
  { found, unsettled }: Pick<Found, 'found' | 'unsettled'>,
  resumed: ReadonlySet<string>,
  now: number,
): void {
  for (const order of Object.values(state.orders))
    order.machines = order.machines.filter(({ name }) => !found.has(name) || unsettled.has(name));
  for (const order of settledOrders(Object.values(state.orders), now))
    if (!resumed.has(order.id)) delete state.orders[order.id];
}
