/** Reads images from the Docker Engine on the operator's computer. */
import { createHash } from 'node:crypto';
import {
  createReadStream,
  existsSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statfsSync,
  statSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { BLOBS_ANNOTATION, Digest, INDEX_TYPE, MANIFEST_TYPE } from '../../swarm-agent/protocol/images.ts';
import type { Ports } from '../../workspace/workspace.ts';
import { runDocker } from './run-docker.ts';

/** The `VOLUME` paths in an image's `Config`. */
export const ImageVolumes = v.pipe(
  v.nullish(v.object({ Volumes: v.nullish(v.record(v.string(), v.unknown())) }), {}),
  v.transform(({ Volumes }) => Object.keys(Volumes ?? {})),
);

/** Marks an image that belt has built. Its value is the image's name, because other images inherit labels. */
export const BUILT_LABEL = 'belt.built';

const Inspected = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    Id: Digest,
    RepoDigests: v.nullish(v.array(v.string()), []),
    Size: v.optional(v.number()),
    Os: v.optional(v.string(), ''),
    Architecture: v.optional(v.string(), ''),
    /** Only in the containerd image store, where one image can have several platforms. */
    Descriptor: v.optional(v.unknown()),
    Config: v.nullish(
      v.looseObject({
        Labels: v.nullish(v.record(v.string(), v.string())),
        ExposedPorts: v.nullish(v.record(v.string(), v.unknown())),
      }),
    ),
  }),
  v.transform(({ Os, Architecture, Config, ...image }) => ({
    ...image,
    Config: v.parse(ImageVolumes, Config),
    platform: `${Os || 'linux'}/${Architecture}`,
    exposed: Object.keys(Config?.ExposedPorts ?? {}),
    builtAs: Config?.Labels?.[BUILT_LABEL],
  })),
);

/** One platform of an image. With `isSelected`, it is not the one that Docker uses by default. */
export type LocalImage = v.InferOutput<typeof Inspected> & { readonly isSelected?: boolean };

/** Null if the local engine does not have the image, or if there is no local engine. */
export async function inspectLocalImage(ports: Ports, name: string, platform?: string): Promise<LocalImage | null> {
  const select = platform === undefined ? [] : [`--platform=${platform}`];
  const { code, stdout } = await runDocker(ports, [
    'image',
    'inspect',
    ...select,
    '--format',
    '{{json .}}',
    '--',
    name,
  ]);
  const image = v.safeParse(Inspected, stdout);
  return code === 0 && image.success ? image.output : null;
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

export const variantRepository = (name: string): string => `belt-platforms-${sha256(name).slice(0, 12)}`;

/** The tag of a build for a further platform. It contains the ID of the first, so builds of different sources never mix. */
export const variantTag = (name: string, id: string, platform: string): string =>
  `${variantRepository(name)}:${id.slice(7, 19)}-${platform.replace('/', '-')}`;

/** The image's copies for `platforms`, or its only one if it has none of them. Empty if this computer lacks the image. */
export async function findVariants(ports: Ports, name: string, platforms: readonly string[]): Promise<LocalImage[]> {
  const main = await inspectLocalImage(ports, name);
  if (main === null) return [];
  const variants: LocalImage[] = [];
  for (const platform of platforms) {
    const own = platform === main.platform ? main : await inspectLocalImage(ports, variantTag(name, main.Id, platform));
    const selected = own === null && main.Descriptor != null ? await inspectLocalImage(ports, name, platform) : null;
    if (own?.platform === platform) variants.push(own);
    else if (selected?.platform === platform)
      variants.push({ ...main, Config: selected.Config, platform, isSelected: true });
  }
  return variants.length > 0 ? variants : [main];
}

/** Identifies the copies in the catalog, which tells whether they need to be uploaded. */
export function identityOf(variants: readonly LocalImage[]): string {
  const [only] = variants;
  if (variants.length === 1 && only !== undefined && !only.isSelected) return only.Id;
  return `sha256:${sha256(variants.map(({ Id, platform }) => `${Id} ${platform}`).join())}`;
}

export interface Blob {
  readonly digest: string;
  readonly size: number;
  open(): Readable;
}

/** An image as blobs in a temporary folder. The manifest is the last blob. */
export interface SavedImage extends Disposable {
  readonly blobs: readonly Blob[];
}

const SavedManifest = v.pipe(
  v.string(),
  v.parseJson(),
  v.looseTuple([v.object({ Config: v.string(), Layers: v.array(v.string()) })]),
);

export const memoryBlob = (content: Uint8Array): Blob => ({
  digest: `sha256:${createHash('sha256').update(content).digest('hex')}`,
  size: content.length,
  open: () => Readable.from([content]),
});

export function manifestBlob(config: Blob, layers: readonly (Blob & { readonly mediaType: string })[]): Blob {
  const describe = ({ digest, size }: Blob, mediaType: string): object => ({ mediaType, digest, size });
  const manifest = {
    schemaVersion: 2,
    mediaType: MANIFEST_TYPE,
    config: describe(config, 'application/vnd.oci.image.config.v1+json'),
    layers: layers.map((layer) => describe(layer, layer.mediaType)),
  };
  return memoryBlob(Buffer.from(JSON.stringify(manifest)));
}

/** An index of images, each given as its blobs with the manifest last. */
export function indexBlob(images: readonly { readonly platform: string; readonly blobs: readonly Blob[] }[]): Blob {
  const manifests = images.flatMap(({ platform, blobs }) => {
    const [os, architecture] = platform.split('/');
    return blobs
      .slice(-1)
      .map(({ digest, size }) => ({ mediaType: MANIFEST_TYPE, digest, size, platform: { os, architecture } }));
  });
  const inner = images.flatMap(({ blobs }) =>
    blobs.slice(0, -1).map(({ digest, size }) => ({ mediaType: '', digest, size })),
  );
  const annotations = { [BLOBS_ANNOTATION]: JSON.stringify(inner) };
  return memoryBlob(Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: INDEX_TYPE, manifests, annotations })));
}

const EXPORTS_MAX = 8;

/** How many of these images can be exported at the same time, in at most half of the free temporary space. */
export function exportsAtOnce(images: readonly (readonly LocalImage[])[]): number {
  const sizeOf = (variants: readonly LocalImage[]): number =>
    variants.reduce((sum, { Size = Number.POSITIVE_INFINITY }) => sum + Size, 0);
  const largest = Math.max(1, ...images.map(sizeOf));

  const { bavail, bsize } = statfsSync(tmpdir());
  return Math.min(EXPORTS_MAX, Math.max(1, Math.floor((bavail * bsize) / 2 / largest)));
}

/** Exports an image with `docker save`, with an index if it has several platforms. The same image gives the same blobs. */
export async function saveLocalImage(ports: Ports, name: string, variants: readonly LocalImage[]): Promise<SavedImage> {
  const folder = realpathSync(mkdtempSync(path.join(tmpdir(), 'belt-image-')));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  try {
    const images: { platform: string; blobs: Blob[] }[] = [];
    for (const variant of variants)
      images.push({ platform: variant.platform, blobs: await saveVariant(ports, name, variant, folder) });
    const index = images.length > 1 ? [indexBlob(images)] : [];
    return { blobs: [...images.flatMap(({ blobs }) => blobs), ...index], [Symbol.dispose]: remove };
  } catch (error) {
    remove();
    if (!['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    throw new BeltError('disk', `Failed to export image ${name}: the temporary directory ${tmpdir()} is full`, {
      cause: error,
      hint: {
        commands: [cmd`df -h ${tmpdir()}`],
        text: 'The whole image is unpacked there. Free some space, or set TMPDIR to a larger directory.',
        verbatim: true,
      },
    });
  }
}

async function saveVariant(ports: Ports, name: string, image: LocalImage, parent: string): Promise<Blob[]> {
  const { unpackTar } = await import('modern-tar/fs');
  const { Id, platform, isSelected, Descriptor } = image;
  const folder = mkdtempSync(path.join(parent, 'platform-'));
  const { code, stderr } = await runDocker(ports, ['save', ...(isSelected ? [`--platform=${platform}`] : []), Id], {
    output: unpackTar(folder),
  });
  const has = (file: string): boolean => existsSync(path.join(folder, file));
  const saved = v.safeParse(
    SavedManifest,
    code === 0 && has('manifest.json') && readFileSync(path.join(folder, 'manifest.json'), 'utf8'),
  );
  // The containerd image store exports this computer's platform by default, and skips layers that it has not downloaded.
  if (!saved.success || ![saved.output[0].Config, ...saved.output[0].Layers].every(has)) {
    if (Descriptor != null && !isSelected) return saveVariant(ports, name, { ...image, isSelected: true }, parent);
    const why = code === 0 ? 'this computer lacks some of its layers' : stderr.trim();
    throw new BeltError('failed', `docker save failed for ${name} (${platform}): ${why}`, {
      hint: { commands: [cmd`docker pull --platform ${platform} ${name}`], text: 'Pull or build the image again.' },
    });
  }
  const [{ Config, Layers }] = saved.output;
  const config = await fileBlob(folder, Config);
  const layers: (Blob & { readonly mediaType: string })[] = [];
  for (const layer of Layers) layers.push(await fileBlob(folder, layer));
  return [config, ...layers, manifestBlob(config, layers)];
}

/** The first bytes of compressed layers, as the containerd image store exports them. */
const COMPRESSION: Readonly<Record<string, string>> = { '1f8b08': '+gzip', '28b52f': '+zstd' };

async function fileBlob(folder: string, name: string): Promise<Blob & { readonly mediaType: string }> {
  const file = realpathSync(path.join(folder, name));
  if (!file.startsWith(folder + path.sep)) throw new BeltError('failed', `docker save wrote an invalid path: ${name}`);
  // Since Docker 25 a blob is named after its digest, and the manager verifies it.
  const [, named] = /\/blobs\/sha256\/([0-9a-f]{64})$/.exec(file) ?? [];
  const hash = createHash('sha256');
  let magic: string | undefined;
  for await (const chunk of createReadStream(file, { highWaterMark: 1 << 20 }) as AsyncIterable<Buffer>) {
    magic ??= chunk.toString('hex', 0, 3);
    if (named !== undefined) break;
    hash.update(chunk);
  }
  return {
    digest: `sha256:${named ?? hash.digest('hex')}`,
    size: statSync(file).size,
    mediaType: `application/vnd.oci.image.layer.v1.tar${COMPRESSION[magic ?? ''] ?? ''}`,
    open: () => createReadStream(file, { highWaterMark: 1 << 20 }),
  };
}
