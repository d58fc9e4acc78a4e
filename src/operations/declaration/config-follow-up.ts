/** Finds the command that applies a configuration change to existing machines. New ones get it automatically. Pure. */
import { reachOf } from '../../config/classes.ts';
import { compressNames } from '../../range/compress.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';

export const affectsRules = (key: string): boolean => reachOf(key).via?.includes('rules') === true;

export const affectsLogins = (key: string): boolean => reachOf(key).via?.includes('login') === true;

export const affectsKeys = (key: string): boolean => reachOf(key).via?.includes('keys') === true;

/** The command to run after `belt cluster update` has changed `key`, or null. `nodes` are the machines with an agent. */
export function followUpCommand(key: string, nodes: readonly string[]): string | null {
  if (nodes.length === 0) return null;

  const { via, command } = reachOf(key);
  const bootstrap = via?.includes('bootstrap') ? beltCommand(['bootstrap', compressNames(nodes)]) : undefined;
  return [bootstrap, command].filter((one) => one !== undefined).join(' && ') || null;
}

/** The same after `belt apply`, which bootstraps and upgrades the nodes itself. */
export function commandAfterApply(key: string, nodes: readonly string[]): string | null {
  const { kind, via } = reachOf(key);
  return kind === 'applied' || via?.includes('bootstrap') ? null : followUpCommand(key, nodes);
}
