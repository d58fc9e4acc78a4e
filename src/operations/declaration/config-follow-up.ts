/** Finds the command that applies a configuration change to existing machines. New ones get it automatically. Pure. */
import { compressNames } from '../../range/compress.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';

/** Keys that affect firewall rules. */
const RULES: ReadonlySet<string> = new Set([
  'allow_from',
  'open',
  'open_from',
  'open_on',
  'members_from',
  'member_addresses',
  'peered_networks',
  'data_path_port',
  'nfs',
  'generic.network',
]);
/** Keys that bootstrap applies to a machine. */
const BOOTSTRAP_KEYS: ReadonlySet<string> = new Set([
  ...['engine_config', 'machine_proxy', 'nfs', 'certificate_lifetime', 'raft', 'rename_hosts'],
  ...['peered_networks', 'generic.network'],
]);

/** Keys that require a dedicated command to change a running swarm. */
const SWARM_KEY_COMMANDS: Readonly<Record<string, string>> = {
  engine: 'belt swarm upgrade --help',
  network: 'belt network migrate --help',
};

/** In a driver's block, `network` is the machines' network, not the connection mode between engines. */
const wordOf = (key: string): string => (key.endsWith('.network') ? key : (key.split('.').at(-1) ?? ''));

export const affectsRules = (key: string): boolean => RULES.has(wordOf(key));

/** `belt apply` bootstraps the machines for such a key, and `belt cluster update` only prints the command. */
export const affectsMachines = (key: string): boolean => BOOTSTRAP_KEYS.has(wordOf(key));

/** The command to run after `key` has changed, or null. `nodes` are the machines with an agent. */
export function followUpCommand(key: string, nodes: readonly string[]): string | null {
  if (nodes.length === 0) return null;
  if (key.split('.')[0] === 'notify') return 'belt notify enable';
  if (affectsMachines(key)) return beltCommand(['bootstrap', compressNames(nodes)]);
  return SWARM_KEY_COMMANDS[wordOf(key)] ?? null;
}
