/** Finds published ports that a cloud firewall blocks. */
import { formatCommand } from '../../hint.ts';
import { NFS_PORT } from '../../net/ports.ts';
import type { StackFile } from '../../planning/stacks/compose.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { balancedPorts } from '../load-balancers/find-balancers.ts';
import type { StackService } from '../../planning/stacks/compose.ts';

/** The ports that a firewall of belt's blocks, as values of the key `open`. */
export async function closedPorts(ws: WorkspaceView, ports: StackService['ports']): Promise<string[]> {
  if (ports.length === 0) return [];
  const { plan, firewalls } = await planCluster(ws, ws.cluster().state);
  const networks = plan.networks.filter(({ driver }) => firewalls.has(driver));
  const balanced = networks.length === 0 ? [] : await balancedPorts(ws);
  return ports.flatMap(({ published, protocol }) => {
    if (published === undefined || (protocol === 'tcp' && balanced.includes(published))) return [];
    const isOpen = networks.every(({ rules }) =>
      rules.some(
        (rule) =>
          rule.protocol === protocol &&
          rule.first <= published &&
          published <= rule.last &&
          // Only the nodes connect to an NFS server.
          (published === NFS_PORT || rule.sources.some(({ kind }) => kind === 'block')),
      ),
    );
    return isOpen ? [] : protocol === 'tcp' ? String(published) : `${published}/${protocol}`;
  });
}

/** The argument of `belt cluster update` that adds `closed` to the open ports. */
export async function openAssignment(ws: WorkspaceView, closed: readonly string[]): Promise<string> {
  const open = [(await ws.settings()).top.open?.value ?? []].flat().map(String);
  return `open=${[...new Set([...open, ...closed])].join(',')}`;
}

/** A warning with the command that opens the ports, or nothing if belt manages no firewall that blocks them. */
export async function closedPortWarnings(ws: WorkspaceView, { services }: StackFile): Promise<string[]> {
  const closed = await closedPorts(
    ws,
    Object.values(services).flatMap((service) => service.ports),
  );
  if (closed.length === 0) return [];

  const update = formatCommand(['belt', 'cluster', 'update', await openAssignment(ws, closed)]);
  return [
    `The cloud firewall blocks the published port ${closed.join(', ')}. To open it, run: ${update} (with a cluster file, also add it to open: there)`,
  ];
}
