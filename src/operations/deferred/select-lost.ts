/** Resolves the arguments of `belt rm` to lost machines. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { machineKey } from '../../machines/machine.ts';
import { lostName, lostNaming, uniqueLostName } from '../../planning/machines/deferred.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { compressNames } from '../../range/compress.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import type { ClusterState } from '../../state/state.ts';
import { mistypedFor } from '../../workspace/unknown-machines.ts';

const hasName = (one: LostMachine, name: string): boolean => name === lostName(one) || name === uniqueLostName(one);

/**
 * Returns the lost machine of each name that has one. Throws `usage` for a name that several have, and for a mix with
 * other machines. Throws `unknown_machine` for a name that may be a typo, because the intended machine would stay.
 */
export function selectLost(
  names: readonly string[],
  lost: readonly LostMachine[],
  recorded: ClusterState['machines'],
): Map<string, LostMachine> {
  const remaining = lost.filter(({ state }) => state !== 'removed');
  const selected = new Map<string, LostMachine>();
  if (remaining.length === 0) return selected;

  const nameOf = lostNaming(lost);
  const describe = (some: readonly LostMachine[]): string =>
    listSome(some.map((one) => `${nameOf(one)} (${one.machine.datacenter}, ${machineKey(one.machine)})`));
  const hint = cmd`belt swarm status`;

  const unrecorded = names.filter((name) => recorded[name] === undefined);
  for (const name of unrecorded) {
    const matches = remaining.filter((one) => hasName(one, name));
    if (matches.length > 1)
      throw new BeltError('usage', `Several lost machines are named ${name}. Specify one of: ${describe(matches)}`, {
        hint,
      });
    if (matches[0] !== undefined) selected.set(name, matches[0]);
  }

  // A rerun of a removal names the machine as it was called before it was lost.
  const isTypo = (name: string): boolean =>
    mistypedFor(
      name,
      remaining.map(nameOf).filter((one) => !one.startsWith(name)),
    ) !== null;
  const isSuspect = (name: string): boolean => selected.size > 0 || name.includes('-lost') || isTypo(name);
  const unknown = unrecorded.filter((name) => !lost.some((one) => hasName(one, name)) && isSuspect(name));
  if (unknown.length > 0)
    throw new BeltError(
      'unknown_machine',
      `Machine ${compressNames(unknown)} not found. Nothing was changed. The lost machines are ${describe(remaining)}`,
      { hint },
    );

  if (selected.size > 0 && unrecorded.length < names.length)
    throw new BeltError(
      'usage',
      `Remove the lost machines ${compressNames([...selected.keys()])} separately from the others`,
    );
  return selected;
}
