/**
 * A network that is split in two. Each side is a `World` with its own belt and Docker state, and both share the cloud's
 * machines and the bucket. A machine belongs to one side, and the other side sees it as isolated.
 */
import { clock } from '../runtime/clock.ts';
import { entryOf } from './membership.ts';
import { LAG_MS, World } from './world.ts';

/** The operator whose commands run on the former side. */
export const FORMER = 'former';
/** Keeps the former side's IDs and addresses apart from those that the operator's side creates. */
const OFFSETS = { serial: 0x800000, addresses: 0x4000 };
/** How long an agent takes to reach the other side after a heal or a start. */
const CONTACT_MS = 10_000;

export class Partition {
  isHealed = false;
  /** Machine → the world of its swarm. */
  #homes = new Map();
  /** World → machine → that world's view of it, and view → machine. */
  #views = new Map();
  #machines = new WeakMap();
  /** The IDs of the nodes that both sides know. */
  #commonNodes;

  /** `near` is the operator's side, which keeps the machines that `isNear` accepts. `rules` is notified of changes. */
  constructor(near, isNear, rules) {
    const { machines, bucket, storedAt, ...own } = near.state;
    const state = { ...structuredClone(own), machines: [], bucket, storedAt };
    for (const [key, offset] of Object.entries(OFFSETS)) state[key] += offset;

    this.near = near;
    this.former = new World(state, near.random, near.observer);
    this.rules = rules;
    this.#commonNodes = new Set(near.belt.nodes.map(({ id }) => id));
    near.lastLeader = { id: near.leader.id, until: clock.now + LAG_MS.session };

    for (const machine of machines) this.#homes.set(machine, isNear(machine) ? near : this.former);
    for (const world of [near, this.former]) {
      world.partition = this;
      this.#views.set(world, new Map());
    }
    for (const machine of machines) this.#noteContact(isNear(machine) ? this.former : near, machine);
  }

  /** The cloud's machines, whose `isOn` is their power state. */
  get machines() {
    return this.near.state.machines;
  }

  /** Whether the operator's side has started a swarm of its own. */
  get hasSuccessor() {
    return (this.near.belt.epoch ?? 0) > (this.former.belt.epoch ?? 0);
  }

  #viewOf(world, machine) {
    const views = this.#views.get(world);
    if (views.has(machine)) return views.get(machine);

    const get = (target, key) => {
      if (key === 'isOn') return target.isOn && this.#homes.get(target) === world;
      if (key === 'isIsolated') return target.isOn && this.#homes.get(target) !== world;
      return key === 'home' ? this.#homes.get(target) : target[key];
    };
    const view = new Proxy(machine, { get });
    views.set(machine, view);
    this.#machines.set(view, machine);
    return view;
  }

  seenBy(world) {
    return this.machines.map((machine) => this.#viewOf(world, machine));
  }

  /** A machine as its own side sees it. */
  atHome(view) {
    return this.#viewOf(view.home, this.#machines.get(view));
  }

  /** The machines that a command on this side can connect to. */
  reachableFrom(world) {
    return this.isHealed ? world.machines.map((view) => this.atHome(view)) : world.machines;
  }

  /** A side has not revoked the nodes that the other side has added. */
  isUnknownTo(world, { home, nodeId }) {
    return home !== world && !this.#commonNodes.has(nodeId);
  }

  add(world, machine) {
    this.#homes.set(machine, world);
    this.machines.push(machine);
  }

  remove(view) {
    this.near.state.machines = this.machines.filter((machine) => machine !== this.#machines.get(view));
  }

  /** Restarts the time after which `world` marks the machine's node as down. */
  #noteContact(world, { nodeId, dockerId }) {
    const node = world.belt.nodes.find(({ id }) => id === nodeId);
    if (node !== undefined) node.seenAt = clock.now;
    const entry = entryOf(world, dockerId);
    if (entry !== undefined) entry.hidden.seenAt = clock.now;

    world.wake();
    world.wakeIn(LAG_MS.down);
  }

  /** The machine's agent follows the managers of the operator's side from now on. Returns that side's view of it. */
  rejoin(view) {
    const machine = this.#machines.get(view);
    this.#homes.set(machine, this.near);
    machine.changedAt = clock.now;
    delete this.near.belt.nodes.find(({ id }) => id === machine.nodeId)?.missedRebuild;

    for (const world of [this.near, this.former]) this.#noteContact(world, machine);
    return this.#viewOf(this.near, machine);
  }

  heal() {
    this.isHealed = true;
    for (const { state } of [this.near, this.former])
      Object.assign(state, { outage: undefined, downRegions: undefined, storeFault: undefined });

    // Raft replaces the state of a minority that has not been rebuilt. A successor may also have lost all its managers.
    const hasManager = this.near.managers.some(({ id }) => this.machines.some(({ nodeId }) => nodeId === id));
    if (!this.hasSuccessor || !hasManager) {
      delete this.near.belt.epoch;
      for (const part of ['belt', 'docker']) Object.assign(this.near[part], structuredClone(this.former[part]));
      for (const view of this.former.machines) this.rejoin(view);
    }
    this.noticeStart();
  }

  /** Call this when a machine has started. */
  noticeStart() {
    if (this.isHealed) clock.after(CONTACT_MS, () => this.#meet());
  }

  /** Former managers stop when a member of their group has a newer epoch. Their nodes then look for other managers. */
  #meet() {
    const { near, former } = this;
    const hasSurvivor = former.managers.some((node) => near.hostOf(node));
    if (hasSurvivor && former.managers.some((node) => former.hostOf(node))) former.belt.isSuperseded = true;
    if (former.leader !== undefined || !hasSurvivor) return;

    for (const view of former.machines)
      if (view.isOn && view.hasAgent && near.belt.nodes.some(({ id }) => id === view.nodeId)) this.rejoin(view);
  }
}
