/**
 * Keeps a pin label from Docker while the node lacks that volume, so that no service starts on an empty one. The label
 * stays in belt's record, and reaches Docker when the volume is back. Pure.
 */
import { pinLabel } from '../../planning/volumes/pin-label.ts';
import type { EngineReport } from '../protocol/engine-report.ts';
import type { Change } from '../store/commands.ts';
import type { NodeRecord } from '../store/records.ts';
import type { ReplicatedState } from '../store/state.ts';

type Tables = Pick<ReplicatedState['tables'], 'settings'>;

/** The setting of a node, by its ID. A new leader must know of it before the node has reported. */
const WITHHELD = 'engine.withheld.';

function withheldFrom({ settings }: Tables, id: string): string[] {
  const setting = settings.get(WITHHELD + id);
  return setting === undefined ? [] : (JSON.parse(setting.value) as string[]);
}

/** The node with the labels that Docker may have. */
export function withoutWithheld(tables: Tables, node: NodeRecord): NodeRecord {
  const withheld = withheldFrom(tables, node.id);
  if (withheld.length === 0) return node;
  return {
    ...node,
    labels: Object.fromEntries(Object.entries(node.labels).filter(([key]) => !withheld.includes(key))),
  };
}

export const forgetWithheld = ({ settings }: Tables, id: string): Change[] =>
  settings.has(WITHHELD + id) ? [{ type: 'setting.remove', key: WITHHELD + id }] : [];

/**
 * The changes after a report. Labels are only withheld from a new Docker node. A later pin is an operator's decision,
 * and its volume may not exist yet.
 */
export function updateWithheld(tables: Tables, node: NodeRecord, { dockerId, facts }: EngineReport): Change[] {
  if (facts?.missingVolumes === undefined) return [];

  const before = withheldFrom(tables, node.id);
  const isCandidate = (key: string): boolean => dockerId !== node.dockerId || before.includes(key);
  const withheld = facts.missingVolumes
    .map(pinLabel)
    .filter((key) => Object.hasOwn(node.labels, key) && isCandidate(key));

  if (withheld.length === 0) return forgetWithheld(tables, node.id);
  const value = JSON.stringify(withheld);
  return value === JSON.stringify(before) ? [] : [{ type: 'setting.set', key: WITHHELD + node.id, value }];
}
