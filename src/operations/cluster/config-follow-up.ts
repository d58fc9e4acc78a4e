/** What has machines that are there follow a changed configuration; new ones have it by themselves. Pure. */
import { compressNames } from '../../range/compress.ts';
import { beltLine } from '../../workspace/hints/command-line.ts';

/** Keys that rules in front of machines depend on. */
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
/** Keys that a bootstrap takes to a machine. */
const CARRIED: ReadonlySet<string> = new Set(['engine_config', 'machine_proxy', 'certificate_lifetime', 'raft']);

/** What a swarm keeps until a line of its own changes it. */
const OF_A_SWARM: Readonly<Record<string, string>> = {
  engine: 'belt swarm upgrade --help',
  network: 'belt network migrate --help',
};

/** The command to run after `key` (`ec2.open`) has changed, or null. `nodes` counts the machines with an agent. */
export function lineToFollow(key: string, machines: number, nodes: readonly string[]): string | null {
  if (key.split('.')[0] === 'notify') return nodes.length === 0 ? null : 'belt notify enable';
  // In a driver's block `network` is where machines stand, not how engines meet.
  const word = key.endsWith('.network') ? key : (key.split('.').at(-1) ?? '');
  const bootstrap = nodes.length === 0 ? null : beltLine(['bootstrap', compressNames(nodes)]);
  // Rules let members of a common network in by their private addresses, by which agents dial that know of it.
  if (['peered_networks', 'generic.network', 'nfs'].includes(word) && bootstrap !== null)
    return `belt network apply && ${bootstrap}`;
  if (RULES.has(word)) return machines === 0 ? null : 'belt network apply';
  if (CARRIED.has(word) || bootstrap === null) return bootstrap;
  return OF_A_SWARM[word] ?? null;
}
