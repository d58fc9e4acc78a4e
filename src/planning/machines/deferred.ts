/**
 * The work that waits for an unavailable region: machines to power off or destroy, and firewalls to update. Pure.
 *
 * Each folder has a copy of the list, because a recovery begins without quorum. Copies merge in any order, so no writer
 * requires the lease. A lost machine is not in the inventory, and is left out of its cloud's list. Its replacement can
 * therefore have its name, and no group takes it for a duplicate.
 */
import { hash } from 'node:crypto';

import { isSameMachine, machineUid } from '../../machines/identity.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import {
  type DeferredEntry,
  type FencedNode,
  type FirewallUpdate,
  type GenerationMark,
  LOST_STATES,
  type LostMachine,
  type PendingReplacement,
} from '../../state/deferred-entry.ts';
import type { ClusterState, HostKeyRecord } from '../../state/state.ts';
import { type DataEntry, homeOf } from '../volumes/copies.ts';
import { isDown, type Sweep } from './fleet.ts';

/** How long finished work is remembered, so that an outdated copy does not bring it back, ms. */
const FINISHED_MS = 30 * 86_400_000;

export function deferredKey(entry: DeferredEntry): string {
  if (entry.kind === 'firewall') return `firewall ${entry.driver} ${entry.region}`;
  if (entry.kind === 'mark') return `mark ${entry.driver}`;
  return entry.kind === 'node' ? `node ${machineUid(entry.machine)}` : machineUid(entry.machine);
}

export const lostMachines = (entries: readonly DeferredEntry[]): LostMachine[] =>
  entries.filter((entry) => entry.kind === 'machine');

export const pendingFirewalls = (entries: readonly DeferredEntry[]): FirewallUpdate[] =>
  entries.filter((entry) => entry.kind === 'firewall').filter(({ isDone }) => !isDone);

export const fencedNodes = (entries: readonly DeferredEntry[]): FencedNode[] =>
  entries.filter((entry) => entry.kind === 'node').filter(({ state }) => state !== 'released');

export const pendingMarks = (entries: readonly DeferredEntry[]): GenerationMark[] =>
  entries.filter((entry) => entry.kind === 'mark').filter(({ isDone }) => !isDone);

export const describeMark = ({ driver }: Pick<GenerationMark, 'driver'>): string => driver ?? 'the backup destination';

/** Anybody can start a machine in its cloud, so belt compares it with the cloud's list until it is destroyed. */
export const awaitsCloud = ({ state }: LostMachine): boolean => state !== 'removed';
export const mayBeBilled = ({ state }: LostMachine): boolean => state !== 'unlisted' && state !== 'removed';

/** Whether `belt recover` has replaced it in its own datacenter, because it hung. */
export const wasAbandoned = ({ replacement }: LostMachine): boolean => replacement?.rules.length === 0;

export const hasUnrestoredData = ({ replacement }: LostMachine): boolean => (replacement?.volumes.length ?? 0) > 0;

export const hasPendingWork = (entries: readonly DeferredEntry[]): boolean =>
  lostMachines(entries).some(awaitsCloud) ||
  [pendingFirewalls, fencedNodes, pendingMarks].some((select) => select(entries).length > 0);

function isFinished(entry: DeferredEntry): boolean {
  if (entry.kind === 'machine') return !mayBeBilled(entry);
  return entry.kind === 'node' ? entry.state === 'released' : entry.isDone;
}

/** The end of a fence or a mark only matters to those who know of its start. */
export function withoutObsolete(own: readonly DeferredEntry[], shared: readonly DeferredEntry[]): DeferredEntry[] {
  const known = new Set(shared.map(deferredKey));
  return own.filter(
    (one) => one.kind === 'machine' || one.kind === 'firewall' || !isFinished(one) || known.has(deferredKey(one)),
  );
}

/** The name of a lost machine. A node that was relocated twice leaves two machines with this name. */
export const lostName = ({ machine }: LostMachine): string => `${machine.name}-lost`;

/** A name that only this lost machine has. It fits the 63 characters of a machine name. */
export function uniqueLostName({ machine }: LostMachine): string {
  const digest = hash('sha256', machineUid(machine));
  return `${machine.name.slice(0, 50)}-lost-${digest.slice(0, 6)}`;
}

/** Returns the name under which status shows each lost machine, and `belt rm` accepts it. */
export function lostNaming(lost: readonly LostMachine[]): (one: LostMachine) => string {
  const byName = Map.groupBy(
    lost.filter(({ state }) => state !== 'removed'),
    lostName,
  );
  return (one) => ((byName.get(lostName(one))?.length ?? 0) > 1 ? uniqueLostName(one) : lostName(one));
}

export function newLostMachine(machine: Machine, hostKey: HostKeyRecord | undefined, now: number): LostMachine {
  return {
    kind: 'machine',
    machine: { ...machine, tags: { ...machine.tags } },
    hostKey: hostKey ?? null,
    state: 'lost',
    datacenterLostAt: null,
    replacement: null,
    changedAt: now,
  };
}

/** Whether the data record has this machine's copy, and no other has replaced it. */
export function holdsCurrentCopy({ machine }: LostMachine, data: DataEntry | undefined): boolean {
  const copies = data?.perNode ? data.copies.filter(({ state }) => state !== 'superseded') : [homeOf(data)];
  return copies.some((copy) => copy?.machine === machineKey(machine));
}

/** The lost machine with the newest copy of a volume that a relocation has yet to bring to `node`. */
export function holderOf(
  lost: readonly LostMachine[],
  { volume, node }: { readonly volume: string; readonly node: string },
  data: DataEntry | undefined,
): LostMachine | undefined {
  const former = lost.filter(
    ({ machine, state, replacement }) =>
      machine.name === node && replacement?.volumes.includes(volume) && state !== 'removing' && state !== 'removed',
  );
  const current = former.findLast((one) => holdsCurrentCopy(one, data));
  if (current !== undefined || former.length !== 1) return current;

  // The record may lack the copy on a cloud disk, or have given its place to an interrupted restore.
  return former[0];
}

function mergeReplacements(a: PendingReplacement | null, b: PendingReplacement | null): PendingReplacement | null {
  if (a === null || b === null) return a ?? b;
  return { ...b, volumes: a.volumes.filter((name) => b.volumes.includes(name)), isDone: a.isDone || b.isDone };
}

function mergeEntry(a: DeferredEntry, b: DeferredEntry): DeferredEntry {
  if (a.kind !== 'machine' || b.kind !== 'machine') return b.changedAt > a.changedAt ? b : a;

  const later = LOST_STATES.indexOf(b.state) > LOST_STATES.indexOf(a.state) ? b : a;
  const reading = (b.reading?.at ?? 0) > (a.reading?.at ?? 0) ? b.reading : a.reading;
  // belt stops a machine again if someone has started it. That time ends the interval of its stranded writes.
  const areStops = [a, b].every(({ state }) => state === 'stopped' || state === 'off');
  const changedAt = areStops ? Math.max(a.changedAt, b.changedAt) : later.changedAt;
  const replacement = mergeReplacements(a.replacement, b.replacement);
  return { ...later, ...(reading && { reading }), replacement, changedAt };
}

export function mergeDeferred(entries: readonly DeferredEntry[], now: number): DeferredEntry[] {
  return [...Map.groupBy(entries, deferredKey).values()]
    .map((same) => same.reduce(mergeEntry))
    .filter((entry) => !isFinished(entry) || now - entry.changedAt < FINISHED_MS);
}

/**
 * Returns a test for listed machines. A backup lacks the machines that were created after it, so an unrecorded machine
 * also counts if it was in a datacenter when all of that was declared lost.
 */
export function lostTest(lost: readonly LostMachine[], recorded: ClusterState['machines']): (one: Machine) => boolean {
  const byKey = Map.groupBy(lost, ({ machine }) => machineKey(machine));
  const lostAt = new Map<string, number>();
  for (const { machine, datacenterLostAt } of lost)
    lostAt.set(machine.datacenter, Math.max(datacenterLostAt ?? 0, lostAt.get(machine.datacenter) ?? 0));

  return (one) => {
    const entry = byKey.get(machineKey(one))?.find(({ machine }) => isSameMachine(machine, one));
    // If a removed machine is still listed, `belt doctor` must find it.
    if (entry !== undefined) return entry.state !== 'removed';
    return (
      Date.parse(one.createdAt ?? '') < (lostAt.get(one.datacenter) ?? 0) && !isSameMachine(recorded[one.name], one)
    );
  };
}

export function withoutPresumed(state: ClusterState, lost: readonly LostMachine[] | undefined): ClusterState {
  if (lost === undefined) return state;
  const staying = Object.values(state.machines).filter(
    (one) => !lost.some(({ machine }) => isSameMachine(machine, one)),
  );
  return { ...state, machines: Object.fromEntries(staying.map((one) => [one.name, one])) };
}

/** Whether an operator has declared the datacenter lost, and the cluster has not returned there. */
export function isLostDatacenter(
  datacenter: string,
  lost: readonly LostMachine[],
  recorded: ClusterState['machines'],
): boolean {
  const wasDeclared = lost.some((one) => one.machine.datacenter === datacenter && one.datacenterLostAt !== null);
  return wasDeclared && !Object.values(recorded).some((machine) => machine.datacenter === datacenter);
}

type LostPlan = Record<
  'unlisted' | 'dormant' | 'removed' | 'off' | 'toStop' | 'toPowerOff' | 'toDestroy',
  LostMachine[]
>;

/**
 * Sorts one driver's lost machines by what its list shows. Some clouds reuse IDs, so only a machine that is in the list
 * is powered off or destroyed. `listed` is missing if this process has no cloud credentials. A machine stays on while
 * its data is not restored, because it has the newest copy. `isNeeded` names the others that must stay on.
 */
export function planLostMachines(
  lost: readonly LostMachine[],
  listed: Sweep | undefined,
  isNeeded: (entry: LostMachine) => boolean = () => false,
): LostPlan {
  const plan: LostPlan = { unlisted: [], dormant: [], removed: [], off: [], toStop: [], toPowerOff: [], toDestroy: [] };
  const byId = new Map(listed?.machines.map((machine) => [machine.id, machine]));

  for (const entry of lost) {
    const { machine, state } = entry;
    const current = byId.get(machine.id);
    const isSource = hasUnrestoredData(entry) || isNeeded(entry);
    if (listed === undefined || isDown(listed.down, machine)) {
      if (state === 'lost' || state === 'off' || state === 'removing') plan.toStop.push(entry);
    } else if (current === undefined || !isSameMachine(current, machine)) {
      if (state === 'removing') plan.removed.push(entry);
      // The credentials of another account list none of the cluster's machines.
      if (state === 'lost') plan[byId.size > 0 ? 'unlisted' : 'toStop'].push(entry);
    } else if (state === 'removing') {
      plan.toDestroy.push(entry);
    } else if (current.status !== 'off') {
      if (state !== 'stopped') plan.toStop.push({ ...entry, machine: { ...machine, publicIpv4: current.publicIpv4 } });
      if (!isSource) plan.toPowerOff.push(entry);
    } else if (state === 'stopped') {
      if (!isSource) plan.off.push(entry);
    } else if (state !== 'off') {
      plan.dormant.push(entry);
    }
  }
  return plan;
}
