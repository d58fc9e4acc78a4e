/**
 * Ownership markers. Servers use tags (60 bytes, no comma or slash). Network resources use a description, which is part
 * of the create call and so survives a crash right after it.
 */

/** The tag on every server that belt creates. */
export const MANAGED_TAG = 'belt';
export const clusterTag = (clusterId: string): string => `belt-c:${clusterId}`;
export const orderTag = (orderId: string): string => `belt-req:${orderId}`;
/**
 * Nova cannot filter by metadata, so a tag repeats the generation with which a server was created. A search for successors
 * skips the servers with the tag of a known generation. A server without any such tag is always read.
 */
export const generationTag = (number: number): string => `belt-g:${number}`;
export const isGenerationTag = (tag: string): boolean => tag.startsWith('belt-g:');
/** The description of everything but servers. */
export const ownerDescription = clusterTag;
