/** Streams the layers of the cluster's stored images into a destination, each once, and back. */
import { Readable } from 'node:stream';
import { hash } from 'node:crypto';
import { decrypt, Checksum } from '../../../swarm/volumes/backup-archive.ts';
import { runAll } from '../../../concurrency/run-all.ts';
import { BeltError } from '../../../errors.ts';
import type { BackupManifest, MissingPart, StoredFile } from '../../../planning/backups/manifest.ts';
import { blobsOf, IMAGE_LIMITS, type StoredImage } from '../../../swarm-agent/protocol/images.ts';
import { readChecked, writeEncrypted } from '../../../swarm/backups/stored-files.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { imageStores, readCatalog } from '../../../swarm/images/catalog.ts';
import type { ImageStore } from '../../../swarm/images/store-client.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { publishImages, uploadBlobs } from '../../images/push-images.ts';
import type { OpenDestination } from '../../backup-store/destination.ts';
import { partFailure, type SaveRun } from '../create/save-data.ts';
import type { Layers } from '../../images/push-images.ts';
import { warnOfStoredKeys } from '../../keys/stored-images.ts';
import { storedDigest } from '../../../planning/images/reference.ts';
import { readLiveServices } from '../../../swarm/stacks/read-stack.ts';

type Layer = BackupManifest['layers'][number];

export interface SavedImages {
  readonly images: readonly StoredImage[];
  readonly layers: Layer[];
}

export async function saveImages(run: SaveRun): Promise<SavedImages> {
  const {
    ws,
    nodes: { swarm },
    draft,
  } = run;
  const known = new Map(
    (run.isFull ? [] : run.catalog.entries.toReversed()).flatMap(({ manifest, damage }) =>
      manifest.layers.flatMap((layer) => (damage.has(layer.file) ? [] : [[layer.digest, layer] as const])),
    ),
  );
  const stored = await readCatalog(swarm);
  const stores = stored.length === 0 ? [] : await imageStores(swarm, ws.signal);
  const [images, layers] = [[] as StoredImage[], new Map<string, Layer>()];
  const manifests = await downloadManifests(stores[0], stored, ws.signal);
  const saveFrom = async (store: ImageStore, image: StoredImage): Promise<void> => {
    const early = store === stores[0] ? manifests.get(image.digest) : undefined;
    const manifest = early ?? (await store.download(image.digest, IMAGE_LIMITS.manifestBytes));
    if (manifest === null || `sha256:${hash('sha256', manifest)}` !== image.digest)
      throw new BeltError('failed', `${store.manager} has no intact copy`);
    for (const { digest, size } of [...blobsOf(manifest.toString()), { digest: image.digest, size: manifest.length }])
      if (!layers.has(digest)) layers.set(digest, known.get(digest) ?? (await saveLayer(run, store, digest, size)));
    images.push(image);
  };
  for (const image of stored) {
    run.report(`saving image ${image.name}`);
    let why: string | null = 'no manager is reachable';
    for (const store of stores)
      if (why !== null)
        why = await saveFrom(store, image).then(
          () => null,
          (error: unknown) => partFailure(ws, error).message,
        );
    if (why !== null)
      draft.missing.push({
        part: 'images',
        name: image.name,
        node: null,
        why: `Failed to back up image ${image.name}: ${why}`.slice(0, 1000),
      });
  }
  return { images, layers: [...layers.values()] };
}

const MANIFESTS = { concurrency: 32, bytes: 64 * 1024 } as const;

/** Downloads the usual small manifests together. The caller tries again for any that is missing, and reports why. */
async function downloadManifests(
  store: ImageStore | undefined,
  images: readonly StoredImage[],
  signal: AbortSignal,
): Promise<Map<string, Buffer>> {
  if (store === undefined) return new Map();

  const download = ({ digest }: StoredImage): Promise<Buffer | null> => store.download(digest, MANIFESTS.bytes);
  const outcomes = await runAll(images, download, {
    limit: MANIFESTS.concurrency,
    signal,
    nameOf: ({ digest }) => digest,
  });
  return new Map(outcomes.flatMap((one) => (one.ok && one.value !== null ? [[one.name, one.value]] : [])));
}

/** The images that services take from the cluster's store, although the store no longer has them. */
export async function lostImages(swarm: Swarm): Promise<MissingPart[]> {
  // An image is stored before a service uses it, so the services are read first.
  const services = await readLiveServices(swarm, null);
  const stored = new Set((await readCatalog(swarm)).map(({ digest }) => digest));

  return services.flatMap(({ Spec }): MissingPart | [] => {
    const name = Spec.TaskTemplate.ContainerSpec.Image;
    const digest = storedDigest(name);
    if (digest === null || stored.has(digest)) return [];
    const why = `The cluster no longer stores the image of service ${Spec.Name}. Deploy its stack again to upload it.`;
    return { part: 'images', name, node: null, why };
  });
}

async function saveLayer(
  { id, destination, draft }: SaveRun,
  store: ImageStore,
  digest: string,
  size: number,
): Promise<Layer> {
  async function* verified(): AsyncGenerator<Uint8Array> {
    const read = new Checksum();
    for await (const chunk of read.of(store.stream(digest, size))) {
      if (read.bytes > size) break;
      yield chunk;
    }
    if (`sha256:${read.sha256}` !== digest)
      throw new BeltError('failed', `The copy of layer ${digest} on ${store.manager} is damaged`);
  }
  const stored = await writeEncrypted(
    destination,
    `images/${digest.slice('sha256:'.length)}-${id}.age`,
    verified(),
    size,
  );
  draft.addedBytes += stored.bytes;
  return { digest, size, ...stored };
}

export const readDecrypted = ({ store, identities }: OpenDestination, file: StoredFile): AsyncGenerator<Uint8Array> =>
  decrypt(readChecked(store, file), identities, `${store.location}/${file.file}`);

export const savedLayers = (from: OpenDestination, layers: readonly Layer[]): Layers =>
  layers.map((layer) => ({ ...layer, open: () => Readable.from(readDecrypted(from, layer), { objectMode: false }) }));

/** The managers check each layer against its digest. Safe to repeat. */
export async function restoreLayers(
  ws: Workspace,
  swarm: Swarm,
  from: OpenDestination,
  { images, layers }: SavedImages,
): Promise<void> {
  if (images.length === 0) return;
  swarm.forgetSurvey();
  const stores = await imageStores(swarm, ws.signal);
  await uploadBlobs(stores, savedLayers(from, layers), ws.signal);
  await publishImages(ws, swarm, stores, images);
  await warnOfStoredKeys(ws, swarm, images);
}
