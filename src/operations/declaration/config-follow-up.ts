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
const BOOTSTRAP_KEYS: ReadonlySet<string> = new Set(['engine_config', 'machine_proxy', 'certificate_lifetime', 'raft']);

/** Keys that require a dedicated command to change a running swarm. */
const SWARM_KEY_COMMANDS: Readonly<Record<string, string>> = {
  engine: 'belt swarm upgrade --help',
  network: 'belt network migrate --help',
};

/** The command to run after `key` (`ec2.open`) has changed, or null. `nodes` counts the machines with an agent. */
export function followUpCommand(key: string, machines: number, nodes: readonly string[]): string | null {
  if (key.split('.')[0] === 'notify') return nodes.length === 0 ? null : 'belt notify enable';
  // In a driver's block, `network` is the machines' network, not the connection mode between engines.
  const word = key.endsWith('.network') ? key : (key.split('.').at(-1) ?? '');
  const bootstrap = nodes.length === 0 ? null : beltCommand(['bootstrap', compressNames(nodes)]);
  // The rules allow private addresses within a shared network, and agents only use them once they know that network.
  if (['peered_networks', 'generic.network', 'nfs'].includes(word) && bootstrap !== null)
    return `belt network apply && ${bootstrap}`;
  if (RULES.has(word)) return machines === 0 ? null : 'belt network apply';
  if (BOOTSTRAP_KEYS.has(word) || bootstrap === null) return bootstrap;
  return SWARM_KEY_COMMANDS[word] ?? null;
}
