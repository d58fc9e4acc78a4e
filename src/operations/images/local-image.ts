/** Reads images from the Docker Engine on the operator's computer. */
import { createHash } from 'node:crypto';
import { createReadStream, mkdtempSync, readFileSync, realpathSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { Digest, MANIFEST_TYPE } from '../../swarm-agent/protocol/images.ts';
import type { Ports } from '../../workspace/workspace.ts';
import { runDocker } from '../docker/run-docker.ts';

/** The `VOLUME` paths in an image's `Config`. */
export const ImageVolumes = v.pipe(
  v.nullish(v.object({ Volumes: v.nullish(v.record(v.string(), v.unknown())) }), {}),
  v.transform(({ Volumes }) => Object.keys(Volumes ?? {})),
);

const Inspected = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    Id: Digest,
    RepoDigests: v.nullish(v.array(v.string()), []),
    Architecture: v.string(),
    Size: v.number(),
    Config: ImageVolumes,
  }),
);
export type LocalImage = v.InferOutput<typeof Inspected>;

/** Null if the local engine does not have the image, or if there is no local engine. */
export async function inspectLocalImage(ports: Ports, name: string): Promise<LocalImage | null> {
  const { code, stdout } = await runDocker(ports, ['image', 'inspect', '--format', '{{json .}}', '--', name]);
  const image = v.safeParse(Inspected, stdout);
  return code === 0 && image.success ? image.output : null;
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

/** Exports the image with `docker save`. The same image always gives the same blobs. */
export async function saveLocalImage(ports: Ports, id: string): Promise<SavedImage> {
  const folder = realpathSync(mkdtempSync(path.join(tmpdir(), 'belt-image-')));
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  try {
    const { unpackTar } = await import('modern-tar/fs');
    const { code, stderr } = await runDocker(ports, ['save', id], { output: unpackTar(folder) });
    if (code !== 0)
      throw new BeltError('failed', `docker save failed: ${stderr.trim()}`, { hint: cmd`docker image ls` });
    const [{ Config, Layers }] = v.parse(SavedManifest, readFileSync(path.join(folder, 'manifest.json'), 'utf8'));
    const config = await fileBlob(folder, Config);
    const layers: (Blob & { readonly mediaType: string })[] = [];
    for (const layer of Layers) layers.push(await fileBlob(folder, layer));
    return { blobs: [config, ...layers, manifestBlob(config, layers)], [Symbol.dispose]: remove };
  } catch (error) {
    remove();
    throw error;
  }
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
