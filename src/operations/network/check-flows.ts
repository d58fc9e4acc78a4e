/** Probes every planned network flow from the cluster's machines. */
import { failureIn, isBeltError, NO_SWARM, withConsequence } from '../../errors.ts';
import { planLeavingProbes, planProbes, withoutSecondaryFailures } from '../../planning/network/probes.ts';
import { checkNetwork, type CheckReport } from '../../swarm/network/network-check.ts';
import { readNetwork } from '../../swarm/network/read-network.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { together } from '../../concurrency/together.ts';
import type { Command } from '../../hint.ts';
import { readRemedies } from '../hosts/open-firewalls.ts';
import { allOf } from '../hosts/opening-commands.ts';
import { blockedFlows, closedPortsIn } from './blocked-flows.ts';

export interface FlowReport extends CheckReport {
  /** The number of machines that have probed a flow. */
  readonly senders: number;
  /** The number of agents that this computer has reached. */
  readonly reached: number;
  /** The command that opens the blocked ports in the machines' own firewalls, if there are any. */
  readonly opening: readonly Command[];
}

/** Whether something was tested, and everything has passed. */
export const hasPassed = (report: FlowReport): boolean =>
  report.reached > 0 &&
  report.silent.length + blockedFlows(report).length === 0 &&
  report.results.every(({ isVerified }) => isVerified);

/** Connects to the agents that have no flow to probe, such as that of a single node. */
async function reachOthers(swarm: Swarm, senders: ReadonlySet<string>) {
  const others = swarm.cache.bootstrapped.filter(
    (name) => !senders.has(name) && swarm.machine(name)?.status === 'active',
  );
  const silent = (await swarm.healths(others)).flatMap(({ machine, health, failure, wrong }) =>
    health === null ? { name: machine, why: (failure ?? wrong)?.message ?? 'no answer' } : [],
  );
  return { reached: others.length - silent.length, silent };
}

export async function checkFlows(ws: WorkspaceView): Promise<FlowReport> {
  const cluster = ws.cluster();
  const { places, plan } = await planCluster(ws, cluster.state);
  const { rules, peerings } = networkSettings(await ws.settings());
  return withSwarm(ws, cluster, async (swarm) => {
    // Without the managers, the other flows are still probed, because they may show the cause.
    const addresses = plan.kind === 'mesh' ? await meshAddresses(swarm).catch(failureIn) : undefined;
    const nodeAddresses = isBeltError(addresses) ? undefined : addresses;
    const { mtu } = await readNetwork(swarm, plan, ws.signal);
    const isLeaving = plan.kind === 'mesh' && (await isLeavingMesh(swarm));
    const leaving = new Set(isLeaving ? planLeavingProbes(places, peerings, rules.dataPathPort, mtu.path) : []);
    const probes = [
      ...planProbes(places, peerings, rules.dataPathPort, mtu.path, plan.kind, nodeAddresses),
      ...leaving,
    ];
    const names = new Set(probes.map(({ from }) => from));
    const [report, others] = await ws.during('check', 'checking connectivity', names.size, (onProgress) =>
      together(
        checkNetwork(swarm, probes, ws.signal, (done, failed) => onProgress({ done, failed })),
        reachOthers(swarm, names),
      ),
    );
    ws.signal.throwIfAborted();

    // An engine that has not moved yet may listen only on its mesh address.
    const results = withoutSecondaryFailures(
      report.results.filter(({ probe, verdict }) => !leaving.has(probe) || verdict.closedBy !== 'no listener'),
    );
    const closed = closedPortsIn(swarm, results);
    const senders = names.size - report.silent.length;
    const flows = {
      results,
      silent: [...report.silent, ...others.silent],
      uncounted: report.uncounted,
      senders,
      reached: senders + others.reached,
      opening: allOf((await readRemedies(ws, closed))(closed)),
    };
    if (isBeltError(addresses) && addresses.reason !== NO_SWARM && hasPassed(flows))
      throw withConsequence(addresses, 'The traffic inside the mesh was not checked.');
    return flows;
  });
}

async function isLeavingMesh(swarm: Pick<Swarm, 'cluster'>): Promise<boolean> {
  const status = await swarm.cluster('cluster.status', {}).catch(failureIn);
  return !isBeltError(status) && status.network.phase === 'leaving';
}

/** Mesh addresses by node. */
async function meshAddresses(swarm: Pick<Swarm, 'cluster'>): Promise<Map<string, string>> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return new Map(nodes.flatMap(({ name, nodeAddress }) => (nodeAddress === null ? [] : [[name, nodeAddress]])));
}
