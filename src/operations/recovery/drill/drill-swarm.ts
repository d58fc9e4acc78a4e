/**
 * A recovery drill: restores a backup on local machines that are isolated from the real cluster, compares the result
 * with the backup, and deletes the copy.
 */
import type { FullBackup, ClusterFolder } from '../../../swarm/recovery/backup-archive.ts';
import type { NodeRow } from '../../../swarm/client/nodes.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { OpenBackup } from '../../backup-store/backup-files.ts';
import { clusterFromBackup } from '../restore/cluster-from-backup.ts';
import { restoreCluster } from '../restore/restore.ts';
import { PROXY_LABEL } from '../../../planning/domains/proxy-nodes.ts';
import { isAgentReady } from '../../../planning/nodes/liveness.ts';
import { withSandbox } from './sandbox.ts';

export interface DrillResult {
  /** The number of nodes that were restored. */
  readonly restored: number;
  /** The differences from the backup. Empty if the drill passed. */
  readonly differs: readonly string[];
}

/** The most workers that are restored. All managers are. */
const WORKERS_MAX = 3;

/** Restores the nodes of a backup. `folder` has the CA. Throws as a restore does. The real cluster is not changed. */
export function drillState(ws: Workspace, { file, backup }: OpenBackup, folder: ClusterFolder): Promise<DrillResult> {
  const sandboxFolder = { ...folder, config: 'driver: local\n', hostKeys: {}, facts: {} };
  const copy = { ...localCopy(backup), folder: sandboxFolder };
  return withSandbox(ws, async (sandbox) => {
    await clusterFromBackup(sandbox, { file, backup: copy }, undefined);
    await restoreCopy(sandbox, copy);

    const { nodes } = await withSwarm(sandbox, sandbox.cluster(), (swarm) => swarm.cluster('cluster.nodes', {}));
    return { restored: nodes.filter(isAgentReady).length, differs: differences(copy.agents.nodes, nodes) };
  });
}

const ORIGINAL_LAYOUT = { managers: [], create: true } as const;

/** Nobody resumes a drill, so its state needs neither a file nor a digest. */
async function restoreCopy(sandbox: Workspace, backup: FullBackup): Promise<void> {
  const state = { file: 'drill', backup, digest: '', isChosen: true, beside: null, resume: ['backup', 'restore'] };
  await restoreCluster(sandbox, state, { ...ORIGINAL_LAYOUT, id: 'latest', withoutServices: false, timeoutMs: null });
}

/** The backup adapted to this computer: the same nodes on the `local` driver, without engines. */
function localCopy({ agents }: FullBackup): FullBackup {
  const workers = agents.nodes.filter(({ role }) => role === 'worker').slice(0, WORKERS_MAX);
  const nodes = agents.nodes
    .filter((node) => node.role === 'manager' || workers.includes(node))
    .map((node) => {
      const region = (node.region ?? 'a').replace(/[^a-z0-9-]/gi, '-');
      const place = { driver: 'local', region, datacenter: `local:${region}`, size: '512mb', network: 'local' };
      return { ...node, ...place, privateIpv4: null, publicIpv4: null, engine: 'none' as const, dockerId: null };
    });
  return { agents: { ...agents, nodes, mesh: null }, docker: null, machines: [] };
}

function differences(expected: FullBackup['agents']['nodes'], nodes: readonly NodeRow[]): string[] {
  return expected.flatMap(({ name, role, labels }) => {
    const node = nodes.find((one) => one.name === name);
    if (node === undefined) return [`${name} was not restored`];
    // The value of the proxy's label only shows whether the node has its routes yet.
    const same = Object.entries(labels).every(([key, value]) =>
      key === PROXY_LABEL ? key in node.labels : node.labels[key] === value,
    );
    return [
      ...(node.role === role ? [] : [`${name} is a ${node.role}, but was a ${role}`]),
      ...(same ? [] : [`${name} is missing labels`]),
      ...(isAgentReady(node) ? [] : [`${name} is ${node.status}`]),
    ];
  });
}
