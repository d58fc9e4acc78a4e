/** The images that deploy tokens have uploaded, as operators see them. */
import { TOKEN_IMAGES, TokenCatalogs, ImageCatalog, type StoredImage } from '../../swarm-agent/protocol/images.ts';
import { PLACEHOLDER } from '../../swarm-agent/protocol/relay-calls.ts';
import { readRecordsTogether } from '../client/read-together.ts';
import { ClusterRecord, type RecordClient } from '../records/cluster-record.ts';

const INDEX = new ClusterRecord(TOKEN_IMAGES, TokenCatalogs, { empty: { version: 1, records: [] } });

async function catalogs(swarm: RecordClient): Promise<ClusterRecord<ImageCatalog>[]> {
  const names = (await INDEX.value(swarm)).records;
  return names.map((name) => new ClusterRecord(name, ImageCatalog, { empty: { version: 1, images: [] } }));
}

/** A token could claim the name or ID of an operator's image, whose upload would then be skipped for the token's. */
const untrusted = (image: StoredImage): StoredImage => ({
  ...image,
  id: image.digest,
  name: `token/${image.name.slice(-94)}`,
});

export async function readTokenImages(swarm: RecordClient): Promise<StoredImage[]> {
  const images: StoredImage[] = [];
  const together = await readRecordsTogether(swarm, [
    { read: { call: 'notes.read', params: { name: TOKEN_IMAGES } } },
    { read: { call: 'notes.read', params: { name: PLACEHOLDER } }, each: { step: 0, field: ['text', 'records'] } },
  ]);
  for (const catalog of await catalogs(together)) images.push(...(await catalog.value(together)).images);
  return images.map(untrusted);
}

/** Removes those of `removed` that {@link readTokenImages} has returned. */
export async function removeTokenImages(swarm: RecordClient, removed: readonly StoredImage[]): Promise<void> {
  const isKept = (image: StoredImage): boolean =>
    !removed.some(({ name, digest }) => name === untrusted(image).name && digest === image.digest);
  for (const catalog of await catalogs(swarm))
    await catalog.update(swarm, (stored) => ({ ...stored, images: stored.images.filter(isKept) }));
}
