/** Builds one round of reconciliation: the groups, their members, and the steps planned so far. Pure. */
import { describeOutage } from './outages.ts';
import { ManagerPlanner, type Fleet } from '../steps/fleet.ts';
import { type Step, StepList } from '../steps/step.ts';
import { expandRanges } from '../../range/expand.ts';
import { EVICTED_LABEL } from '../nodes/spot.ts';
import type { Group } from './group.ts';
import {
  type NodeHealth,
  type History,
  assessHealth,
  type RoundPolicy,
  type ObservedMember,
  type Wait,
  type DesiredState,
  type ObservedState,
} from './observed-state.ts';
import { isPlain, plainHealth } from './setup-state.ts';
import type { Amounts } from './prices.ts';
import { regionOf } from './regions.ts';
import { quotation } from '../../hint.ts';
import { canTakeWork, isAgentReady, isAgentUnknown } from '../nodes/liveness.ts';

/** The steps to run next, in order. The state is observed again afterwards. */
export interface Round {
  readonly steps: readonly Step[];
  /** Regions of the machines that are created, by name. */
  readonly places: Readonly<Record<string, string>>;
  /** What remains unfinished after the round. */
  readonly waits: readonly Wait[];
  /** The groups to pause, with the reason. */
  readonly pauses: Readonly<Record<string, string>>;
  /** The machines that are replaced automatically, by group. They count against its budget. */
  readonly heals: Readonly<Record<string, readonly string[]>>;
  /** The nodes that are drained for an engine upgrade. */
  readonly engineUpgrades?: readonly string[];
  /** Unhealthy machines that stay because they may hold data. They do not count as members of their group. */
  readonly retained?: readonly string[];
  /** Those of them that have data. The others stay because of a protection or an outage. */
  readonly withData?: readonly string[];
}

/** Machine states from worst to best. Machines that cannot recover are replaced first. */
const SEVERITY = ['gone', 'broken', 'off', 'there', 'coming', 'ordered', 'unknown'] as const;

/** Shows where `protected` is set. */
const UNPROTECT = 'belt cluster config';

export class RoundPlanner {
  readonly desired: DesiredState;
  readonly observed: ObservedState;
  readonly history: History;
  readonly rules: RoundPolicy;
  /** Null before the swarm exists. */
  readonly fleet: Fleet | null;
  /** The managers after the steps so far. Null before the swarm exists. */
  readonly managerPlanner: ManagerPlanner | null;
  readonly list: StepList;
  readonly places: Record<string, string> = {};
  /** The hourly price of the machines in `places`. */
  spending: Amounts = {};
  readonly waits: Wait[] = [];
  readonly pauses: Record<string, string> = {};
  readonly heals: Record<string, string[]> = {};
  readonly engineUpgrades: string[] = [];
  readonly retained: { readonly group: Group; readonly member: ObservedMember }[] = [];
  readonly #members = new Map<string, ObservedMember[]>();

  /** The voters of `observed` must have quorum, or be empty. */
  constructor(desired: DesiredState, observed: ObservedState, history: History, rules: RoundPolicy) {
    this.desired = desired;
    this.observed = observed;
    this.history = history;
    this.rules = rules;
    const { voters, reachable, leader, members } = observed;
    const member = (name: string) => ({
      name,
      datacenter: members.get(name)?.place ?? '',
      alive: reachable.includes(name),
    });
    const workers = [...members.values()].filter(({ name, node }) => node !== null && !voters.includes(name));
    this.fleet =
      voters.length === 0
        ? null
        : {
            managers: voters.map(member),
            leader,
            workers: workers.map(({ name, place, node }) => ({
              name,
              datacenter: place,
              alive: isAgentReady(node),
            })),
          };
    this.managerPlanner = this.fleet === null ? null : new ManagerPlanner(this.fleet);
    this.list = this.managerPlanner?.list ?? new StepList([], []);
    for (const group of desired.groups) {
      const found = group.names.length < members.size ? group.names : [...members.keys()].filter(belongsTo(group));
      this.#members.set(
        group.name,
        found.flatMap((name) => members.get(name) ?? []),
      );
    }
    for (const group of desired.groups)
      for (const observedMember of this.of(group))
        if (isAbandoned(group, observedMember)) this.#setAside(group, observedMember);
    const retained = new Set(expandRanges(history.retained));
    for (const group of retained.size === 0 ? [] : desired.groups)
      for (const observedMember of this.of(group))
        if (retained.has(observedMember.name) && isUnhealthy(observedMember) && this.#mustStay(observedMember))
          this.retain(group, observedMember);
    for (const outage of observed.outages ?? [])
      this.waits.push({ group: null, why: describeOutage(outage), forMs: null, next: 'belt doctor', isOutage: true });
    for (const { name } of desired.groups) {
      const pause = history.paused[name];
      if (pause !== undefined) this.#reportPause(name, pause.why);
    }
  }

  /** Groups that are not paused. */
  get groups(): Group[] {
    return this.desired.groups.filter(
      ({ name, role }) =>
        this.history.paused[name] === undefined &&
        this.pauses[name] === undefined &&
        (this.rules.grows?.includes(name) ?? true) &&
        (this.rules.replaces === undefined || role === 'manager'),
    );
  }

  get managers(): Group | undefined {
    return this.groups.find(({ role, count }) => role === 'manager' && count > 0);
  }

  /** The group's machines and nodes, in the order of its names. */
  of({ name }: Group): readonly ObservedMember[] {
    return this.#members.get(name) ?? [];
  }

  health(observedMember: ObservedMember, group: Group): NodeHealth {
    if (isPlain(group, observedMember)) return plainHealth(group, observedMember);
    return assessHealth(observedMember, group.heal.afterMs, this.history.troubles[observedMember.name]?.why ?? null);
  }

  isVoter({ name }: ObservedMember): boolean {
    return this.managerPlanner?.managers.some((one) => one.name === name) ?? false;
  }

  /** Whether the node is healthy and has been a member for the group's `healthy_for` period. */
  isSettled(observedMember: ObservedMember, group: Group): boolean {
    const isProven =
      isPlain(group, observedMember) || (observedMember.node?.memberMs ?? 0) >= group.update.healthyForMs;
    return this.health(observedMember, group).state === 'healthy' && isProven;
  }

  wait(group: string | null, why: string, forMs: number | null, next: string | null = null): void {
    this.waits.push({ group, why, forMs, next });
  }

  /** `command` replaces the machine without the wait. */
  waitForHealing(group: string, why: string, dueMs: number | null, command: string): void {
    this.waits.push({ group, why, forMs: dueMs, next: null, ...(dueMs !== null && { skipCommand: command }) });
  }

  waitForBoot(group: string, names: string): void {
    this.waits.push({ group, why: `waiting for ${names} to start`, forMs: 15_000, next: null, isBoot: true });
  }

  #reportPause(group: string, why: string): void {
    this.wait(group, `paused: ${quotation(why)}`, null, `belt group resume ${group}`);
  }

  pause({ name }: Group, why: string): void {
    this.pauses[name] = why;
    this.#reportPause(name, why);
  }

  /** Returns how many machines may be replaced automatically now. If none, records when the budget refills. */
  budget({ name, heal }: Group): number {
    const { now, attended } = this.rules;
    const recent = (this.history.heals[name] ?? []).filter((at) => now - at < heal.windowMs);
    const left = heal.maxReplacements - recent.length;
    if (left <= 0)
      this.wait(
        name,
        `replacement budget exhausted (${recent.length} machines replaced recently)`,
        recent.length === 0 || attended ? null : Math.max(1, heal.windowMs - (now - Math.min(...recent))),
        this.managerPlanner === null ? null : `belt group resume ${name}`,
      );
    return Math.max(0, left);
  }

  /** Charges automatic replacements to the group's budget. */
  spend({ name }: Pick<Group, 'name'>, names: readonly string[]): void {
    this.heals[name] ??= [];
    this.heals[name].push(...names);
  }

  /**
   * Drains and removes workers, and destroys their machines and those that are not nodes. Unless `force` is set, a
   * machine with the only copy of a service's data is kept and reported.
   */
  remove(group: Group, members: readonly ObservedMember[], why: string): void {
    const destroyable = members.filter((observedMember) => this.mayDestroy(group, observedMember));
    const names = (subset: readonly ObservedMember[]): string[] => subset.map(({ name }) => name);
    const nodes = destroyable.filter(({ node }) => node !== null);
    const alive = names(nodes.filter(({ node }) => isAgentReady(node)));
    this.list
      .add('drain', alive, 'move tasks to other nodes')
      .add('leave', alive, why)
      .add('forget', names(nodes.filter(({ name }) => !alive.includes(name))), why)
      .add('destroy', names(destroyable), nodes.length > 0 ? 'delete the machines and their data' : why);
  }

  mayDestroy({ name: group }: Group, observedMember: ObservedMember): boolean {
    if (observedMember.outage !== undefined) return false;
    // A new leader has not heard from every node yet, and tasks may still run there. The last stage reports these.
    if (isAgentUnknown(observedMember.node) && observedMember.machine !== 'gone') return false;
    // An operator's plan may remove a stopped machine. In a protected cluster, that plan is refused as a whole.
    if (!this.rules.attended && this.staysOff({ name: group }, observedMember)) return false;
    if (observedMember.isProtected && (!this.rules.attended || this.#hasFailed(observedMember))) {
      this.wait(group, `${observedMember.name} is not destroyed, because the cluster is protected`, null, UNPROTECT);
      return false;
    }

    if (!this.#holdsData(observedMember)) return true;
    this.wait(
      group,
      `${riskOf(observedMember)} Move the data first (see belt volume move --help), or pass --allow-data-loss to destroy it anyway.`,
      null,
      isAgentReady(observedMember.node) ? 'belt volume ls' : 'belt apply --allow-data-loss',
    );
    return false;
  }

  /** Whether an operator has stopped the machine. If so, reports that once. */
  staysOff({ name: group }: Pick<Group, 'name'>, member: ObservedMember): boolean {
    // The managers take a moment to notice that a machine is off.
    const isRunning = member.machine !== 'off' && canTakeWork(member.node);
    if (!member.isStopped || member.machine === 'gone' || isRunning) return false;

    const { name } = member;
    const replace = this.isVoter(member) ? `belt swarm replace ${name}` : `belt rm ${name}`;
    const why = `${name} was stopped with belt, and stays off until you start it. To replace it instead, use ${replace}.`;
    if (!this.waits.some((one) => one.why === why))
      this.waits.push({ group, why, forMs: null, next: `belt start ${name}`, isIntended: true });
    return true;
  }

  #hasFailed(member: ObservedMember): boolean {
    return member.node === null ? member.machine !== 'there' : isUnhealthy(member);
  }

  /** Whether an unhealthy member must not be destroyed. A machine that never joined gets no replacement for that. */
  #mustStay(member: ObservedMember): boolean {
    return (
      this.#holdsData(member) || (member.isProtected === true && (member.node !== null || this.#wasRetained(member)))
    );
  }

  #wasRetained({ name }: ObservedMember): boolean {
    return expandRanges(this.history.retained).includes(name);
  }

  #holdsData({ node, machine, dataRisk }: ObservedMember): boolean {
    return (
      (node?.keepsData === true || dataRisk !== undefined) &&
      !this.rules.force &&
      !this.rules.allowDataLoss &&
      machine !== 'gone'
    );
  }

  /** Whether an unhealthy machine has to stay, and the group has a name for its replacement. */
  mayRetain({ names, outdated }: Group, observedMember: ObservedMember): boolean {
    return (
      this.#mustStay(observedMember) && names.some((name) => !this.observed.members.has(name) && !outdated.has(name))
    );
  }

  #setAside(group: Group, observedMember: ObservedMember): void {
    this.retained.push({ group, member: observedMember });
    this.#members.set(
      group.name,
      this.of(group).filter(({ name }) => name !== observedMember.name),
    );
  }

  /** Leaves a machine in place but no longer counts it, so that the group creates a replacement. */
  retain(group: Group, observedMember: ObservedMember): void {
    this.#setAside(group, observedMember);

    const { name } = observedMember;
    const holdsData = this.#holdsData(observedMember);
    const remedy = holdsData
      ? `${riskOf(observedMember)} Recover the data, then run belt rm --allow-data-loss ${name}.`
      : `The cluster is protected. Remove the protection, then run belt rm ${name}.`;
    this.waits.push({
      group: group.name,
      why: `${name} is unhealthy and gets a replacement, but it is not destroyed and may still be billed. ${remedy}`,
      forMs: null,
      next: holdsData ? `belt volume ls ${name}` : UNPROTECT,
      isNotice: true,
    });
  }

  round(): Round {
    const { places, waits, pauses, heals, engineUpgrades } = this;
    const retained = this.retained.map(({ member: observedMember }) => observedMember.name);
    const withData = this.retained.flatMap(({ member }) => (this.#holdsData(member) ? member.name : []));
    return { steps: this.list.steps, places, waits, pauses, heals, engineUpgrades, retained, withData };
  }
}

const riskOf = ({ name, dataRisk }: ObservedMember): string => dataRisk ?? `${name} holds the only copy of some data.`;

/** A machine on an unavailable provider that the operator has taken out of both the swarm and the group's regions. */
const isAbandoned = (group: Group, observedMember: ObservedMember): boolean =>
  observedMember.outage === 'ongoing' && observedMember.node === null && regionOf(group, observedMember) === -1;

const isUnhealthy = ({ node }: ObservedMember): boolean =>
  node === null || !canTakeWork(node) || EVICTED_LABEL in node.labels;

function belongsTo({ names }: Group): (name: string) => boolean {
  const pool = new Set(names);
  return (name) => pool.has(name);
}

/** Sorts the worst first. */
export function bySeverity(a: ObservedMember, b: ObservedMember): number {
  return SEVERITY.indexOf(a.machine) - SEVERITY.indexOf(b.machine);
}
