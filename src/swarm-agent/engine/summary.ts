/** Summarizes Docker's list of nodes for `cluster.status`. Pure. */
import type { EngineSummary } from '../../schemas/engine-summary.ts';
import type { NodeRecord } from '../store/records.ts';
import type { EngineNode } from './engine.ts';
import type { EngineDiagnosis } from '../../planning/engines/findings.ts';

/** Null if no node has an engine; undefined if Docker's list is not known. */
export function summarizeEngines(
  nodes: readonly NodeRecord[],
  docker: readonly EngineNode[],
  diagnosis: EngineDiagnosis | null,
): EngineSummary | null | undefined {
  if (nodes.every(({ engine }) => engine === 'none')) return null;
  if (docker.length === 0) return undefined;
  const versionOf = new Map(docker.map(({ id, version }) => [id, version.slice(0, 64)]));
  const groups = new Map<string, EngineSummary['versions'][number]>();
  for (const { name, role, dockerId } of nodes) {
    const version = versionOf.get(dockerId ?? '') ?? '';
    const group = groups.get(`${role} ${version}`) ?? { version, role, names: [] };
    groups.set(`${role} ${version}`, group);
    group.names.push(name);
  }
  return {
    versions: [...groups.values()],
    down: docker.filter(({ state }) => state !== 'ready').map(({ id }) => id),
    suspects: [...new Set(diagnosis?.findings.flatMap(({ node }) => node ?? []))],
    tolerance: diagnosis?.tolerance ?? null,
  };
}
