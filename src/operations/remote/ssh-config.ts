/** Generates OpenSSH configuration, so that ssh, rsync, Ansible and editors use belt's key and pinned host keys. */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { isUnwritable, replaceFileSync } from '../../files/atomic-file.ts';
import { cacheFolder } from '../../files/user-folders.ts';
import type { MachineRecord } from '../../state/state.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { routesOf } from '../../workspace/access/routes.ts';
import { requireMachines } from '../../workspace/machines.ts';
import type { ClusterView, Workspace } from '../../workspace/workspace.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';

/** Returns a machine's host alias. It includes the cluster, because two clusters may use the same machine name. */
export const hostAlias = (cluster: string, machine: string): string => `${machine}.${cluster}`;

/** Quotes a path for OpenSSH, where a backslash is only special before a quote or another backslash. */
const quoted = (text: string): string => `"${text.replaceAll('%', '%%').replaceAll(/\\(?=[\\"'])|"/g, '\\$&')}"`;

/** Writes the file to the folder, or to the user's cache if the folder is not writable. Returns its path. */
function writeOrCache(folder: string, clusterId: string, name: string, text: string): string {
  const file = path.join(folder, name);
  try {
    if (!existsSync(file) || readFileSync(file, 'utf8') !== text) replaceFileSync(file, text);
    return file;
  } catch (error) {
    const cache = path.join(cacheFolder(), 'ssh', clusterId);
    if (!isUnwritable(error) || folder === cache) throw error;
    mkdirSync(cache, { recursive: true, mode: 0o700 });
    return writeOrCache(cache, clusterId, name, text);
  }
}

interface HostBlock {
  readonly machine: MachineRecord;
  readonly address: string;
  readonly cluster: string;
  readonly keyFile: string;
  readonly knownHosts: string;
  /** Whether a host key is pinned. If not, OpenSSH trusts the first key that it sees, as belt does. */
  readonly isPinned: boolean;
  /** The jump host, as `[USER@]HOST[:PORT]` or an alias in this configuration. Null for a direct connection. */
  readonly jump: string | null;
}

/** The lines of ssh_config(5) for one machine. Pure. */
function hostLines({ machine, address, cluster, keyFile, knownHosts, isPinned, jump }: HostBlock): string[] {
  const alias = hostAlias(cluster, machine.name);
  return [
    `Host ${machine.name} ${alias}`,
    `  HostName ${address}`,
    `  Port ${machine.sshPort}`,
    `  User ${machine.sshUser}`,
    `  IdentityFile ${quoted(keyFile)}`,
    '  IdentitiesOnly yes',
    `  HostKeyAlias ${alias}`,
    `  UserKnownHostsFile ${quoted(knownHosts)}`,
    '  GlobalKnownHostsFile /dev/null',
    `  StrictHostKeyChecking ${isPinned ? 'yes' : 'accept-new'}`,
    ...(jump === null ? [] : [`  ProxyJump ${jump}`]),
  ];
}

function knownHostsText({ name: cluster, state }: ClusterView): string {
  const lines = Object.entries(state.hostKeys).flatMap(([name, { keys }]) =>
    keys.map((key) => `${hostAlias(cluster, name)} ${key}\n`),
  );
  return lines.join('');
}

export interface SshConfig {
  readonly text: string;
  /** The path of a copy in the cluster's folder, for programs that require a file. */
  readonly file: string;
  readonly machines: readonly MachineRecord[];
}

/**
 * Generates the configuration for the named machines, or for all if `names` is null. Throws `unknown_machine`, or
 * `failed` if OpenSSH cannot use the folder's path.
 */
export async function sshConfig(ws: Workspace, names: readonly string[] | null): Promise<SshConfig> {
  await refreshInventory(ws, 'listed');
  const cluster = ws.cluster();
  const { files, state } = cluster;
  const all = await requireMachines(ws, cluster, names ?? Object.keys(state.machines));
  const machines = all.filter((machine) => operatorAddress(machine) !== null);
  if (files.folder.includes('${'))
    throw new BeltError('failed', `Cannot use the directory ${files.folder}, because OpenSSH expands \${…} in paths`, {
      hint: cmd`belt help ssh`,
    });
  const routes = await routesOf(ws);
  const proxy = String((await ws.settings()).top.ssh_proxy?.value ?? '');
  requireCluster(ws);
  const jump = state.machines[proxy] === undefined ? proxy : hostAlias(cluster.name, proxy);
  const put = (name: string, content: string): string =>
    machines.length === 0
      ? path.join(files.folder, name)
      : writeOrCache(files.folder, cluster.tag.clusterId, name, content);
  const knownHosts = put('known_hosts', knownHostsText(cluster));
  const blocks = machines.map((machine) => {
    const { host, isTunneled, isItself } = routes.to(machine);
    // The far end of the tunnel is reached as the tunnel reaches it, which requires a jump only if it has one.
    const isDirect = !isTunneled || (isItself && !routes.hasJumps);
    return hostLines({
      machine,
      address: (isDirect ? operatorAddress(machine) : host) ?? '',
      cluster: cluster.name,
      keyFile: files.sshKey,
      knownHosts,
      isPinned: state.hostKeys[machine.name] !== undefined,
      jump: isDirect ? null : jump,
    }).join('\n');
  });
  const text = `${blocks.join('\n\n')}\n`;
  return { text, file: put('ssh_config', text), machines };
}
