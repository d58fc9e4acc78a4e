/**
 * A model of a cloud and a swarm, small enough to simulate a day almost instantly. It defines each step's effects and
 * invariants, and is independent of the round planner.
 */
import type { Group } from '../../../src/planning/groups/group.ts';
import type { DesiredState } from '../../../src/planning/groups/observed-state.ts';
import type { Act } from '../../../src/planning/steps/step.ts';

export interface CloudMachine {
  readonly id: number;
  readonly name: string;
  readonly region: string;
  readonly mark: string;
  readonly createdAt: number;
  /** The time when the machine finishes booting, if it has power. */
  readonly upAt: number;
  power: boolean;
  /** Its engine is in Docker's swarm. */
  engine: boolean;
  /** The time of the last change to `power` or `engine`. */
  changedAt: number;
  destroyedAt: number | null;
  /** The time since which the machine holds the only copy of a service's data, or null. */
  dataAt: number | null;
}

export interface SwarmNode {
  readonly name: string;
  readonly machine: number;
  readonly joinedAt: number;
  voter: boolean;
  drained: boolean;
  labels: Record<string, string>;
}

/** Who runs a step. A controller is unattended, and its replacements count against the budget. */
export type Actor = 'controller' | 'operator';

/** The window in which a recovery may race with an earlier decision, in ms. */
const RACE_MS = 120_000;
const majority = (voters: number): number => Math.trunc(voters / 2 + 1);

export class Model {
  now = 0;
  desired: DesiredState;
  leader: string | null = null;
  leaderSince = 0;
  /** Indexed by ID, in creation order. */
  readonly machines: CloudMachine[] = [];
  readonly #byName = new Map<string, CloudMachine[]>();
  readonly nodes = new Map<string, SwarmNode>();
  /** Regions that are unreachable or out of capacity, with the end time. */
  readonly unreachableUntil = new Map<string, number>();
  readonly fullUntil = new Map<string, number>();
  readonly healed = new Map<string, number[]>();
  /** Removed nodes whose machines are destroyed next. */
  readonly #released = new Set<string>();
  /** Invariant violations, one message each. */
  readonly violations: string[] = [];
  created = 0;
  /** When an operator last resumed each group. */
  readonly resumedAt = new Map<string, number>();
  /** The operator accepts losing the only copy of data. */
  isForced = false;
  /** When an operator last demoted a node by hand. */
  demotedAt = Number.NEGATIVE_INFINITY;

  constructor(desired: DesiredState) {
    this.desired = desired;
  }

  machine(name: string): CloudMachine | undefined {
    return this.machinesNamed(name).findLast(({ destroyedAt }) => destroyedAt === null);
  }

  /** Returns all machines that ever had the name, oldest first. */
  machinesNamed(name: string): readonly CloudMachine[] {
    return this.#byName.get(name) ?? [];
  }

  isUp(name: string): boolean {
    const node = this.nodes.get(name);
    const machine = this.machines[node?.machine ?? -1];
    return machine?.destroyedAt === null && machine.power && machine.upAt <= this.now;
  }

  /** Whether the node's agent responds and Docker reaches its engine. */
  isHealthy(name: string): boolean {
    return this.isUp(name) && this.machines[this.nodes.get(name)?.machine ?? -1]?.engine === true;
  }

  get voters(): string[] {
    return [...this.nodes.values()].filter(({ voter }) => voter).map(({ name }) => name);
  }

  get hasQuorum(): boolean {
    const { voters } = this;
    return voters.filter((name) => this.isHealthy(name)).length >= majority(voters.length);
  }

  /** Elects a new leader if the current one is gone. */
  elect(): void {
    if (this.leader !== null && this.voters.includes(this.leader) && this.isUp(this.leader)) return;
    this.leader = this.hasQuorum ? (this.voters.find((name) => this.isUp(name)) ?? null) : null;
    this.leaderSince = this.now;
  }

  groupOf(name: string): Group | undefined {
    return this.desired.groups.find(({ names }) => names.includes(name));
  }

  /** Machines and nodes of the group. */
  membersOf({ names }: Group): string[] {
    return names.filter((name) => this.nodes.has(name) || this.machine(name) !== undefined);
  }

  fail(what: string): void {
    if (this.violations.length < 5) this.violations.push(`${Math.round(this.now / 1000)} s: ${what}`);
  }

  /** Creates a machine. Returns false if the region has no capacity. */
  create(name: string, region: string, mark: string, bootMs: number): boolean {
    const group = this.groupOf(name);
    if ((this.fullUntil.get(region) ?? 0) > this.now) return false;
    if (this.machine(name) !== undefined) this.fail(`${name} is created twice`);
    const [id, createdAt] = [this.machines.length, this.now];
    const state = { upAt: createdAt + bootMs, power: true, engine: true, changedAt: 0, destroyedAt: null };
    const machine = { id, name, region, mark, createdAt, dataAt: null, ...state };
    this.#checkLimits(name);
    this.machines.push(machine);
    this.#byName.set(name, [...this.machinesNamed(name), machine]);
    this.created += 1;
    if (group === undefined) this.fail(`${name} belongs to no group`);
    else if (this.#counted(group) > group.count + Math.max(1, group.update.surge))
      this.fail(`${group.name} has ${this.#counted(group)} machines for ${group.count}`);
    return true;
  }

  /** Unhealthy machines that were replaced and stay for their data. */
  retained: ReadonlySet<string> = new Set();

  #counted(group: Group): number {
    return this.membersOf(group).filter((name) => !this.retained.has(name)).length;
  }

  #allowsMore({ pricePerHour }: Group): boolean {
    const price = this.desired.groups.reduce(
      (sum, one) => sum + one.count * (one.pricePerHour ?? 0),
      pricePerHour ?? 0,
    );
    return price <= (this.desired.priceMax ?? Infinity);
  }

  #checkLimits(name: string): void {
    const { machinesMax, priceMax, groups } = this.desired;
    const existing = groups.reduce((sum, group) => sum + this.#counted(group), 0);
    const price = groups.reduce((sum, group) => sum + this.membersOf(group).length * (group.pricePerHour ?? 0), 0);
    if (existing >= machinesMax)
      this.fail(`${name} is created although ${existing} of ${machinesMax} allowed machines exist`);
    if (priceMax !== null && price + (this.groupOf(name)?.pricePerHour ?? 0) > priceMax)
      this.fail(`${name} is created although ${price} of ${priceMax} per hour is spent`);
  }

  destroy(name: string): void {
    const machine = this.machine(name);
    if (machine === undefined) return;
    machine.destroyedAt = this.now;
  }

  /** Applies one step to one node or machine. Returns false if the step fails. */
  perform(action: Act, name: string, as: 'manager' | 'worker' | undefined, actor: Actor): boolean {
    const node = this.nodes.get(name);
    if (action === 'init' || action === 'join') return this.#join(name, action === 'init' || as === 'manager');
    if (action === 'destroy') {
      this.#checkData(name);
      if (node !== undefined) this.fail(`${name} is destroyed while it is a node`);
      else if (this.machine(name) !== undefined && !this.#released.delete(name)) this.#checkRemoval(name, actor);
      this.destroy(name);
      return true;
    }
    if (node === undefined) return true;
    if (!this.hasQuorum) return false;
    if (action === 'label') {
      const group = this.groupOf(name);
      node.labels = { ...node.labels, ...group?.labels };
      for (const key of group?.unlabels ?? []) delete node.labels[key];
    } else if (action === 'drain') node.drained = true;
    else if (action === 'lead') {
      if (!node.voter && this.now - this.demotedAt > RACE_MS) this.fail(`${name} becomes leader but is not a manager`);
      if (!node.voter || !this.isUp(name)) return false;
      this.leader = name;
      this.leaderSince = this.now;
    } else if (action === 'promote') return this.#promote(node);
    else return this.#removeNode(action, node, actor);
    return true;
  }

  #join(name: string, voter: boolean): boolean {
    const machine = this.machine(name);
    if (machine === undefined || !machine.power || machine.upAt > this.now) return false;
    if (this.nodes.has(name)) return true;
    if (this.voters.length > 0 && !this.hasQuorum) return false;
    const state = { voter, drained: false, labels: {} };
    const node = { name, machine: machine.id, joinedAt: this.now, ...state };
    this.nodes.set(name, node);
    this.elect();
    return true;
  }

  #promote(node: SwarmNode): boolean {
    if (!this.isHealthy(node.name)) return false;
    const { voters } = this;
    const wanted = this.desired.groups.find(({ role }) => role === 'manager')?.count ?? 0;
    const dead = voters.find((name) => !this.isHealthy(name) && this.#downMs(name) > RACE_MS);
    if (!node.voter && dead !== undefined && voters.length >= wanted)
      this.fail(`${node.name} is promoted before dead manager ${dead} is removed`);
    node.voter = true;
    return true;
  }

  #downMs(name: string): number {
    const machine = this.machines[this.nodes.get(name)?.machine ?? -1];
    return this.now - (machine?.destroyedAt ?? machine?.changedAt ?? 0);
  }

  #removeNode(action: Act, node: SwarmNode, actor: Actor): boolean {
    const { name } = node;
    const isUp = this.isHealthy(name);
    if (action === 'leave' && !this.isUp(name) && this.#downMs(name) < RACE_MS) return false;
    if (action === 'leave' && !node.drained) this.fail(`${name} leaves without a drain`);
    if (action === 'forget' && isUp && this.#downMs(name) > RACE_MS)
      this.fail(`${name} is force-removed while healthy`);
    if (node.voter) {
      const left = this.voters.filter((one) => one !== name);
      if (left.filter((one) => this.isHealthy(one)).length < majority(left.length)) {
        // The agents refuse this step, so nothing is lost. The plan is still wrong, unless a manager just died.
        if (!this.voters.some((one) => !this.isHealthy(one) && this.#downMs(one) < RACE_MS))
          this.fail(`${action} ${name} would leave no quorum`);
        return false;
      }
      if (name === this.leader && isUp) this.fail(`${name} is removed while it is the leader`);
      const wanted = this.desired.groups.find(({ role }) => role === 'manager')?.count ?? 0;
      if (left.length < wanted - 1 && this.now - this.demotedAt > RACE_MS)
        this.fail(`${action} ${name} leaves ${left.length} of ${wanted} managers`);
    }
    if (action === 'demote') {
      node.voter = false;
      return true;
    }
    // A dead manager must leave the quorum. Its machine stays, with the data.
    if (!(action === 'forget' && node.voter && this.retained.has(name))) this.#checkData(name);
    this.#checkRemoval(name, actor);
    this.#released.add(name);
    this.nodes.delete(name);
    this.elect();
    return true;
  }

  #checkData(name: string): void {
    const since = this.machine(name)?.dataAt ?? null;
    if (since !== null && !this.isForced && this.now - since > RACE_MS)
      this.fail(`${name} is removed with the only copy of its data`);
  }

  /** Checks that removing a node or machine is justified. */
  #checkRemoval(name: string, actor: Actor): void {
    const group = this.groupOf(name);
    const machine = this.machine(name) ?? this.machinesNamed(name).at(-1);
    const node = this.nodes.get(name);
    if (group === undefined) {
      this.fail(`${name} is removed but belongs to no group`);
      return;
    }
    const members = this.membersOf(group);
    const places = group.layout?.[group.regions.indexOf(machine?.region ?? '')] ?? members.length;
    const inRegion = members.filter((one) => this.machine(one)?.region === machine?.region).length;
    const isOld =
      machine !== undefined &&
      (group.outdated.has(name) ||
        machine.mark !== group.mark ||
        !group.regions.includes(machine.region) ||
        inRegion > places);
    const isOversized = members.length > group.count;
    const isUnhealthy = node === undefined ? this.now - (machine?.createdAt ?? 0) > RACE_MS : !this.isHealthy(name);
    if (isOversized || isOld) {
      if (
        isOld &&
        !isOversized &&
        node !== undefined &&
        group.role === 'worker' &&
        group.update.surge > 0 &&
        !isUnhealthy
      )
        if (group.names.length > members.length && this.#allowsMore(group) && this.#downMs(name) > RACE_MS)
          // A machine that just recovered is exempt, because the decision came earlier.
          this.fail(`${name} is removed before its replacement exists`);
      const unsettled = members.find((one) => {
        const other = this.nodes.get(one);
        const fresh = this.machine(one)?.mark === group.mark && other !== undefined;
        return isOld && fresh && this.now - other.joinedAt < group.update.healthyForMs / 2;
      });
      if (
        unsettled !== undefined &&
        node !== undefined &&
        !isUnhealthy &&
        members.length <= group.count + Math.max(1, group.update.surge)
      )
        this.fail(`${name} is removed before ${unsettled} has been healthy long enough`);
      return;
    }
    if (!isUnhealthy && (node === undefined || this.#downMs(name) > RACE_MS)) {
      this.fail(`${name} is removed for no reason`);
      return;
    }
    if (actor === 'operator') return;
    // Exempt a deleted machine, which is replaced immediately, and one that recovered after the decision.
    const isUnhealthyMember = node !== undefined && this.machine(name) !== undefined && isUnhealthy;
    if (isUnhealthyMember && this.#downMs(name) < group.heal.afterMs - RACE_MS / 2)
      this.fail(`${name} is replaced after ${this.#downMs(name) / 1000} s`);
    const times = [...(this.healed.get(group.name) ?? []), this.now].filter(
      // A replacement is recorded at the start of its round.
      (at) => this.now - at < group.heal.windowMs - RACE_MS,
    );
    this.healed.set(group.name, times);
    if (times.length > group.heal.maxReplacements)
      this.fail(`${group.name}: ${times.length} machines replaced, over its budget`);
    const isNewFailure = (one: string): boolean =>
      this.now - this.#downMs(one) > (this.resumedAt.get(group.name) ?? -1);
    const unhealthy = members.filter(
      (one) =>
        this.nodes.has(one) &&
        !this.retained.has(one) &&
        !this.isHealthy(one) &&
        this.#downMs(one) > RACE_MS &&
        isNewFailure(one),
    );
    if (group.role === 'worker' && unhealthy.length > Math.max(1, group.heal.maxUnhealthy))
      this.fail(`${name} is replaced while ${unhealthy.length} of ${group.count} are unhealthy`);
  }
}
