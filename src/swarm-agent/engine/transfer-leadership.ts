/** Transfers leadership to a manager with a suitable engine when the leader's engine cannot manage the swarm. */
import { within } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Log } from '../ports.ts';
import type { EngineReport } from '../protocol/engine-report.ts';
import type { NodeRecord } from '../store/records.ts';
import type { Engine } from './engine.ts';

const INFO_MS = 5_000;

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

/**
 * An engine that runs under the ID of `node` stops managing when that node is demoted, so it cannot confirm the demotion.
 * Transfers leadership to a third manager, and rejects with `no_quorum`, which the caller retries there.
 */
export async function stepAsideIfMistakenFor(
  node: NodeRecord,
  { group, engine, ready }: Pick<LeadTransferOptions, 'group' | 'ready'> & { readonly engine: Engine },
  signal: AbortSignal,
): Promise<void> {
  const info = await engine.info(within(INFO_MS, signal));
  if (node.id === group.id || info?.nodeId !== node.dockerId) return;

  const { members } = group.status().membership;
  const successor = members.find(({ id, voter }) => voter && id !== group.id && id !== node.id && ready(id));
  if (successor === undefined) return;

  await group.transfer(successor.id);
  throw new BeltError('no_quorum', 'Leadership was transferred');
}
