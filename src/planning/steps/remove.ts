/** Plans the removal or replacement of nodes in a running swarm. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { ManagerPlanner, type Fleet, removalOrder, type FleetMember } from './fleet.ts';
import type { Step } from './step.ts';

const LEAVE_REASON = 'the machine keeps running';
const UNREACHABLE_REASON = 'unreachable, so removed by force';

export interface Removal {
  readonly names: readonly string[];
  /** The workers to promote, or the number of managers to keep by promoting any workers. Null promotes none. */
  readonly promote: readonly string[] | number | null;
  /** Adds the steps that drain the reachable nodes. */
  readonly drain: (planner: ManagerPlanner) => void;
  /** Machines to destroy at the end. */
  readonly destroy: readonly string[];
}

/**
 * Plans `belt swarm remove`. A dead manager is removed before its successor is promoted, so that the quorum never
 * counts both. A reachable one is removed afterwards. Throws `refused`, `no_quorum`, and `usage` for a worker that
 * cannot be promoted.
 */
export function planRemoval(fleet: Fleet, { names, promote, drain, destroy }: Removal): Step[] {
  const planner = new ManagerPlanner(fleet, names);
  const leaving = removalOrder(fleet, names);
  const chosen = typeof promote === 'object' && promote !== null ? chosenWorkers(fleet, promote, names) : [];
  let missing =
    typeof promote === 'number' ? Math.max(0, promote - (fleet.managers.length - leaving.length)) : chosen.length;
  if (missing === 0) requireRemainingManager(fleet, leaving);
  const promoteSuccessor = (old: FleetMember | undefined): void => {
    if (missing === 0) return;
    missing -= 1;
    const next = chosen.shift() ?? planner.spareFor(old?.datacenter ?? '');
    if (next === null) throw noSpareError(planner, old);
    planner.promote(next, old === undefined ? 'replaces a missing manager' : `replaces ${old.name}`);
  };
  drain(planner);
  const workers = fleet.workers.map(({ name }) => name).filter((name) => names.includes(name));
  planner.list.add('leave', workers, LEAVE_REASON);
  for (const [at, manager] of leaving.entries()) {
    const later = leaving.slice(at + 1).map(({ name }) => name);
    if (manager.alive) promoteSuccessor(manager);
    planner.requireQuorumWithout(manager);
    if (manager.alive) planner.remove('leave', manager, LEAVE_REASON, later);
    else {
      planner.remove('forget', manager, UNREACHABLE_REASON, later);
      promoteSuccessor(manager);
    }
  }
  while (missing > 0) promoteSuccessor(undefined);
  return planner.list.add('destroy', destroy, 'deletes all data on the machine').steps;
}

/** Throws `refused` if all of several managers would be removed. */
function requireRemainingManager({ managers }: Fleet, leaving: readonly FleetMember[]): void {
  if (leaving.length < 2 || leaving.length < managers.length) return;
  const names = leaving.map(({ name }) => name).join(', ');
  throw new BeltError('refused', `Cannot remove all managers (${names}), because that would end the swarm`, {
    hint: cmd`belt swarm leave --help`,
  });
}

function chosenWorkers(
  { managers, workers }: Fleet,
  wanted: readonly string[],
  names: readonly string[],
): FleetMember[] {
  // An interrupted run may have promoted some of them already.
  const open = wanted.filter((name) => !managers.some((one) => one.name === name));
  return open.map((name) => {
    const worker = workers.find((one) => one.name === name);
    if (worker === undefined || names.includes(name))
      throw new BeltError('usage', `Cannot promote ${name}: it is not a worker, or is being removed`, {
        hint: cmd`belt swarm nodes`,
      });
    if (!worker.alive)
      throw new BeltError('unreachable', `Cannot promote ${name}: it is unreachable`, { machine: name });
    return worker;
  });
}

function noSpareError({ evictionNote }: ManagerPlanner, old: FleetMember | undefined): BeltError {
  const suffix = old === undefined ? '' : ` to replace ${old.name}`;
  return new BeltError('refused', `No worker is available for promotion${suffix}${evictionNote}`, {
    machine: old?.name,
    hint: cmd`belt swarm nodes`,
  });
}

export interface Replacement {
  /** Null if an interrupted run has already removed it. */
  readonly old: FleetMember | null;
  /** Whether the old node was a manager. */
  readonly manages: boolean;
  readonly next: FleetMember;
  /** Whether `next` has to join first. */
  readonly joins: boolean;
  /** Adds the steps that drain the old node. */
  readonly drain: (planner: ManagerPlanner) => void;
}

/** Throws `usage` if one of the successors is already a manager, which would leave one manager fewer. */
export function requireWorkers({ managers }: Fleet, names: readonly string[]): void {
  const one = managers.find(({ name }) => names.includes(name));
  if (one === undefined) return;
  throw new BeltError('usage', `${one.name} is already a manager, so it cannot replace another`, {
    hint: cmd`belt swarm nodes`,
  });
}

/** The best worker to replace a manager. Throws `refused` if there is none. */
export function successorOf(fleet: Fleet, old: FleetMember): FleetMember {
  const planner = new ManagerPlanner(fleet, [old.name]);
  const next = planner.spareFor(old.datacenter);
  if (next === null) throw noSpareError(planner, old);
  return next;
}

/**
 * Plans `belt swarm replace OLD [NEW]`. The new node joins as a worker. A dead manager is removed before the new node
 * is promoted, and a reachable one afterwards. If both names are the same, the machine is reset and rejoins.
 */
export function planReplacement(fleet: Fleet, replacement: Replacement): Step[] {
  const { old, manages, next, joins, drain } = replacement;
  const planner = new ManagerPlanner(fleet, old === null ? [] : [old.name]);
  if (old !== null && next.name === old.name) return planInPlace(planner, old, manages, drain);
  if (joins)
    planner.list
      .add('bootstrap', [next.name], 'install the agent, engine and certificates if missing')
      .add('join', [next.name], 'joins as the replacement', { as: 'worker' });
  planner.list.add('label', [next.name], "copy the old node's labels and availability");
  const promote = (): void => {
    if (manages && !planner.managers.some(({ name }) => name === next.name))
      planner.promote(next, 'replaces the old manager');
  };
  if (old === null) {
    promote();
    return planner.list.steps;
  }
  if (old.alive) promote();
  if (old.alive || old.runsTasks) drain(planner);
  const [action, why] = old.alive ? (['leave', LEAVE_REASON] as const) : (['forget', UNREACHABLE_REASON] as const);
  if (planner.managers.some(({ name }) => name === old.name)) {
    planner.requireQuorumWithout(old);
    planner.remove(action, old, why, []);
  } else planner.list.add(action, [old.name], why);
  promote();
  return planner.list.steps;
}

function planInPlace(
  planner: ManagerPlanner,
  old: FleetMember,
  manages: boolean,
  drain: (planner: ManagerPlanner) => void,
): Step[] {
  if (old.alive || old.runsTasks) drain(planner);
  if (manages) {
    planner.requireQuorumWithout(old);
    planner.remove('leave', old, 'discard its swarm state', []);
  } else planner.list.add('leave', [old.name], 'discard its swarm state');
  planner.list
    .add('bootstrap', [old.name], 'set it up with a new key')
    .add('join', [old.name], 'the same machine rejoins', { as: 'worker' })
    .add('label', [old.name], 'restore its labels');
  if (manages) planner.promote({ ...old, alive: true }, 'restore its role');
  return planner.list.steps;
}
