/** Probes every planned network flow from the cluster's machines. */
import { failureIn, isBeltError } from '../../errors.ts';
import { planLeavingProbes, planProbes, withoutSecondaryFailures } from '../../planning/network/probes.ts';
import { checkNetwork, type CheckReport } from '../../swarm/network/network-check.ts';
import { readNetwork } from '../../swarm/network/read-network.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** `senders` is the number of machines that have a flow to probe. */
export async function checkFlows(ws: WorkspaceView): Promise<CheckReport & { readonly senders: number }> {
  const cluster = ws.cluster();
  const { places, plan } = await planCluster(ws, cluster.state);
  const { rules, peerings } = networkSettings(await ws.settings());
  return withSwarm(ws, cluster, async (swarm) => {
    const nodeAddresses = plan.kind === 'mesh' ? await meshAddresses(swarm) : undefined;
    const { mtu } = await readNetwork(swarm, plan, ws.signal);
    const isLeaving = plan.kind === 'mesh' && (await isLeavingMesh(swarm));
    const leaving = new Set(isLeaving ? planLeavingProbes(places, peerings, rules.dataPathPort, mtu.path) : []);
    const probes = [
      ...planProbes(places, peerings, rules.dataPathPort, mtu.path, plan.kind, nodeAddresses),
      ...leaving,
    ];
    const senders = new Set(probes.map(({ from }) => from)).size;
    const report = await ws.during('check', 'checking connectivity', senders, (onProgress) =>
      checkNetwork(swarm, probes, ws.signal, (done, failed) => onProgress({ done, failed })),
    );
    ws.signal.throwIfAborted();

    // An engine that has not moved yet may listen only on its mesh address.
    const results = report.results.filter(
      ({ probe, verdict }) => !leaving.has(probe) || verdict.closedBy !== 'no listener',
    );
    return { ...report, results: withoutSecondaryFailures(results), senders };
  });
}

async function isLeavingMesh(swarm: Pick<Swarm, 'cluster'>): Promise<boolean> {
  const status = await swarm.cluster('cluster.status', {}).catch(failureIn);
  return !isBeltError(status) && status.network.phase === 'leaving';
}

/** Mesh addresses by node. Empty if the managers are unreachable; the other flows are still probed. */
async function meshAddresses(swarm: Pick<Swarm, 'cluster'>): Promise<Map<string, string>> {
  try {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    return new Map(nodes.flatMap(({ name, nodeAddress }) => (nodeAddress === null ? [] : [[name, nodeAddress]])));
  } catch (error) {
    if (!isBeltError(error)) throw error;
    return new Map();
  }
}
