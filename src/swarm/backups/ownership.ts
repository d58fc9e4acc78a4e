/**
 * Which incarnation of a cluster may write to a destination. Each recovery gives the cluster a higher generation, and
 * leaves a file `owners/GENERATION-KEYID`. These files are never replaced, so no store needs conditional writes.
 */
import { BeltError } from '../../errors.ts';
import type { FileStore } from '../../files/file-store.ts';
import type { Destination } from './catalog.ts';
import { keyIdOf } from './keys.ts';

export interface DestinationOwner {
  readonly file: string;
  readonly generation: number;
  readonly keyId: string;
}

export const clusterFolderName = (clusterId: string): string => `cluster-${clusterId}`;

/** The current owner comes first. */
export async function readOwners(store: FileStore): Promise<DestinationOwner[]> {
  const owners = (await store.list('owners')).flatMap(({ name }) => {
    const [, generation, keyId] = /^(\d{1,15})-([0-9a-f]{16})$/.exec(name) ?? [];
    return keyId === undefined ? [] : { file: `owners/${name}`, generation: Number(generation), keyId };
  });
  return owners.toSorted((a, b) => b.generation - a.generation);
}

export const readOwner = async (store: FileStore): Promise<DestinationOwner | undefined> =>
  (await readOwners(store))[0];

/** Throws `refused` if a restored cluster has taken the destination over. */
export async function requireOwner(store: FileStore, generation: number): Promise<DestinationOwner | undefined> {
  const owner = await readOwner(store);
  if (owner === undefined || owner.generation <= generation) return owner;
  throw new BeltError(
    'refused',
    `A restored copy of this cluster took over ${store.location} at ${new Date(owner.generation).toISOString()}, so this cluster no longer writes or prunes there`,
    {
      hint: `Use another destination. If the restored cluster no longer exists, delete ${store.location}/${owner.file}.`,
    },
  );
}

export async function claimDestination({ store, keys }: Destination, generation: number): Promise<void> {
  const owner = await requireOwner(store, generation);
  if (owner?.generation !== generation) await store.put(`owners/${generation}-${keyIdOf(keys)}`, Buffer.from('\n'));
}
