/** The record of the declared load balancers. */
import * as v from 'valibot';

import type { DeclaredBalancers } from '../../planning/load-balancers/model.ts';
import { BalancerEntry } from '../../planning/load-balancers/specification.ts';
import { ClusterRecord, type RecordClient } from '../../swarm/records/cluster-record.ts';

export interface StoredBalancers {
  readonly declared: DeclaredBalancers;
  /** The drivers that may still have balancers of earlier declarations. */
  readonly former: readonly string[];
}

export const NO_BALANCERS: StoredBalancers = { declared: {}, former: [] };

const Declared = v.object({
  entry: BalancerEntry,
  driver: v.string(),
  regions: v.array(v.string()),
  names: v.string(),
});
const Stored = v.object({ declared: v.record(v.string(), Declared), former: v.array(v.string()) });
export const balancersRecord = new ClusterRecord<StoredBalancers>('load-balancers', Stored, { empty: NO_BALANCERS });

export async function readStored(swarm: RecordClient): Promise<StoredBalancers> {
  return await balancersRecord.value(swarm);
}
