/**
 * Seeded simulations of declared clusters with cloud lag, capacity limits, outages, node failures and manual changes.
 */
import { resume } from '../../../src/planning/groups/history.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { seededRandom } from '../steps/swarm-cases.ts';
import { type Bug, runRound, type Shared } from './controllers.ts';
import { Files } from './files.ts';
import { Model } from './model.ts';

const MINUTE = 60_000;
/** The controller's polling interval in ms, as in `belt keep`. */
const EVERY_MS = 30_000;

/** Returns the first difference from the declared state, or null. */
export function firstDifference(model: Model): string | null {
  for (const group of model.desired.groups) {
    const members = model.membersOf(group);
    if (members.length !== group.count) return `${group.name} has ${members.length} of ${group.count}`;
    const spread = new Map<string, number>();
    for (const name of members) {
      const machine = model.machine(name);
      const node = model.nodes.get(name);
      if (node === undefined || machine === undefined || !model.isHealthy(name)) return `${name} is not a healthy node`;
      if (group.outdated.has(name) || machine.mark !== group.mark || !group.regions.includes(machine.region))
        return `${name} is outdated`;
      if (node.voter !== (group.role === 'manager')) return `${name} has another role`;
      if (Object.entries(group.labels).some(([key, value]) => node.labels[key] !== value)) return `${name}: labels`;
      spread.set(machine.region, (spread.get(machine.region) ?? 0) + 1);
    }
    const layout = group.regions.map((region) => spread.get(region) ?? 0);
    if (group.layout !== null && String(layout) !== String(group.layout))
      return `${group.name} has the layout ${layout}`;
  }
  const stray = model.machines.find(
    ({ destroyedAt, name, id }) => destroyedAt === null && model.nodes.get(name)?.machine !== id,
  );
  return stray === undefined ? null : `${stray.name} exists but is not a node`;
}

/** Applies a random failure or manual change. No single event causes a loss of quorum. */
function changeManually({ model, pick }: Shared): void {
  const names = [...model.nodes.keys()];
  const name = names[pick(Math.max(1, names.length))] ?? '';
  const node = model.nodes.get(name);
  const machine = model.machine(name);
  const alive = model.voters.filter((one) => model.isHealthy(one)).length;
  const mayLose = node !== undefined && (!node.voter || alive - 1 >= Math.trunc(model.voters.length / 2 + 1));
  const kind = pick(10);
  if (kind <= 1 && mayLose && machine?.power === true) Object.assign(machine, { power: false, changedAt: model.now });
  if (kind === 2 && mayLose) model.destroy(name);
  // Some machines recover on their own.
  if (kind >= 3)
    for (const one of model.machines)
      if (!(one.power && one.engine) && pick(3) === 0)
        Object.assign(one, { power: true, engine: true, changedAt: model.now });
  if (kind === 4) model.unreachableUntil.set(['a', 'b', 'c'][pick(3)] ?? '', model.now + (1 + pick(20)) * MINUTE);
  if (kind === 5) model.fullUntil.set(['a', 'b', 'c'][pick(3)] ?? '', model.now + (1 + pick(40)) * MINUTE);
  if (kind === 6 && node !== undefined) node.labels = { v: 'mine' };
  if (
    kind === 7 &&
    node?.voter === true &&
    model.voters.length > 2 &&
    alive === model.voters.length &&
    name !== model.leader
  ) {
    node.voter = false;
    model.demotedAt = model.now;
  }
  // If an engine failed again immediately, no controller would have observed its recovery.
  if (kind === 8 && mayLose && machine?.engine === true && model.now - machine.changedAt > 5 * MINUTE)
    Object.assign(machine, { engine: false, changedAt: model.now });
  if (kind === 9 && machine !== undefined) machine.dataAt = machine.dataAt === null ? model.now : null;
}

interface Process {
  at: number;
  readonly run: Generator<number, unknown>;
}

function* controller(shared: Shared, controllerId: number): Generator<number, void> {
  for (;;) {
    const { idleMs } = yield* runRound(shared, controllerId, 'controller');
    yield Math.max(EVERY_MS, idleMs) + shared.pick(20_000);
  }
}

/** An operator resumes all paused groups. */
function resumeAll(shared: Shared): void {
  const { model } = shared;
  for (const { name, names } of model.desired.groups)
    if (shared.history.paused[name] !== undefined) {
      shared.history = resume(shared.history, name, names, model.now);
      shared.revision += 1;
      model.resumedAt.set(name, model.now);
      // Resuming resets the budget.
      model.healed.delete(name);
    }
}

/** Runs controllers in two folders, and injects faults into them and the cluster. */
class Simulation {
  readonly #shared: Shared;
  readonly #files: Files;
  readonly #controllers: Process[];
  #nextFaultAt: number;

  constructor(shared: Shared, files: Files) {
    this.#files = files;
    const { model, pick } = shared;
    this.#shared = shared;
    this.#controllers = [
      { at: model.now, run: controller(shared, 0) },
      { at: model.now + 7_000, run: controller(shared, 1) },
    ];
    this.#nextFaultAt = model.now + pick(5 * MINUTE);
  }

  /** Runs for `ms`. Without faults, stops early once the controllers have nothing to do. */
  runFor(ms: number, injectsFaults: boolean): void {
    const { model } = this.#shared;
    const end = model.now + ms;
    if (!injectsFaults) this.#wake();
    while (model.now < end && model.violations.length === 0) {
      const next = this.#controllers.reduce((first, one) => (one.at < first.at ? one : first));
      if (!injectsFaults && next.at === Infinity) return;
      if (injectsFaults && this.#nextFaultAt <= next.at) {
        if (this.#nextFaultAt >= end) return;
        this.#injectFault();
        continue;
      }
      model.now = Math.max(model.now, next.at);
      next.at = model.now + ((next.run.next().value as number | undefined) ?? 0);
    }
  }

  #injectFault(): void {
    const shared = this.#shared;
    const { model, pick } = shared;
    model.now = Math.max(model.now, this.#nextFaultAt);
    this.#nextFaultAt = model.now + MINUTE + pick(12 * MINUTE);
    const what = pick(10);
    // An operator needs the lease to apply another file.
    if (what === 0 && shared.lease === null) model.desired = this.#files.next(pick);
    else if (what === 2) resumeAll(shared);
    else if (what === 1) {
      // A controller either stalls for a while, or crashes and is restarted later.
      const at = pick(2);
      const old = this.#controllers[at];
      if (old !== undefined && pick(2) === 0) old.at = model.now + pick(10 * MINUTE);
      else this.#controllers[at] = { at: model.now + pick(5 * MINUTE), run: controller(shared, at) };
    } else changeManually(shared);
    this.#wake();
  }

  /** Wakes the idle controllers. */
  #wake(): void {
    const { model, pick } = this.#shared;
    for (const one of this.#controllers) if (one.at === Infinity) one.at = model.now + pick(80_000);
  }
}

/** An operator applies the file until the cluster converges. Returns the failure, or null. */
function settle(shared: Shared): string | null {
  const { model } = shared;
  for (let round = 0; round < 600 && model.violations.length === 0; round += 1) {
    const run = runRound(shared, 2, 'operator');
    for (;;) {
      const { done, value } = run.next();
      if (done === true) {
        if (value.isDone) return firstDifference(model);
        // The operator resumes paused groups, accepts data loss and retries failures.
        model.isForced = value.idleMs === Infinity;
        if (model.isForced) {
          resumeAll(shared);
          shared.history = { ...NO_HISTORY, orders: shared.history.orders, resumed: shared.history.resumed };
        }
        model.now += Math.min(MINUTE, Math.max(10_000, value.idleMs));
        break;
      }
      model.now += value;
    }
    model.healed.clear();
  }
  return model.violations[0] ?? `no convergence: ${firstDifference(model)}`;
}

/** Maximum time for controllers to repair damage within their limits, in ms. Budgets refill hourly. */
const REPAIR_MS = 240 * MINUTE;

/** Once faults stop, everything must be repaired in time, unless a group is paused again. */
function converge(shared: Shared, simulation: Simulation): string | null {
  const { model } = shared;
  model.unreachableUntil.clear();
  model.fullUntil.clear();
  for (const machine of model.machines) machine.dataAt = null;
  resumeAll(shared);
  simulation.runFor(REPAIR_MS, false);
  const difference = firstDifference(model);
  return difference === null || Object.keys(shared.history.paused).length > 0
    ? null
    : `not repaired by the controllers: ${difference}`;
}

/**
 * Simulates a few hours for a seed: first with faults, then without, and finally an operator applies the file. Returns
 * the failure, or null.
 */
export function simulate(seed: number, bug: Bug = {}): string | null {
  const pick = seededRandom(seed);
  const files = new Files();
  const model = new Model(files.next(pick));
  const shared: Shared = {
    model,
    pick,
    bug,
    history: NO_HISTORY,
    revision: 0,
    lease: null,
    ordered: [new Map(), new Map(), new Map()],
  };
  const first = settle(shared);
  if (first !== null) return `initial apply: ${first}`;
  const simulation = new Simulation(shared, files);
  simulation.runFor(100 * MINUTE, true);
  if (model.violations[0] !== undefined) return model.violations[0];
  const converged = converge(shared, simulation);
  if (converged !== null || model.violations[0] !== undefined) return model.violations[0] ?? converged;
  for (const machine of model.machines)
    if (!machine.power && machine.destroyedAt === null && pick(2) === 0)
      Object.assign(machine, { power: true, changedAt: model.now });
  const last = settle(shared);
  return last === null ? null : `final apply: ${last}`;
}
