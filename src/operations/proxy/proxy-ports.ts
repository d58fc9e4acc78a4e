/** Opens the proxy's ports in the cloud's firewall, through the setting `open`. */
import { PROXY_PORTS } from '../../planning/domains/label.ts';
import type { WorkspaceView, Workspace } from '../../workspace/workspace.ts';
import { applyNetwork } from '../network/apply-network.ts';
import { openAssignment, closedPorts } from '../stacks/closed-ports.ts';
import { clusterNamedIn } from '../../config/cluster-file.ts';
import { configData } from '../../config/config-file.ts';
import { configureCluster } from '../declaration/configure-cluster.ts';
import { valueAt, editYaml } from '../../input/yaml-edit.ts';
import { findUpward } from '../declaration/declared.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import { writeUserText, readUserText } from '../../files/user-text.ts';

export const closedProxyPorts = (ws: WorkspaceView): Promise<string[]> =>
  closedPorts(
    ws,
    PROXY_PORTS.map((published) => ({ published, protocol: 'tcp' })),
  );

/** A cluster file that lists the open ports would close these again. */
function addToClusterFile(ws: Workspace, ports: readonly string[]): void {
  const file = findUpward(ws.ports.cwd);
  if (file === null) return;

  const content = readUserText(file);
  if ((clusterNamedIn(content) ?? ws.clusterName) !== ws.clusterName) return;
  const listed = valueAt(configData({ name: file, content }), ['open']);
  if (listed == null) return;

  writeUserText(file, editYaml(content, ['open'], [...new Set([listed, ports].flat().map(String))]));
  ws.tell('domain_note', `Added ${ports.join(' and ')} to open in ${file}`);
}

/** A killed run may have stored the setting without the rules, so `isFirst` applies them in any case. */
export async function openProxyPorts(
  ws: Workspace,
  closed: readonly string[],
  { isFirst }: { isFirst: boolean },
): Promise<void> {
  if (closed.length > 0) {
    addToClusterFile(ws, closed);
    await configureCluster(ws, [await openAssignment(ws, closed)]);
  }

  const changed = ws.with({});
  const { firewalls } = await planCluster(changed, changed.cluster().state);
  if (firewalls.size > 0 && (isFirst || closed.length > 0)) await applyNetwork(changed);
}
