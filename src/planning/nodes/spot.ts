/** The node labels of spot machines, which the cloud can delete at any time together with their disks. */

/** Has the value `true` on the node of a spot machine. */
export const SPOT_LABEL = 'belt.spot';

/** Holds the time, in ISO 8601 format, at which the machine received its eviction notice. */
export const EVICTED_LABEL = 'belt.evicted';
