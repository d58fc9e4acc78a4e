/** The controller on a lost machine cannot release the cluster's lease, and a recovery must not wait for it to expire. */
import { failureIn } from '../../errors.ts';
import { controllerName } from '../../swarm/controller/revoke-former.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { breakLease } from '../../swarm/records/lease.ts';

/** After a failure, the next command waits for the lease as usual. */
export async function breakLostLease(swarm: RecordClient, lost: readonly string[]): Promise<void> {
  if (lost.length > 0) await breakLease(swarm, lost.map(controllerName)).catch(failureIn);
}
