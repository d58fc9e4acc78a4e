/** Reads images from the Docker Engine on the operator's computer. */
import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import * as v from 'valibot';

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
    RepoTags: v.nullish(v.array(v.string()), []),
    RepoDigests: v.nullish(v.array(v.string()), []),
    Created: v.nullish(v.string()),
    RootFS: v.optional(v.unknown()),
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

export const variantRepository = (name: string): string => `belt-platforms-${hash('sha256', name).slice(0, 12)}`;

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
  return `sha256:${hash('sha256', variants.map(({ Id, platform }) => `${Id} ${platform}`).join())}`;
}

export interface Blob {
  readonly digest: string;
  readonly size: number;
  /** Must precede `open`. Set for a layer that is only exported on demand. */
  readonly load?: () => Promise<void>;
  open(): Readable;
}

export const memoryBlob = (content: Uint8Array): Blob => ({
  digest: `sha256:${hash('sha256', content)}`,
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
