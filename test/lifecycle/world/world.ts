/** The simulated cluster. `state` is plain data, so that every history can start from a copy of it. */
import { clock } from '../runtime/clock.ts';
import { sendReports } from './agents.ts';
import { noEngineRecords, tickEngines } from './engine-agents.ts';
import { noteSilence, swarmLeader } from './membership.ts';
import { orchestrate } from './scheduler.ts';

const TICK_MS = 400;
/** How long the managers take to notice that a node is down, the interval of data reports, and a dead session's life. */
export const LAG_MS = { down: 15_000, report: 10_000, session: 9_200 };

export const emptyState = () => ({
  serial: 0,
  /** A machine has `volumes`, host `paths` and `containers`. Data is null (no files) or `{ dataset, source, rows }`. */
  machines: [],
  belt: { nodes: [], leader: null, notes: {}, journal: [], reports: {}, engines: noEngineRecords() },
  docker: { nodes: [], services: [], tasks: [], configs: [], secrets: [], networks: [] },
  bucket: {},
  /** When the bucket received each object. */
  storedAt: {},
});

export class World {
  /** When a fault last hit each machine and service, by name. */
  disturbedAt = new Map();
  /** Applications write during commands, containers stop slowly, and a fault can split a script. */
  isHarsh = false;
  /** The held locks on data. */
  locks = new Set();
  /** The requests that a story makes fail: `{ call, times, ... }`, where `call` is a pattern. */
  broken = [];
  /** Set once the network is split, and shared with the other side's world (partition.ts). */
  partition;
  #isAwake = false;
  #isReportDue = false;

  /** `observer` is notified of what happens to data. */
  constructor(state, random, observer) {
    Object.assign(this, { state, random, observer, belt: state.belt, docker: state.docker, bucket: state.bucket });
  }

  get machines() {
    return this.partition?.seenBy(this) ?? this.state.machines;
  }

  add(machine) {
    if (this.partition) this.partition.add(this, machine);
    else this.machines.push(machine);
  }

  next() {
    return ++this.state.serial;
  }

  id(length = 25) {
    return this.next().toString(16).padStart(6, '0').padEnd(length, 'a');
  }

  /** A relocation reuses the names of machines that still exist. */
  named(name) {
    return this.machines.findLast((machine) => machine.name === name);
  }

  /** The running machine of one of belt's nodes. */
  hostOf(node) {
    return this.machines.find(({ nodeId, isOn, isReplaced }) => isOn && !isReplaced && nodeId === node?.id);
  }

  get managers() {
    return this.belt.nodes.filter(({ role, missedRebuild }) => role === 'manager' && !missedRebuild);
  }

  /** Undefined without quorum. */
  get leader() {
    const { managers } = this;
    const up = managers.filter((node) => this.hostOf(node));
    if (up.length * 2 <= managers.length || this.belt.isSuperseded) return undefined;
    return up.find(({ id }) => id === this.belt.leader) ?? up[0];
  }

  /** The running containers other than jobs, each with its machine. */
  running() {
    return this.machines.flatMap((machine) =>
      machine.containers
        .filter(({ state, isJob }) => machine.isOn && state === 'running' && !isJob)
        .map((container) => ({ machine, ...container })),
    );
  }

  /** What a dry run must leave as it is. */
  fingerprint() {
    const volumes = this.machines.map((machine) => Object.keys(machine.volumes));
    const nodes = this.belt.nodes.map(({ labels, availability }) => [labels, availability]);
    return JSON.stringify([volumes, nodes, Object.keys(this.bucket), this.docker.services.map(({ Spec }) => Spec)]);
  }

  /** `call` is the machine, the kind of request and its words, such as `node1 shell activate shop_data`. */
  failIfBroken(call, errorOf) {
    const fault = this.broken.find((one) => one.times > 0 && new RegExp(one.call).test(call));
    if (fault === undefined || fault.skips-- > 0) return;

    fault.times -= 1;
    throw errorOf(fault);
  }

  isPaused(container) {
    return this.locks.values().some(({ paused, process }) => !process.hasEnded && paused.includes(container));
  }

  /** Gives the applications a chance to write. */
  serveClients(chance) {
    if (this.isHarsh && this.random.chance(chance)) this.observer.write();
  }

  /** The machine and its containers keep running, but neither operators nor other nodes reach it. */
  isolate(machine) {
    if (!machine.isOn) return;
    machine.isIsolated = true;
    for (const container of machine.containers) container.wasIsolated = true;
    this.#setOnline(machine, false);
  }

  /** Switching a machine on also ends its isolation. */
  setPower(machine, isOn) {
    if (machine.home && machine.home !== this) return machine.home.setPower(this.partition.atHome(machine), isOn);
    if (isOn) this.partition?.noticeStart();

    machine.isIsolated = false;
    if (isOn) delete machine.wasStopped;
    if (!isOn && machine.engineFault === 'hanging') delete machine.engineFault;
    for (const container of isOn ? [] : machine.containers) {
      if (container.state === 'running') container.exitCode = 255;
      container.state = 'exited';
    }
    this.#setOnline(machine, isOn);
  }

  #setOnline(machine, isOn) {
    if (machine.isOn === isOn) return;
    if (!isOn && this.leader) this.lastLeader = { id: this.leader.id, until: clock.now + LAG_MS.session };
    machine.isOn = isOn;
    machine.changedAt = clock.now;
    for (const name of [machine.name, ...machine.containers.map(({ service }) => service)])
      this.disturbedAt.set(name, clock.now);
    const node = this.belt.nodes.find(({ id }) => id === machine.nodeId);
    if (node !== undefined) node.seenAt = clock.now;
    if (isOn) delete node?.missedRebuild;
    noteSilence(this, machine);
  }

  destroy(machine) {
    this.setPower(machine, false);
    this.state.released = [...(this.state.released ?? []), machine.listed.privateIpv4];
    if (this.partition) this.partition.remove(machine);
    else this.state.machines = this.machines.filter((other) => other !== machine);
  }

  /** The managers' state is lost with the last machine. */
  forgetSwarm() {
    Object.assign(this.belt, {
      nodes: [],
      leader: null,
      notes: {},
      journal: [],
      reports: {},
      engines: noEngineRecords(),
    });
    for (const kind of Object.keys(this.docker)) this.docker[kind] = [];
  }

  wakeIn(ms) {
    clock.after(ms, () => this.wake());
  }

  /** Lets the agents and Swarm react to a change, one step per tick, until nothing changes any more. */
  wake() {
    if (!this.#isReportDue)
      clock.after(LAG_MS.report, () => {
        this.#isReportDue = false;
        if (this.leader) sendReports(this);
      });
    if (!this.#isAwake)
      clock.after(TICK_MS, () => {
        this.#isAwake = false;
        if (swarmLeader(this)) orchestrate(this);
        tickEngines(this);
      });
    this.#isAwake = this.#isReportDue = true;
  }

  /** Gives a Docker object a new version. */
  touch(object) {
    object.Version = { Index: this.next() };
    object.UpdatedAt = new Date().toISOString();
    object.CreatedAt ??= object.UpdatedAt;
    this.wake();
    return object;
  }
}
