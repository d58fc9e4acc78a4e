/**
 * Exports images with `docker push`, or with `docker save`, which always prints every layer. A large layer that this
 * computer has exported before is skipped. If its content is required after all, the image is exported a second time.
 */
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
import * as v from 'valibot';

import { assert, BeltError, cmd } from '../../errors.ts';
import { Digest } from '../../swarm-agent/protocol/images.ts';
import type { Ports } from '../../workspace/workspace.ts';
import { type DockerRun, runDocker } from './run-docker.ts';
import { readCacheEntry, writeCacheEntry } from '../../files/cache-entry.ts';
import { type Blob, indexBlob, type LocalImage, manifestBlob } from './local-image.ts';
import { blobFile } from './push-endpoint.ts';
import { type ImageFiles, pushToFolder } from './push-image.ts';

/** An image as blobs in a temporary folder. The manifest is the last blob. */
export interface SavedImage extends Disposable {
  readonly blobs: readonly Blob[];
}

const SavedManifest = v.pipe(
  v.string(),
  v.parseJson(),
  v.looseTuple([v.object({ Config: v.string(), Layers: v.array(v.string()) })]),
);

type Layer = Blob & { readonly mediaType: string };

const KnownLayer = v.object({ digest: Digest, size: v.number(), mediaType: v.string() });
type KnownLayer = v.InferOutput<typeof KnownLayer>;

/** A smaller layer is not worth the risk of a second export. */
const SKIPPED_BYTES_MIN = 4 << 20;

/** Null for a file that is always written. Docker derives both forms of a layer's name from its content. */
function cacheNameOf(file: string, size: number): string | null {
  const isLayer = /^(blobs\/sha256\/[0-9a-f]{64}|[0-9a-f]{64}\/layer\.tar)$/.test(file);
  return isLayer && size >= SKIPPED_BYTES_MIN ? `layers-1/${file.replaceAll('/', '-')}` : null;
}

interface Export {
  readonly ports: Ports;
  readonly name: string;
  readonly image: LocalImage;
  /** The temporary folder of all the image's platforms. */
  readonly parent: string;
  readonly skipsKnown: boolean;
  readonly isStored: ExportOptions['isStored'];
}

export interface ExportOptions {
  readonly skipsKnown?: boolean;
  /** Whether the cluster has a blob. Without it, the image is exported with `docker save`. */
  readonly isStored?: ((digest: string) => Promise<boolean>) | undefined;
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

/** Exports an image, with an index if it has several platforms. The same image gives the same blobs. */
export async function saveLocalImage(
  ports: Ports,
  name: string,
  variants: readonly LocalImage[],
  { skipsKnown = true, isStored }: ExportOptions = {},
): Promise<SavedImage> {
  const folder = realpathSync(mkdtempSync(path.join(tmpdir(), 'belt-image-')));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  try {
    const images: { platform: string; blobs: Blob[] }[] = [];
    for (const image of variants)
      images.push({
        platform: image.platform,
        blobs: await exportVariant({ ports, name, image, parent: folder, skipsKnown, isStored }),
      });
    const index = images.length > 1 ? [indexBlob(images)] : [];
    return { blobs: [...images.flatMap(({ blobs }) => blobs), ...index], [Symbol.dispose]: remove };
  } catch (error) {
    remove();
    throw error;
  }
}

async function unpack(
  { ports, name, image: { Id, platform, isSelected }, skipsKnown }: Export,
  folder: string,
): Promise<DockerRun & { readonly skipped: ReadonlyMap<string, KnownLayer> }> {
  const skipped = new Map<string, KnownLayer>();
  const filter = (file: { readonly name: string; readonly size: number }): boolean => {
    const entry = skipsKnown ? cacheNameOf(file.name, file.size) : null;
    const known = entry === null ? null : readCacheEntry(entry, KnownLayer);
    if (known?.size === file.size) skipped.set(file.name, known);
    return !skipped.has(file.name);
  };

  const { unpackTar } = await import('modern-tar/fs');
  const args = ['save', ...(isSelected ? [`--platform=${platform}`] : []), Id];
  try {
    return { ...(await runDocker(ports, args, { output: unpackTar(folder, { filter }), timeoutMs: null })), skipped };
  } catch (error) {
    throw explainFullDisk(error, name);
  }
}

function explainFullDisk(error: unknown, name: string): unknown {
  if (!['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '')) return error;
  return new BeltError('disk', `Failed to export image ${name}: the temporary directory ${tmpdir()} is full`, {
    cause: error,
    hint: {
      commands: [cmd`df -h ${tmpdir()}`],
      text: 'Its new layers are unpacked there. Free some space, or set TMPDIR to a larger directory.',
      verbatim: true,
    },
  });
}

function onDemand(known: KnownLayer | undefined, name: string, exportAll: () => Promise<Blob[]>): Layer | undefined {
  if (known === undefined) return undefined;

  let written: Blob | undefined;
  return {
    ...known,
    load: async () => {
      written = (await exportAll()).find(({ digest }) => digest === known.digest);
      if (written === undefined)
        throw new BeltError('failed', `The layers of image ${name} changed during its export`, {
          hint: { rerun: true },
        });
    },
    open: () => {
      assert(written !== undefined, 'a skipped layer is loaded before it is opened');
      return written.open();
    },
  };
}

async function writtenLayer(folder: string, file: string): Promise<Layer> {
  const layer = await fileBlob(folder, file);
  const entry = cacheNameOf(file, layer.size);
  if (entry !== null) writeCacheEntry(entry, v.parse(KnownLayer, layer));
  return layer;
}

/** Returns a function that exports every layer, once. */
function wholeExport(request: Export, run: (request: Export) => Promise<Blob[]>): () => Promise<Blob[]> {
  let whole: Promise<Blob[]> | undefined;
  return () => {
    whole ??= run({ ...request, skipsKnown: false });
    return whole;
  };
}

async function blobsOf(
  folder: string,
  files: ImageFiles,
  skippedLayer: (file: string) => Layer | undefined,
): Promise<Blob[]> {
  const config = await fileBlob(folder, files.config);
  const layers: Layer[] = [];
  for (const file of files.layers) layers.push(skippedLayer(file) ?? (await writtenLayer(folder, file)));
  return [config, ...layers, manifestBlob(config, layers)];
}

async function exportVariant(request: Export): Promise<Blob[]> {
  const { ports, name, image, parent, skipsKnown, isStored } = request;
  if (isStored === undefined) return saveVariant(request);

  const skipped = new Map<string, KnownLayer>();
  const sizeIfKnown = async (digest: string): Promise<number | null> => {
    const entry = skipsKnown ? cacheNameOf(blobFile(digest), SKIPPED_BYTES_MIN) : null;
    const known = entry === null ? null : readCacheEntry(entry, KnownLayer);
    if (known?.digest !== digest || !(await isStored(digest))) return null;
    skipped.set(blobFile(digest), known);
    return known.size;
  };
  const folder = mkdtempSync(path.join(parent, 'platform-'));
  const files = await pushToFolder(ports, image, { folder, sizeIfKnown }).catch((error: unknown) =>
    Promise.reject(explainFullDisk(error, name)),
  );

  // Docker does not push the layers that a license keeps from being distributed.
  const has = (file: string): boolean => skipped.has(file) || existsSync(path.join(folder, file));
  if (files === null || ![files.config, ...files.layers].every(has)) return saveVariant(request);
  const exportAll = wholeExport(request, exportVariant);
  return blobsOf(folder, files, (file) => onDemand(skipped.get(file), name, exportAll));
}

async function saveVariant(request: Export): Promise<Blob[]> {
  const { name, image, parent } = request;
  const { platform, isSelected, Descriptor } = image;
  const exportAll = wholeExport(request, saveVariant);

  const folder = mkdtempSync(path.join(parent, 'platform-'));
  const { code, stderr, skipped } = await unpack(request, folder);
  const has = (file: string): boolean => skipped.has(file) || existsSync(path.join(folder, file));
  const saved = v.safeParse(
    SavedManifest,
    code === 0 && has('manifest.json') && readFileSync(path.join(folder, 'manifest.json'), 'utf8'),
  );
  // The containerd image store exports this computer's platform by default, and skips layers that it has not downloaded.
  if (!saved.success || ![saved.output[0].Config, ...saved.output[0].Layers].every(has)) {
    if (Descriptor != null && !isSelected) return saveVariant({ ...request, image: { ...image, isSelected: true } });
    // Before Docker 25, a repeated layer is a link, whose target may have been skipped.
    if (code === 0 && skipped.size > 0) return exportAll();
    const why = code === 0 ? 'this computer lacks some of its layers' : stderr.trim();
    throw new BeltError('failed', `docker save failed for ${name} (${platform}): ${why}`, {
      hint: { commands: [cmd`docker pull --platform ${platform} ${name}`], text: 'Pull or build the image again.' },
    });
  }

  const [{ Config, Layers }] = saved.output;
  return blobsOf(folder, { config: Config, layers: Layers }, (file) => onDemand(skipped.get(file), name, exportAll));
}

/** The first bytes of compressed layers, as the containerd image store exports them. */
const COMPRESSION: Readonly<Record<string, string>> = { '1f8b08': '+gzip', '28b52f': '+zstd' };

async function fileBlob(folder: string, name: string): Promise<Layer> {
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
