/** Random swarms and commands. Each plan is checked, interrupted at every step, and completed by a rerun. */
import { isBeltError } from '../../../src/errors.ts';
import { checkSteps } from '../../../src/planning/steps/check.ts';
import type { ManagerPlanner, Fleet, FleetMember } from '../../../src/planning/steps/fleet.ts';
import { planRemoval, planReplacement } from '../../../src/planning/steps/remove.ts';
import { planRoll } from '../../../src/planning/steps/roll.ts';
import type { Step } from '../../../src/planning/steps/step.ts';
import { copy, managersOf, type Model, type Node, applyStep } from './swarm-model.ts';

/** A command, and the state that its first run recorded. */
export type Command =
  | { readonly verb: 'remove'; readonly names: readonly string[]; readonly promote: boolean; readonly managers: number }
  | { readonly verb: 'replace'; readonly old: string; readonly next: string; readonly manages: boolean }
  | {
      readonly verb: 'roll';
      /** `upgrade` and `downgrade` change the engine. `image` recreates each machine. */
      readonly mode: 'upgrade' | 'downgrade' | 'image';
      readonly names: readonly string[];
      readonly parallel: number;
      readonly originalManagers: readonly string[];
    };

export interface Case {
  readonly model: Model;
  readonly command: Command;
}

/** A xorshift generator, so that a seed produces the same cases on every machine. */
export function seededRandom(seed: number): (below: number) => number {
  let state = (seed * 2_654_435_761 + 1) >>> 0 || 1;
  return (below) => {
    state ^= state << 13;
    state >>>= 0;
    state ^= state >>> 17;
    state ^= state << 5;
    state >>>= 0;
    return state % below;
  };
}

/** Up to 9 managers over up to 5 datacenters, dead ones among them, and up to 5 workers and 2 bare machines. */
export function randomCase(seed: number): Case {
  const pick = seededRandom(seed);
  const [count, datacenters, workers] = [1 + pick(9), 1 + pick(5), pick(6)];
  const node = (name: string, role: Node['role'], at: number, up: boolean): Node => {
    const place = { name, datacenter: `dc${at % datacenters}` };
    return { ...place, role, up, drained: false, upgraded: false, machine: 'old' };
  };
  let dead = pick(Math.floor((count - 1) / 2) + 1);
  const nodes: Node[] = [];
  for (let at = 0; at < count; at += 1) {
    const dies = dead > 0 && pick(count - at) < dead;
    if (dies) dead -= 1;
    nodes.push(node(`m${at}`, 'manager', at, !dies));
  }
  for (let at = 0; at < workers; at += 1) nodes.push(node(`w${at}`, 'worker', pick(5), pick(6) > 0));
  for (let at = 0; at < 2; at += 1) nodes.push(node(`n${at}`, 'machine', pick(5), true));
  const up = nodes.filter((one) => one.role === 'manager' && one.up);
  const start = { nodes: new Map(nodes.map((one) => [one.name, one])), leader: up[pick(up.length)]?.name ?? '' };
  const command = randomCommand({ ...start, isDowngrade: false }, pick);
  return { model: { ...start, isDowngrade: command.verb === 'roll' && command.mode === 'downgrade' }, command };
}

function randomCommand(model: Model, pick: (below: number) => number): Command {
  const members = [...model.nodes.values()].filter(({ role }) => role !== 'machine');
  const some = members.filter(() => pick(3) === 0).map(({ name }) => name);
  const [first] = members.toSorted(() => pick(3) - 1);
  const names = some.length > 0 ? some : [first?.name ?? ''];
  const originalManagers = managersOf(model).map(({ name }) => name);
  const kind = pick(3);
  if (kind === 0) return { verb: 'remove', names, promote: pick(3) > 0, managers: originalManagers.length };
  if (kind === 1) {
    const old = names[0] ?? '';
    const manages = originalManagers.includes(old);
    const spare = members.find(({ role, up, name }) => role === 'worker' && up && name !== old)?.name ?? 'n0';
    return { verb: 'replace', old, next: [`n${pick(2)}`, old, spare][pick(3)] ?? old, manages };
  }
  const running = names.filter((name) => model.nodes.get(name)?.up);
  const mode = (['upgrade', 'downgrade', 'image'] as const)[pick(3)] ?? 'upgrade';
  return { verb: 'roll', mode, names: running, parallel: 1 + pick(3), originalManagers };
}

export function fleetOf(model: Model): Fleet {
  const all = [...model.nodes.values()];
  const of = (wanted: Node['role']): FleetMember[] =>
    all.filter(({ role }) => role === wanted).map(({ name, datacenter, up }) => ({ name, datacenter, alive: up }));
  return { managers: of('manager'), workers: of('worker'), leader: model.leader };
}

/** Calls the planner as the operations do. Returns the steps, or the reason for a refusal. */
function planFor(model: Model, command: Command): readonly Step[] | string {
  const fleet = fleetOf(model);
  const members = [...fleet.managers, ...fleet.workers];
  const isMember = (name: string): boolean => members.some((one) => one.name === name);
  const drain = (names: readonly string[]) => (planner: ManagerPlanner) => {
    const running = names.filter((name) => isMember(name) && model.nodes.get(name)?.up);
    for (const name of running) planner.list.add('drain', [name], 'its tasks move to other nodes');
  };
  try {
    if (command.verb === 'remove') {
      const { names, promote, managers } = command;
      return planRemoval(fleet, {
        names: names.filter(isMember),
        promote: promote ? managers : null,
        drain: drain(names),
        destroy: [],
      });
    }
    if (command.verb === 'replace') {
      const { old: name, next: other, manages } = command;
      const machine = model.nodes.get(other);
      if (machine === undefined) return 'no machine';
      const next = { ...machine, alive: machine.up };
      const old = members.find((one) => one.name === name) ?? null;
      return planReplacement(fleet, { old, manages, next, joins: machine.role === 'machine', drain: drain([name]) });
    }
    return planRollFor(model, fleet, command);
  } catch (error) {
    if (isBeltError(error)) return error.message;
    throw error;
  }
}

function planRollFor(model: Model, fleet: Fleet, command: Extract<Command, { verb: 'roll' }>): readonly Step[] {
  const { mode, parallel, originalManagers } = command;
  const nodes = command.names.flatMap((name) => model.nodes.get(name) ?? []);
  const isDemoted = ({ name, role }: Node): boolean => originalManagers.includes(name) && role === 'worker';
  const isAbsent = (one: Node): boolean =>
    mode === 'image'
      ? one.role === 'machine' || (one.upgraded && isDemoted(one))
      : mode === 'downgrade' && isDemoted(one);
  const present = nodes.filter((one) => !isAbsent(one));
  const namesOf = (subset: readonly Node[]): string[] => subset.map(({ name }) => name);
  return planRoll(fleet, {
    names: namesOf(present.filter(({ upgraded }) => !upgraded)),
    idle: namesOf(present.filter(({ upgraded, drained }) => upgraded && drained)),
    act: mode === 'image' ? 'create' : 'upgrade',
    why: 'newer',
    parallel,
    drains: true,
    force: false,
    standIns: namesOf(managersOf(model)).filter((name) => !originalManagers.includes(name)),
    demoteFirst: mode === 'downgrade' ? originalManagers : [],
    absent: nodes.filter(isAbsent).map(({ name, datacenter, up, role, machine, upgraded }) => ({
      name,
      datacenter,
      alive: up,
      manages: originalManagers.includes(name),
      isNode: role !== 'machine',
      machine,
      isDue: mode === 'downgrade' && !upgraded,
    })),
  });
}

/** Counts the requested plans. */
export const counters = { plans: 0 };

/** Returns the steps, or null if the planner refuses. */
export function planOf(model: Model, command: Command): readonly Step[] | null {
  counters.plans += 1;
  const steps = planFor(model, command);
  return typeof steps === 'string' ? null : steps;
}

/** Returns the reason for the planner's refusal, or null. */
export function refusalReason({ model, command }: Case): string | null {
  const steps = planFor(model, command);
  return typeof steps === 'string' ? steps : null;
}

/** Returns how the final state differs from the requested one, or null. */
export function finalStateMismatch(before: Model, after: Model, command: Command): string | null {
  const managers = managersOf(after).map(({ name }) => name);
  const count = managersOf(before).length;
  if (command.verb === 'remove') {
    const left = command.names.filter((name) => after.nodes.get(name)?.role !== 'machine');
    const wanted = command.promote ? count : count - command.names.filter((name) => isManager(before, name)).length;
    if (left.length > 0) return `${left.join(' ')} did not leave`;
    return managers.length === wanted ? null : `${managers.length} managers, not ${wanted}`;
  }
  if (command.verb === 'replace') {
    const { old, next, manages } = command;
    if (old !== next && after.nodes.get(old)?.role !== 'machine') return `${old} did not leave`;
    if (after.nodes.get(next)?.role !== (manages ? 'manager' : 'worker')) return `${next} did not take over the role`;
    return managers.length === count ? null : `${managers.length} managers, not ${count}`;
  }
  const open = command.names.filter((name) => !after.nodes.get(name)?.upgraded || after.nodes.get(name)?.drained);
  if (open.length > 0) return `${open.join(' ')} not upgraded, or left drained`;
  const gone = command.names.filter((name) => after.nodes.get(name)?.role === 'machine');
  if (gone.length > 0) return `${gone.join(' ')} did not rejoin`;
  if (command.originalManagers.some((name) => !managers.includes(name)))
    return `${managers.join(' ')} are the managers`;
  // A temporary manager stays if quorum depends on it.
  const idle = managers.filter((name) => !command.originalManagers.includes(name) && canLose(after, name));
  return idle.length === 0 ? null : `${idle.join(' ')} are still managers`;
}

function canLose(model: Model, name: string): boolean {
  const others = managersOf(model).filter((one) => one.name !== name);
  return others.filter(({ up }) => up).length * 2 > others.length;
}

const isManager = (model: Model, name: string): boolean => model.nodes.get(name)?.role === 'manager';

/** Applies `steps`. Returns the first violation, or null. */
function run(model: Model, steps: readonly Step[]): string | null {
  for (const step of steps) {
    const violation = applyStep(model, step);
    if (violation !== null) return violation;
  }
  return null;
}

/** Reruns the command after an interruption. A refusal may be permitted if another failure has occurred. */
function resume(before: Model, left: Model, command: Command, mayRefuse: boolean): string | null {
  const now = copy(left);
  const again = planOf(now, command);
  if (again === null) return mayRefuse ? null : 'the rerun is refused';
  return run(now, again) ?? finalStateMismatch(before, now, command);
}

/** Kills one more manager if quorum survives that, and elects a new leader if necessary. */
function afterManagerLoss(model: Model): Model {
  const after = copy(model);
  const managers = managersOf(after);
  const running = managers.filter(({ up }) => up);
  const [victim, successor] = running;
  if (victim === undefined || successor === undefined || (running.length - 1) * 2 <= managers.length) return after;
  victim.up = false;
  if (after.leader === victim.name) after.leader = successor.name;
  return after;
}

export type Bug = (steps: readonly Step[], model: Model) => readonly Step[];

/**
 * Validates a case's plan with the checker, by applying it, and by interrupting it at every step and rerunning the
 * command. Returns the violation, null on success, or `refused` if there is no plan. `bug` corrupts the plan.
 */
export function checkCase({ model, command }: Case, bug: Bug = (steps) => steps): string | null {
  const plan = planOf(model, command);
  if (plan === null) return 'refused';
  const steps = bug(plan, model);
  const managers = managersOf(model);
  const names = (subset: readonly Node[]): string[] => subset.map(({ name }) => name);
  const initial = {
    managers: names(managers),
    reachable: names(managers.filter(({ up }) => up)),
    leader: model.leader,
  };
  const keepsManagerCount = command.verb !== 'remove' || command.promote;
  const [found] = checkSteps({ ...initial, ...(keepsManagerCount ? { wanted: managers.length } : {}) }, steps);
  if (found !== undefined) return `checker: ${found}`;
  const completed = copy(model);
  const violation = run(completed, steps) ?? finalStateMismatch(model, completed, command);
  if (violation !== null) return `model: ${violation}`;
  const left = copy(model);
  for (const [at, step] of steps.entries()) {
    for (const part of new Set([0, Math.floor(step.on.length / 2)])) {
      const interrupted = copy(left);
      if (part > 0) applyStep(interrupted, step, part);
      const failure =
        resume(model, interrupted, command, false) ??
        (part === 0 ? resume(model, afterManagerLoss(interrupted), command, true) : null);
      if (failure !== null) return `rerun after an interruption at step ${at + 1}: ${failure}`;
    }
    applyStep(left, step);
  }
  return null;
}
