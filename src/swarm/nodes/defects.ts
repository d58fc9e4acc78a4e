/** Drains and releases the nodes that have a defect. */
import { runAll } from '../../concurrency/run-all.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import {
  DEFECT_LABEL,
  type DefectCause,
  defectLabel,
  defectOf,
  withoutDefect,
} from '../../planning/recovery/defects.ts';
import type { NodeRow } from '../client/nodes.ts';
import type { Swarm } from '../client/swarm.ts';

const AT_ONCE = 50;

interface Changing {
  readonly swarm: Pick<Swarm, 'cluster'>;
  readonly signal: AbortSignal;
}

async function onRows({ signal }: Changing, rows: readonly NodeRow[], act: (row: NodeRow) => Promise<void>) {
  throwFailure(await runAll(rows, act, { limit: AT_ONCE, signal, nameOf: ({ name }) => name }));
}

/** The label comes first, so that an interrupted command leaves no node drained without a reason. */
export async function drainForDefect(swarm: Changing['swarm'], node: string, label: string): Promise<void> {
  await swarm.cluster('nodes.label', { node, set: { [DEFECT_LABEL]: label } });
  await swarm.cluster('nodes.availability', { node, availability: 'drain' });
}

/** Drains those of `rows` for which `causeOf` has a cause. A failed cloud-init stays the recorded one. */
export function markDefects(
  changing: Changing,
  rows: readonly NodeRow[],
  causeOf: (name: string) => DefectCause | null,
): Promise<void> {
  return onRows(changing, rows, async (row) => {
    const cause = causeOf(row.name);
    const known = defectOf(row);
    if (cause === null || known === cause || known === 'cloud-init') return;
    await drainForDefect(changing.swarm, row.name, defectLabel(cause, withoutDefect(row).availability));
  });
}

/** Gives nodes the availability that they should have had, and removes the label. */
export function releaseDefects(changing: Changing, rows: readonly NodeRow[]): Promise<void> {
  const { swarm } = changing;
  const labeled = rows.filter(({ labels }) => DEFECT_LABEL in labels);
  return onRows(changing, labeled, async (row) => {
    await swarm.cluster('nodes.availability', { node: row.name, availability: withoutDefect(row).availability });
    await swarm.cluster('nodes.label', { node: row.name, unset: [DEFECT_LABEL] });
  });
}

/** Call it when an operator has set the availability of nodes. belt then never changes that because of a defect. */
export async function acceptDefects(changing: Changing, names: readonly string[]): Promise<void> {
  const { swarm } = changing;
  const accepted = new Set(names);
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const labeled = nodes.filter(({ name, labels }) => accepted.has(name) && DEFECT_LABEL in labels);
  await onRows(changing, labeled, async ({ name }) => {
    await swarm.cluster('nodes.label', { node: name, unset: [DEFECT_LABEL] });
  });
}
