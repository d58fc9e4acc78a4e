/**
 * Ownership markers. Servers use tags (60 bytes, no comma or slash). Network resources use a description, which is part
 * of the create call and so survives a crash right after it.
 */

/** The tag on every server that belt creates. */
export const MANAGED_TAG = 'belt';
export const clusterTag = (clusterId: string): string => `belt-c:${clusterId}`;
export const orderTag = (orderId: string): string => `belt-req:${orderId}`;
/** The description of everything but servers. */
export const ownerDescription = clusterTag;
