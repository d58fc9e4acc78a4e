/** The reads of a deployment that `readAhead()` sends together. Each is repeated by the code that uses its answer. */
import { readCatalog } from '../../swarm/images/catalog.ts';
import { readOwnedObjects, secretNamingKey } from '../../swarm/stacks/objects.ts';
import { observeStack, readLiveServices, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import { readStoreIndex } from '../../swarm/stacks/variables.ts';
import { type EarlyRead, recordReads } from '../../workspace/read-ahead.ts';
import { readLiveNetworks } from './observe-release.ts';

/** Before the lease is taken. */
export const LEASE_READS: readonly EarlyRead[] = recordReads('lease');

/** What the images and the stack file depend on. */
export const describingReads = (stack: string): EarlyRead[] => [
  readStoreIndex,
  readCatalog,
  (reader) => reader.imageStores(),
  (reader) => readLiveServices(reader, stack),
];

/** What the plan depends on. */
export const planningReads = (stack: string): EarlyRead[] => [
  (reader) => secretNamingKey(reader, false),
  (reader) => observeStack(reader, stack, new Set()),
  (reader) => readReleases(reader, stack),
  (reader) => readLiveNetworks(reader, stack),
  (reader) => readOwnedObjects(reader, stack),
  readNodeNames,
  ...recordReads('restores', 'disks'),
];

/** What the removal of old images and the end of the lease depend on. */
export const FINAL_READS: readonly EarlyRead[] = [readCatalog, ...recordReads('machines', 'hosts', 'facts')];

/** What the removal of old releases depends on, and what follows if it removes nothing. */
export const cleanupReads = (stack: string): EarlyRead[] => [
  (reader) => readReleases(reader, stack),
  (reader) => readOwnedObjects(reader, stack),
  ...FINAL_READS,
];
