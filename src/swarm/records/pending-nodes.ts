/** The settings of nodes that have left the swarm to be replaced. Whichever command admits the successor applies them. */
import * as v from 'valibot';

import type { NodeSettings } from '../../planning/lifecycle/node-spec.ts';
import { Availability } from '../../schemas/shapes.ts';
import { ClusterRecord, type RecordClient } from './cluster-record.ts';

const PendingNode = v.object({
  labels: v.record(v.string(), v.string()),
  availability: Availability,
  /** After this time on the leader's clock, a machine of that name is no successor, ms since 1970. */
  until: v.number(),
});
type PendingNodes = Readonly<Record<string, v.InferOutput<typeof PendingNode>>>;

const record = new ClusterRecord<PendingNodes>('pending-nodes', v.record(v.string(), PendingNode), { empty: {} });

const unexpired = (nodes: PendingNodes, now: number): [string, PendingNodes[string]][] =>
  Object.entries(nodes).filter(([, { until }]) => until > now);

export async function readPendingNodes(swarm: RecordClient): Promise<Map<string, NodeSettings>> {
  const { value, now = 0 } = await record.read(swarm);
  return new Map(unexpired(value, now));
}

/** Call it before the nodes are drained or removed. An earlier entry stays, because a rerun may see the successor. */
export async function notePendingNodes(
  swarm: RecordClient,
  nodes: ReadonlyMap<string, NodeSettings>,
  forMs: number,
): Promise<void> {
  if (nodes.size === 0) return;

  await record.update(swarm, (pending, now) => {
    const added = [...nodes].map(([name, { labels, availability }]) => [
      name,
      { labels, availability, until: now + forMs },
    ]);
    return Object.fromEntries([...added, ...unexpired(pending, now)]);
  });
}

export async function clearPendingNodes(swarm: RecordClient, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;

  await record.update(swarm, (pending, now) =>
    Object.fromEntries(unexpired(pending, now).filter(([name]) => !names.includes(name))),
  );
}
