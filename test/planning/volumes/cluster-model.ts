/**
 * A cluster in memory for the data guard's property test. The real planners make the plans and a guard judges them.
 * The model knows where data really is, and records a loss whenever a plan destroys a machine that has some.
 */
import { isBeltError } from '../../../src/errors.ts';
import { nextRound } from '../../../src/planning/groups/reconcile.ts';
import { NO_HISTORY } from '../../../src/planning/groups/observed-state.ts';
import { recordRoundStart } from '../../../src/planning/groups/history.ts';
import { decideWithRisks } from '../../../src/operations/groups/protect-data.ts';
import { planRemoval, planReplacement } from '../../../src/planning/steps/remove.ts';
import { planRoll } from '../../../src/planning/steps/roll.ts';
import { expandRanges } from '../../../src/range/expand.ts';
import { impactsOf, judgeImpacts } from '../../../src/planning/volumes/guard.ts';
import { evictedByRole } from '../../../src/planning/tasks/eviction.ts';
import { satisfiesConstraint } from '../../../src/planning/tasks/place.ts';
import { node, service, task, volume } from './builders.ts';

export const WORKERS = ['w1', 'w2', 'w3', 'w4'];
export const SERVICES = ['db', 'files', 'cache'];

/** The guard of the product. */
export const currentGuard = (impacts, hosts, workload) => judgeImpacts(impacts, hosts, workload);

/** The guard of release 623212b7: only a named volume of a task that is wanted on the node counts, and nothing is held. */
export const taskBasedGuard = (impacts, hosts, workload) => ({
  holds: [],
  objections: hosts
    .filter(({ name }) => impacts.get(name) === 'destroyed')
    .filter(({ dockerId }) =>
      workload.tasks.some(
        (one) =>
          one.node === dockerId &&
          one.wanted &&
          workload.services.find(({ id }) => id === one.service).mounts[0].kind === 'volume',
      ),
    )
    .map(({ name }) => ({ node: name, text: 'has data' })),
});

export class ClusterModel {
  machines = new Map();
  services = [
    service('db', { mounts: [{ kind: 'volume', source: 'pg' }], constraints: ['node.role==worker'] }),
    service('files', { mounts: [{ kind: 'bind', source: '/srv/files' }] }),
    service('cache', { mounts: [{ kind: 'volume', source: 'tmp' }], disposable: true }),
  ];
  tasks = [];
  /** Nodes that services are held on, by service. */
  holds = new Map();
  history = NO_HISTORY;
  now = 1_000_000;
  /** What went wrong, one sentence each. */
  faults = [];
  destroyed = 0;

  constructor(guard) {
    this.guard = guard;
    for (const name of ['m1', 'm2', 'm3']) this.#create(name, 'manager');
    for (const name of WORKERS) this.#create(name, 'worker');
    this.#schedule();
  }

  #create(name, role = null) {
    this.machines.set(name, { name, role, up: true, drained: role === 'manager', data: new Set(), report: null });
  }

  get #nodes() {
    return [...this.machines.values()].filter(({ role }) => role !== null);
  }

  get workload() {
    const nodes = this.#nodes.map(({ name, role, up, drained }) =>
      node(name, { role, ready: up, availability: drained ? 'drain' : 'active' }),
    );
    return { nodes, services: this.services, tasks: this.tasks };
  }

  get fleet() {
    const evicted = evictedByRole(this.workload, 'manager');
    const members = (role) =>
      this.#nodes
        .filter((one) => one.role === role)
        .map(({ name, up }) => ({ name, datacenter: 'x', alive: up, evicts: evicted.get(name)?.map(({ id }) => id) }));
    const managers = members('manager');
    return { managers, workers: members('worker'), leader: managers.find(({ alive }) => alive)?.name ?? null };
  }

  /** Swarm's scheduler. Every task writes as soon as it runs. */
  #schedule() {
    const { nodes } = this.workload;
    for (const one of this.services) {
      const fits = (candidate) =>
        candidate.ready &&
        candidate.availability === 'active' &&
        one.constraints.every((constraint) => satisfiesConstraint(candidate, constraint)) &&
        (this.holds.get(one.id) ?? candidate.id) === candidate.id;
      const current = this.tasks.find((each) => each.service === one.id && each.wanted);
      if (one.replicas > 0 && nodes.some((candidate) => candidate.id === current?.node && fits(candidate))) continue;
      // The task of a node that is down is still listed as running.
      if (current !== undefined)
        Object.assign(current, { wanted: false, state: this.machines.get(current.node)?.up ? 'ended' : 'running' });
      const target = one.replicas > 0 ? nodes.findLast(fits) : undefined;
      if (target === undefined) continue;
      this.tasks.push(task(one.id, target.id, { at: this.now }));
      this.machines.get(target.id).data.add(one.id);
    }
  }

  #itemsOn({ data }) {
    return this.services
      .filter(({ id }) => data.has(id))
      .map(({ mounts: [{ kind, source }] }) => volume(source, [], { kind }));
  }

  #hosts(names) {
    return names.flatMap((name) => {
      const machine = this.machines.get(name);
      if (machine === undefined) return [];
      const offline = machine.report ?? { source: 'unknown', cause: 'unreachable' };
      const data = machine.up ? { source: 'live', items: this.#itemsOn(machine), omitted: 0 } : offline;
      return [{ name, dockerId: machine.role === null ? null : name, data }];
    });
  }

  /** Time passes between commands, and every agent that is up reports. */
  report() {
    this.now += 60_000;
    for (const machine of this.#nodes.filter(({ up }) => up))
      machine.report = { source: 'report', at: this.now, items: this.#itemsOn(machine), omitted: 0 };
  }

  /** Plans, asks the guard, and runs the steps unless the planner or the guard refuses. */
  run(plan) {
    let steps;
    try {
      steps = plan();
    } catch (error) {
      if (isBeltError(error)) return;
      throw error;
    }
    const impacts = impactsOf(steps);
    if (this.guard(impacts, this.#hosts([...impacts.keys()]), this.workload).objections.length === 0)
      this.#execute(steps, impacts);
  }

  #execute(steps, impacts = new Map()) {
    for (const { do: act, on } of steps) {
      const verdict = this.guard(impacts, this.#hosts(on), this.workload);
      // The product checks again before it destroys a machine, and places holds right before a drain.
      if (act === 'destroy' && verdict.objections.length > 0) return;
      if (act === 'drain') for (const hold of verdict.holds) this.holds.set(hold.service.id, hold.node);
      const before = this.#placement();
      for (const name of on) this.#apply(act, name);
      this.#schedule();
      if (act === 'activate') this.holds.clear();
      for (const [id, name] of this.#placement())
        if (impacts.get(before.get(id)) === 'restarted' && on.includes(before.get(id)) && name !== before.get(id))
          this.faults.push(`a restart moved ${id} from ${before.get(id)} to ${name}`);
    }
    this.holds.clear();
    this.#schedule();
  }

  #placement() {
    return new Map(
      this.tasks.filter(({ wanted, service: id }) => wanted && id !== 'cache').map((one) => [one.service, one.node]),
    );
  }

  #apply(act, name) {
    const machine = this.machines.get(name);
    if (act === 'create') return this.#create(name);
    if (machine === undefined) return;
    if (act === 'drain' || act === 'activate') machine.drained = act === 'drain';
    if (act === 'join' || act === 'demote') machine.role = 'worker';
    if (act === 'promote') machine.role = 'manager';
    if (act === 'leave' || act === 'forget') Object.assign(machine, { role: null, drained: false });
    if (act !== 'destroy') return;
    for (const id of machine.data) if (id !== 'cache') this.faults.push(`${name} was destroyed with the data of ${id}`);
    this.machines.delete(name);
    this.tasks = this.tasks.filter((one) => one.node !== name);
    this.destroyed += 1;
  }

  /** A command that the guard does not refuse, or an event. */
  change(name, fields) {
    Object.assign(this.machines.get(name) ?? {}, fields);
    this.#schedule();
  }

  scale(id, replicas) {
    this.services = this.services.map((one) => (one.id === id ? { ...one, replicas } : one));
    this.#schedule();
  }

  #drain(name) {
    return ({ list }) => list.add('drain', this.machines.get(name)?.up ? [name] : [], '');
  }

  remove(name, destroy) {
    this.run(() =>
      planRemoval(this.fleet, { names: [name], promote: 3, drain: this.#drain(name), destroy: destroy ? [name] : [] }),
    );
  }

  replace(name, other) {
    const [old, next] = [name, other].map((one) => this.fleet.workers.find((member) => member.name === one));
    if (old !== undefined && next?.alive)
      this.run(() =>
        planReplacement(this.fleet, { old, next, manages: false, joins: false, drain: this.#drain(name) }),
      );
  }

  roll(names, act) {
    const nodes = names.filter((name) => this.machines.get(name)?.role != null);
    const roll = { names: nodes, act, why: '', parallel: 2, drains: true, force: false };
    this.run(() => planRoll(this.fleet, { ...roll, idle: [], standIns: [], demoteFirst: [], absent: [] }));
  }

  /** `apply` or `keep`, for a group of `count` workers. */
  async reconcile(count, attended) {
    const group = {
      name: 'w',
      role: 'worker',
      count,
      names: expandRanges(['w[1:9]']),
      regions: ['x'],
      layout: null,
      mark: '',
      labels: {},
      unlabels: [],
      outdated: new Set(),
      pricePerHour: null,
      heal: { afterMs: 0, maxUnhealthy: 9, maxReplacements: 99, windowMs: 1 },
      update: { canary: 1, parallel: 1, surge: 1, healthyForMs: 0 },
    };
    const desired = { groups: [group], machinesMax: 99, priceMax: null };
    const assess = async (names, impact) => {
      const { objections } = this.guard(
        new Map(names.map((name) => [name, impact])),
        this.#hosts(names),
        this.workload,
      );
      return new Map(objections.map((one) => [one.node, one.text]));
    };
    for (let rounds = 0; rounds < 12; rounds += 1) {
      const decide = (observedState) =>
        nextRound(desired, observedState, this.history, { now: this.now, attended, force: false });
      const round = await decideWithRisks(this.#observe(), expandRanges(this.history.retained), decide, assess);
      this.history = { ...recordRoundStart(this.history, round, this.now, 'here'), orders: [], removals: [] };
      if (round.steps.length === 0) return;
      this.#execute(round.steps, new Map([...impactsOf(round.steps)].filter(([name]) => this.machines.get(name)?.up)));
    }
  }

  #observe() {
    const seen = ({ name, role, up, drained }) => {
      const state = {
        status: up ? 'ready' : 'down',
        engine: up ? 'ready' : 'down',
        silentMs: 1e6,
        memberMs: 1e6,
        engineDownMs: 0,
      };
      const member = role === null ? null : { ...state, labels: {}, drained, keepsData: false };
      return [name, { name, place: 'x', machine: up ? 'there' : 'off', ageMs: 1e6, mark: '', node: member }];
    };
    const { managers, leader } = this.fleet;
    const voters = managers.map(({ name }) => name);
    const reachable = managers.filter(({ alive }) => alive).map(({ name }) => name);
    return { voters, reachable, leader, members: new Map([...this.machines.values()].map(seen)) };
  }
}
