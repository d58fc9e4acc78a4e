/** A name that no machine has ends a command before anything is done. */
import { BeltError, cmd } from '../errors.ts';
import { closest } from '../input/closest.ts';
import { compressNames } from '../range/compress.ts';
import { noCluster } from './no-cluster.ts';
import type { ClusterView } from './workspace.ts';

/** A name without its number. */
export const stemOf = (name: string): string => name.replace(/\d+$/, '');

/** The machine that a misspelt name means; another number is no slip but another machine. */
export function mistypedFor(name: string, known: readonly string[]): string | null {
  return closest(
    name,
    known.filter((one) => stemOf(one) !== stemOf(name)),
  );
}

/**
 * Throws `unknown_machine` for the names that are not among `machines`, `unknown_cluster` where there is no cluster.
 */
export function unknownMachines(
  cluster: Pick<ClusterView, 'name' | 'files' | 'exists' | 'state'>,
  names: readonly string[],
  machines: readonly { readonly name: string }[],
): void {
  const known = new Set(machines.map((machine) => machine.name));
  const absent = names.filter((name) => !known.has(name));
  const near = absent.length === 1 ? mistypedFor(absent[0] ?? '', Object.keys(cluster.state.machines)) : null;
  if (absent.length > 0 && !cluster.exists) throw noCluster(cluster);
  if (absent.length > 0)
    throw new BeltError(
      'unknown_machine',
      `Machine ${compressNames(absent)} not found in cluster ${cluster.name}.${near === null ? '' : ` Did you mean ${near}?`} Nothing was changed.`,
      { hint: cmd`belt ls` },
    );
}
