/** Decides which unreachable machines a recovery does not wait for before it plans. Pure. */
import type { Machine } from '../../machines/machine.ts';
import { HOSTS_DRIVER } from '../groups/providers.ts';
import type { MachineFleet } from '../machines/fleet.ts';
import { type RelocationRule, ruleFor } from './relocate-regions.ts';
import { goneOrOff } from './witnesses.ts';

/** `gone`: its cloud reports it as off, or no longer lists it. `declared`: the operator has declared its place lost. */
export type Presumption = 'gone' | 'declared';

/** `fleet` is null if the clouds did not answer. The other machines are left out. */
export function presumeLost(
  machines: readonly Machine[],
  rules: readonly RelocationRule[],
  fleet: MachineFleet | null,
): Map<string, Presumption> {
  const gone = new Set(goneOrOff(fleet, []));
  const presumed = new Map<string, Presumption>();
  for (const { name, datacenter } of machines) {
    if (gone.has(name)) presumed.set(name, 'gone');
    else if (ruleFor(rules, datacenter) !== undefined) presumed.set(name, 'declared');
  }
  return presumed;
}

/**
 * Those of the `removed` managers that can never answer again. A machine that was declared lost can return, and so can
 * an operator's own server, which belt only releases. A removed machine has no record, so the other machines' drivers count.
 */
export function destroyedForGood(
  removed: readonly string[],
  machines: readonly Pick<Machine, 'driver'>[],
  lost: readonly { readonly machine: Pick<Machine, 'name'>; readonly state: string }[],
): string[] {
  if (machines.length === 0 || machines.some(({ driver }) => driver === HOSTS_DRIVER)) return [];
  return removed.filter((name) => !lost.some(({ machine, state }) => machine.name === name && state !== 'removed'));
}
