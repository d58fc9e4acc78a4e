/** Transfers leadership to a manager with a suitable engine when the leader's engine cannot manage the swarm. */
import type { RaftGroup } from '../member/group.ts';
import type { Log } from '../ports.ts';
import type { EngineReport } from '../protocol/engine-report.ts';
import type { NodeRecord } from '../store/records.ts';

export interface LeadTransferOptions {
  readonly group: RaftGroup;
  /** Each node's latest engine report. */
  readonly reports: ReadonlyMap<string, EngineReport>;
  /** Whether a node's agent is reachable. */
  readonly ready: (id: string) => boolean;
  readonly log: Log;
}

/** Transfers leadership to a reachable voter whose latest report satisfies `isEligible`. Returns false if there is none. */
export async function transferLeadership(
  { group, reports, ready, log }: LeadTransferOptions,
  isEligible: (report: EngineReport, node: NodeRecord) => boolean,
): Promise<boolean> {
  const successor = group.status().membership.members.find(({ id, voter }) => {
    const [node, report] = [group.state.tables.nodes.get(id), reports.get(id)];
    if (id === group.id || !voter || node === undefined || report === undefined) return false;
    return isEligible(report, node) && ready(id);
  });
  if (successor === undefined) return false;
  log('engine: transferring leadership to a manager whose Docker Engine is a Swarm manager');
  await group.transfer(successor.id);
  return true;
}
