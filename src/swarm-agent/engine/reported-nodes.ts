/** Converts the leader's records and the agents' reports to the input of the diagnosis. Pure. */
import type { ObservedNode } from '../../planning/engines/findings.ts';
import type { EngineFacts } from '../../schemas/engine-facts.ts';
import type { EngineReport } from '../protocol/engine-report.ts';
import type { NodeRecord } from '../store/records.ts';

/** During an upgrade from 0.7 or earlier, the leader also hears from agents that report only a part of the facts. */
export function factsOf(report: EngineReport | undefined): EngineFacts | null {
  if (report === undefined) return null;
  if (report.facts !== undefined) return report.facts;

  const { swarm: state, dockerId: nodeId, isManager, tokens, expired } = report;
  if (state === 'absent') return null;

  const fault = expired == null ? null : 'expired';
  const unknown = { address: null, error: null, containers: null };
  return { api: 'up', info: { ...unknown, state, nodeId, swarmId: tokens?.swarmId ?? null, isManager, fault } };
}

export function reportedNodes(
  nodes: Iterable<NodeRecord>,
  reports: ReadonlyMap<string, EngineReport>,
  isReady: (id: string) => boolean,
): ObservedNode[] {
  return [...nodes]
    .filter(({ engine }) => engine === 'docker')
    .map(({ id, name, role, dockerId, labels }) => {
      const isReachable = isReady(id);
      return { name, role, dockerId, labels, isReachable, facts: isReachable ? factsOf(reports.get(id)) : null };
    });
}
