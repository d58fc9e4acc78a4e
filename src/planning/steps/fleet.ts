/** The planners' view of the nodes, and the steps that add and remove managers. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import type { ManagersBefore } from './check.ts';
import { noQuorum, quorumOf } from '../topology/quorum.ts';
import { type Act, type Step, StepList } from './step.ts';

export interface FleetMember {
  readonly name: string;
  readonly datacenter: string;
  /** Its agent is reachable and, if it has an engine, so is Docker. */
  readonly alive: boolean;
  /** Docker reaches its engine, so it requires a drain even if its agent is down. */
  readonly runsTasks?: boolean | undefined;
  /** For a worker, the services whose tasks Swarm would evict if the worker were promoted. */
  readonly evicts?: readonly string[] | undefined;
}

export interface Fleet {
  /** Voting managers. */
  readonly managers: readonly FleetMember[];
  readonly leader: string | null;
  readonly workers: readonly FleetMember[];
  /** Whether a worker may be chosen for promotion although that evicts tasks, if there is no other. */
  readonly mayEvict?: boolean;
}

/** Whether a role change is temporary. */
type RoleDuration = Pick<Step, 'forAWhile'>;

/** Builds a list of steps, and tracks the managers and spare workers after each. */
export class ManagerPlanner {
  readonly list: StepList;
  managers: readonly FleetMember[];
  leader: string | null;
  #spare: readonly FleetMember[];
  readonly #mayEvict: boolean;

  /** The `leaving` nodes are never promoted. Throws `no_quorum` if the managers have none. */
  constructor({ managers, workers, leader, mayEvict = false }: Fleet, leaving: readonly string[] = []) {
    this.managers = managers;
    this.leader = leader;
    this.#mayEvict = mayEvict;
    this.#spare = workers.filter(({ name, alive }) => alive && !leaving.includes(name));
    const alive = this.alive;
    if (alive < quorumOf(managers.length))
      throw new BeltError('no_quorum', noQuorum(alive, managers.length), { hint: cmd`belt swarm status` });
    const before = managersIn({ managers, workers, leader });
    this.list = new StepList(before.managers, before.reachable);
  }

  get alive(): number {
    return this.managers.filter((one) => one.alive).length;
  }

  /** The best worker to replace a manager: one in its datacenter, or else in the one with the fewest managers. */
  spareFor(datacenter: string): FleetMember | null {
    const count = (one: FleetMember): number =>
      one.datacenter === datacenter ? -1 : this.managers.filter((other) => other.datacenter === one.datacenter).length;
    const evictionCount = ({ evicts = [] }: FleetMember): number => evicts.length;
    const eligible = this.#spare.filter((one) => this.#mayEvict || evictionCount(one) === 0);
    return eligible.toSorted((a, b) => evictionCount(a) - evictionCount(b) || count(a) - count(b))[0] ?? null;
  }

  /** Explains why {@link spareFor} passed over workers, to end an error message with; empty if it did not. */
  get evictionNote(): string {
    const [first] = this.#spare;
    if (first?.evicts === undefined) return '';
    return `. Promoting any worker would evict tasks with a node.role constraint (${first.evicts.join(', ')} on ${first.name}). Add a worker, or pass --allow-data-loss`;
  }

  /** Whether the other managers have a quorum without this one. */
  canSpare({ name }: FleetMember): boolean {
    const others = this.managers.filter((one) => one.name !== name);
    return others.length > 0 && others.filter(({ alive }) => alive).length >= quorumOf(others.length);
  }

  /** Throws `refused` if the other managers have no quorum without this one. */
  requireQuorumWithout(old: FleetMember): void {
    if (this.canSpare(old)) return;
    const others = this.managers.filter(({ name }) => name !== old.name);
    const alive = others.filter((one) => one.alive).length;
    const why =
      others.length === 0
        ? `${old.name} is the only manager`
        : `Removing ${old.name} would lose quorum: ${noQuorum(alive, others.length)}`;
    throw new BeltError('refused', why, { machine: old.name, hint: cmd`belt swarm status` });
  }

  /** Makes a worker that has rejoined available for promotion. */
  addSpare(member: FleetMember): void {
    if (!this.#spare.some(({ name }) => name === member.name))
      this.#spare = [...this.#spare, { ...member, alive: true }];
  }

  promote(member: FleetMember, why: string, duration: RoleDuration = {}): void {
    this.promoteAll([member], why, duration);
  }

  /** Promotes the members in one step. The leader still adds one voter at a time. */
  promoteAll(members: readonly FleetMember[], why: string, duration: RoleDuration = {}): void {
    const names = members.map(({ name }) => name);
    this.list.add('promote', names, why, { as: 'manager', ...duration, gains: names });
    this.managers = [...this.managers, ...members.map((member) => ({ ...member, alive: true }))];
    this.#spare = this.#spare.filter(({ name }) => !names.includes(name));
  }

  /** Removes a manager. The leader first transfers leadership, if possible to a manager that is not in `later`. */
  remove(
    action: Extract<Act, 'leave' | 'forget' | 'demote'>,
    { name }: FleetMember,
    why: string,
    later: readonly string[],
    duration: RoleDuration = {},
  ): void {
    if (name === this.leader) this.transferLeadership([name, ...later]);
    this.list.add(action, [name], why, { ...duration, loses: [name] });
    this.managers = this.managers.filter((one) => one.name !== name);
  }

  /** Transfers leadership to a reachable manager, preferably one that is not in `names`. */
  transferLeadership(names: readonly string[]): void {
    const others = this.managers.filter(({ name, alive }) => alive && name !== this.leader);
    const next = others.find(({ name }) => !names.includes(name)) ?? others[0];
    if (next === undefined) return;
    this.list.add('lead', [next.name], `${this.leader} transfers leadership first`);
    this.leader = next.name;
  }
}

/** Sorts managers for removal: dead ones, then followers, then the leader. */
export function removalOrder(
  { managers, leader }: Pick<Fleet, 'managers' | 'leader'>,
  names: readonly string[],
): FleetMember[] {
  const rank = ({ name, alive }: FleetMember): number => (!alive ? 0 : name === leader ? 2 : 1);
  return managers.filter(({ name }) => names.includes(name)).toSorted((a, b) => rank(a) - rank(b));
}

/** The managers of a fleet, as a plan is checked against them. */
export function managersIn({ managers, leader }: Fleet): ManagersBefore {
  const reachable = managers.flatMap(({ name, alive }) => (alive ? [name] : []));
  return { managers: managers.map(({ name }) => name), reachable, leader };
}
