/** What an operator made of Docker's node by hand becomes belt's record. Pure. */
import type { Change } from '../store/commands.ts';
import type { NodeRecord } from '../store/records.ts';
import type { EngineAction } from './reconcile.ts';
import type { EngineNode } from './engine.ts';

/** The writes of an adoption; none for a node that was removed meanwhile. */
export function adoption(action: Extract<EngineAction, { do: 'adopt' }>, node: NodeRecord | undefined): Change[] {
  if (node === undefined) return [];
  const changes: Change[] = [];
  if (action.role !== undefined) changes.push({ type: 'node.role', node: node.id, role: action.role });
  if (action.availability !== undefined)
    changes.push({ type: 'node.availability', node: node.id, availability: action.availability });
  const { labels } = action;
  if (labels !== undefined)
    changes.push({
      type: 'node.label',
      node: node.id,
      set: labels,
      remove: Object.keys(node.labels).filter((key) => !Object.hasOwn(labels, key)),
    });
  return changes;
}

/**
 * Records a node's Docker ID. `member` is its Docker node if that was in the swarm before belt came. It keeps its
 * availability in the same write, because the reconciler would otherwise activate it like a node that belt joined.
 */
export function firstSight(node: NodeRecord, dockerId: string | null, member: EngineNode | undefined): Change {
  const facts = { type: 'node.facts', node: node.id, facts: { dockerId } } as const;
  if (member === undefined || member.availability === 'active' || node.availability !== 'active') return facts;
  return {
    type: 'all',
    changes: [facts, { type: 'node.availability', node: node.id, availability: member.availability }],
  };
}
