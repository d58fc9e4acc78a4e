/** The cluster's record of autoscaling. Only the holder of the lease changes a group's size in it. */
import { NO_SCALING, ScalingState } from '../../planning/autoscaling/state.ts';
import { ClusterRecord, type RecordClient } from '../records/cluster-record.ts';

/** An invalid record loses nothing, because a group without a target keeps its machines. */
export const scalingRecord = new ClusterRecord<ScalingState>('autoscaling', ScalingState, {
  empty: NO_SCALING,
  invalid: NO_SCALING,
});

export const readScaling = (swarm: RecordClient): Promise<ScalingState> => scalingRecord.value(swarm);
