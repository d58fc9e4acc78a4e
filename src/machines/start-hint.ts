/**
 * How machines are switched on, for the next step of an error: by belt where it made them, else by a switch that only
 * their owner has.
 */
import { usesOwnServers } from './driver-traits.ts';
import { cmd, type Hint } from '../hint.ts';
import { compressNames } from '../range/compress.ts';

/**
 * Returns `belt start` for machines that belt created, and advice for other hosts. A name without a driver counts as
 * created by belt.
 */
export function startHint(names: readonly string[], driverOf: (name: string) => string | undefined): Hint {
  const hosts = names.filter((name) => usesOwnServers(driverOf(name)));
  const ours = names.filter((name) => !hosts.includes(name));
  return {
    commands: ours.length > 0 ? [cmd`belt start ${compressNames(ours)}`] : [],
    text: hosts.length > 0 ? `Power on ${compressNames(hosts)} manually.` : undefined,
  };
}
