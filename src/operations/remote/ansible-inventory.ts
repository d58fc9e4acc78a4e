/** The cluster as Ansible's dynamic inventory: https://docs.ansible.com, "Developing dynamic inventory". */
import type { MachineRecord } from '../../state/state.ts';
import { quoteWord } from '../../quote.ts';
import { listNodes, type NodeRow } from '../../swarm/client/nodes.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { hostAlias, sshConfig } from './ssh-config.ts';

export interface AnsibleInventory {
  readonly _meta: { readonly hostvars: Readonly<Record<string, object>> };
  readonly [group: string]: object;
}

/** Ansible group names may only contain letters, digits and underscores. */
const groupName = (...words: readonly string[]): string => words.join('_').replaceAll(/[^A-Za-z0-9_]/g, '_');

/** Marks text that Jinja would evaluate, so that Ansible passes it on as typed. */
export function withoutTemplates(value: unknown): unknown {
  if (typeof value === 'string') return /\{[{%#]|^#jinja2:/.test(value) ? { __ansible_unsafe: value } : value;
  if (typeof value !== 'object' || value === null) return value;
  // Ansible's JSON decoder treats an object with such a key as a marker.
  const entries = Object.entries(value).filter(([key]) => !key.startsWith('__ansible_'));
  return Object.fromEntries(entries.map(([key, inner]) => [key, withoutTemplates(inner)]));
}

/** Groups hosts by role, region, driver and label. Each host uses the cluster's OpenSSH configuration. Pure. */
function inventoryOf(
  machines: readonly MachineRecord[],
  nodes: readonly NodeRow[],
  { cluster, sshConfig: file }: { readonly cluster: string; readonly sshConfig: string },
): AnsibleInventory {
  const groups = new Map<string, string[]>();
  const put = (group: string, host: string): void => void groups.set(group, [...(groups.get(group) ?? []), host]);
  const hostvars: Record<string, object> = {};
  for (const { name, region, driver, datacenter, size } of machines) {
    const node = nodes.find((one) => one.name === name);
    const role = node?.role ?? 'machine';
    const labels = node?.labels ?? {};
    put(`${role}s`, name);
    put(groupName('region', region), name);
    put(groupName('driver', driver), name);
    for (const [key, value] of Object.entries(labels)) put(groupName('label', key, value), name);
    hostvars[name] = withoutTemplates({
      ansible_host: hostAlias(cluster, name),
      // Otherwise Ansible's defaults would override the port, user and keys in the file.
      ansible_ssh_common_args: `-F '${file.replaceAll("'", `'\\''`)}'`,
      belt: { cluster, role, region, driver, datacenter, size, labels },
    }) as object;
  }
  const listed = [...groups].map(([group, hosts]) => [group, { hosts }] as const);
  return { _meta: { hostvars }, ...Object.fromEntries(listed) };
}

/** Lists all machines, with roles and labels if the cluster has a swarm. Rejects if the swarm is unreachable. */
export async function ansibleInventory(ws: Workspace): Promise<AnsibleInventory> {
  const { machines, file } = await sshConfig(ws, null);
  const cluster = ws.cluster();
  const isFormed = cluster.exists && agentCache(cluster.files).managers.length > 0;
  const { nodes } = isFormed ? await withSwarm(ws, cluster, listNodes) : { nodes: [] };
  return inventoryOf(machines, nodes, { cluster: cluster.name, sshConfig: file });
}

/** Returns a script that prints the inventory, to be stored next to playbooks. */
export function inventoryScript(ws: WorkspaceView): string {
  const command = `exec belt --cluster ${quoteWord(ws.clusterName)} inventory "$@"`;
  return `#!/bin/sh\ncd ${quoteWord(ws.ports.cwd)} && ${command}\n`;
}
