/** Placements of nodes that are being recreated, stored in the cluster so that any later run can bring them back. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { ClusterRecord, type RecordClient } from './cluster-record.ts';

const Placement = v.object({
  /** The cloud ID of the machine that is replaced. */
  id: v.string(),
  /** Part of the machine's identity. Earlier releases omit and ignore it. */
  createdAt: v.nullish(v.string()),
  driver: v.string(),
  size: v.string(),
  spot: v.optional(v.boolean(), false),
  region: v.string(),
  datacenter: v.string(),
  privateIpv4: v.nullable(v.string()),
  manages: v.boolean(),
  labels: v.record(v.string(), v.string()),
});

export type Placement = Readonly<v.InferOutput<typeof Placement>>;
/** Placements by node name. */
export type Placements = Readonly<Record<string, Placement>>;

const record = new ClusterRecord<Placements>('seats', v.record(v.string(), Placement), {
  empty: {},
  tooLarge: () =>
    new BeltError('refused', 'Too many nodes and labels to recreate at once', { hint: 'Use a smaller --parallel.' }),
});

export const readPlacements = (swarm: RecordClient): Promise<Placements> => record.value(swarm);

/** Saves `added` and deletes `removed`. Rejects with `refused` if the result is too large to store. */
export async function savePlacements(
  swarm: RecordClient,
  added: Placements,
  removed: readonly string[] = [],
): Promise<void> {
  await record.update(swarm, (before) =>
    Object.fromEntries(Object.entries({ ...before, ...added }).filter(([name]) => !removed.includes(name))),
  );
}
