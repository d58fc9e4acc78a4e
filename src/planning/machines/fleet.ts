/** Compares the clouds' lists with the recorded machines. Pure. */
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { compareNames } from '../../range/compare-names.ts';
import type { ClusterState } from '../../state/state.ts';
import type { Outage } from '../../machines/outage.ts';

export type { Outage };

/** A driver's answer. */
export interface Sweep {
  readonly driver: string;
  readonly machines: readonly Machine[];
  readonly down: readonly Outage[];
}

export interface MachineFleet {
  /**
   * Every machine, in the order of names; those of a driver or region that is down as remembered, with status
   * `unknown`.
   */
  readonly machines: readonly Machine[];
  readonly down: readonly Outage[];
  /** Listed by a cloud and on no record. */
  readonly strangers: readonly Machine[];
  /** Remembered and not listed by its cloud. */
  readonly missing: readonly Machine[];
  /** Several machines of one name: the ones beyond the first, which is the remembered one where there is one. */
  readonly doubles: readonly Machine[];
}

/** Whether nothing is known now of what stands there. */
export function isDown(
  down: readonly Pick<Outage, 'driver' | 'region'>[],
  place: { readonly driver: string; readonly region: string },
): boolean {
  return down.some(({ driver, region }) => driver === place.driver && (region === null || region === place.region));
}

/** `ec2`, or `ec2 in eu-west-1`. */
export function nameOfDown({ driver, region }: Pick<Outage, 'driver' | 'region'>): string {
  return region === null ? driver : `${driver} in ${region}`;
}

/**
 * Listed machines by name. Of several with one name it is that of `known`, else the first, as in {@link mergeFleet}:
 * the others are doubles, and who took one of them for the known machine would have `doctor` remove that. Pure.
 */
export function listedByName(listed: readonly Machine[], known: readonly Machine[]): Map<string, Machine> {
  const recorded = new Map(known.map((machine) => [machine.name, machine]));
  const found = new Map<string, Machine>();
  for (const machine of listed)
    if (!found.has(machine.name) || isSameMachine(recorded.get(machine.name), machine))
      found.set(machine.name, machine);
  return found;
}

/** Lays the lists over the state. Pure. */
export function mergeFleet(state: Readonly<ClusterState>, sweeps: readonly Sweep[]): MachineFleet {
  const down = sweeps.flatMap((one) => one.down);
  const asked = new Set(sweeps.map((one) => one.driver));
  const byName = new Map<string, Machine>();
  const strangers: Machine[] = [];
  const doubles: Machine[] = [];
  for (const listed of sweeps.flatMap((one) => one.machines)) {
    const known = state.machines[listed.name];
    const machine = withMemory(listed, known);
    const other = byName.get(machine.name);
    if (!isSameMachine(known, machine)) strangers.push(machine);
    if (other === undefined) byName.set(machine.name, machine);
    else if (isSameMachine(known, machine)) {
      doubles.push(other);
      byName.set(machine.name, machine);
    } else doubles.push(machine);
  }
  const missing: Machine[] = [];
  for (const machine of Object.values(state.machines)) {
    if (byName.has(machine.name)) continue;
    const judged = asked.has(machine.driver) && !isDown(down, machine);
    // Its removal was asked and its cloud has it no more: it is gone, even if the run that asked died.
    if (judged && state.removals[machine.name] !== undefined) continue;
    if (judged) missing.push(machine);
    byName.set(machine.name, { ...machine, status: 'unknown' });
  }
  const machines = [...byName.values()].sort((a, b) => compareNames(a.name, b.name));
  return { machines, down, strangers, missing, doubles };
}

/** Some clouds list a machine's type without its memory, which was known when it was made. */
function withMemory(listed: Machine, known: Machine | undefined): Machine {
  return listed.memoryMb === null && isSameMachine(known, listed) && known?.size === listed.size
    ? { ...listed, memoryMb: known.memoryMb }
    : listed;
}
